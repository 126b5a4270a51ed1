/**
 * Decides whether one client gets a read lease, from how quickly it confirms its invalidations. Every write waits for the slowest
 * holder of its key, so a client that is frozen, overloaded or far away has to do without. It then confirms each hit instead.
 *
 *   prompt ── the average delay exceeds a quarter of the lease ──> paused ── the pause ends ──> on trial
 *      ^                                                             ^                             │
 *      │                                                             └── it is slow again ─────────┤
 *      └───────────────────────────── it confirms quickly ─────────────────────────────────────────┘
 *
 * One invalidation is timed at once. A single delay of a whole lease is enough for a pause, but a garbage collection is not.
 * These rules affect only the speed of hits and writes. Refusing a read lease is always safe.
 */
import { DoublingPauses } from '../../base/index.js';

/** The share of a read lease that a client may take on average to confirm an invalidation. */
const MAX_DELAY_SHARE = 1 / 4;
/** The weight of the newest delay in the average. */
const WEIGHT = 1 / 4;
const FIRST_PAUSE_MS = 1_000;
/** A client that has been prompt for this long starts again with the first pause. */
const MAX_PAUSE_MS = 60_000;

export class Confirmations {
  /** True if the client says how long a read lease it wants. It then confirms only the invalidations that a reply may wait for. */
  isOnDemand = false;
  /** The number of the invalidation that is being timed, or 0. */
  #timed = 0;
  #timedAtMs = 0;
  #averageMs = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #pauses: DoublingPauses | undefined;

  /** Records that replies may have to wait for the invalidation with this number. */
  awaited(number: number, nowMs: number): void {
    if (this.#timed !== 0) return;
    this.#timed = number;
    this.#timedAtMs = nowMs;
  }

  /** Records that the client has read this many invalidations. */
  confirmed(read: number, nowMs: number): void {
    if (this.#timed === 0 || read < this.#timed) return;
    this.#timed = 0;
    this.#averageMs += WEIGHT * (nowMs - this.#timedAtMs - this.#averageMs);
  }

  /** Returns true if the client may have a read lease of this length. Call `confirmed` first. */
  deserves(leaseMs: number, nowMs: number): boolean {
    const limitMs = MAX_DELAY_SHARE * leaseMs;
    if (this.#averageMs > limitMs) this.#pause(limitMs, nowMs);
    // A client that keeps asking but no longer reads would otherwise delay every write.
    const isStuck = this.#timed !== 0 && nowMs - this.#timedAtMs >= leaseMs;
    return !isStuck && nowMs >= this.#pausedUntilMs;
  }

  #pause(limitMs: number, nowMs: number): void {
    this.#averageMs = limitMs;
    // The last read lease runs on for a while, and its invalidations belong to the same incident.
    if (nowMs < this.#pausedUntilMs) return;
    this.#pauses ??= new DoublingPauses(FIRST_PAUSE_MS, MAX_PAUSE_MS);
    if (nowMs - this.#pausedUntilMs >= MAX_PAUSE_MS) this.#pauses.reset();
    this.#pausedUntilMs = nowMs + this.#pauses.nextMs();
  }
}
