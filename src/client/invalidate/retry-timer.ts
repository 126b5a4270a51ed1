import type { Timer, TimeSource } from '../../engines/index.js';

/** Calls `onDue` when the next retry of a pending invalidation is due. The timer does not keep the process alive. */
export class RetryTimer {
  readonly #time: TimeSource;
  readonly #onDue: () => void;
  #timer: Timer | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(time: TimeSource, onDue: () => void) {
    this.#time = time;
    this.#onDue = onDue;
  }

  /**
   * Makes the timer fire no later than `dueMs`. Pass Infinity if nothing is due. If the timer is already set to fire
   * earlier, this call has no effect. For that reason, `onDue` must call `set` again.
   */
  set(dueMs: number): void {
    if (this.#isClosed || dueMs === Number.POSITIVE_INFINITY) return;
    if (this.#timer !== undefined && this.#dueMs <= dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = dueMs;
    const onTimeout = (): void => {
      this.#timer = undefined;
      this.#onDue();
    };
    this.#timer = this.#time.later(onTimeout, Math.max(1, dueMs - this.#time.now()), false);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }
}
