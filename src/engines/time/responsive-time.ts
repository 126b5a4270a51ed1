/**
 * Timeouts that do not count the time during which the event loop is blocked.
 *
 * Opening a connection takes several round trips, and each of them needs a turn of the event loop. While an application
 * loads its modules or starts its framework, the thread can be blocked for seconds. If that time counted, a healthy
 * server would be reported as unreachable before the client had sent it anything.
 *
 * A timer fires every STEP_MS and adds the elapsed time to a total, but never adds more than MAX_STEP_MS per step.
 */
import type { Timer, TimeSource } from './time-source.js';

const STEP_MS = 25;
/** Timers always fire a little late. This is longer than STEP_MS so that such a delay still counts as responsive time. */
const MAX_STEP_MS = 2 * STEP_MS;

/** Like `time.later`, but does not count the time during which the event loop is blocked. */
export function responsiveTimer(time: TimeSource, run: () => void, ms: number, keepsAlive: boolean): Timer {
  const stopwatch = new ResponsiveStopwatch(time);
  const check = (): void => {
    const leftMs = ms - stopwatch.elapsedMs;
    if (leftMs > 0) {
      timer = time.later(check, Math.ceil(leftMs), keepsAlive);
      return;
    }
    stopwatch.stop();
    run();
  };
  let timer = time.later(check, ms, keepsAlive);
  return {
    cancel: () => {
      stopwatch.stop();
      timer.cancel();
    },
  };
}

/**
 * Measures the time since its creation, excluding periods in which the event loop is blocked. The stopwatch does not
 * keep the process alive.
 */
export class ResponsiveStopwatch {
  readonly #time: TimeSource;
  #countedMs = 0;
  #stepStartMs: number;
  #timer: Timer;

  constructor(time: TimeSource) {
    this.#time = time;
    this.#stepStartMs = time.now();
    this.#timer = time.later(this.#step, STEP_MS, false);
  }

  get elapsedMs(): number {
    return this.#countedMs + Math.min(this.#time.now() - this.#stepStartMs, MAX_STEP_MS);
  }

  stop(): void {
    this.#timer.cancel();
  }

  readonly #step = (): void => {
    this.#countedMs = this.elapsedMs;
    this.#stepStartMs = this.#time.now();
    this.#timer = this.#time.later(this.#step, STEP_MS, false);
  };
}
