/**
 * Implements `getOrLoad` after a near-cache miss. It reads the key from the server once for all concurrent callers. It
 * then returns the value, loads it, or waits for another process to load it.
 *
 * A simple cache miss passes through `read`, `onFirstAnswer`, `#handleAnswer` and `#load`, which appear in that order.
 * In general, the answer of the server decides what happens:
 *
 *   hit              Return the value. If it will soon become stale, one caller refreshes it (early-refreshes.ts).
 *   unreadable hit   Mark the value as stale, and ask again (reload-unreadable.ts).
 *   load             Run the loader, and store its result (load-and-fill.ts). If the server has no room for another load
 *                    lease, wait for room as for another process.
 *   refresh          Within `staleWhileRevalidate`, return the stale value and load in the background. Otherwise,
 *                    proceed as for `load`.
 *   wait, stale      Within `staleWhileRevalidate`, return the stale value. Otherwise, wait for the process that is
 *                    loading, and ask again. Stop waiting after `waitTimeout`, or if several loads have stored nothing
 *                    (contended-keys.pure.ts). Then return a stale value within `staleIfError`, or bypass the cache.
 *   failed           Return a stale value within `staleIfError` or `staleWhileRevalidate`, or reject with LOAD_FAILED.
 *   no answer        Bypass the cache: run the loader once for all callers, and do not store its result
 *                    (bypass-cache.ts).
 *
 * lease-requests.ts sends the reads, miss-state.ts keeps track of the waiting, and load-results.ts answers the callers.
 * next-step.pure.ts chooses between these steps, and freshness/stale-values.pure.ts has the rules for the two grace periods.
 * A call with `forceFresh` has neither of them, and starts differently (force-fresh.ts). A call inside a loader has no
 * `staleWhileRevalidate` (nested-reads.ts).
 *
 * A primary that is partitioned from its cluster cannot store anything. If it has no fresh value, the read falls
 * back to a value that this process loaded within the last second (unstored-values.pure.ts).
 *
 * single-flight.pure.ts decides which callers may share a load, and which must read again. load-owner.ts ties a load to
 * the caller whose loader it runs. Every wait has a limit: `deadline` for the server, `waitTimeout` for other processes,
 * `maxQueuedMs` for the loader group, and `hardTimeout` for the loader. blocked-callers.ts ends some waits sooner.
 */

import { assert } from '../../base/index.js';
import {
  type Answer,
  atIterationEnd,
  type HitAnswer,
  OngoingWork,
  type ReadMode,
} from '../../engines/index.js';
import { refreshesEarly } from '../freshness/early-refresh.pure.js';
import type { LoadPermit } from '../limit/load-permit.js';
import { mayCallApplication, readAnswer, type Stored } from '../values/stored-value.js';
import { BlockedCallers } from './blocked-callers.js';
import { CacheBypass } from './bypass-cache.js';
import { EarlyRefreshes } from './early-refreshes.js';
import { ForcedReads } from './force-fresh.js';
import { joinLoad } from './join-load.js';
import { type Exchange, LeaseRequests, modeOf } from './lease-requests.js';
import { lineageOfHit } from './lineage.pure.js';
import type { Fill } from './load-and-fill.js';
import type { Caller, LoadRequest } from './load-request.js';
import { LoadResults } from './load-results.js';
import type { LoadServices } from './load-services.js';
import { MissState, mayFallBack, type ReadStart } from './miss-state.js';
import type { Privacy } from './nested-reads.js';
import { type Loaded, takesLongerThan } from './run-loader.js';
import type { Load } from './single-flight.pure.js';

type NamedCaller = Caller & { readonly name: string };

export class GetOrLoad {
  readonly earlyRefreshes: EarlyRefreshes;
  readonly #cache: LoadServices;
  readonly #requests: LeaseRequests;
  readonly #results: LoadResults;
  readonly #bypass: CacheBypass;
  readonly #forced: ForcedReads;
  readonly #blocked: BlockedCallers;
  /** The loads and refreshes in progress. They may continue after their callers have received a value. */
  readonly #work = new OngoingWork();

  constructor(options: LoadServices) {
    this.#cache = options;
    const runAlone = (load: Load<Caller>): Promise<void> => this.#bypass.run(load, 'bypassed');
    this.#results = new LoadResults(options, (load) => this.#startAgain(load), runAlone);
    this.#blocked = new BlockedCallers(options, runAlone);
    this.#bypass = new CacheBypass(options, this.#results, this.#work, this.#blocked);
    this.#requests = new LeaseRequests(options, this.#bypass, this);
    this.#forced = new ForcedReads(options.dispatcher);
    this.earlyRefreshes = new EarlyRefreshes(options, {
      work: this.#work,
      requests: this.#requests,
      results: this.#results,
      blocked: this.#blocked,
    });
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
      const load = joinLoad(this.#cache, name, caller);
      if (load !== undefined) this.#requests.start(load, deadlineMs);
    });
  }

  /** Called by LeaseRequests. Almost all answers are hits, so a hit is handled without the cost of an async function. */
  onFirstAnswer(load: Load<Caller>, answer: Answer, sequence: number, sentMs: number): void {
    if (answer.status !== 'hit') {
      this.#startMiss(load, answer, sequence);
      return;
    }
    const { codec } = this.#cache;
    const { options, owner } = load.request;
    try {
      const stored = mayCallApplication(codec, options.schema)
        ? owner.runInAsyncScope(readAnswer, undefined, codec, answer, options.schema)
        : readAnswer(codec, answer, undefined);
      if (stored === undefined) this.#reloadUnreadable(load, answer);
      else this.#serveHit(load, 'hit', answer, stored, sentMs);
    } catch (error) {
      this.#results.failUnexpectedly(load, error);
    }
  }

  /** Split out of `onFirstAnswer`, so that hits allocate no closure. */
  #startMiss(load: Load<Caller>, answer: Answer, sequence: number): void {
    const start = { sequence, startMs: this.#cache.time.now(), wasUnreadable: false };
    this.#track(load, () => this.#handleAnswer(load, new MissState(this.#cache, load, answer, start)));
  }

  /** Handles the latest answer of the server, as described in the table at the top of this file. */
  #handleAnswer(load: Load<Caller>, miss: MissState): Promise<void> | void {
    const { leases, loads } = this.#cache;
    const { answer } = miss;
    if (answer.status === 'hit') return this.#handleLaterHit(load, answer, miss);
    const unstored = loads.findUnstored(load.key, answer, load.request.options.schema);
    if (unstored !== undefined) return this.#results.serveUnstored(load, unstored);
    const stale = miss.readStale();
    if (answer.status === 'failed') return this.#results.serveSharedError(load, answer, stale);
    const step = miss.chooseStep(stale);
    if (step === 'load') return miss.onLoading(this.#load(load, answer, stale));
    if (step === 'wait') return this.#waitAndAskAgain(load, miss);
    if (step === 'bypass') return this.#bypass.run(load, 'bypassed');
    assert(stale !== undefined, 'a read that serves a stale value has one');
    this.#results.serveStale(load, stale);
    if (step === 'refresh') return loads.loadInBackground(load, answer, leases.accept(load.key, answer));
  }

  async #waitAndAskAgain(load: Load<Caller>, miss: MissState): Promise<void> {
    miss.onWake(await miss.sleep(this.#requests.timersFor(load)));
    if (this.#cache.dispatcher.isBypassed(load.key)) return this.#bypass.run(load, 'unanswered');
    try {
      miss.onAnswer(await this.#requests.askAgain(load));
    } catch (error) {
      return this.#bypass.runAfterError(load, error);
    }
    return this.#handleAnswer(load, miss);
  }

  /** Runs the loader while the callers wait, and stores its result if the server has granted a load lease. */
  async #load(load: Load<Caller>, answer: Answer, stale: Stored | undefined): Promise<void> {
    const { cycles, leases, loads, local, reporter, time } = this.#cache;
    reporter.counts.misses++;
    const lease = leases.accept(load.key, answer);
    const hasFallback = mayFallBack(load.request, answer, stale);
    // Callers that join before the loader starts may share the loader's result. However, they must not receive the
    // stale value. The key may have been deleted between the server's reply and their arrival.
    const isForAllSoFar = lease === undefined && !hasFallback;
    const onStart = (permit: LoadPermit): void => {
      cycles.setLoader(load, permit);
      if (isForAllSoFar) local.flights.loading(load);
    };
    const onPrivate = (privacy: Privacy): void => this.#results.keepPrivate(load, privacy);
    const work = loads.run(load, { mode: 'foreground', answer, lease, stale, onStart, onPrivate });
    if (hasFallback && (await takesLongerThan(work, load.request.options.softTimeoutMs, time))) {
      this.#results.serveStale(load, stale);
      return loads.finishInBackground(load, lease, work, answer);
    }
    let loaded: Loaded;
    try {
      loaded = await work;
    } catch (error) {
      const failure = loads.handleFailure(load, lease, error, 'foreground');
      if (hasFallback && !load.hasLostOwner) this.#results.serveStale(load, stale);
      else if (failure.kind === 'query')
        await this.#results.rejectIfConfirmed(load, failure.confirmed, error);
      else this.#results.reject(load, failure.kind, error);
      return;
    }
    if (lease === undefined) return this.#results.resolveWithoutFill(load, 'refused', loaded);

    // The callers that have joined after the read was sent receive the result only if the server agrees to store it.
    local.flights.filling(load);
    let fill: Fill;
    try {
      fill = loads.fill(load, lease, loaded, answer);
    } catch (error) {
      return this.#results.reject(load, 'refused', error);
    }
    const { stored, accepted } = fill;
    const resolveFirstCallers = (): void => this.#results.resolveFirstCallers(load, stored);
    // The fill must be written to the socket before the callers get their value, because the process may exit or be
    // frozen right after that. By the end of this tick, the connection has planned its write for the end of the iteration.
    if (time.endOfEvent === undefined) resolveFirstCallers();
    else time.endOfEvent(() => atIterationEnd(resolveFirstCallers));
    this.#results.resolve(load, (await accepted) ? 'accepted' : 'refused', stored);
  }

  #serveHit(
    load: Load<Caller>,
    ending: 'hit' | 'waited',
    hit: HitAnswer,
    stored: Stored,
    sentMs: number,
  ): void {
    const { dispatcher, local, random, reporter } = this.#cache;
    const { options } = load.request;
    reporter.counts.hits++;
    if (load.isNested) load.lineage = lineageOfHit(hit);
    else local.offerHit(load.key, stored, hit, sentMs, options);
    // Skip the early refresh if the hit came from a partitioned primary, which could not store the new value. A value
    // from a replica can still be refreshed, because the refresh is sent to the primary.
    const isCutOff = hit.staleMs !== undefined && hit.node === dispatcher.engine.nodeOf(load.key);
    const isDue = options.earlyRefresh && !isCutOff && refreshesEarly(hit.ms, hit.loadMs, random);
    if (isDue) this.earlyRefreshes.start(load, stored, hit.ms);
    this.#results.resolve(load, ending, stored, isDue ? 'shared' : 'exclusive');
  }

  /** Handles a hit that arrives after a wait, or after the key has been marked as stale. */
  #handleLaterHit(load: Load<Caller>, hit: HitAnswer, miss: MissState): Promise<void> | undefined {
    // A primary that has been replaced may still have the value that `forceFresh` has marked as stale.
    if (load.request.isForced && hit.staleMs !== undefined) return this.#bypass.run(load, 'bypassed');
    const stored = readAnswer(this.#cache.codec, hit, load.request.options.schema);
    if (stored !== undefined)
      this.#serveHit(load, miss.hasWaited ? 'waited' : 'hit', hit, stored, miss.sentMs);
    // If decoding fails a second time, bypass the cache. Other processes are probably still storing values in a format
    // that this process cannot decode.
    else if (miss.wasUnreadable) void this.#bypass.run(load, 'bypassed');
    else this.#reloadUnreadable(load, hit);
    return undefined;
  }

  /** Reads several keys for one `getOrLoadMany` call. Each key has its own Caller object. */
  readMany(callers: readonly NamedCaller[], deadlineMs?: number): void {
    if (callers[0]?.request.isForced) {
      this.#readForced(callers);
      return;
    }
    const loads: Load<Caller>[] = [];
    for (const caller of callers) {
      const load = joinLoad(this.#cache, caller.name, caller);
      if (load !== undefined) loads.push(load);
    }
    this.#requests.startAll(loads, deadlineMs);
  }

  /** The number of in-flight reads whose reply may contain a load lease. */
  get leaseRequestsInFlight(): number {
    return this.#requests.inFlight;
  }

  /** Waits for all loads and refreshes that are currently in progress. */
  settled(): Promise<void> {
    return this.#work.settled();
  }

  /** A call with `forceFresh` joins no earlier load. If it has a key twice, it must still mark that key as stale only once. */
  #readForced(callers: readonly NamedCaller[]): void {
    for (const { name } of callers) this.#cache.local.forget(name);
    const loads = callers.map((caller) => joinLoad(this.#cache, caller.name, caller));
    for (const load of loads) if (load !== undefined) this.#startForced(load);
  }

  /** This does not wait for the end of the tick, because the key must be marked as stale before any later write. */
  #startForced(load: Load<Caller>): void {
    const { dispatcher, local } = this.#cache;
    this.#requests.endGathering(load);
    // Other callers must not join, because they would lose their grace periods.
    local.flights.invalidate(load.key);
    if (dispatcher.isBypassed(load.key)) {
      void this.#bypass.run(load, 'unanswered');
      return;
    }
    const ask = (): Promise<Answer> => this.#requests.ask(load.key, modeOf(load));
    this.#startExchange(load, { wasUnreadable: false }, () => this.#forced.markStaleAndAsk(load.key, ask));
  }

  #reloadUnreadable(load: Load<Caller>, unreadable: HitAnswer): void {
    const { schema, waitTimeoutMs: maxPauseMs } = load.request.options;
    const ask = (mode: ReadMode): Promise<Answer> => this.#requests.ask(load.key, mode);
    const mode = modeOf(load);
    this.#startExchange(load, { wasUnreadable: true }, (onWait) =>
      this.#cache.unreadable.reload(load.key, unreadable, { ask, mode, schema, maxPauseMs, onWait }),
    );
  }

  /** Obtains an answer that takes several requests, and then handles it like any other. */
  #startExchange(
    load: Load<Caller>,
    { wasUnreadable }: Pick<ReadStart, 'wasUnreadable'>,
    exchange: Exchange,
  ): void {
    const { time, waiters } = this.#cache;
    const start = { sequence: waiters.sequence, startMs: time.now(), wasUnreadable };
    const handle = async (answer: Answer): Promise<void> =>
      this.#handleAnswer(load, new MissState(this.#cache, load, answer, start));
    this.#track(load, () => this.#requests.runExchange(load, exchange, handle));
  }

  /** Starts a new load for callers that arrived too late to use the previous load's result. */
  #startAgain(load: Load<Caller>): void {
    if (load.isUnanswered) void this.#bypass.run(load, 'unanswered');
    else this.#requests.start(load);
  }

  /** Runs the rest of a read that has found no usable value. */
  #track(load: Load<Caller>, work: () => Promise<void> | void): void {
    const onEnd = (failure?: { readonly error: unknown }): void => {
      this.#blocked.unwatch(load);
      if (failure !== undefined) this.#results.failUnexpectedly(load, failure.error);
    };
    this.#blocked.watch(load);
    load.request.owner.run(() => {
      try {
        const rest = work();
        if (rest === undefined) onEnd();
        else void this.#work.add(rest, onEnd);
      } catch (error) {
        onEnd({ error });
      }
    });
  }
}
