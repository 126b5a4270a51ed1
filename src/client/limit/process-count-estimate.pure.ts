/**
 * Estimates how many processes share a limit. Too high a number is safe; with too low a one they would exceed the
 * limit.
 *
 *   heard    8     8     2     5     8          8     5 ......... 5       -         5
 *   size     8     8     8     8     8          8     8           5       5         5
 *                        '-- not for long                         '-- fewer for FEWER_AFTER_MS
 *
 * After a server was away its clients come back one by one. Each would believe itself alone, just when there is most to
 * load; so a smaller number counts only after a while.
 */
import { assert } from '../../base/index.js';

export const FEWER_AFTER_MS = 5_000;

export class ProcessCountEstimate {
  #size: number;
  #fewerSinceMs: number | undefined;
  #most = 0;

  /** `size` counts until a number is heard. */
  constructor(size: number) {
    assert(size >= 1, `a fleet has at least one process, not ${size}`);
    this.#size = size;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns whether the size has changed. */
  heard(count: number, nowMs: number): boolean {
    const before = this.#size;
    if (count >= before) {
      this.#fewerSinceMs = undefined;
      this.#size = count;
      return count !== before;
    }
    if (this.#fewerSinceMs === undefined) {
      this.#fewerSinceMs = nowMs;
      this.#most = 0;
    }
    this.#most = Math.max(this.#most, count, 1);
    if (nowMs - this.#fewerSinceMs < FEWER_AFTER_MS) return false;
    this.#fewerSinceMs = undefined;
    this.#size = this.#most;
    return this.#size !== before;
  }

  /** No server answers. A smaller number that was heard before no longer counts. */
  silence(): void {
    this.#fewerSinceMs = undefined;
  }
}
