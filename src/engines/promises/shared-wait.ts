import { responsiveTimer } from '../time/responsive-time.js';
import type { Timer, TimeSource } from '../time/time-source.js';

interface WaitDeadline {
  readonly time: TimeSource;
  readonly ms: number;
  /** Creates the error with which the wait is rejected when the deadline passes. */
  readonly createError: () => Error;
}

/**
 * Lets many callers wait for the same event with one shared promise. The optional deadline starts when the first caller
 * begins to wait. After `end`, the next caller starts a new wait.
 */
export class SharedWait {
  readonly #deadline: WaitDeadline | undefined;
  #promise: Promise<void> | undefined;
  #settle: (error: unknown) => void = () => {};

  constructor(deadline?: WaitDeadline) {
    this.#deadline = deadline;
  }

  get promise(): Promise<void> {
    this.#promise ??= new Promise((resolve, reject) => {
      let timer: Timer | undefined;
      this.#settle = (error) => {
        timer?.cancel();
        if (error === undefined) resolve();
        else reject(error);
      };
      if (this.#deadline === undefined) return;
      const { time, ms, createError } = this.#deadline;
      // The timer keeps the process alive while a caller is waiting.
      timer = responsiveTimer(time, () => this.end(createError()), ms, true);
    });
    return this.#promise;
  }

  /** Resolves the current wait, or rejects it if an error is passed. */
  end(error?: unknown): void {
    this.#promise = undefined;
    this.#settle(error);
  }
}
