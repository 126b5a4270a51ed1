/** Lets each key pass once, or once per interval: for log messages that would otherwise fill the log. */

/** Beyond this number of remembered keys, all are forgotten. */
const MAX_KEYS = 1_024;

export class RepeatFilter {
  readonly #intervalMs: number;
  readonly #passedAtMs = new Map<string, number>();

  constructor(intervalMs = Number.POSITIVE_INFINITY) {
    this.#intervalMs = intervalMs;
  }

  passes(key: string, nowMs = 0): boolean {
    const lastMs = this.#passedAtMs.get(key);
    if (lastMs !== undefined && nowMs - lastMs < this.#intervalMs) return false;
    if (this.#passedAtMs.size >= MAX_KEYS) this.#passedAtMs.clear();
    this.#passedAtMs.set(key, nowMs);
    return true;
  }

  clear(): void {
    this.#passedAtMs.clear();
  }
}
