/**
 * Sends the reads of `getOrLoad`, each of which may bring a load lease. Two things wait for these reads:
 *
 * - `close` waits for their replies, in order to release the load leases.
 * - A batch calls its loader only when none of its reads is in flight (load-batch.ts). A read counts until its answer has
 *   been handled, because that is when its key joins the next call of the loader.
 *
 * Both are counted here, and each count ends whether the read succeeds or its handler throws. Code that sends a read
 * through this class therefore need not know whether the key belongs to a batch.
 */

import type { Answer, ReadMode, TimeSource } from '../../engines/index.js';
import { type Dispatcher, KeyRead } from '../dispatch/key-order-dispatcher.js';
import type { CacheBypass } from './bypass-cache.js';
import { CoarseTimers } from './coarse-timers.js';
import { batchOf } from './load-batch.js';
import type { Caller } from './load-request.js';
import type { LoadServices } from './load-services.js';
import type { LoadWaiters } from './load-waiters.js';
import type { LocalState } from './local-state.js';
import type { LoadMode } from './run-loader.js';
import type { Load } from './single-flight.pure.js';

/** A callback on this promise runs at the end of the current tick, in the async context in which it was added. */
const endOfTick = Promise.resolve();
const ignore = (): void => {};

export interface FirstAnswerHandler {
  /**
   * @param sequence The value of `LoadWaiters.sequence` before the read was sent.
   * @param sentMs When the read was sent, or 0 if the near cache does not need to know.
   */
  onFirstAnswer(load: Load<Caller>, answer: Answer, sequence: number, sentMs: number): void;
}

/**
 * Obtains an answer with several requests. It must call `onWait` before it waits for another process, or two batches could
 * block each other.
 */
export type Exchange = (onWait: () => void) => Promise<Answer>;

export class LeaseRequests {
  readonly #dispatcher: Dispatcher;
  readonly #local: LocalState;
  readonly #waiters: LoadWaiters;
  readonly #time: TimeSource;
  readonly #batchTimers: CoarseTimers;
  readonly #bypass: CacheBypass;
  readonly #handler: FirstAnswerHandler;
  #inFlight = 0;

  constructor(options: LoadServices, bypass: CacheBypass, handler: FirstAnswerHandler) {
    this.#dispatcher = options.dispatcher;
    this.#local = options.local;
    this.#waiters = options.waiters;
    this.#time = options.time;
    this.#batchTimers = new CoarseTimers(options.time);
    this.#bypass = bypass;
    this.#handler = handler;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  /**
   * Sends the first read of a load at the end of the tick, so that all calls in this tick can still join the load. The answer
   * goes to the handler. If there is no answer, the load bypasses the cache.
   *
   * @param deadlineMs See `KeyRead`.
   */
  start(load: Load<Caller>, deadlineMs?: number): void {
    batchOf(load.request)?.readSent();
    void endOfTick.then(() => this.#sendFirst(load, deadlineMs));
  }

  /** Works like `start`, but needs only one promise for all loads. */
  startAll(loads: readonly Load<Caller>[], deadlineMs: number | undefined): void {
    for (const load of loads) batchOf(load.request)?.readSent();
    void endOfTick.then(() => {
      for (const load of loads) this.#sendFirst(load, deadlineMs);
    });
  }

  #sendFirst(load: Load<Caller>, deadlineMs: number | undefined): void {
    const dispatcher = this.#dispatcher;
    this.endGathering(load);
    if (dispatcher.isBypassed(load.key)) {
      void this.#bypass.run(load, 'unanswered');
      batchOf(load.request)?.readFinished();
      return;
    }
    this.#inFlight++;
    const sentMs = load.isNested ? 0 : (this.#local.near?.askedAt(load.key) ?? 0);
    void dispatcher.read(new FirstRead(dispatcher, this, load, this.#waiters.sequence, sentMs, deadlineMs));
  }

  /** Only FirstRead calls this method. */
  onFirstAnswer(load: Load<Caller>, answer: Answer, sequence: number, sentMs: number): void {
    this.#inFlight--;
    try {
      this.#handler.onFirstAnswer(load, answer, sequence, sentMs);
    } finally {
      batchOf(load.request)?.readFinished();
    }
  }

  /** Only FirstRead calls this method. */
  onNoFirstAnswer(load: Load<Caller>, error: unknown): Promise<void> {
    this.#inFlight--;
    try {
      return this.#bypass.runAfterError(load, error);
    } finally {
      batchOf(load.request)?.readFinished();
    }
  }

  /** Records that the first read of a load is about to be sent. Callers that join from now on are later callers. */
  endGathering(load: Load<Caller>): void {
    this.#local.flights.asked(load);
    load.isNested = load.callers.some(isNested);
  }

  /** Returns the timers for a load that waits. The keys of a batch wake together, so that they ask again together. */
  timersFor(load: Load<Caller>): Pick<TimeSource, 'later'> {
    return batchOf(load.request) === undefined ? this.#time : this.#batchTimers;
  }

  /**
   * Reads a key again after a wait. The keys of a batch that do this together share a call of the loader, provided that the
   * answer is handled as soon as the returned promise resolves.
   */
  askAgain(load: Load<Caller>): Promise<Answer> {
    const answer = this.ask(load.key, modeOf(load));
    // The extra `then` delays the batch until the code that awaits the answer has run.
    batchOf(load.request)?.waitFor(answer.then(ignore, ignore));
    return answer;
  }

  /** Passes the answer of an exchange to `handle`. If there is no answer, the load bypasses the cache. */
  async runExchange(
    load: Load<Caller>,
    exchange: Exchange,
    handle: (answer: Answer) => Promise<void>,
  ): Promise<void> {
    let batch = batchOf(load.request);
    batch?.readSent();
    const finish = (): void => {
      batch?.readFinished();
      batch = undefined;
    };
    try {
      return handle(await exchange(finish));
    } catch (error) {
      return this.#bypass.runAfterError(load, error);
    } finally {
      finish();
    }
  }

  /** Passes the result of `ask` to `refresh`. The calls of a batch's loader in the same mode wait for it, so the key can join. */
  async runRefresh<T, R>(
    load: Load<Caller>,
    mode: LoadMode,
    ask: () => Promise<T>,
    refresh: (granted: T) => Promise<R>,
  ): Promise<R> {
    const batch = batchOf(load.request);
    batch?.readSent(mode);
    try {
      return refresh(await ask());
    } finally {
      batch?.readFinished(mode);
    }
  }

  /** Sends one request of an exchange or a refresh. On its own, it does not delay any batch. */
  async ask(name: string, mode: ReadMode): Promise<Answer> {
    this.#inFlight++;
    try {
      return await this.#dispatcher.ask(name, mode);
    } finally {
      this.#inFlight--;
    }
  }
}

export function modeOf({ isNested, request }: Load<Caller>): ReadMode {
  if (isNested) return 'nested';
  return request.isForced ? 'primary' : 'lease';
}

function isNested({ request }: Caller): boolean {
  return request.outer !== undefined;
}

/** The first read of every load. It is a class because one object per read is cheaper than two closures. */
class FirstRead extends KeyRead<void> {
  readonly #owner: LeaseRequests;
  readonly #load: Load<Caller>;
  readonly #sequence: number;
  readonly #sentMs: number;

  constructor(
    dispatcher: Dispatcher,
    owner: LeaseRequests,
    load: Load<Caller>,
    sequence: number,
    sentMs: number,
    deadlineMs: number | undefined,
  ) {
    super(dispatcher, load.key, modeOf(load), deadlineMs);
    this.#owner = owner;
    this.#load = load;
    this.#sequence = sequence;
    this.#sentMs = sentMs;
  }

  takeAnswer(answer: Answer): void {
    this.#owner.onFirstAnswer(this.#load, answer, this.#sequence, this.#sentMs);
  }

  onNoAnswer(error: unknown): Promise<void> {
    return this.#owner.onNoFirstAnswer(this.#load, error);
  }
}
