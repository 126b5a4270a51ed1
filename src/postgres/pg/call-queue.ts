/**
 * Gives the calls of one connection their turns. `pg` keeps its queries in order by itself, but it does not know about a call that
 * is waiting for the cache, or about the tracker, which can borrow the connection.
 */
import { AsyncResource } from 'node:async_hooks';
import { realNextTick } from '../../engines/index.js';

export class CallQueue {
  /** Called whenever the last call has ended. */
  onFree: (() => unknown) | undefined;
  readonly #waiting: (() => void)[] = [];
  #isFree = true;

  get isFree(): boolean {
    return this.#isFree;
  }

  /** Runs `start` in the async context of its caller, as soon as the earlier calls have ended. It must lead to one call of `end`. */
  take(start: () => void): void {
    if (!this.#isFree) {
      const caller = new AsyncResource('NuthatchQuery');
      this.#waiting.push(() => caller.runInAsyncScope(start));
      return;
    }
    this.#isFree = false;
    start();
  }

  /** Ends the current call. `answer` runs before the next call starts, and may add further ones. */
  end(answer: () => void): void {
    const next = this.#waiting.shift();
    this.#isFree = next === undefined;
    callApplication(answer);
    if (next !== undefined) next();
    else if (this.#isFree && this.onFree !== undefined) callApplication(this.onFree);
  }
}

/** Like pg, this keeps an error in a callback or a listener of the application from breaking the connection. */
function callApplication(callback: () => unknown): void {
  try {
    callback();
  } catch (error) {
    realNextTick(() => {
      throw error;
    });
  }
}
