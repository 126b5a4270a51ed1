/**
 * Implements `getOrLoad` after a near-cache miss. It reads the key from the server once for all concurrent callers, and then
 * returns the value or loads it. A simple miss passes through these methods, which appear in that order:
 *
 *   read ──> #sendFirst ──> onFirstAnswer ──> load ──> #runAndAnswer
 *
 * The answer of the server decides what happens:
 *
 *   a hit                            Return the value. If it will soon become stale, one caller refreshes it (early-refreshes.ts).
 *   a load lease for a missing key   Run the loader (run-loader.ts), and store its result (fills.ts). If the group is full, see group-turns.ts.
 *   no answer                        Bypass the cache: run the loader once for all callers, and do not store its result.
 *   the server may be behind         The same, but its value stands in if the loader fails (fallbacks.ts).
 *   anything else                    miss.ts waits for other processes and applies the grace periods. It may end in one of the above.
 *
 * single-flight.pure.ts decides which callers may share a load, and load-results.ts answers them. load-owner.ts ties a load to
 * the caller whose loader it runs. Every wait has a limit: `deadline` for the server, `waitTimeout` for other processes,
 * `maxQueuedMs` for the loader group, and `hardTimeout` for the loader. blocked-callers.ts ends some waits sooner.
 *
 * A batch calls its loader only when none of its reads is in flight (load-batch.ts). A read counts until its answer has been
 * handled, because that is when its key joins the next call of the loader.
 */

import type { RandomSource } from '../../base/index.js';
import {
  type Answer,
  atIterationEnd,
  type HitAnswer,
  LoadShed,
  OngoingWork,
  type ReadMode,
  ServerBehind,
} from '../../engines/index.js';
import { KeyRead } from '../dispatch/key-order-dispatcher.js';
import { refreshesEarly } from '../freshness/early-refresh.pure.js';
import { mayCallApplication, readAnswer, type Stored } from '../values/stored-value.js';
import { throwIfAborted } from './abort-callers.js';
import { BlockedCallers } from './blocked-callers.js';
import { EarlyRefreshes } from './early-refreshes.js';
import { markFailure } from './failure-marks.js';
import { Fallbacks } from './fallbacks.js';
import { GroupTurns } from './group-turns.js';
import { isHung } from './hung-loads.pure.js';
import { joinLoad } from './join-load.js';
import type { LoadLease } from './lease-holder.js';
import { lineageOfHit } from './lineage.pure.js';
import { batchOf } from './load-batch.js';
import type { Loaded } from './load-context.js';
import type { BypassEnding, ValueEnding } from './load-ending.pure.js';
import type { Fill } from './load-fills.js';
import { type Caller, type LoadRequest, modeOf } from './load-request.js';
import { LoadResults } from './load-results.js';
import type { LoadServices } from './load-services.js';
import { Miss } from './miss.js';
import { runLoader } from './run-loader.js';
import type { Load } from './single-flight.pure.js';

type NamedCaller = Caller & { readonly name: string };

/** The previous value of a key that is being loaded. */
interface Previous {
  readonly stale: Stored;
  /** True if the callers receive it when the loader fails. */
  readonly isFallback: boolean;
}

/** A callback on this promise runs at the end of the current tick, in the async context in which it was added. */
const endOfTick = Promise.resolve();

export class GetOrLoad {
  readonly earlyRefreshes: EarlyRefreshes;
  readonly results: LoadResults;
  readonly blocked: BlockedCallers;
  /** The loads and refreshes in progress. They may continue after their callers have received a value. */
  readonly work = new OngoingWork();
  /** The number of in-flight reads whose reply may contain a load lease, which `close` has to release. */
  leaseRequestsInFlight = 0;
  readonly #cache: LoadServices;
  readonly #fallbacks: Fallbacks;
  readonly #turns: GroupTurns;

  constructor(cache: LoadServices) {
    this.#cache = cache;
    this.#fallbacks = new Fallbacks(cache);
    this.#turns = new GroupTurns(cache);
    const runAlone = (load: Load<Caller>): Promise<void> =>
      this.#track(load, () => this.bypass(load, 'bypassed'));
    this.results = new LoadResults(cache, (load) => this.#startAgain(load), runAlone);
    this.blocked = new BlockedCallers(cache, runAlone);
    this.earlyRefreshes = new EarlyRefreshes(cache, this);
  }

  /**
   * Resolves to the value of a key. If the signal of the request aborts, only this caller stops waiting.
   *
   * @param deadlineMs See `KeyRead`.
   */
  read(name: string, request: LoadRequest, deadlineMs?: number): Promise<unknown> {
    return new Promise((resolve, reject) => {
      throwIfAborted(request.signal);
      const caller: Caller = {
        load: undefined,
        isFirst: false,
        outcome: 'error',
        lineage: undefined,
        request,
        resolve,
        reject,
      };
      if (request.isForced) return this.#readForced([Object.assign(caller, { name })]);
      const load = joinLoad(this.#cache, name, caller);
      if (load !== undefined) this.#start([load], deadlineMs);
    });
  }

  /** Sends the first reads at the end of the tick, so that all calls in this tick can still join the loads. */
  #start(loads: readonly Load<Caller>[], deadlineMs?: number): void {
    for (const load of loads) batchOf(load.request)?.readSent();
    void endOfTick.then(() => {
      for (const load of loads) this.#sendFirst(load, deadlineMs);
    });
  }

  #sendFirst(load: Load<Caller>, deadlineMs: number | undefined): void {
    const { dispatcher } = this.#cache;
    this.#endGathering(load);
    if (dispatcher.isBypassed(load.key)) {
      void this.#track(load, () => this.bypass(load, 'unanswered'));
      batchOf(load.request)?.readFinished();
      return;
    }
    this.leaseRequestsInFlight++;
    void dispatcher.read(new FirstRead(this, this.#cache, load, deadlineMs));
  }

  /** Only FirstRead calls this method. Almost all answers are hits, so it is not async, and allocates no closure. */
  onFirstAnswer({ load, sequence, sentMs }: FirstRead, answer: Answer): void {
    this.leaseRequestsInFlight--;
    try {
      if (answer.status === 'hit') this.#onHit(load, answer, sentMs);
      else this.#onMiss(load, answer, sequence);
    } catch (error) {
      this.results.failUnexpectedly(load, error);
    }
    batchOf(load.request)?.readFinished();
  }

  #onMiss(load: Load<Caller>, answer: Answer, sequence: number): void {
    const isGranted = answer.status === 'load' && answer.token !== undefined;
    void this.#track(load, () =>
      isGranted ? this.load(load, answer) : new Miss(this, this.#cache, load, sequence).handle(answer),
    );
  }

  /** Runs the loader while the callers wait, and stores its result if the server has granted a load lease. */
  load(load: Load<Caller>, answer: Answer, previous?: Previous): Promise<void> {
    const { dispatcher, leases, reporter } = this.#cache;
    const lease = leases.accept(load.key, answer);
    // With a value to fall back to, no other process runs its loader or fails because it has waited too long.
    const turn = lease === undefined || previous?.isFallback ? undefined : this.#turns.join(load);
    if (turn !== undefined) {
      // Without the mark, the waiting processes would take the release for an invalidation, and soon stop waiting.
      markFailure(dispatcher, load.key);
      void lease?.release();
      return new Miss(this, this.#cache, load).askInTurn(turn);
    }
    reporter.counts.misses++;
    const loading = this.#runAndAnswer(load, 'refused', answer, lease, previous);
    if (lease !== undefined) batchOf(load.request)?.holdsLeaseDuring(loading);
    return loading;
  }

  /**
   * Runs every loader except that of an early refresh. A load that has been settled with a stale value, before or while its loader
   * runs, is a background load, and only stores its result.
   *
   * @param ending How the load ends unless the server confirms its result.
   */
  async #runAndAnswer(
    load: Load<Caller>,
    ending: ValueEnding,
    answer?: Answer,
    lease?: LoadLease,
    previous?: Previous,
  ): Promise<void> {
    const { dispatcher, fills, local, time } = this.#cache;
    const { results } = this;
    let loaded: Loaded;
    try {
      loaded = await runLoader(this.#cache, load, {
        mode: load.isSettled ? 'background' : 'foreground',
        answer,
        lease,
        stale: previous?.stale,
        // Without a load lease, the callers that join before the loader starts may share its result. However, they must not
        // receive the stale value, because the key may have been deleted between the server's reply and their arrival.
        onStart: lease === undefined && !previous?.isFallback ? this.#admitAllSoFar : undefined,
        onPrivate: results.keepPrivate,
      });
    } catch (error) {
      return this.#onLoaderError(load, ending, lease, previous, error);
    }
    // Errors are ignored, because `hardTimeout` ends a hung load too.
    if (isHung(load.awaitedMs, loaded.loadMs))
      void dispatcher.writes.add(
        dispatcher.engine.revoke(load.key, dispatcher.deadlineMs).catch(() => false),
      );
    if (load.isSettled) return fills.fillInBackground(load, lease, loaded, answer);
    // The callers that have joined after the read was sent receive the result only if the server agrees to store it.
    if (lease !== undefined) local.flights.filling(load);
    let fill: Fill;
    try {
      fill = fills.fill(load, lease, loaded, answer);
    } catch (error) {
      return results.reject(load, batchOf(load.request) === undefined ? ending : 'abandoned', error);
    }
    const { stored, accepted } = fill;
    if (lease === undefined) return results.resolve(load, ending, stored);
    const resolveFirstCallers = (): void => results.resolveFirstCallers(load, stored);
    // The fill must be written to the socket before the callers get their value, because the process may exit or be
    // frozen right after that. By the end of this tick, the connection has planned its write for the end of the iteration.
    if (time.endOfEvent === undefined) resolveFirstCallers();
    else time.endOfEvent(() => atIterationEnd(resolveFirstCallers));
    results.resolve(load, (await accepted) ? 'accepted' : ending, stored);
  }

  #onLoaderError(
    load: Load<Caller>,
    ending: ValueEnding,
    lease: LoadLease | undefined,
    previous: Previous | undefined,
    error: unknown,
  ): Promise<void> | void {
    const { fills } = this.#cache;
    const { results } = this;
    if (load.isSettled) return fills.failInBackground(load, lease, error);
    const failure = fills.handleFailure(load, lease, error, 'foreground');
    if (previous?.isFallback && !load.hasLostOwner && failure.kind !== 'answer')
      return results.serveStale(load, previous.stale);
    // Another key of the batch may have caused the error, so the callers that have joined it run their own loaders.
    if (batchOf(load.request) !== undefined && !(error instanceof LoadShed))
      return results.reject(load, 'abandoned', error);
    if (!('confirmed' in failure)) return results.reject(load, failure.kind, error);
    if (lease === undefined) return results.reject(load, ending, error);
    return results.rejectIfConfirmed(load, failure.confirmed, error);
  }

  /** Returns a stale value to the callers, and loads a fresh one if the server has granted a load lease. */
  refresh(load: Load<Caller>, answer: Answer, stale: Stored): Promise<void> | void {
    this.results.serveStale(load, stale);
    const lease = this.#cache.leases.accept(load.key, answer);
    if (lease !== undefined)
      return this.#runAndAnswer(load, 'refused', answer, lease, { stale, isFallback: false });
  }

  /** Runs the loader without a load lease, because no server answers, or because the read has waited too long. */
  bypass(load: Load<Caller>, ending: BypassEnding): Promise<void> | void {
    const { cycles, local, reporter } = this.#cache;
    // By the time that the group has room, the server may answer again, and another process may have loaded the key.
    const turn = ending === 'unanswered' && !load.isUnanswered ? this.#turns.join(load) : undefined;
    if (turn !== undefined) return new Miss(this, this.#cache, load).askInTurn(turn);
    reporter.counts.around++;
    const callers = [...load.callers];
    if (ending === 'unanswered' && !load.isUnanswered && !local.flights.unanswered(load)) {
      // Another load of the key is already bypassing the cache, and has taken over the callers.
      for (const caller of callers) cycles.rejectIfInCycle(caller);
      return;
    }
    // If no caller is waiting, a value that cannot be stored would be of no use.
    return load.size === 0 ? this.results.resolve(load, ending, undefined) : this.#runAndAnswer(load, ending);
  }

  /** Reports the error of a read, and bypasses the cache. */
  bypassAfterError(load: Load<Caller>, error: unknown): Promise<void> | void {
    this.#cache.reporter.readError(load.key, error);
    if (error instanceof ServerBehind)
      for (const caller of load.callers) this.#fallbacks.offer(caller, error.answer());
    return this.bypass(load, 'unanswered');
  }

  /** Only FirstRead calls this method. */
  onNoFirstAnswer(load: Load<Caller>, error: unknown): void {
    this.leaseRequestsInFlight--;
    void this.#track(load, () => this.bypassAfterError(load, error));
    batchOf(load.request)?.readFinished();
  }

  #onHit(load: Load<Caller>, hit: HitAnswer, sentMs: number): void {
    const { codec } = this.#cache;
    const { options, owner } = load.request;
    const stored = mayCallApplication(codec, options.schema)
      ? owner.runInAsyncScope(readAnswer, undefined, codec, hit, options.schema)
      : readAnswer(codec, hit, options.schema);
    if (stored === undefined) this.#onUnreadable(load, hit);
    else this.serveHit(load, 'hit', hit, stored, sentMs);
  }

  serveHit(
    load: Load<Caller>,
    ending: 'hit' | 'waited',
    hit: HitAnswer,
    stored: Stored,
    sentMs: number,
  ): void {
    const { local, random, reporter } = this.#cache;
    const { options } = load.request;
    reporter.counts.hits++;
    if (load.isNested) load.lineage = lineageOfHit(hit);
    // A read inside a loader has to reach the server, even if the near cache could serve it.
    else if (local.offerHit(load.key, stored, hit, sentMs, options))
      for (const caller of load.callers) caller.isFirst ||= !isNested(caller);
    const isDue = options.earlyRefresh && refreshesNow(load.request, hit, random);
    if (isDue) this.earlyRefreshes.start(load, stored, hit.ms);
    this.results.resolve(load, ending, stored, isDue ? 'shared' : 'exclusive');
  }

  /** Reads several keys for one `getOrLoadMany` call. Each key has its own Caller object. */
  readMany(callers: readonly NamedCaller[], deadlineMs?: number): void {
    if (callers[0]?.request.isForced) this.#readForced(callers);
    else this.#start(this.#joinAll(callers), deadlineMs);
  }

  /** Sends any read other than the first one of a load. */
  async ask(name: string, mode: ReadMode): Promise<Answer> {
    this.leaseRequestsInFlight++;
    try {
      return await this.#cache.dispatcher.ask(name, mode);
    } finally {
      this.leaseRequestsInFlight--;
    }
  }

  /** Returns the loads that are new. */
  #joinAll(callers: readonly NamedCaller[]): Load<Caller>[] {
    return callers
      .map((caller) => joinLoad(this.#cache, caller.name, caller))
      .filter((load) => load !== undefined);
  }

  /**
   * A call with `forceFresh` joins no earlier load. If it has a key twice, it must still mark that key as stale only once. It does not
   * wait for the end of the tick, because the key must be marked before any later write.
   */
  #readForced(callers: readonly NamedCaller[]): void {
    const { local } = this.#cache;
    for (const { name } of callers) local.forget(name);
    for (const load of this.#joinAll(callers)) {
      this.#endGathering(load);
      // Other callers must not join, because they would lose their grace periods.
      local.flights.invalidate(load.key);
      void this.#track(load, () => new Miss(this, this.#cache, load).force());
    }
  }

  #onUnreadable(load: Load<Caller>, hit: HitAnswer): void {
    void this.#track(load, () => new Miss(this, this.#cache, load).reloadUnreadable(hit));
  }

  /** Starts a new load for callers that arrived too late to use the previous load's result. */
  #startAgain(load: Load<Caller>): void {
    if (load.isUnanswered) void this.#track(load, () => this.bypass(load, 'unanswered'));
    else this.#start([load]);
  }

  /** Records that the first read of a load is about to be sent. Callers that join from now on are later callers. */
  #endGathering(load: Load<Caller>): void {
    this.#cache.local.flights.asked(load);
    load.isNested = load.callers.some(isNested);
  }

  readonly #admitAllSoFar = (load: Load<Caller>): void => this.#cache.local.flights.loading(load);

  /** Runs the rest of a read that has found no usable value, in the async context of its owner. The result need not be awaited. */
  #track(load: Load<Caller>, steps: () => Promise<void> | void): Promise<void> {
    const onEnd = (failure?: { readonly error: unknown }): void => {
      this.blocked.unwatch(load);
      if (failure !== undefined) this.results.failUnexpectedly(load, failure.error);
    };
    this.blocked.watch(load);
    return load.request.owner.run(() => {
      try {
        return this.work.add(steps() ?? endOfTick, onEnd);
      } catch (error) {
        onEnd({ error });
        return endOfTick;
      }
    });
  }
}

function refreshesNow(request: LoadRequest, { ms, loadMs }: HitAnswer, random: RandomSource): boolean {
  return batchOf(request)?.freshness.refreshes(ms, loadMs, random) ?? refreshesEarly(ms, loadMs, random);
}

function isNested({ request }: Caller): boolean {
  return request.outer !== undefined;
}

/** The first read of every load. It is a class because one object per read is cheaper than two closures. */
class FirstRead extends KeyRead<void> {
  declare readonly load: Load<Caller>;
  /** The value of `LoadWaiters.sequence` before the read was sent. */
  declare readonly sequence: number;
  /** When the read was sent, or 0 if the near cache does not need to know. */
  declare readonly sentMs: number;
  declare private readonly handler: GetOrLoad;

  constructor(handler: GetOrLoad, cache: LoadServices, load: Load<Caller>, deadlineMs: number | undefined) {
    super(cache.dispatcher, load.key, modeOf(load), deadlineMs);
    this.handler = handler;
    this.load = load;
    this.sentMs = load.isNested ? 0 : (cache.local.near?.askedAt(load.key) ?? 0);
    this.sequence = cache.waiters.sequence;
  }

  takeAnswer(answer: Answer): void {
    this.handler.onFirstAnswer(this, answer);
  }

  onNoAnswer(error: unknown): void {
    this.handler.onNoFirstAnswer(this.load, error);
  }
}
