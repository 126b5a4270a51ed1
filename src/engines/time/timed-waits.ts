import type { TimeSource } from './time-source.js';

/** Lets a background loop sleep until its next turn, or until there is something to do. It never keeps the process alive. */
export class Alarm {
  readonly #time: TimeSource;
  #wake: (() => void) | undefined;
  #hasRung = false;

  constructor(time: TimeSource) {
    this.#time = time;
  }

  /** Resolves after `ms`, or earlier if `ring` is called or has been called since the last sleep. */
  async sleep(ms: number): Promise<void> {
    if (!this.#hasRung) {
      const timer = this.#time.later(() => this.ring(), ms, false);
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      timer.cancel();
    }
    [this.#wake, this.#hasRung] = [undefined, false];
  }

  ring(): void {
    this.#hasRung = true;
    this.#wake?.();
  }
}

/** Resolves to the result of `work`, or to undefined if that takes longer than `ms`. */
export function within<T>(
  time: TimeSource,
  ms: number,
  work: Promise<T>,
  keepsAlive = true,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = time.later(() => resolve(undefined), ms, keepsAlive);
    work.then(resolve, reject).finally(() => timer.cancel());
  });
}
