/**
 * Lets calls wait while the connection has too many others in flight (OVERLOADED). That is a limit of this process and
 * not an outage of the server. Such a call was not sent, so it is safe to retry.
 */
import { ClientError } from '../errors.js';
import type { TimeSource } from '../time.js';

const PAUSE_MS = 1;

export class Backpressure {
  readonly #time: TimeSource;
  readonly #patienceMs: number;
  readonly #callsPerPause: number;
  /** The waiting calls, in groups that are retried one pause after another. */
  readonly #groups: (() => void)[][] = [];
  #successes = 0;

  /** A call gives up when no other call has succeeded for `patienceMs`. */
  constructor(time: TimeSource, patienceMs: number, callsPerPause: number) {
    this.#callsPerPause = callsPerPause;
    this.#time = time;
    this.#patienceMs = patienceMs;
  }

  /** Calls `send` again until the connection has room for it. */
  async run<T>(send: () => Promise<T>): Promise<T> {
    let successes = -1;
    let endMs = 0;
    for (;;) {
      try {
        const result = await send();
        this.#successes++;
        return result;
      } catch (error) {
        if (!isOverloaded(error)) throw error;
        if (successes !== this.#successes) endMs = this.#time.now() + this.#patienceMs;
        else if (this.#time.now() >= endMs) throw error;
        successes = this.#successes;
      }
      await this.pause();
    }
  }

  /**
   * Resolves when the call may be retried. Only some calls are retried at a time: if all were, they could fill the
   * connection with their first commands, and leave no room for the second command that a call may need.
   */
  pause(): Promise<void> {
    return new Promise((resolve) => {
      const last = this.#groups.at(-1);
      if (last === undefined) this.#time.later(this.#retryGroup, PAUSE_MS, true);
      if (last !== undefined && last.length < this.#callsPerPause) last.push(resolve);
      else this.#groups.push([resolve]);
    });
  }

  readonly #retryGroup = (): void => {
    for (const retry of this.#groups.shift() ?? []) retry();
    if (this.#groups.length > 0) this.#time.later(this.#retryGroup, PAUSE_MS, true);
  };
}

export function isOverloaded(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'OVERLOADED';
}
