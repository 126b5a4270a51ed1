/**
 * Limits how long a primary delays its writes for one replica.
 *
 * Short holds are flow control, and are free. The rest of each hold is charged. Once the budget is spent, the replica is
 * treated like a dead one for a while: it falls behind, leaves the in-sync set, and needs a full sync. The budget refills
 * only afterwards, so a replica that is still slow gets just one free hold before it is left behind again.
 */

const FREE_MS = 200;
const BUDGET_MS = 1_800;
/** A single hold lasts no longer than this. */
export const MAX_HOLD_MS = FREE_MS + BUDGET_MS;
const LEFT_BEHIND_MS = 10_000;
const REFILL_PER_MS = 1 / 4;
/** A longer time between two calls is a pause of the primary, for which the replica is not to blame. */
const MAX_STEP_MS = 100;

export class HoldBudget {
  #leftMs = BUDGET_MS;
  /** The duration of the current hold, or undefined if there is none. */
  #heldMs: number | undefined;
  #countedAtMs = Number.POSITIVE_INFINITY;
  #leftBehindUntilMs = Number.NEGATIVE_INFINITY;

  isLeftBehind(nowMs: number): boolean {
    return nowMs < this.#leftBehindUntilMs;
  }

  /** Returns whether writes wait for the replica. Must be called regularly, and whenever `isNeeded` changes. */
  allows(isNeeded: boolean, nowMs: number): boolean {
    const stepMs = Math.min(Math.max(nowMs - this.#countedAtMs, 0), MAX_STEP_MS);
    this.#countedAtMs = nowMs;
    if (this.isLeftBehind(nowMs)) return false;
    const heldMs = this.#heldMs === undefined ? 0 : this.#heldMs + stepMs;
    const chargedMs = Math.min(stepMs, heldMs - FREE_MS);
    if (chargedMs > 0) this.#leftMs = Math.max(this.#leftMs - chargedMs, 0);
    else this.#leftMs = Math.min(this.#leftMs + stepMs * REFILL_PER_MS, BUDGET_MS);
    const isSpent = isNeeded && this.#leftMs === 0 && chargedMs > 0;
    if (isSpent) this.#leftBehindUntilMs = nowMs + LEFT_BEHIND_MS;
    this.#heldMs = isNeeded && !isSpent ? heldMs : undefined;
    return this.#heldMs !== undefined;
  }
}
