/** Nodes that answered without a write lease, although this client's topology has them as primaries. */

/** How long hits of such a node wait for its successor. After a planned failover it is known by then. */
const SUCCESSOR_WAIT_MS = 300;

export class Demotions {
  readonly #sinceMs = new Map<number, number>();

  /** Notes such an answer. Returns whether the first one is less than SUCCESSOR_WAIT_MS old. */
  isRecent(node: number, nowMs: number): boolean {
    const sinceMs = this.#sinceMs.get(node) ?? nowMs;
    this.#sinceMs.set(node, sinceMs);
    return nowMs - sinceMs < SUCCESSOR_WAIT_MS;
  }

  end(node: number): void {
    if (this.#sinceMs.size > 0) this.#sinceMs.delete(node);
  }
}
