/**
 * Implements `getOrLoad` after a near-cache miss. It reads the key from the server once for all concurrent callers. It
 * then returns the value, loads it, or waits for another process to load it.
 *
 * A simple cache miss passes through `read`, `#begin`, `onFirstAnswer`, `#followAnswer`, `#load` and `#fill`, in that
 * order. In general, the answer of the server decides what happens:
 *
 *   hit              Return the value. If it will soon become stale, refresh it in the background.
 *   unreadable hit   Mark the value as stale, and ask again (reload-unreadable.ts).
 *   load             Run the loader, and store its result (load-and-fill.ts). If the server has no room for another load
 *                    lease, wait for room as for another process.
 *   refresh          Within `staleWhileRevalidate`, return the stale value and load in the background. Otherwise,
 *                    proceed as for `load`.
 *   wait, stale      Within `staleWhileRevalidate`, return the stale value. Otherwise, wait for the process that is
 *                    loading, and ask again. Stop waiting after `waitTimeout`, or if several loads have stored nothing
 *                    (contended-keys.pure.ts). Then return a stale value within `staleIfError`, or bypass the cache.
 *   failed           Return a stale value within `staleIfError` or `staleWhileRevalidate`, or reject with LOAD_FAILED.
 *   no answer        Bypass the cache: run the loader once for all callers, and do not store its result.
 *
 * next-step.pure.ts chooses between these steps, and freshness/stale-values.pure.ts has the rules for the two grace periods.
 * A call with `forceFresh` has neither of them, and starts differently (force-fresh.ts). A call inside a loader has no
 * `staleWhileRevalidate` (nested-reads.ts).
 *
 * A primary that is partitioned from its cluster cannot store anything. If it has no fresh value, the read falls
 * back to a value that this process loaded within the last second (unstored-values.pure.ts).
 *
 * single-flight.pure.ts decides which callers may share a load, and which must read again. Every wait has a limit:
 * `deadline` for the server, `waitTimeout` for other processes, `maxQueuedMs` for the loader group, and `hardTimeout`
 * for the loader.
 */

import { assert, type RandomSource } from '../../base/index.js';
import {
  type Answer,
  atIterationEnd,
  awaitsSameLoad,
  type FailedAnswer,
  type HitAnswer,
  hasNoRoom,
  OngoingWork,
  type ReadMode,
  type TimeSource,
} from '../../engines/index.js';
import { type Dispatcher, KeyRead } from '../dispatch/key-order-dispatcher.js';
import { refreshesEarly } from '../freshness/early-refresh.pure.js';
import { maxWaitMs, servesIfError } from '../freshness/stale-values.pure.js';
import type { LoadPermit } from '../limit/load-permit.js';
import type { Outcome } from '../observe/outcomes.js';
import type { Reporter } from '../observe/reporter.js';
import { fits } from '../values/schema.js';
import {
  noteUnreadable,
  readAnswer,
  type Stored,
  type ValueCodec,
  type ValueUse,
} from '../values/stored-value.js';
import { leaveOnAbort } from './abort-callers.js';
import { rejectCanceled } from './cancellations.js';
import { CoarseTimers } from './coarse-timers.js';
import { MAX_AWAITED_LOADS } from './contended-keys.pure.js';
import { EarlyRefreshes } from './early-refreshes.js';
import { ForcedReads } from './force-fresh.js';
import type { LoadLease, LoadLeases } from './lease-holder.js';
import { lineageOfHit, STALE } from './lineage.pure.js';
import type { Fill, LoadAndFill } from './load-and-fill.js';
import { batchOf } from './load-batch.js';
import type { LoadCycles } from './load-cycles.js';
import { type Caller, gracePeriodsOf, type LoadRequest, whenSettled } from './load-request.js';
import { type LoadWaiters, SLACK_MS } from './load-waiters.js';
import type { LocalState } from './local-state.js';
import { passOn } from './nested-reads.js';
import { nextStep, type Step } from './next-step.pure.js';
import type { UnreadableValues } from './reload-unreadable.js';
import type { Loaded } from './run-loader.js';
import type { Load, LoadEnding, SingleFlight } from './single-flight.pure.js';

/** A callback on this promise runs at the end of the current tick, in the async context in which it was added. */
const endOfTick = Promise.resolve();
/** A read that waits for room adds this share of the time that it has waited to each pause, to spare a busy server. */
const ROOM_BACK_OFF = 0.25;

export interface GetOrLoadOptions {
  readonly dispatcher: Dispatcher;
  readonly local: LocalState;
  readonly loads: LoadAndFill;
  readonly leases: LoadLeases;
  readonly cycles: LoadCycles;
  readonly waiters: LoadWaiters;
  readonly unreadable: UnreadableValues;
  readonly codec: ValueCodec;
  readonly reporter: Reporter;
  readonly time: TimeSource;
  readonly random: RandomSource;
}

type NamedCaller = Caller & { readonly name: string };

/** The state that a read carries over from its first request to the server. */
interface ReadStart {
  /** The value of `LoadWaiters.sequence` before the read was sent. */
  readonly sequence: number;
  /** The start of the `waitTimeout` period. */
  readonly startMs: number;
  /** True if an earlier read of this load found an unreadable value. That value has already been reported. */
  readonly wasUnreadable: boolean;
}

export class GetOrLoad {
  readonly earlyRefreshes: EarlyRefreshes;
  readonly #dispatcher: Dispatcher;
  readonly #local: LocalState;
  readonly #flights: SingleFlight<Caller>;
  readonly #loads: LoadAndFill;
  readonly #leases: LoadLeases;
  readonly #cycles: LoadCycles;
  readonly #waiters: LoadWaiters;
  readonly #unreadable: UnreadableValues;
  readonly #forced: ForcedReads;
  readonly #codec: ValueCodec;
  readonly #reporter: Reporter;
  readonly #time: TimeSource;
  readonly #batchTimers: CoarseTimers;
  readonly #random: RandomSource;
  /** The loads and refreshes in progress. They may continue after their callers have received a value. */
  readonly #work = new OngoingWork();
  #leaseRequests = 0;

  constructor(options: GetOrLoadOptions) {
    this.#dispatcher = options.dispatcher;
    this.#local = options.local;
    this.#flights = options.local.flights;
    this.#loads = options.loads;
    this.#leases = options.leases;
    this.#cycles = options.cycles;
    this.#waiters = options.waiters;
    this.#unreadable = options.unreadable;
    this.#forced = new ForcedReads(options.dispatcher);
    this.#codec = options.codec;
    this.#reporter = options.reporter;
    this.#time = options.time;
    this.#batchTimers = new CoarseTimers(options.time);
    this.#random = options.random;
    this.earlyRefreshes = new EarlyRefreshes(options, this.#work, (name, mode) =>
      this.#askForLease(name, mode),
    );
  }

  /**
   * Resolves to the value of a key. If the signal of the request aborts, only this caller stops waiting.
   *
   * @param deadlineMs See `KeyRead`.
   */
  read(name: string, request: LoadRequest, deadlineMs?: number): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const caller: Caller = {
        load: undefined,
        isFirst: false,
        outcome: 'error',
        lineage: undefined,
        request,
        resolve,
        reject,
      };
      if (request.isForced) {
        this.#readForced([Object.assign(caller, { name })]);
        return;
      }
      const load = this.#enter(name, caller);
      if (load !== undefined) this.#start(load, deadlineMs);
    });
  }

  /** Reads several keys for one `getOrLoadMany` call. Each key has its own Caller object. */
  readMany(callers: readonly NamedCaller[], deadlineMs?: number): void {
    if (callers[0]?.request.isForced) {
      this.#readForced(callers);
      return;
    }
    const loads: Load<Caller>[] = [];
    for (const caller of callers) {
      const load = this.#enter(caller.name, caller);
      if (load === undefined) continue;
      loads.push(load);
      batchOf(load.request)?.readSent();
    }
    void endOfTick.then(() => {
      for (const load of loads) this.#begin(load, deadlineMs);
    });
  }

  /** Reads a key in the background, because its entry in the near cache is about to expire. */
  refreshNear(name: string, request: LoadRequest): void {
    const load = this.#flights.refresh(name, request);
    if (load !== undefined) this.#start(load);
  }

  /** The number of in-flight reads whose reply may contain a load lease. */
  get leaseRequestsInFlight(): number {
    return this.#leaseRequests;
  }

  /** Waits for all loads and refreshes that are currently in progress. */
  settled(): Promise<void> {
    return this.#work.settled();
  }

  /**
   * Adds the caller to the in-flight load of the key. If the key has no such load, this method returns a new load,
   * which still has to be started.
   */
  #enter(name: string, caller: Caller): Load<Caller> | undefined {
    const flights = this.#flights;
    const { within, signal, report } = caller.request;
    const load = flights.join(name, caller) ? undefined : flights.begin(name, caller);
    if (signal !== undefined) leaveOnAbort(flights, caller, signal);
    if (report !== undefined) this.#reportOutcome(name, caller);
    if (within !== undefined) this.#enterNested(name, caller, within);
    return load;
  }

  /** Lets the loader that has made a call inherit from its result. */
  #enterNested(name: string, caller: Caller, within: LoadPermit): void {
    const { nested } = within;
    const { options, wait } = caller.request;
    const inherit = (): void => {
      const key = this.#reporter.keyOf(name);
      const read = {
        prefix: this.#codec.prefix,
        key,
        tags: options.tags,
        isAwaited: wait?.isAwaited === true,
      };
      if (nested !== undefined && !nested.loads(this.#reporter, name)) passOn(nested, read, caller.lineage);
    };
    whenSettled(caller, inherit);
    this.#cycles.addNestedRead(name, caller, within);
  }

  /** A call with `forceFresh` joins no earlier load. If it has a key twice, it must still mark that key only once. */
  #readForced(callers: readonly NamedCaller[]): void {
    for (const { name } of callers) this.#local.forget(name);
    const loads = callers.map((caller) => this.#enter(caller.name, caller));
    for (const load of loads) if (load !== undefined) this.#beginForced(load);
  }

  #reportOutcome(name: string, caller: Caller): void {
    const { part, report } = caller.request;
    whenSettled(caller, () => report?.(caller.outcome, this.#reporter.keyOf(name).slice(part.length)));
  }

  /** This does not wait for the end of the tick, because the mark must reach the server before any later write. */
  #beginForced(load: Load<Caller>): void {
    const dispatcher = this.#dispatcher;
    this.#flights.asked(load);
    load.isNested = load.callers.some(isNested);
    // Other callers must not join, because they would lose their grace periods.
    this.#flights.invalidate(load.key);
    if (dispatcher.isBypassed(load.key)) {
      void this.#bypassCache(load, 'unfenced');
      return;
    }
    const ask = (): Promise<Answer> => this.#askForLease(load.key, modeOf(load));
    this.#askAndFollow(load, { wasUnreadable: false }, () => this.#forced.markStaleAndAsk(load.key, ask));
  }

  /** Begins the load at the end of the tick, so that all calls in this tick can join it before the server is asked. */
  #start(load: Load<Caller>, deadlineMs?: number): void {
    batchOf(load.request)?.readSent();
    void endOfTick.then(() => this.#begin(load, deadlineMs));
  }

  #begin(load: Load<Caller>, deadlineMs: number | undefined): void {
    const dispatcher = this.#dispatcher;
    this.#flights.asked(load);
    load.isNested = load.callers.some(isNested);
    if (dispatcher.isBypassed(load.key)) {
      void this.#bypassCache(load, 'unfenced');
      batchOf(load.request)?.readFinished();
      return;
    }
    this.#leaseRequests++;
    // Only the near cache needs to know when the read was sent.
    const sentMs = load.isNested ? 0 : (this.#local.near?.askedAt(load.key) ?? 0);
    void dispatcher.read(new FirstRead(dispatcher, this, load, this.#waiters.sequence, sentMs, deadlineMs));
  }

  /** Called by FirstRead. Almost all answers are hits, so a hit is handled without the cost of an async function. */
  onFirstAnswer(load: Load<Caller>, answer: Answer, sequence: number, sentMs: number): void {
    this.#leaseRequests--;
    if (answer.status === 'hit') {
      try {
        const stored = readAnswer(this.#codec, answer, load.request.options.schema);
        if (stored === undefined) this.#reloadUnreadable(load, answer);
        else this.#serveHit(load, answer, stored, sentMs, 'hit');
      } catch (error) {
        this.#failUnexpectedly(load, error);
      }
    } else {
      const start = { sequence, startMs: this.#time.now(), wasUnreadable: false };
      this.#track(load, this.#followAnswer(load, answer, start));
    }
    batchOf(load.request)?.readFinished();
  }

  /** Called by FirstRead if the server does not reply. */
  onFirstReadFailed(load: Load<Caller>, error: unknown): Promise<void> {
    this.#leaseRequests--;
    const loaded = this.#bypassAfterError(load, error);
    batchOf(load.request)?.readFinished();
    return loaded;
  }

  /**
   * Handles the server's answer as described in the table at the top of this file. If the answer is to wait, this
   * method waits and then reads the key again.
   */
  async #followAnswer(load: Load<Caller>, first: Answer, start: ReadStart): Promise<void> {
    const { options } = load.request;
    const { schema } = options;
    const grace = gracePeriodsOf(load.request);
    let { sequence, wasUnreadable } = start;
    let sentMs = start.startMs;
    // Only its own waiting entitles a read to a stale value.
    const hasFallback = first.isThere && servesIfError(first.ms, grace);
    let awaitedLoads = hasFallback ? 0 : this.#local.contended.awaitedLoads(load.key, start.startMs);
    let outcome: 'hit' | 'wait' = 'hit';
    for (let answer = first; ; ) {
      if (answer.status === 'hit') {
        // A primary that has been replaced may still have the value that `forceFresh` has marked as stale.
        if (load.request.isForced && answer.staleMs !== undefined) return this.#bypassCache(load, 'unfilled');
        const stored = readAnswer(this.#codec, answer, schema);
        if (stored !== undefined) this.#serveHit(load, answer, stored, sentMs, outcome);
        // If decoding fails a second time, bypass the cache. Other processes are probably still storing values in a
        // format that this process cannot decode.
        else if (wasUnreadable) void this.#bypassCache(load, 'unfilled');
        else this.#reloadUnreadable(load, answer);
        return;
      }
      const unstored = this.#loads.findUnstored(load.key, answer, schema);
      if (unstored !== undefined) return this.#serveUnstored(load, unstored);
      const stale = answer.isThere ? readAnswer(this.#codec, answer, schema) : undefined;
      if (answer.isThere && stale === undefined && !wasUnreadable) {
        wasUnreadable = true;
        noteUnreadable(this.#codec, load.key, answer, schema);
      }
      if (answer.status === 'failed') return this.#serveSharedError(load, answer, stale);
      const staleForMs = stale === undefined ? undefined : answer.ms;
      const leftMs = start.startMs + maxWaitMs(staleForMs, grace, options) - this.#time.now();
      const waitsForRoom = hasNoRoom(answer) && leftMs > 0 && mayWaitForRoom(load.request);
      const step = nextStep({
        isGranted: (answer.status === 'load' || answer.status === 'refresh') && !waitsForRoom,
        mayServeNow: stale !== undefined && this.#local.mayServeStale(load.key, answer.ms, grace),
        mayWait: leftMs > 0 && awaitedLoads <= MAX_AWAITED_LOADS,
        mayFallBack: mayFallBack(load, answer, stale),
      });
      if (step !== 'wait') return this.#takeStep(step, load, answer, stale);

      this.#reporter.counts.waits++;
      outcome = 'wait';
      load.isLoading = true;
      for (const caller of [...load.callers]) this.#cycles.rejectIfInCycle(caller);
      const backOffMs = waitsForRoom ? (this.#time.now() - start.startMs) * ROOM_BACK_OFF : 0;
      const sleepMs = Math.min(leftMs, answer.leaseMs + SLACK_MS + backOffMs);
      const timers = batchOf(load.request) === undefined ? this.#time : this.#batchTimers;
      const wasWoken = (await this.#waiters.sleep(load.key, sequence, sleepMs, timers)) === 'woken';
      const awaited = answer;
      load.isLoading = false;
      if (this.#dispatcher.isBypassed(load.key)) return this.#bypassCache(load, 'unfenced');
      sequence = this.#waiters.sequence;
      sentMs = this.#time.now();
      // The keys of a batch that ask again together also share a call of the loader.
      const readFinished = batchOf(load.request)?.longReadSent();
      try {
        answer = await this.#askForLease(load.key, modeOf(load));
      } catch (error) {
        return this.#bypassAfterError(load, error);
      } finally {
        if (readFinished !== undefined) void endOfTick.then(readFinished);
      }
      // Redis also wakes a reader whenever the load lease is renewed, because that rewrites the key.
      if (
        wasWoken &&
        !awaitsSameLoad(awaited, answer) &&
        answer.status !== 'hit' &&
        answer.status !== 'failed'
      )
        this.#local.contended.recordAwaited(load.key, ++awaitedLoads, this.#time.now());
    }
  }

  async #takeStep(
    step: Exclude<Step, 'wait'>,
    load: Load<Caller>,
    answer: Answer,
    stale: Stored | undefined,
  ): Promise<void> {
    if (step === 'bypass') return this.#bypassCache(load, 'unfilled');
    if (step === 'load') {
      const loading = this.#load(load, answer, stale);
      if (answer.token !== undefined) batchOf(load.request)?.holdsLeaseDuring(loading);
      return loading;
    }
    assert(stale !== undefined, 'a read that serves a stale value has one');
    this.#serveStale(load, stale);
    if (step === 'refresh')
      return this.#loads.loadInBackground(load, answer, this.#leases.accept(load.key, answer));
  }

  /** Runs the loader while the callers wait, and stores its result if the server has granted a load lease. */
  async #load(load: Load<Caller>, answer: Answer, stale: Stored | undefined): Promise<void> {
    const { options } = load.request;
    this.#reporter.counts.misses++;
    const lease = this.#leases.accept(load.key, answer);
    const hasFallback = mayFallBack(load, answer, stale);
    // Callers that join before the loader starts may share the loader's result. However, they must not receive the
    // stale value. The key may have been deleted between the server's reply and their arrival.
    const isForAllSoFar = lease === undefined && !hasFallback;
    const onStart = (permit: LoadPermit): void => {
      this.#cycles.setLoader(load, permit);
      if (isForAllSoFar) this.#flights.loading(load);
    };
    const work = this.#loads.run(load, { mode: 'foreground', answer, lease, stale, onStart });
    if (hasFallback && (await takesLongerThan(work, options.softTimeoutMs, this.#time))) {
      this.#serveStale(load, stale);
      return this.#loads.finishInBackground(load, lease, work, answer);
    }
    let loaded: Loaded;
    try {
      loaded = await work;
    } catch (error) {
      const ending = this.#loads.handleFailure(load, lease, error, 'foreground');
      if (hasFallback) this.#serveStale(load, stale);
      else if (typeof ending === 'string') this.#fail(load, ending, error);
      else await this.#failIfConfirmed(load, ending, error);
      return;
    }
    if (lease === undefined) this.#settleWithoutFill(load, loaded, 'unfilled', 'load');
    else await this.#fill(load, lease, loaded, answer);
  }

  /**
   * Stores the result. Some callers may have joined after the read was sent. They receive the result only if the server
   * agrees to store it.
   */
  async #fill(load: Load<Caller>, lease: LoadLease, loaded: Loaded, answer: Answer): Promise<void> {
    this.#flights.filling(load);
    let fill: Fill;
    try {
      fill = this.#loads.fill(load, lease, loaded, answer);
    } catch (error) {
      this.#fail(load, 'refused', error);
      return;
    }
    const { stored, accepted } = fill;
    const resolveFirstCallers = (): void => {
      holdBackMisfits(load, 'refused', stored);
      resolveEach(load, this.#flights.takeFirst(load), stored, 'load', 'shared');
    };
    // The fill must be written to the socket before the callers get their value, because the process may exit or be
    // frozen right after that. By the end of this tick, the connection has planned its write for the end of the iteration.
    if (this.#time.endOfEvent === undefined) resolveFirstCallers();
    else this.#time.endOfEvent(() => atIterationEnd(resolveFirstCallers));
    this.#settle(load, (await accepted) ? 'accepted' : 'refused', stored, 'load');
  }

  /** Rejects the first callers at once, and the later callers if the server confirms that the error is not stale. */
  async #failIfConfirmed(load: Load<Caller>, confirmed: Promise<boolean>, error: unknown): Promise<void> {
    this.#flights.filling(load);
    rejectEach(load, this.#flights.takeFirst(load), error);
    this.#fail(load, (await confirmed) ? 'accepted' : 'refused', error);
  }

  #serveHit(load: Load<Caller>, hit: HitAnswer, stored: Stored, sentMs: number, outcome: Outcome): void {
    const { options } = load.request;
    this.#reporter.counts.hits++;
    if (load.isNested) load.lineage = lineageOfHit(hit);
    else this.#local.offerHit(load.key, stored, hit, sentMs, options);
    this.#settle(load, 'hit', stored, outcome, 'exclusive');
    // Skip the early refresh if the hit came from a partitioned primary, which could not store the new value. A value
    // from a replica can still be refreshed, because the refresh is sent to the primary.
    const isCutOff = hit.staleMs !== undefined && hit.node === this.#dispatcher.engine.nodeOf(load.key);
    if (options.earlyRefresh && !isCutOff && refreshesEarly(hit.ms, hit.loadMs, this.#random))
      this.earlyRefreshes.start(load);
  }

  #serveStale(load: Load<Caller>, stale: Stored): void {
    this.#reporter.counts.staleHits++;
    load.lineage = STALE;
    this.#settle(load, 'hit', stale, 'stale');
  }

  #serveUnstored(load: Load<Caller>, unstored: Stored): void {
    this.#reporter.counts.keptHits++;
    load.lineage = STALE;
    this.#settle(load, 'hit', unstored, 'hit');
  }

  #serveSharedError(load: Load<Caller>, answer: FailedAnswer, stale: Stored | undefined): void {
    const grace = gracePeriodsOf(load.request);
    const isWithinGrace =
      servesIfError(answer.ms, grace) || this.#local.mayServeStale(load.key, answer.ms, grace);
    if (stale !== undefined && isWithinGrace) {
      this.#serveStale(load, stale);
      return;
    }
    this.#reporter.counts.sharedErrors++;
    this.#fail(load, 'hit', this.#loads.sharedErrorOf(load.key, answer));
  }

  #reloadUnreadable(load: Load<Caller>, unreadable: HitAnswer): void {
    const { schema, waitTimeoutMs: maxPauseMs } = load.request.options;
    const ask = (mode: ReadMode): Promise<Answer> => this.#askForLease(load.key, mode);
    const mode = modeOf(load);
    this.#askAndFollow(load, { wasUnreadable: true }, (onWait) =>
      this.#unreadable.reload(load.key, unreadable, { ask, mode, schema, maxPauseMs, onWait }),
    );
  }

  /**
   * Follows an answer that takes several requests to obtain. The loader of a batch waits for that answer, so that it
   * receives all keys together. `ask` must call `onWait` before it waits for another process, or two batches could
   * block each other.
   */
  #askAndFollow(
    load: Load<Caller>,
    { wasUnreadable }: Pick<ReadStart, 'wasUnreadable'>,
    ask: (onWait: (() => void) | undefined) => Promise<Answer>,
  ): void {
    const start = { sequence: this.#waiters.sequence, startMs: this.#time.now(), wasUnreadable };
    const readFinished = batchOf(load.request)?.longReadSent();
    const follow = async (): Promise<void> => {
      try {
        return this.#followAnswer(load, await ask(readFinished), start);
      } catch (error) {
        return this.#bypassAfterError(load, error);
      } finally {
        readFinished?.();
      }
    };
    this.#track(load, follow());
  }

  /** Sends a read that requests a load lease. `close` waits for the reply in order to release that lease. */
  async #askForLease(name: string, mode: ReadMode): Promise<Answer> {
    this.#leaseRequests++;
    try {
      return await this.#dispatcher.ask(name, mode);
    } finally {
      this.#leaseRequests--;
    }
  }

  #bypassAfterError(load: Load<Caller>, error: unknown): Promise<void> {
    this.#reporter.readError(load.key, error);
    return this.#bypassCache(load, 'unfenced');
  }

  /**
   * Runs the loader without a load lease, and does not store its result.
   *
   * @param ending 'unfenced' if the server has not replied, or 'unfilled' if it has (see single-flight.pure.ts).
   */
  #bypassCache(load: Load<Caller>, ending: 'unfenced' | 'unfilled'): Promise<void> {
    return this.#work.add(this.#loadWithoutLease(load, ending));
  }

  async #loadWithoutLease(load: Load<Caller>, ending: 'unfenced' | 'unfilled'): Promise<void> {
    this.#reporter.counts.around++;
    const callers = [...load.callers];
    if (ending === 'unfenced' && !load.isUnanswered && !this.#flights.unanswered(load)) {
      // Another load of the key is already bypassing the cache, and has taken over the callers.
      for (const caller of callers) this.#cycles.rejectIfInCycle(caller);
      return;
    }
    if (load.size === 0) {
      // No caller is waiting, so a value that cannot be stored would be of no use.
      this.#settle(load, ending, undefined, 'bypass');
      return;
    }
    const onStart = (permit: LoadPermit): void => {
      this.#cycles.setLoader(load, permit);
      this.#flights.loading(load);
    };
    let loaded: Loaded;
    try {
      loaded = await this.#loads.run(load, {
        mode: 'foreground',
        answer: undefined,
        lease: undefined,
        stale: undefined,
        onStart,
      });
    } catch (error) {
      const failed = this.#loads.handleFailure(load, undefined, error, 'foreground');
      this.#fail(load, typeof failed === 'string' ? failed : ending, error);
      return;
    }
    this.#settleWithoutFill(load, loaded, ending, 'bypass');
  }

  #settleWithoutFill(load: Load<Caller>, loaded: Loaded, ending: LoadEnding, outcome: Outcome): void {
    let stored: Stored | undefined;
    try {
      stored = this.#loads.encodeUnstored(load, loaded);
    } catch (error) {
      this.#fail(load, ending, error);
      return;
    }
    this.#settle(load, ending, stored, outcome);
  }

  /** Finishes a load with a value. `stored` is undefined if the loader found nothing. */
  #settle(
    load: Load<Caller>,
    ending: LoadEnding,
    stored: Stored | undefined,
    outcome: Outcome,
    use: ValueUse = 'shared',
  ): void {
    const { callers, next } = this.#flights.settle(load, holdBackMisfits(load, ending, stored));
    resolveEach(load, callers, stored, outcome, use);
    if (next !== undefined) this.#startAgain(next);
  }

  #fail(load: Load<Caller>, ending: LoadEnding, error: unknown): void {
    if (ending === 'abandoned') rejectCanceled(this.#flights, load, error, this.#time.now());
    const { callers, next } = this.#flights.settle(load, ending);
    rejectEach(load, callers, error);
    if (next !== undefined) this.#startAgain(next);
  }

  /** Starts a new load for callers that arrived too late to use the previous load's result. */
  #startAgain(load: Load<Caller>): void {
    if (load.isUnanswered) void this.#bypassCache(load, 'unfenced');
    else this.#start(load);
  }

  #track(load: Load<Caller>, work: Promise<void>): void {
    void this.#work.add(work.catch((error) => this.#failUnexpectedly(load, error)));
  }

  /** Handles an error that nothing else has caught, so that no caller is left waiting. */
  #failUnexpectedly(load: Load<Caller>, error: unknown): void {
    if (load.stage !== 'settled') this.#fail(load, 'failed', error);
    else this.#reporter.cacheError('read', this.#reporter.keyOf(load.key), error);
  }
}

/** The first read of every load. It is a class because one object per read is cheaper than two closures. */
class FirstRead extends KeyRead<void> {
  readonly #owner: GetOrLoad;
  readonly #load: Load<Caller>;
  readonly #sequence: number;
  readonly #sentMs: number;

  constructor(
    dispatcher: Dispatcher,
    owner: GetOrLoad,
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

  onAnswer(answer: Answer): void {
    this.#owner.onFirstAnswer(this.#load, answer, this.#sequence, this.#sentMs);
  }

  onNoAnswer(error: unknown): Promise<void> {
    return this.#owner.onFirstReadFailed(this.#load, error);
  }
}

function modeOf({ isNested, request }: Load<Caller>): ReadMode {
  if (isNested) return 'nested';
  return request.isForced ? 'primary' : 'lease';
}

function isNested({ request }: Caller): boolean {
  return request.outer !== undefined;
}

/** Returns true if the stale value may be used when a load fails or takes too long. */
function mayFallBack(load: Load<Caller>, answer: Answer, stale: Stored | undefined): stale is Stored {
  return stale !== undefined && servesIfError(answer.ms, gracePeriodsOf(load.request));
}

/**
 * The room for load leases may be taken by the very loads that wait for a nested read. Such a read therefore waits only
 * for room that other keys of its own batch will free.
 */
function mayWaitForRoom(request: LoadRequest): boolean {
  return request.within === undefined || batchOf(request)?.holdsLeases === true;
}

/**
 * Callers from parts with different schemas can share a load, but only the schema of the first one has checked the
 * value. A caller whose own schema rejects the value is turned into a later caller, so that it reads again.
 *
 * @returns The ending to settle the load with. An accepted fill would give the value to all callers.
 */
function holdBackMisfits(load: Load<Caller>, ending: LoadEnding, stored: Stored | undefined): LoadEnding {
  const { callers, request } = load;
  if (callers.length === 1 && callers[0].request === request) return ending;
  const checked = request.options.schema;
  let hasMisfits = false;
  for (const caller of callers) {
    const { schema } = caller.request.options;
    const isMisfit = schema !== checked && !fits(schema, stored?.value);
    if (isMisfit || ending === 'accepted') caller.isFirst = !isMisfit;
    hasMisfits ||= isMisfit;
  }
  return hasMisfits && ending === 'accepted' ? 'refused' : ending;
}

/**
 * Resolves each caller with the value. If `use` is 'exclusive', the last caller receives the original value instead of
 * a clone.
 */
function resolveEach(
  load: Load<Caller>,
  callers: readonly Caller[],
  stored: Stored | undefined,
  outcome: Outcome,
  use: ValueUse,
): void {
  let left = callers.length;
  for (const caller of callers) {
    try {
      const value = stored?.forReader(--left === 0 ? use : 'shared');
      caller.outcome = outcome === 'load' && caller.request !== load.request ? 'wait' : outcome;
      caller.lineage = load.lineage;
      caller.resolve(value);
    } catch (error) {
      caller.reject(error);
    }
  }
}

function rejectEach(load: Load<Caller>, callers: readonly Caller[], error: unknown): void {
  for (const caller of callers) {
    caller.lineage = load.lineage;
    caller.reject(error);
  }
}

/** Resolves to true after `ms`, or to false as soon as `work` settles. */
async function takesLongerThan(work: Promise<unknown>, ms: number, time: TimeSource): Promise<boolean> {
  if (ms === Number.POSITIVE_INFINITY) return false;
  return new Promise((resolve) => {
    const timer = time.later(() => resolve(true), ms, false);
    const onSettled = (): void => {
      timer.cancel();
      resolve(false);
    };
    work.then(onSettled, onSettled);
  });
}
