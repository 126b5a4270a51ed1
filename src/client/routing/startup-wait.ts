/**
 * Delays the first calls of a process until the cache is known to be reachable or not. Otherwise each new process would
 * load values that are cached. The delay ends after the call's deadline, but not before
 *
 *   SILENT_MS     after the start, if no server has accepted a connection
 *   REACHED_MS    after the start, if one has: it may be far away, and TLS takes more round trips
 *
 * The time in which the thread is blocked does not count, because the client cannot connect then.
 */
import { ResponsiveStopwatch } from '../responsive-time.js';
import type { Timer, TimeSource } from '../time.js';

const SILENT_MS = 200;
const REACHED_MS = 1_000;

interface Waiter {
  readonly resolve: () => void;
  timer: Timer | undefined;
}

export class StartupWait {
  readonly #time: TimeSource;
  readonly #stopwatch: ResponsiveStopwatch;
  #isOn = true;
  #leastMs = SILENT_MS;
  readonly #waiters: Waiter[] = [];

  constructor(time: TimeSource) {
    this.#time = time;
    this.#stopwatch = new ResponsiveStopwatch(time);
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  /** A server has accepted a connection. */
  reached(): void {
    this.#leastMs = REACHED_MS;
  }

  /** Ends for all when the first call has waited long enough. */
  async wait<T>(deadlineMs: number, call: () => Promise<T>): Promise<T> {
    if (this.#leftMs(deadlineMs) <= 0) this.over();
    // `await` keeps the order of the calls.
    await (this.#isOn ? this.#end(deadlineMs) : undefined);
    return call();
  }

  over(): void {
    this.#isOn = false;
    this.#stopwatch.stop();
    for (const { timer, resolve } of this.#waiters.splice(0)) {
      timer?.cancel();
      resolve();
    }
  }

  #leftMs(deadlineMs: number): number {
    return Math.max(deadlineMs, this.#leastMs) - this.#stopwatch.elapsedMs;
  }

  #end(deadlineMs: number): Promise<void> {
    return new Promise((resolve) => {
      const waiter: Waiter = { resolve, timer: undefined };
      this.#waiters.push(waiter);
      const wait = (): void => {
        const leftMs = this.#leftMs(deadlineMs);
        // The process must not end while a call waits.
        if (leftMs > 0) waiter.timer = this.#time.later(wait, Math.ceil(leftMs), true);
        else this.over();
      };
      wait();
    });
  }
}
