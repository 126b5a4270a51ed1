/**
 * Whether a client reads its invalidations in time. One that asks for a read lease but hangs while reading would delay
 * every delete of the keys that it has read.
 *
 *   LEASE.PUSHES 3 ──> 5 were sent ──┬── LEASE.PUSHES 5, or more ──────────────> in time: count again
 *                                    └── READ_LEASE_GRACE_MS ── LEASE.PUSHES 4 ──> too late: no lease until it has read 5
 */
import { READ_LEASE_GRACE_MS } from '../../cluster/index.js';

export class Confirmations {
  #sent = 0;
  #untilMs = Number.POSITIVE_INFINITY;

  /** The client says that it has read `read` invalidations; `sent` were sent to it. */
  areInTime(read: number, sent: number, nowMs: number): boolean {
    if (read < this.#sent) return nowMs < this.#untilMs;
    this.#sent = sent;
    this.#untilMs = nowMs + READ_LEASE_GRACE_MS;
    return true;
  }
}
