import type { Timer, TimeSource } from '../time.js';

/** Calls `run` when the next attempt of a pending invalidation is due. Does not keep the process alive. */
export class RetryTimer {
  readonly #time: TimeSource;
  readonly #run: () => void;
  #timer: Timer | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(time: TimeSource, run: () => void) {
    this.#time = time;
    this.#run = run;
  }

  /** A later time than the one that is set is ignored: `run` sets the next. Infinity: nothing is due. */
  set(dueMs: number): void {
    if (this.#isClosed || dueMs === Number.POSITIVE_INFINITY) return;
    if (this.#timer !== undefined && this.#dueMs <= dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = dueMs;
    const due = (): void => {
      this.#timer = undefined;
      this.#run();
    };
    this.#timer = this.#time.later(due, Math.max(1, dueMs - this.#time.now()), false);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }
}
