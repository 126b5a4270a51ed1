/**
 * Deadlines for promises of other libraries. As in connection/link.ts, a call behind many others has more time, and
 * deadlines are checked only after the answers that have arrived.
 */
import { NOT_IN_WHEEL, TimerWheel, WheelEntry } from '../../../../base/index.js';
import type { Timer, TimeSource } from '../../../time.js';

const TICK_MS = 10;
const LEAST_CALLS_PER_MS = 5;
/** 5 s, longer than usual deadlines. */
const WHEEL = { tickMs: TICK_MS, slots: 512 };

/** The value is called when the deadline passes. */
type Deadline = WheelEntry<() => void>;

export interface Outcomes<T, R> {
  resolved(value: T): R;
  rejected(error: unknown): unknown;
  /** The deadline has passed, or `fail` or `close` was called with this error. */
  late(error: Error | undefined): Error;
  /** Converts an error to a result. */
  readonly failed?: ((error: unknown) => R | Promise<R>) | undefined;
}

export class CallDeadlines {
  readonly #time: TimeSource;
  #wheel: TimerWheel<Deadline>;
  #timer: Timer | undefined;
  #tickMs: number;
  /** The error of all calls, while `fail` or `close` ends them. */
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

  /** Ends all calls under way. */
  fail(error: Error): void {
    const ended = this.#wheel;
    this.#wheel = new TimerWheel(WHEEL, this.#time.now());
    this.#reason = error;
    ended.advance(Number.MAX_SAFE_INTEGER, fire);
    this.#reason = undefined;
  }

  /** Settles as `use` decides. */
  within<T, R>(promise: Promise<T>, ms: number, use: Outcomes<T, R>): Promise<R> {
    return new Promise((resolve, reject) => {
      const fail = (error: unknown): void => {
        if (use.failed === undefined) reject(error);
        else resolve(Promise.reject(error).catch(use.failed));
      };
      const deadline = new WheelEntry(() => fail(use.late(this.#reason)));
      if (this.#wheel.size === 0) this.#wheel.advance(this.#time.now(), fire);
      this.#wheel.add(deadline, this.#time.now() + ms + this.#wheel.size / LEAST_CALLS_PER_MS);
      this.#timer ??= this.#time.later(this.#tick, TICK_MS, true);
      promise.then(
        (value) => {
          if (!this.#isInTime(deadline)) return;
          try {
            resolve(use.resolved(value));
          } catch (error) {
            fail(error);
          }
        },
        (error: unknown) => {
          if (this.#isInTime(deadline)) fail(use.rejected(error));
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
