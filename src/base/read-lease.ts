/**
 * The read lease of a near cache, for the values that came over one connection. While it lasts, the node acknowledges no
 * delete of such a value before this process has dropped it. docs/internals/cluster.md describes the protocol.
 *
 *   here    ── LEASE.PUSHES n ──┤ sentMs ─────── the granted length ───────────┤ over
 *   node          └── answers with its count, behind all earlier pushes ──> extended
 *
 * Times are those of a HolderClock. A lease that is over only hides the values: the next answer arrives behind the pushes
 * of all that were deleted meanwhile, so what is left is valid again.
 */

/** The length of the longest read lease. */
export const READ_LEASE_MS = 500;
/** The length without the `near` option. A frozen process delays a delete by one read lease, and a shorter one has to be renewed more often. */
export const DEFAULT_READ_LEASE_MS = 100;

export class ReadLease {
  #pushes = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  /** How many invalidations were read on this connection. Each heartbeat says it, which confirms them. */
  get pushes(): number {
    return this.#pushes;
  }

  get untilMs(): number {
    return this.#untilMs;
  }

  /** Whether the values may be served now. To be asked at each use: a timer may be late. */
  holds(nowMs: number): boolean {
    return nowMs < this.#untilMs;
  }

  /** An invalidation was read, and its keys were dropped. The node waits for a heartbeat that says so. */
  pushed(): void {
    this.#pushes++;
  }

  /**
   * A heartbeat was answered. `sentMs`: when it was sent; `count`: the invalidations that the node has sent, or undefined
   * if it grants no lease; `leaseMs`: the length that it has granted. Returns false if some were lost: then nothing that came over this connection may be used.
   */
  answered(sentMs: number, count: number | undefined, leaseMs = READ_LEASE_MS): boolean {
    if (count === undefined) return true;
    if (count !== this.#pushes) {
      this.end();
      return false;
    }
    this.#untilMs = Math.max(this.#untilMs, sentMs + leaseMs);
    return true;
  }

  /** Continues from the node's count after invalidations were lost. The caller must have dropped all values. */
  resumeFrom(count: number): void {
    this.#pushes = count;
  }

  /** The connection is closed. */
  end(): void {
    this.#untilMs = Number.NEGATIVE_INFINITY;
  }
}
