/**
 * Decides whether one client gets a read lease, from how quickly it confirms its invalidations. Every write waits for the slowest
 * holder of its key, so a client that is frozen, overloaded or far away has to do without. It then confirms each hit instead.
 *
 *   prompt ── the average delay exceeds a quarter of the lease ──> paused ── the pause ends ──> on trial
 *      ^                                                             ^                             │
 *      │                                                             └── it is slow again ─────────┤
 *      └───────────────────────────── it confirms quickly ─────────────────────────────────────────┘
 *
 * Only one invalidation is timed at a time. A single delay of more than a lease is enough for a pause, but a garbage collection is not.
 * These rules affect only the speed of hits and writes. Refusing a read lease is always safe.
 *
 * A client that sends heartbeats is never paused, because it cannot confirm hits, and drops all of its values at each refusal.
 */
import { DoublingPauses, READ_LEASE_MS } from '../../base/index.js';
import { READ_LEASE_GRACE_MS } from './near-cache-read-leases.js';

/** The share of a read lease that a client may take on average to confirm an invalidation. */
const MAX_DELAY_SHARE = 1 / 4;
/** The weight of the newest delay in the average. */
const WEIGHT = 1 / 4;
const FIRST_PAUSE_MS = 1_000;
/** A client that has been prompt for this long starts again with the first pause. */
const MAX_PAUSE_MS = 60_000;

export class Confirmations {
  /** False if the client sends heartbeats, instead of saying how long a read lease it wants. */
  #isOnDemand = true;
  /** The number of the invalidation that is being timed, or 0. */
  #timed = 0;
  #timedAtMs = 0;
  #averageMs = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #pauses: DoublingPauses | undefined;
  /** The count with which a heartbeat was answered, and the time by which the client must have caught up with it. */
  #toldCount = 0;
  #catchUpByMs = Number.POSITIVE_INFINITY;

  /**
   * Records an invalidation, and returns true if the client must be asked to confirm it.
   *
   * @param isAwaited True if the client holds a read lease, so that replies may have to wait for it.
   */
  pushed(number: number, isAwaited: boolean, nowMs: number): boolean {
    if (!this.#isOnDemand) return true;
    if (isAwaited && this.#timed === 0) {
      this.#timed = number;
      this.#timedAtMs = nowMs;
    }
    return isAwaited;
  }

  /** Records that the client has read this many invalidations, and returns the length of the read lease that it gets. */
  request(read: number, wantedMs: number, nowMs: number): number {
    this.#isOnDemand = true;
    if (this.#timed !== 0 && read >= this.#timed) {
      this.#timed = 0;
      this.#averageMs += WEIGHT * (nowMs - this.#timedAtMs - this.#averageMs);
    }
    return wantedMs > 0 && this.#deserves(wantedMs, nowMs) ? wantedMs : 0;
  }

  /**
   * Does the same for a heartbeat, whose reply carries the node's count only if it grants a read lease. A client that has lost an
   * invalidation needs that count to catch up, so it is refused only if it stays behind a count that it has been sent.
   */
  heartbeat(read: number, sent: number, nowMs: number): number {
    this.#isOnDemand = false;
    this.#timed = 0;
    if (read < this.#toldCount) return nowMs < this.#catchUpByMs ? READ_LEASE_MS : 0;
    this.#toldCount = sent;
    this.#catchUpByMs = nowMs + READ_LEASE_GRACE_MS;
    return READ_LEASE_MS;
  }

  #deserves(leaseMs: number, nowMs: number): boolean {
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
