/**
 * Sends calls through another client library, with the deadlines and the queue of the cache's own connections (see
 * deadline-clock.ts and command-queue.ts). A library may have a limit that it reveals only by refusing a command, and that the
 * application and other caches share. A refused command waits, and the cache halves its number of commands in flight, so that the
 * others get room too. That number grows again with each tick of the clock.
 */
import { NOT_IN_WHEEL, TimerWheel, type WheelItem } from '../../../../base/index.js';
import { CommandQueue, type QueuedCommand, sizeOf } from '../../../connection/command-queue.js';
import {
  DEADLINE_WHEEL,
  DeadlineClock,
  MIN_CALLS_PER_MS,
  type SentCall,
} from '../../../connection/deadline-clock.js';
import { failCall, type LinkCallOptions, type Settle } from '../../../connection/pending-calls.js';
import { ClientError } from '../../../errors/errors.js';
import type { TimeSource } from '../../../time/time-source.js';

/** After a refusal, the number of commands in flight doubles again within six ticks. */
const GROWTH_PER_TICK = 1.125;

export interface LibraryCall {
  readonly options: Pick<LinkCallOptions, 'failed' | 'isRead'>;
  readonly deadlineMs: number;
  readonly args: readonly unknown[];
  /** Hands the command to the library. It is called again if `onRejected` has returned OVERLOADED. */
  send(): Promise<unknown>;
  /** Converts the library's reply to the result of the call. */
  onResolved(value: unknown): unknown;
  /** Converts the library's error to the error of the call. */
  onRejected(error: unknown): ClientError;
  /**
   * Returns the error for a call whose deadline has passed. If `fail` ended the call instead, `error` is the error that it
   * supplied.
   */
  onAbandoned(error: Error | undefined): Error;
}

/** A call is in the timer wheel until it is settled. */
class Call implements WheelItem<Call>, QueuedCommand<Call>, SentCall {
  wheelSlot = NOT_IN_WHEEL;
  wheelTick = 0;
  wheelPrevious: Call | undefined;
  wheelNext: Call | undefined;
  next: Call | undefined;
  sentMs = 0;
  seenBytes = 0;
  isWaiting = false;
  hasWaited = false;
  readonly use: LibraryCall;
  readonly queuedMs: number;
  readonly deadlineMs: number;
  readonly resolve: Settle;
  readonly reject: Settle;

  constructor(use: LibraryCall, nowMs: number, deadlineMs: number, resolve: Settle, reject: Settle) {
    this.use = use;
    this.queuedMs = nowMs;
    this.deadlineMs = deadlineMs;
    this.resolve = resolve;
    this.reject = reject;
  }

  get isRead(): boolean {
    return this.use.options.isRead === true;
  }

  get bytes(): number {
    return sizeOf(this.use.args);
  }

  fail(error: unknown): void {
    failCall(this.use.options, this.resolve, this.reject, error);
  }
}

export class CallDeadlines {
  readonly clock: DeadlineClock;
  readonly #queue: CommandQueue<Call>;
  readonly #maxInFlight: number;
  /** The number of commands that may be in flight now. It is `#maxInFlight` unless a refusal has made calls wait. */
  #window: number;
  /** The commands that the library has yet to settle, including those whose calls have been abandoned. */
  #inFlight = 0;
  #wheel: TimerWheel<Call>;

  constructor(time: TimeSource, maxInFlight = Number.POSITIVE_INFINITY) {
    this.clock = new DeadlineClock(time, this.#tick);
    this.#queue = new CommandQueue(this.clock);
    this.#maxInFlight = maxInFlight;
    this.#window = maxInFlight;
    this.#wheel = new TimerWheel(DEADLINE_WHEEL, this.clock.now());
  }

  get isIdle(): boolean {
    return this.#wheel.size === 0 && this.#inFlight === 0;
  }

  /** Rejects all calls, whether they are in flight or waiting. */
  fail(error: Error): void {
    const ended = this.#wheel;
    this.#wheel = new TimerWheel(DEADLINE_WHEEL, this.clock.now());
    ended.advance(Number.MAX_SAFE_INTEGER, (call) => call.fail(call.use.onAbandoned(error)));
    this.#sendWaiting();
  }

  run(use: LibraryCall): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const nowMs = this.clock.now();
      const ahead = this.#wheel.size;
      const allowedMs = Math.max(
        use.deadlineMs + ahead / MIN_CALLS_PER_MS,
        this.clock.minDeadlineMs(nowMs, ahead),
      );
      const call = new Call(use, nowMs, allowedMs, resolve, reject);
      if (ahead === 0) this.#wheel.advance(nowMs, this.#expire);
      this.clock.planTick();
      if (this.#inFlight < this.#window) this.#send(call, nowMs);
      else this.#wait(call);
    });
  }

  #send(call: Call, nowMs: number): void {
    call.isWaiting = false;
    call.sentMs = nowMs;
    call.seenBytes = this.clock.transferredBytes;
    this.#wheel.add(call, nowMs + call.deadlineMs);
    this.#inFlight++;
    call.use.send().then(
      (value) => {
        const isInTime = this.#finish(call);
        this.#sendWaiting();
        if (!isInTime) return;
        this.clock.answered();
        try {
          call.resolve(call.use.onResolved(value));
        } catch (error) {
          call.fail(error);
        }
      },
      (cause: unknown) => {
        const error = this.#finish(call) ? call.use.onRejected(cause) : undefined;
        if (error?.code === 'OVERLOADED') {
          this.#window = Math.max(1, Math.floor(this.#inFlight / 2));
          this.#wait(call, error);
        } else {
          this.#sendWaiting();
          if (error !== undefined) call.fail(error);
        }
      },
    );
  }

  /** Returns false if the call has already been abandoned. */
  #finish(call: Call): boolean {
    const isInTime = call.wheelSlot !== NOT_IN_WHEEL;
    this.#inFlight--;
    this.#wheel.remove(call);
    return isInTime;
  }

  #wait(call: Call, refusal?: ClientError): void {
    const endMs = this.#queue.isRefusing ? undefined : this.#queue.extend(call);
    if (endMs === undefined) {
      const message = `The client already has ${this.#inFlight} commands of the cache in flight, and has no room for more.`;
      call.fail(refusal ?? new ClientError('OVERLOADED', message));
      return;
    }
    if (call.hasWaited) this.#queue.putBack(call);
    else this.#queue.push(call);
    call.isWaiting = true;
    call.hasWaited = true;
    this.#wheel.add(call, endMs);
  }

  /** Sends the waiting calls that fit. One that has been abandoned is dropped, because it must not be sent later. */
  #sendWaiting(): void {
    for (let call = this.#queue.first; call !== undefined; call = this.#queue.first) {
      const isAbandoned = call.wheelSlot === NOT_IN_WHEEL;
      if (!isAbandoned && this.#inFlight >= this.#window) return;
      this.#queue.shift();
      if (isAbandoned) continue;
      this.#wheel.remove(call);
      this.#send(call, this.clock.now());
    }
  }

  readonly #expire = (call: Call): void => {
    const laterMs = call.isWaiting ? this.#queue.extend(call) : this.clock.extend(call);
    if (laterMs === undefined) call.fail(call.use.onAbandoned(undefined));
    else this.#wheel.add(call, laterMs);
  };

  readonly #tick = (readMs: number): void => {
    this.#wheel.advance(readMs, this.#expire);
    const grown = Math.min(this.#maxInFlight, Math.ceil(this.#window * GROWTH_PER_TICK));
    this.#window = this.#queue.size > 0 ? grown : this.#maxInFlight;
    this.#sendWaiting();
    if (this.#wheel.size > 0) this.clock.planTick();
  };
}
