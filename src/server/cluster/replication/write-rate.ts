/** Whether a primary gets so many writes that it should send them in batches. */

/** Shortest time to measure over, so that one pipeline does not count as load. */
const SAMPLE_MS = 5;
/** Hardly reached by one client that also reads at a replica. Each message costs both ends about 40 us. */
const HIGH_PER_MS = 5;

export class WriteRate {
  #sinceMs = 0;
  #countThen = 0;
  #isHigh = false;

  /** `count`: all writes so far. */
  isHigh(nowMs: number, count: number): boolean {
    const passedMs = nowMs - this.#sinceMs;
    if (passedMs >= SAMPLE_MS) {
      this.#isHigh = count - this.#countThen > passedMs * HIGH_PER_MS;
      this.#sinceMs = nowMs;
      this.#countThen = count;
    }
    return this.#isHigh;
  }
}
