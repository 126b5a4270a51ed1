/**
 * Applies deadlines to the promises of other client libraries. The deadlines work like those on the cache's own
 * connections (see deadline-clock.ts).
 */
import { NOT_IN_WHEEL, TimerWheel, WheelEntry } from '../../../../base/index.js';
import { DEADLINE_WHEEL, DeadlineClock, MIN_CALLS_PER_MS } from '../../../connection/deadline-clock.js';
import type { TimeSource } from '../../../time/time-source.js';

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
  readonly clock: DeadlineClock;
  #wheel: TimerWheel<Deadline>;
  /** The error with which `fail` or `close` is currently rejecting all calls. It is undefined at all other times. */
  #reason: Error | undefined;
  #end: Error | undefined;

  constructor(time: TimeSource) {
    this.clock = new DeadlineClock(time, this.#tick);
    this.#wheel = new TimerWheel(DEADLINE_WHEEL, this.clock.now());
  }

  get end(): Error | undefined {
    return this.#end;
  }

  close(error: Error): void {
    this.#end ??= error;
    this.clock.close();
    this.fail(this.#end);
  }

  /** Rejects all calls in flight. */
  fail(error: Error): void {
    const ended = this.#wheel;
    this.#wheel = new TimerWheel(DEADLINE_WHEEL, this.clock.now());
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
      const nowMs = this.clock.now();
      const call = { sentMs: nowMs, seenBytes: this.clock.transferredBytes };
      const deadline: Deadline = new WheelEntry(() => {
        const laterMs = this.#reason === undefined ? this.clock.extend(call) : undefined;
        if (laterMs === undefined) fail(use.onAbandoned(this.#reason));
        else this.#wheel.add(deadline, laterMs);
      });
      const { size } = this.#wheel;
      const allowedMs = Math.max(ms + size / MIN_CALLS_PER_MS, this.clock.minDeadlineMs(nowMs, size));
      if (size === 0) this.#wheel.advance(nowMs, fire);
      this.#wheel.add(deadline, nowMs + allowedMs);
      this.clock.planTick();
      promise.then(
        (value) => {
          if (!this.#isInTime(deadline)) return;
          this.clock.answered();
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

  readonly #tick = (readMs: number): void => {
    this.#wheel.advance(readMs, fire);
    if (this.#wheel.size > 0) this.clock.planTick();
  };
}

function fire(deadline: Deadline): void {
  deadline.value();
}
