/**
 * Tracks how long each node has been failing to acknowledge invalidations. A caller normally waits for retries, because
 * the next retry may succeed. Once a node has been failing for longer than a caller would wait, the node counts as
 * down. Further callers are then rejected after one attempt. A node counts as down immediately if it refuses the
 * client, for example because of a wrong password. The cluster router tracks refused writes and missing write leases in the same way.
 *
 * - An outage starts with a failed attempt. It ends with an acknowledgement, or after FORGOTTEN_MS without any attempt.
 * - A new process does not know about an existing outage, so its first invalidations wait for the full time.
 * - After a failover in a cluster, the keys belong to a different node, which has no recorded outage.
 */

const FORGOTTEN_MS = 5_000;

interface Outage {
  readonly sinceMs: number;
  lastFailureMs: number;
}

export class Outages {
  readonly #outages = new Map<number, Outage>();

  failed(node: number, sentMs: number, nowMs: number): void {
    const known = this.#current(node, nowMs);
    if (known === undefined) this.#outages.set(node, { sinceMs: sentMs, lastFailureMs: nowMs });
    else known.lastFailureMs = nowMs;
  }

  refused(node: number, nowMs: number): void {
    this.#outages.set(node, { sinceMs: Number.NEGATIVE_INFINITY, lastFailureMs: nowMs });
  }

  /**
   * Records that a command that was sent to all nodes has failed. Ongoing outages are extended, but no new outage is
   * started.
   */
  allFailed(nowMs: number): void {
    for (const node of [...this.#outages.keys()]) {
      const known = this.#current(node, nowMs);
      if (known !== undefined) known.lastFailureMs = nowMs;
    }
  }

  acknowledged(node: number): void {
    if (this.#outages.size > 0) this.#outages.delete(node);
  }

  sinceMs(node: number, nowMs: number): number | undefined {
    return this.#current(node, nowMs)?.sinceMs;
  }

  #current(node: number, nowMs: number): Outage | undefined {
    const outage = this.#outages.get(node);
    if (outage === undefined || nowMs - outage.lastFailureMs <= FORGOTTEN_MS) return outage;
    this.#outages.delete(node);
    return undefined;
  }
}
