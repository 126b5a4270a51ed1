/**
 * Records which nodes are current, and until when. Each entry of the near cache names its source, which is the node that it came
 * from. The streams of the engine supply the proofs (engines/changes/change-stream.ts):
 *
 *                      a read lease is granted
 *   each hit needs  ───────────────────────────>  hits are served at once  ── half of the lease has passed ──> a hit renews it
 *   a confirmation  <───────────────────────────
 *                      it ends, or trust is lost
 *
 * A source that is trusted on pushes alone has a lease without an end. One that has neither a lease nor a confirmer serves nothing.
 *
 * A node pushes an invalidation before it answers any later command. So if that command was sent at t0, a hit lags behind the node
 * by at most `now - t0`, and never by more than the lease or the TTL of the near cache. `stats` reports that bound.
 */
import type { HitConfirmer } from '../../engines/index.js';
import type { StalenessStats } from '../observe/component-stats.pure.js';

const NEVER = Number.NEGATIVE_INFINITY;
const FOREVER = Number.POSITIVE_INFINITY;

export class Source {
  confirmer: HitConfirmer | undefined = undefined;
  /** Before this time on the lease clock, a hit has nothing else to check. */
  renewAtMs = NEVER;
  untilMs = NEVER;
  /** The hits that have not been reported to the node yet, except for those of hot keys. */
  unreportedHits = 0;
  /** All changes before this time are known. */
  sinceMs = NEVER;
  /** The number of all hits of the near cache when `sinceMs` was set. */
  hitsBefore = 0;

  get isTrustedOnPushes(): boolean {
    return this.untilMs === FOREVER;
  }

  /** Call this for a hit from `renewAtMs` on. It returns false if the hit needs a confirmation, and otherwise renews the lease. */
  renew(nowMs: number): boolean {
    if (nowMs >= this.untilMs) return false;
    this.renewAtMs = this.untilMs;
    void this.confirmer?.confirm('');
    return true;
  }
}

export class Sources {
  readonly #all: Source[] = [];
  readonly #ttlMs: number;
  readonly #leaseMs: number;
  #largestMs = 0;

  constructor(ttlMs: number, leaseMs: number) {
    this.#ttlMs = ttlMs;
    this.#leaseMs = leaseMs;
  }

  of(node: number): Source {
    while (this.#all.length <= node) this.#all.push(new Source());
    return this.#all[node];
  }

  /** See `ChangeSink.onTrusted`. `hits` is the number of all hits so far. */
  trust(node: number, sinceMs: number, untilMs: number | undefined, nowMs: number, hits: number): void {
    const source = this.of(node);
    this.#measure(source, nowMs, hits);
    if (untilMs === undefined) source.confirmer = undefined;
    source.untilMs = untilMs ?? FOREVER;
    source.renewAtMs = source.untilMs - this.#leaseMs / 2;
    source.sinceMs = sinceMs;
    source.hitsBefore = hits;
  }

  /** The caller has to drop the node's entries. */
  distrust(node: number, nowMs: number, hits: number): void {
    const source = this.of(node);
    this.#measure(source, nowMs, hits);
    source.untilMs = source.renewAtMs = NEVER;
  }

  stats(nowMs: number, hits: number): StalenessStats {
    let stalenessMs = 0;
    for (const source of this.#all) {
      stalenessMs = Math.max(stalenessMs, this.#boundOf(source, nowMs));
      this.#measure(source, nowMs, hits);
    }
    return { stalenessMs, largestStalenessMs: this.#largestMs };
  }

  /** The bound peaks just before the next proof. A peak counts only if there has been a hit since the previous one. */
  #measure(source: Source, nowMs: number, hits: number): void {
    if (hits !== source.hitsBefore) this.#largestMs = Math.max(this.#largestMs, this.#boundOf(source, nowMs));
  }

  #boundOf(source: Source, nowMs: number): number {
    if (source.untilMs === NEVER) return 0;
    const limitMs = Math.min(this.#ttlMs, source.isTrustedOnPushes ? FOREVER : this.#leaseMs);
    return Math.max(0, Math.min(limitMs, nowMs - source.sinceMs));
  }
}
