/** The slots for which an ASK reply has redirected the client to a node. Each command for them has to follow ASKING. */

/** How long a redirected call may take to send all of its commands. */
const REDIRECTED_CALL_MS = 1_000;

export class ImportingSlots {
  /** The time of the latest ASK reply for each slot. */
  readonly #askedMs = new Map<number, number>();

  get isEmpty(): boolean {
    return this.#askedMs.size === 0;
  }

  has(slot: number): boolean {
    return this.#askedMs.has(slot);
  }

  add(slot: number, nowMs: number): void {
    this.#askedMs.set(slot, nowMs);
  }

  /**
   * Forgets the slots whose migration has finished, or may have been canceled. During a resharding, the topology changes all
   * the time. If every change removed all slots, the node would keep rejecting the second command of redirected calls.
   */
  onTopology(isOwned: (slot: number) => boolean, nowMs: number): void {
    for (const [slot, askedMs] of this.#askedMs)
      if (isOwned(slot) || nowMs - askedMs > REDIRECTED_CALL_MS) this.#askedMs.delete(slot);
  }
}
