/**
 * Holds back the first calls of a process until it is known whether the cache can be reached. Without this wait, every
 * new process would go to the database for values that are cached. A call waits for as long as its own deadline, counted
 * from the start, but at least:
 *
 *   UNCONNECTED_WAIT_MS    while no server has accepted a connection
 *   CONNECTED_WAIT_MS      once a server has, because it may be far away and TLS takes more round trips
 *
 * Time in which the event loop is blocked does not count, because the client cannot connect then.
 */
import type { ReadHandler, ReadMode } from '../drivers/engine.js';
import { ResponsiveStopwatch } from '../responsive-time.js';
import type { Timer, TimeSource } from '../time.js';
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

  /** Makes calls wait longer, because a server has accepted a connection. */
  onSocketConnected(): void {
    this.#minWaitMs = CONNECTED_WAIT_MS;
  }

  /** Makes the call now if the wait has ended, and otherwise when it ends. */
  run<T>(deadlineMs: number, call: () => Promise<T>): Promise<T> {
    return this.#isWaiting ? this.#runLater(deadlineMs, call) : call();
  }

  /** Starts the wait from the beginning. Calls that are waiting go on waiting. */
  restart(): void {
    this.#isWaiting = true;
    this.#stopwatch.stop();
    this.#stopwatch = new ResponsiveStopwatch(this.#time);
  }

  /** Lets all calls through. This also happens as soon as any one call has waited long enough. */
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
    // A call that has just ended the wait must not overtake the calls that it has released, so it awaits too.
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
        // The timer keeps the process alive, which must not exit while a call waits.
        if (remainingMs > 0) waiter.timer = this.#time.later(check, Math.ceil(remainingMs), true);
        else this.end();
      };
      check();
    });
  }
}

/** Holds back each call until a start-up wait has ended, and then forwards it to the engine that a source yields then. */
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
