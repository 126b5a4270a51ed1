/**
 * Estimates how many processes share a concurrency limit. Overestimating is safe, but underestimating would let the
 * processes together exceed the limit. A higher count is therefore accepted immediately, whereas a lower count must
 * first last for DECREASE_DELAY_MS.
 *
 *   reported    8     8     2     5     8          8     5 ......... 5       -         5
 *   estimate    8     8     8     8     8          8     8           5       5         5
 *                           '-- a short dip is ignored               '-- lower for DECREASE_DELAY_MS
 *
 * The delay matters after a server outage, when clients reconnect one by one. Without the delay, the first client would
 * assume that it is alone, just when the most values have to be loaded.
 */
import { assert } from '../../base/index.js';

export const DECREASE_DELAY_MS = 5_000;

/** The processes of one loader group, as a server has counted them. */
export interface ProcessCounts {
  readonly all: number;
  /** The processes that have recently read through the cache, and those that do not report whether they have. */
  readonly busy: number;
}

export class ProcessCountEstimate {
  #size: number;
  #lowerSinceMs: number | undefined;
  #highestLowerCount = 0;

  /** @param size The estimate to use until a server reports a count. */
  constructor(size: number) {
    assert(size >= 1, `The number of processes must be at least 1, but is ${size}.`);
    this.#size = size;
  }

  get size(): number {
    return this.#size;
  }

  /** Records a process count that a server has reported. Returns true if the estimate has changed. */
  recordCount(count: number, nowMs: number): boolean {
    const before = this.#size;
    if (count >= before) {
      this.#lowerSinceMs = undefined;
      this.#size = count;
      return count !== before;
    }
    if (this.#lowerSinceMs === undefined) {
      this.#lowerSinceMs = nowMs;
      this.#highestLowerCount = 0;
    }
    this.#highestLowerCount = Math.max(this.#highestLowerCount, count, 1);
    if (nowMs - this.#lowerSinceMs < DECREASE_DELAY_MS) return false;
    this.#lowerSinceMs = undefined;
    this.#size = this.#highestLowerCount;
    return this.#size !== before;
  }

  /** Records that no server is responding. This restarts the delay before a lower count is accepted. */
  recordOutage(): void {
    this.#lowerSinceMs = undefined;
  }
}
