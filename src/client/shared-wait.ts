import { responsiveTimer } from './responsive-time.js';
import type { Timer, TimeSource } from './time.js';

/** Callers that wait for the same event. They share one promise, and the deadline of the first, if there is one. */
export class SharedWait {
  readonly #deadline:
    | { readonly time: TimeSource; readonly ms: number; readonly late: () => Error }
    | undefined;
  #promise: Promise<void> | undefined;
  #settle: (error: unknown) => void = () => {};

  constructor(deadline?: { readonly time: TimeSource; readonly ms: number; readonly late: () => Error }) {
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
      const { time, ms, late } = this.#deadline;
      // The process must not end while a caller waits.
      timer = responsiveTimer(time, () => this.end(late()), ms, true);
    });
    return this.#promise;
  }

  end(error?: unknown): void {
    this.#promise = undefined;
    this.#settle(error);
  }
}
