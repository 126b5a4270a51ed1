/**
 * Applies deadlines to the promises of other client libraries. The deadlines work like those on the cache's own
 * connections. A call gets extra time if it is queued behind many others. Replies that have already arrived are
 * processed before a deadline is checked.
 */
import { NOT_IN_WHEEL, TimerWheel, WheelEntry } from '../../../../base/index.js';
import type { Timer, TimeSource } from '../../../time/time-source.js';

const TICK_MS = 10;
const MIN_CALLS_PER_MS = 5;
/** One rotation of the timer wheel takes about 5 s, which is longer than typical deadlines. */
const WHEEL = { tickMs: TICK_MS, slots: 512 };

/** An entry in the timer wheel. It holds the function to call when the deadline passes. */
type Deadline = WheelEntry<() => void>;

export interface Outcomes<T, R> {
  /** Converts the library's reply to the result of the call. */
  onResolved(value: T): R;
  /** Converts the library's error to the error of the call. */
  onRejected(error: unknown): unknown;
  /**
   * Returns the error for a call whose deadline has passed. If `fail` or `close` ended the call instead, `error` is the
   * error that they supplied.
   */
  onAbandoned(error: Error | undefined): Error;
  /** Converts the error of a failed call to a result. */
  readonly failed?: ((error: unknown) => R | Promise<R>) | undefined;
}

export class CallDeadlines {
  readonly #time: TimeSource;
  #wheel: TimerWheel<Deadline>;
  #timer: Timer | undefined;
  #tickMs: number;
  /** The error with which `fail` or `close` is currently rejecting all calls. It is undefined at all other times. */
  #reason: Error | undefined;
  #end: Error | undefined;

  constructor(time: TimeSource) {
    this.#time = time;
    this.#tickMs = time.now();
    this.#wheel = new TimerWheel(WHEEL, this.#tickMs);
  }

  get end(): Error | undefined {
    return this.#end;
  }

  close(error: Error): void {
    this.#end ??= error;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.fail(this.#end);
  }

  /** Rejects all calls in flight. */
  fail(error: Error): void {
    const ended = this.#wheel;
    this.#wheel = new TimerWheel(WHEEL, this.#time.now());
    this.#reason = error;
    ended.advance(Number.MAX_SAFE_INTEGER, fire);
    this.#reason = undefined;
  }

  /**
   * Waits up to `ms` for a promise. The callbacks in `use` convert the promise's outcome to the call's result or error.
   */
  within<T, R>(promise: Promise<T>, ms: number, use: Outcomes<T, R>): Promise<R> {
    return new Promise((resolve, reject) => {
      const fail = (error: unknown): void => {
        if (use.failed === undefined) reject(error);
        else resolve(Promise.reject(error).catch(use.failed));
      };
      const deadline = new WheelEntry(() => fail(use.onAbandoned(this.#reason)));
      if (this.#wheel.size === 0) this.#wheel.advance(this.#time.now(), fire);
      this.#wheel.add(deadline, this.#time.now() + ms + this.#wheel.size / MIN_CALLS_PER_MS);
      this.#timer ??= this.#time.later(this.#tick, TICK_MS, true);
      promise.then(
        (value) => {
          if (!this.#isInTime(deadline)) return;
          try {
            resolve(use.onResolved(value));
          } catch (error) {
            fail(error);
          }
        },
        (error: unknown) => {
          if (this.#isInTime(deadline)) fail(use.onRejected(error));
        },
      );
    });
  }

  #isInTime(deadline: Deadline): boolean {
    const isInTime = deadline.wheelSlot !== NOT_IN_WHEEL;
    this.#wheel.remove(deadline);
    return isInTime;
  }

  readonly #tick = (): void => {
    this.#timer = undefined;
    const readMs = this.#tickMs;
    this.#tickMs = this.#time.now();
    this.#wheel.advance(readMs, fire);
    if (this.#wheel.size > 0) this.#timer = this.#time.later(this.#tick, TICK_MS, true);
  };
}

function fire(deadline: Deadline): void {
  deadline.value();
}
