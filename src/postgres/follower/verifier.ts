/**
 * Implements the option `verify`. It compares a sample of the hits with the database, one at a time, and deletes and reports a value
 * that has changed without an invalidation.
 *
 *   note the entry ──> load ──differs──> catch up ──the entry is still there──> the same again ──> stale
 *
 * A difference alone proves nothing, because the invalidation may be on its way. Once the cache has caught up with all that the load
 * has seen, none will come. The second round shows that the loader agrees with itself, which one that adds the time does not.
 *
 * An entry has no ID, and rows can change back, so it is recognized by the time at which it expires. An entry that is stored during
 * the second round expires at least PAUSE_MS later than the first, unless its jitter happens to make up for that.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Peeked } from '../../client/index.js';
import { pause, warnOnce } from '../../engines/index.js';
import type { Follower } from './follower.js';

const PAUSE_MS = 50;
/** The server rounds the remaining lifetime. */
const ROUNDING_MS = 1;
/** All warnings of the library share one limit, of which these must leave enough. The logger has a limit of its own. */
const MAX_WARNINGS = 16;

export interface Check {
  /** Names the value at the start of a sentence, without showing it. */
  readonly subject: string;
  /** Complete sentences about the likely causes. */
  readonly causes: string;
  peek(): Promise<Peeked | undefined>;
  /** Resolves to undefined if the result cannot be compared with the entry. */
  load(): Promise<{ readonly value: unknown } | undefined>;
  discard(): Promise<unknown>;
}

interface TimedEntry extends Peeked {
  /** The entry expires between these two times. */
  readonly fromMs: number;
  readonly toMs: number;
}

export class Verifier {
  readonly counts = { checked: 0, stale: 0 };
  readonly #follower: Follower;
  readonly #share: number;
  readonly #warned = new Set<string>();
  #isChecking = false;

  constructor(follower: Follower, share: number) {
    this.#follower = follower;
    this.#share = share;
  }

  /** Returns true if one of this many hits should be checked. */
  isDue(hits = 1): boolean {
    return !this.#isChecking && Math.random() < this.#share * hits;
  }

  /** Resolves to true if the value was stale, so that the caller must not get it. It never rejects. */
  async check(check: Check): Promise<boolean> {
    if (this.#isChecking) return false;
    this.#isChecking = true;
    const isStale = await this.#isStale(check).catch(() => undefined);
    this.#isChecking = false;
    if (isStale !== undefined) this.counts.checked++;
    if (!isStale) return false;
    this.#report(check);
    await check.discard().catch(() => {});
    return true;
  }

  /** This is public so that a mutant can override it. */
  isSameEntry(before: TimedEntry, after: TimedEntry | undefined): boolean {
    if (after === undefined || after.leadMs !== before.leadMs) return false;
    const overlap = after.fromMs <= before.toMs && before.fromMs <= after.toMs;
    return overlap && after.toMs - before.fromMs < PAUSE_MS && isDeepStrictEqual(after.value, before.value);
  }

  /** Resolves to undefined if nothing could be compared. */
  async #isStale(check: Check): Promise<boolean | undefined> {
    const entry = await this.#entryOf(check);
    if (entry === undefined) return undefined;
    let previous: { readonly value: unknown } | undefined;
    for (let round = 0; round < 2; round++) {
      const loaded = await check.load();
      if (loaded === undefined) return undefined;
      if (isDeepStrictEqual(loaded.value, entry.value)) return false;
      if (previous !== undefined && !isDeepStrictEqual(loaded, previous)) return false;
      const waits = round === 0 ? [pause(this.#follower.around.time, PAUSE_MS)] : [];
      await Promise.all([this.#follower.caughtUp(), ...waits]);
      if (!this.isSameEntry(entry, await this.#entryOf(check))) return false;
      previous = loaded;
    }
    return true;
  }

  async #entryOf(check: Check): Promise<TimedEntry | undefined> {
    const { now } = this.#follower.around;
    const startMs = now();
    const entry = await check.peek();
    if (entry?.state !== 'fresh') return undefined;
    return { ...entry, fromMs: startMs + entry.ms - ROUNDING_MS, toMs: now() + entry.ms + ROUNDING_MS };
  }

  #report({ subject, causes }: Check): void {
    this.counts.stale++;
    const message = `${subject} is stale: the database now gives another result, but no change has invalidated it. It is being deleted. ${causes}`;
    if (this.#warned.size >= MAX_WARNINGS || this.#warned.has(subject))
      return void this.#follower.around.warn(message);
    this.#warned.add(subject);
    warnOnce({ code: 'POSTGRES_STALE_VALUE', kind: subject, message });
  }
}
