/**
 * One read of a key for all its callers: asks the node, and then serves, loads or waits.
 *
 *   hit                      value; perhaps an early refresh in the background
 *   hit, but unreadable      made stale and asked for again: reload-unreadable.ts
 *   refresh                  stale value within staleWhileRevalidate, and a load in the background; else as load
 *   load                     loader in its group, then fill. Later callers get the value when the fill is accepted
 *   wait, stale              stale value within staleWhileRevalidate; else waits for the other process, and asks again.
 *                            After `waitTimeout`, or MAX_AWAITED_LOADS that stored nothing: stale value within
 *                            staleIfError, or loads without the cache
 *   failed                   stale value within staleIfError or staleWhileRevalidate, else the shared error
 *   node cut off, no hit     what was loaded here within the last second: unstored-values.pure.ts
 *   no answer                loads without the cache, once for all callers; the value is not stored
 *
 * Which callers share a load, and which must read again: single-flight.pure.ts. The deadline limits the answers of the
 * cache, `waitTimeout` the wait for others, `hardTimeout` the loader, and its group the wait for its turn.
 */

import type { CacheContext } from '../cache-context.js';
import type { Answer } from '../drivers/engine.js';
import { ClientError } from '../errors.js';
import { keyOf } from '../key-names.js';
import type { LoadPermit } from '../limit/load-permit.js';
import { noteCacheError } from '../report-errors.js';
import type { TimeSource } from '../time.js';
import { noteUnreadable, readAnswer, type Stored } from '../values/stored-value.js';
import { leaveOnAbort } from './abort-callers.js';
import type { Caller } from './caller.js';
import { refreshesEarly } from './early-refresh.pure.js';
import { EarlyRefreshScheduler } from './early-refresh-scheduler.js';
import { FirstRead } from './first-read.js';
import { enterNear } from './get.js';
import type { KeyCaller } from './get-or-load-many.js';
import { askNode, noteReadError } from './key-read.js';
import { type Filling, LeasedLoader } from './leased-loader.js';
import { batchOf } from './load-batch.js';
import { noteLoader, noteNested, rejectCycle } from './load-cycles.js';
import type { LoadLease } from './load-lease.js';
import type { LoadRequest } from './load-request.js';
import { reloadUnreadable } from './reload-unreadable.js';
import type { Loaded } from './run-loader.js';
import type { Load, LoadEnding } from './single-flight.pure.js';

/** Callbacks run at the end of this tick, in the async context that added them. */
const endOfTick = Promise.resolve();
/** Leases are reported in whole ms. */
const SLACK_MS = 5;
/** Some values are never stored. If readers went on waiting, each would wait for the loads of all before it. */
const MAX_AWAITED_LOADS = 2;

export class GetOrLoad {
  readonly #context: CacheContext;
  readonly #leasedLoader: LeasedLoader;
  readonly #refreshes: EarlyRefreshScheduler;

  constructor(context: CacheContext) {
    this.#context = context;
    this.#leasedLoader = new LeasedLoader(context);
    this.#refreshes = new EarlyRefreshScheduler(context, this.#leasedLoader);
  }

  /** When the signal of the request aborts, only this caller stops waiting. */
  read(name: string, request: LoadRequest): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const caller: Caller = { load: undefined, isFirst: false, request, resolve, reject };
      const load = this.#enter(name, caller);
      if (load !== undefined) this.#start(load);
    });
  }

  /** Reads several keys for the callers of one request. */
  readMany(callers: readonly KeyCaller[]): void {
    const loads: Load<Caller>[] = [];
    for (const caller of callers) {
      const load = this.#enter(caller.name, caller);
      if (load === undefined) continue;
      loads.push(load);
      batchOf(load.request)?.asked();
    }
    void endOfTick.then(() => {
      for (const load of loads) this.#begin(load);
    });
  }

  /** Returns the load if it has to be started. */
  #enter(name: string, caller: Caller): Load<Caller> | undefined {
    const { table } = this.#context;
    const load = table.join(name, caller) ? undefined : table.begin(name, caller);
    const { within, signal } = caller.request;
    if (within !== undefined) noteNested(this.#context, name, caller, within);
    if (signal !== undefined) leaveOnAbort(this.#context, caller, signal);
    return load;
  }

  refreshNear(name: string, request: LoadRequest): void {
    const load = this.#context.table.refresh(name, request);
    if (load !== undefined) this.#start(load);
  }

  /** Calls of the same tick join the load before it starts. */
  #start(load: Load<Caller>): void {
    batchOf(load.request)?.asked();
    void endOfTick.then(() => this.#begin(load));
  }

  #begin(load: Load<Caller>): void {
    this.#context.table.asked(load);
    if (this.#context.isPending(load.key)) {
      void this.#loadWithoutCache(load, 'unfenced');
      batchOf(load.request)?.answered();
    } else this.#ask(load);
  }

  #ask(load: Load<Caller>): void {
    this.#context.unansweredReads++;
    void new FirstRead(this.#context, this, load).start();
  }

  /** Called by FirstRead. Hits, which are almost all answers, are settled without an async function. */
  answered(load: Load<Caller>, answer: Answer, since: number, sentMs: number): void {
    const { loading, time } = this.#context;
    this.#context.unansweredReads--;
    if (answer.status === 'hit') {
      try {
        this.#hit(load, answer, sentMs);
      } catch (error) {
        this.#rejectAll(load, error);
      }
    } else {
      const follow = this.#followAnswer(load, answer, since, time.now());
      void loading.add(follow.catch((error) => this.#rejectAll(load, error)));
    }
    batchOf(load.request)?.answered();
  }

  /** Called by FirstRead. */
  failed(load: Load<Caller>, error: unknown): Promise<void> {
    this.#context.unansweredReads--;
    const loaded = this.#unanswered(load, error);
    batchOf(load.request)?.answered();
    return loaded;
  }

  /** No caller may be left waiting. */
  #rejectAll(load: Load<Caller>, error: unknown): void {
    if (load.stage !== 'settled') this.#fail(load, 'failed', error);
    else noteCacheError(this.#context, 'read', keyOf(this.#context, load.key), error);
  }

  #unanswered(load: Load<Caller>, error: unknown): Promise<void> {
    noteReadError(this.#context, load.key, error);
    return this.#loadWithoutCache(load, 'unfenced');
  }

  /** Handles an answer that is no hit, and the answers after it. `since`: see LoadWaiters. */
  async #followAnswer(
    load: Load<Caller>,
    first: Answer,
    since: number,
    startMs: number,
    wasUnreadable = false,
  ): Promise<void> {
    const { time, waiters } = this.#context;
    const { staleWhileRevalidateMs, staleIfErrorMs, softTimeoutMs, waitTimeoutMs } = load.request.options;
    let sentMs = startMs;
    let endedLoads = 0;
    for (let answer = first; ; ) {
      if (answer.status === 'hit') return this.#hit(load, answer, sentMs, wasUnreadable);
      const kept = this.#leasedLoader.keptValue(load.key, answer);
      if (kept !== undefined) return this.#serveKept(load, kept);
      const stale = answer.isThere ? readAnswer(this.#context, answer) : undefined;
      if (answer.isThere && stale === undefined && !wasUnreadable) {
        wasUnreadable = true;
        noteUnreadable(this.#context, keyOf(this.#context, load.key), answer);
      }
      if (answer.status === 'failed') return this.#serveSharedError(load, answer, stale);
      const isServed = stale !== undefined && answer.ms < staleWhileRevalidateMs;
      if (answer.status === 'load' || answer.status === 'refresh') {
        if (!isServed) return this.#load(load, answer, stale);
        this.#serveStale(load, stale);
        return this.#leasedLoader.loadInBackground(load, answer);
      }
      if (isServed) return this.#serveStale(load, stale);
      const isAllowed = stale !== undefined && answer.ms < staleIfErrorMs;
      const mostMs = isAllowed ? Math.min(waitTimeoutMs, softTimeoutMs) : waitTimeoutMs;
      const leftMs = startMs + mostMs - time.now();
      if (leftMs <= 0 || endedLoads > MAX_AWAITED_LOADS) {
        return isAllowed ? this.#serveStale(load, stale) : this.#loadWithoutCache(load, 'unfilled');
      }
      this.#context.counts.waits++;
      load.isLoading = true;
      for (const caller of [...load.callers]) rejectCycle(this.#context, caller);
      const sleepMs = Math.min(leftMs, answer.leaseMs + SLACK_MS);
      if (await waiters.sleep(load.key, since, sleepMs, time)) endedLoads++;
      load.isLoading = false;
      if (this.#context.isPending(load.key)) return this.#loadWithoutCache(load, 'unfenced');
      since = waiters.sequence;
      sentMs = time.now();
      try {
        answer = await askNode(this.#context, load.key, 'lease');
      } catch (error) {
        return this.#unanswered(load, error);
      }
    }
  }

  #hit(load: Load<Caller>, answer: Answer, sentMs: number, wasUnreadable = false): void {
    const { counts, engine, loading, random } = this.#context;
    const { options } = load.request;
    const stored = readAnswer(this.#context, answer);
    if (stored === undefined) {
      // Other processes go on storing what cannot be read here.
      if (wasUnreadable) void this.#loadWithoutCache(load, 'unfilled');
      else
        void loading.add(this.#reloadUnreadable(load, answer).catch((error) => this.#rejectAll(load, error)));
      return;
    }
    counts.hits++;
    enterNear(this.#context, load.key, stored, answer, sentMs, options);
    this.#settle(load, 'hit', stored, true);
    // After a hit on a replica the primary is asked to refresh. A primary that is cut off cannot.
    const isCutOff = answer.staleMs !== undefined && answer.node === engine.nodeOf(load.key);
    if (options.earlyRefresh && !isCutOff && refreshesEarly(answer.ms, answer.loadMs, random))
      this.#refreshes.start(load);
  }

  async #reloadUnreadable(load: Load<Caller>, unreadable: Answer): Promise<void> {
    const { time, waiters } = this.#context;
    noteUnreadable(this.#context, keyOf(this.#context, load.key), unreadable);
    const [since, startMs] = [waiters.sequence, time.now()];
    let answer: Answer;
    try {
      answer = await reloadUnreadable(this.#context, load.key);
    } catch (error) {
      return this.#unanswered(load, error);
    }
    return this.#followAnswer(load, answer, since, startMs, true);
  }

  #serveStale(load: Load<Caller>, stale: Stored): void {
    this.#context.counts.staleHits++;
    this.#settle(load, 'hit', stale);
  }

  #serveKept(load: Load<Caller>, kept: Stored): void {
    this.#context.counts.keptHits++;
    this.#settle(load, 'hit', kept);
  }

  #serveSharedError(load: Load<Caller>, answer: Answer, stale: Stored | undefined): void {
    const { staleIfErrorMs, staleWhileRevalidateMs } = load.request.options;
    if (stale !== undefined && answer.ms < Math.max(staleIfErrorMs, staleWhileRevalidateMs)) {
      this.#serveStale(load, stale);
      return;
    }
    this.#context.counts.sharedErrors++;
    const error = new ClientError(
      'LOAD_FAILED',
      `'${keyOf(this.#context, load.key)}' could not be loaded: ${answer.error}`,
      { cause: this.#context.sharedErrors.causeOf(load.key, answer.error) },
    );
    this.#fail(load, 'failed', error);
  }

  async #load(load: Load<Caller>, answer: Answer, stale: Stored | undefined): Promise<void> {
    this.#context.counts.misses++;
    const lease = this.#leasedLoader.leaseOf(load.key, answer);
    const mayServeStale = stale !== undefined && answer.ms < load.request.options.staleIfErrorMs;
    // Callers before the loader starts may share its value, but not the stale one: the key may be deleted by then.
    const isForAllSoFar = lease === undefined && !mayServeStale;
    const starting = (permit: LoadPermit): void => {
      noteLoader(load, permit);
      if (isForAllSoFar) this.#context.table.loading(load);
    };
    const work = this.#leasedLoader.run(load, stale, answer, { starting });
    if (mayServeStale && (await isLate(work, load.request.options.softTimeoutMs, this.#context.time))) {
      this.#serveStale(load, stale);
      return this.#leasedLoader.finishInBackground(load, lease, work, answer.isThere);
    }
    let loaded: Loaded;
    try {
      loaded = await work;
    } catch (error) {
      const isAbandoned = this.#leasedLoader.failed(load, lease, error, false);
      if (mayServeStale) this.#serveStale(load, stale);
      else this.#fail(load, isAbandoned ? 'abandoned' : 'failed', error);
      return;
    }
    if (lease === undefined) this.#settleLoaded(load, loaded, 'unfilled');
    else await this.#fill(load, lease, loaded, answer.isThere);
  }

  async #fill(load: Load<Caller>, lease: LoadLease, loaded: Loaded, isThere: boolean): Promise<void> {
    const { table } = this.#context;
    table.filling(load);
    let filling: Filling;
    try {
      filling = this.#leasedLoader.fill(load, lease, loaded, isThere);
    } catch (error) {
      this.#fail(load, 'failed', error);
      return;
    }
    const { stored, accepted } = filling;
    this.#whenSent(() => resolveEach(table.takeFirst(load), stored));
    this.#settle(load, (await accepted) ? 'accepted' : 'refused', stored);
  }

  /** Runs it after earlier calls were sent: once callers have their value, the process may end or be frozen. */
  #whenSent(run: () => void): void {
    const { time } = this.#context;
    if (time.endOfEvent === undefined) run();
    else time.endOfEvent(run);
  }

  /** Nothing is stored. */
  #loadWithoutCache(load: Load<Caller>, ending: 'unfenced' | 'unfilled'): Promise<void> {
    return this.#context.loading.add(this.#loadUncached(load, ending));
  }

  async #loadUncached(load: Load<Caller>, ending: 'unfenced' | 'unfilled'): Promise<void> {
    const { counts, table } = this.#context;
    counts.around++;
    const callers = [...load.callers];
    if (ending === 'unfenced' && !load.isUnanswered && !table.unanswered(load)) {
      for (const caller of callers) rejectCycle(this.#context, caller);
      return;
    }
    if (load.size === 0) {
      // All callers have left.
      this.#settle(load, ending, undefined);
      return;
    }
    const starting = (permit: LoadPermit): void => {
      noteLoader(load, permit);
      table.loading(load);
    };
    let loaded: Loaded;
    try {
      loaded = await this.#leasedLoader.run(load, undefined, undefined, { starting });
    } catch (error) {
      const isAbandoned = this.#leasedLoader.failed(load, undefined, error, false);
      this.#fail(load, isAbandoned ? 'abandoned' : 'failed', error);
      return;
    }
    this.#settleLoaded(load, loaded, ending);
  }

  #settleLoaded(load: Load<Caller>, loaded: Loaded, ending: LoadEnding): void {
    let stored: Stored | undefined;
    try {
      stored = this.#leasedLoader.encodeUnstored(load, loaded);
    } catch (error) {
      this.#fail(load, 'failed', error);
      return;
    }
    this.#settle(load, ending, stored);
  }

  /** `stored`: undefined if nothing was found. `isLastUse`: no loader or later caller gets it. */
  #settle(load: Load<Caller>, ending: LoadEnding, stored: Stored | undefined, isLastUse = false): void {
    const { callers, next } = this.#context.table.settle(load, ending);
    resolveEach(callers, stored, isLastUse);
    if (next !== undefined) this.#startAgain(next);
  }

  #fail(load: Load<Caller>, ending: 'failed' | 'abandoned', error: unknown): void {
    const { callers, next } = this.#context.table.settle(load, ending);
    for (const caller of callers) caller.reject(error);
    if (next !== undefined) this.#startAgain(next);
  }

  #startAgain(load: Load<Caller>): void {
    if (load.isUnanswered) void this.#loadWithoutCache(load, 'unfenced');
    else this.#start(load);
  }
}

function resolveEach(callers: readonly Caller[], stored: Stored | undefined, isLastUse = false): void {
  let left = callers.length;
  for (const caller of callers) {
    try {
      caller.resolve(stored?.forReader(--left === 0 && isLastUse));
    } catch (error) {
      caller.reject(error);
    }
  }
}

async function isLate(work: Promise<unknown>, ms: number, time: TimeSource): Promise<boolean> {
  if (ms === Number.POSITIVE_INFINITY) return false;
  return new Promise((resolve) => {
    const timer = time.later(() => resolve(true), ms, false);
    const ended = (): void => {
      timer.cancel();
      resolve(false);
    };
    work.then(ended, ended);
  });
}
