/**
 * Delays the first calls of a process until the client knows whether the cache is reachable. Without this wait, every
 * new process would query the database for values that are cached. The wait is measured from startup. A call waits at
 * most until its deadline, but the limit is never shorter than the following minimum:
 *
 *   UNCONNECTED_WAIT_MS    while no server has accepted a connection
 *   CONNECTED_WAIT_MS      once a server has accepted one, because it may be far away and TLS needs more round trips
 *
 * Time in which the event loop is blocked does not count, because the client cannot connect then.
 */
import type { ReadHandler, ReadMode } from '../drivers/engine.js';
import { ResponsiveStopwatch } from '../time/responsive-time.js';
import type { Timer, TimeSource } from '../time/time-source.js';
import type { EngineCall } from './delegating-engine.js';
import { type EngineSource, ForwardingEngine } from './engine-source.js';

const UNCONNECTED_WAIT_MS = 200;
const CONNECTED_WAIT_MS = 1_000;

interface Waiter {
  readonly resolve: () => void;
  timer: Timer | undefined;
}

export class StartupWait {
  readonly #time: TimeSource;
  #stopwatch: ResponsiveStopwatch;
  #isWaiting = true;
  #minWaitMs = UNCONNECTED_WAIT_MS;
  readonly #waiters: Waiter[] = [];

  constructor(time: TimeSource) {
    this.#time = time;
    this.#stopwatch = new ResponsiveStopwatch(time);
  }

  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Extends the wait, because a server has accepted a connection. */
  onSocketConnected(): void {
    this.#minWaitMs = CONNECTED_WAIT_MS;
  }

  /** Runs the call immediately if the wait has ended. Otherwise, the call runs when the wait ends. */
  run<T>(deadlineMs: number, call: () => Promise<T>): Promise<T> {
    return this.#isWaiting ? this.#runLater(deadlineMs, call) : call();
  }

  /** Restarts the wait from the beginning. Calls that are already waiting continue to wait. */
  restart(): void {
    this.#isWaiting = true;
    this.#stopwatch.stop();
    this.#stopwatch = new ResponsiveStopwatch(this.#time);
  }

  /** Ends the wait and lets all calls proceed. The wait also ends as soon as one call has reached its time limit. */
  end(): void {
    this.#isWaiting = false;
    this.#stopwatch.stop();
    for (const { timer, resolve } of this.#waiters.splice(0)) {
      timer?.cancel();
      resolve();
    }
  }

  async #runLater<T>(deadlineMs: number, call: () => Promise<T>): Promise<T> {
    if (this.#remainingMs(deadlineMs) <= 0) this.end();
    // Always await, even if the wait has just ended. Otherwise, this call would overtake the calls that were waiting.
    await (this.#isWaiting ? this.#ended(deadlineMs) : undefined);
    return call();
  }

  #remainingMs(deadlineMs: number): number {
    return Math.max(deadlineMs, this.#minWaitMs) - this.#stopwatch.elapsedMs;
  }

  #ended(deadlineMs: number): Promise<void> {
    return new Promise((resolve) => {
      const waiter: Waiter = { resolve, timer: undefined };
      this.#waiters.push(waiter);
      const check = (): void => {
        const remainingMs = this.#remainingMs(deadlineMs);
        // The timer keeps the process alive, because the process must not exit while a call is waiting.
        if (remainingMs > 0) waiter.timer = this.#time.later(check, Math.ceil(remainingMs), true);
        else this.end();
      };
      check();
    });
  }
}

/** Delays each call until the startup wait has ended, and then forwards the call to the source's current engine. */
export class WaitingEngine extends ForwardingEngine {
  readonly #startup: StartupWait;

  constructor(source: EngineSource, startup: StartupWait) {
    super(source);
    this.#startup = startup;
  }

  override read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    return this.#startup.run(deadlineMs, () => super.read(key, mode, deadlineMs, handler));
  }

  protected override delegate<T>(key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return this.#startup.run(deadlineMs, () => super.delegate(key, deadlineMs, call));
  }
}
