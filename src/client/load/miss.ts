/**
 * A read of `getOrLoad` that has found neither a fresh value nor a load lease for a missing key. It handles one answer of the
 * server after another, until it can return a value or run the loader:
 *
 *   load, refresh    Within `staleWhileRevalidate`, return the stale value and load in the background. Otherwise, load while the
 *                    callers wait. If the server has no room for another load lease, wait for room as for another process.
 *   wait, stale      Within `staleWhileRevalidate`, return the stale value. Otherwise, wait for the process that is
 *                    loading, and ask again. Stop waiting after `waitTimeout`, or if several loads have stored nothing
 *                    (contended-keys.pure.ts). Then return a stale value within `staleIfError`, or bypass the cache (hung-loads.ts).
 *   failed           A call with `errorTtl` has just failed, and the server grants no load lease. Reject with LOAD_FAILED if
 *                    this call has `errorTtl` too, and bypass the cache otherwise.
 *   unreadable hit   Mark the value as stale, and ask again (reload-unreadable.ts).
 *
 * If a load of the key is known to have just failed, a stale value within either grace period is returned at once.
 * next-step.pure.ts chooses between these steps, and freshness/stale-values.pure.ts has the rules for the two grace periods.
 * A call with `forceFresh` has neither of them, and starts differently (force-fresh.ts). A call inside a loader has no
 * `staleWhileRevalidate` (nested-reads.ts).
 */

import { assert } from '../../base/index.js';
import {
  type Answer,
  awaitsSameLoad,
  type FailedAnswer,
  type HitAnswer,
  hasNoRoom,
  type LoadShed,
  type ReadMode,
} from '../../engines/index.js';
import { type GracePeriods, maxWaitMs, servesIfError } from '../freshness/stale-values.pure.js';
import { readAnswer, type Stored } from '../values/stored-value.js';
import { noteUnreadable } from '../values/unreadable-reports.js';
import { MAX_AWAITED_LOADS } from './contended-keys.pure.js';
import { hasFailureMark } from './failure-marks.js';
import type { GetOrLoad } from './get-or-load.js';
import type { Turn } from './group-turns.js';
import { batchOf } from './load-batch.js';
import { type Caller, gracePeriodsOf, type LoadRequest, modeOf, withSoftTimeout } from './load-request.js';
import type { LoadServices } from './load-services.js';
import { SLACK_MS } from './load-waiters.js';
import { nextStep } from './next-step.pure.js';
import type { Load } from './single-flight.pure.js';

/** A read that waits for room adds this share of the time that it has waited to each pause, to spare a busy server. */
const ROOM_BACK_OFF = 0.25;

/**
 * Obtains an answer with one or more requests. It must call `onWait` before it waits for another process, or two batches could
 * block each other.
 */
type Exchange = (onWait: () => void) => Promise<Answer>;

export class Miss {
  readonly #steps: GetOrLoad;
  readonly #cache: LoadServices;
  readonly #load: Load<Caller>;
  readonly #grace: GracePeriods;
  /** The start of the `waitTimeout` period. */
  #startMs: number;
  /** When the latest read was sent, and the value of `LoadWaiters.sequence` before that. */
  #sentMs: number;
  #sequence: number;
  /** The number of loads that have stored nothing while this read was waiting. It is undefined until the first answer. */
  #awaitedLoads: number | undefined;
  /** Since when this read has been waiting for the load that is running now. */
  #awaitedSinceMs: number | undefined;
  #hasWaited = false;
  #hasAwaitedFailure = false;
  /** True if this read has found an unreadable value, and has reported it. */
  #wasUnreadable = false;

  constructor(steps: GetOrLoad, cache: LoadServices, load: Load<Caller>, sequence = cache.waiters.sequence) {
    this.#steps = steps;
    this.#cache = cache;
    this.#load = load;
    this.#grace = gracePeriodsOf(load.request);
    this.#startMs = this.#sentMs = cache.time.now();
    this.#sequence = sequence;
  }

  /** Handles an answer as the table at the top of this file describes. */
  handle(answer: Answer): Promise<void> | void {
    const { local, time } = this.#cache;
    const steps = this.#steps;
    const load = this.#load;
    const { key, request } = load;
    if (answer.status === 'hit') return this.#onHit(answer);
    const stale = this.#readStale(answer);
    if (stale !== undefined && this.#mayAvoidFailingLoad(answer)) {
      if (answer.token !== undefined) void this.#cache.leases.accept(key, answer)?.release();
      return steps.results.serveStale(load, stale);
    }
    if (answer.status === 'failed') return this.#onPublishedFailure(answer);

    const isWithinStaleIfError = answer.isThere && servesIfError(answer.ms, this.#grace);
    const isFallback = stale !== undefined && isWithinStaleIfError;
    // A read may return a stale value only after it has waited itself, so the waits of earlier reads do not count for it.
    this.#awaitedLoads ??= isWithinStaleIfError ? 0 : local.contended.awaitedLoads(key, this.#startMs);
    const leftMs = this.#startMs + maxWaitMs(stale && answer.ms, this.#grace, request.options) - time.now();
    const waitsForRoom = hasNoRoom(answer) && leftMs > 0 && mayWaitForRoom(request);
    const step = nextStep({
      isGranted: (answer.status === 'load' || answer.status === 'refresh') && !waitsForRoom,
      mayServeNow: stale !== undefined && local.mayServeStale(key, answer.ms, this.#grace),
      mayWait: leftMs > 0 && this.#awaitedLoads <= MAX_AWAITED_LOADS,
      mayFallBack: isFallback,
    });
    if (step === 'bypass') return this.#giveUp();
    if (step === 'wait') {
      const backOffMs = waitsForRoom ? (time.now() - this.#startMs) * ROOM_BACK_OFF : 0;
      return this.#waitAndAskAgain(answer, Math.min(leftMs, answer.leaseMs + SLACK_MS + backOffMs));
    }
    if (step === 'load')
      return isFallback
        ? this.#loadOrFallBack(answer, stale)
        : steps.load(load, answer, stale && { stale, isFallback });
    assert(stale !== undefined, 'a read that serves a stale value has one');
    return step === 'refresh' ? steps.refresh(load, answer, stale) : steps.results.serveStale(load, stale);
  }

  /** Starts a call with `forceFresh`. */
  force(): Promise<void> | void {
    const { dispatcher, forced } = this.#cache;
    const load = this.#load;
    if (dispatcher.isBypassed(load.key)) return this.#steps.bypass(load, 'unanswered');
    return this.#obtain(() =>
      forced.markStaleAndAsk(load.key, () => this.#ask(), load.request.outer !== undefined),
    );
  }

  /** Starts with the wait for a place in the loader group. A load that is shed asks too, since another process may have had room. */
  async askInTurn(turn: Turn): Promise<void> {
    const { dispatcher, time, waiters } = this.#cache;
    const load = this.#load;
    this.#hasWaited = true;
    await turn.admitted.then(
      () => (load.admission = 'urgent'),
      (error: LoadShed) => (load.admission = error),
    );
    this.#sequence = waiters.sequence;
    this.#startMs = this.#sentMs = time.now();
    if (!dispatcher.isBypassed(load.key)) return this.#obtain(() => this.#ask(), turn);
    const bypassed = this.#steps.bypass(load, 'unanswered');
    turn.leave();
    return bypassed;
  }

  /** Starts with a hit that could not be decoded. */
  reloadUnreadable(hit: HitAnswer): Promise<void> {
    const load = this.#load;
    const { schema, waitTimeoutMs: maxPauseMs } = load.request.options;
    const options = { ask: (mode: ReadMode) => this.#ask(mode), mode: modeOf(load), schema, maxPauseMs };
    this.#wasUnreadable = true;
    return this.#obtain((onWait) =>
      this.#cache.unreadable.reload(load.key, hit, { ...options, onWait, mayAdd: true }),
    );
  }

  /** Handles a hit that arrives after a wait, or after the key has been marked as stale. */
  #onHit(hit: HitAnswer): Promise<void> | void {
    const steps = this.#steps;
    const load = this.#load;
    const stored = readAnswer(this.#cache.codec, hit, load.request.options.schema);
    if (stored !== undefined)
      return steps.serveHit(load, this.#hasWaited ? 'waited' : 'hit', hit, stored, this.#sentMs);
    // If decoding fails a second time, other processes are probably still storing values in a format that this one cannot read.
    if (this.#wasUnreadable) return steps.bypass(load, 'bypassed');
    // The reload gets a `waitTimeout` of its own.
    return new Miss(steps, this.#cache, load).reloadUnreadable(hit);
  }

  /** Returns true if a load of the key has just failed, and the stale value in the answer is within a grace period. */
  #mayAvoidFailingLoad({ status, ms }: Answer): boolean {
    const { local, time } = this.#cache;
    const { key, request } = this.#load;
    const hasFailed =
      status === 'failed' ||
      this.#hasAwaitedFailure ||
      (request.options.errorTtlMs > 0 && local.failures.has(key, time.now()));
    return hasFailed && (servesIfError(ms, this.#grace) || local.mayServeStale(key, ms, this.#grace));
  }

  #onPublishedFailure(answer: FailedAnswer): Promise<void> | void {
    const { local, reporter } = this.#cache;
    const load = this.#load;
    if (!load.request.options.sharesErrors) return this.#steps.bypass(load, 'bypassed');
    reporter.counts.sharedErrors++;
    load.lineage = { tags: answer.tags, isStale: false };
    const error = local.failures.loadFailed(load.key, reporter.keyOf(load.key), answer.error);
    this.#steps.results.reject(load, 'hit', error);
  }

  /** Returns the stale value in the answer, if there is one that can be read. An unreadable value is reported once. */
  #readStale(answer: Answer): Stored | undefined {
    if (!answer.isThere) return undefined;
    const { codec } = this.#cache;
    const { schema } = this.#load.request.options;
    const stale = readAnswer(codec, answer, schema);
    if (stale === undefined && !this.#wasUnreadable) {
      this.#wasUnreadable = true;
      noteUnreadable(codec, this.#load.key, answer, schema, { isReloaded: true });
    }
    return stale;
  }

  /** The callers receive the stale value if the loader fails, or if it takes longer than `softTimeout`. */
  #loadOrFallBack(answer: Answer, stale: Stored): Promise<void> {
    const load = this.#load;
    const onTimeout = (): void => {
      if (load.stage === 'asked') this.#steps.results.serveStale(load, stale);
    };
    const loading = this.#steps.load(load, answer, { stale, isFallback: true });
    return withSoftTimeout(loading, load.request, this.#cache.time, onTimeout);
  }

  #giveUp(): Promise<void> | void {
    if (this.#awaitedSinceMs !== undefined)
      this.#load.awaitedMs = this.#cache.time.now() - this.#awaitedSinceMs;
    return this.#steps.bypass(this.#load, 'bypassed');
  }

  /** Waits until the other process's load has finished, or until it is time to ask again. */
  async #waitAndAskAgain(previous: Answer, sleepMs: number): Promise<void> {
    const { batchTimers, cycles, dispatcher, reporter, time, waiters } = this.#cache;
    const load = this.#load;
    reporter.counts.waits++;
    if (!hasNoRoom(previous)) this.#awaitedSinceMs ??= time.now();
    this.#hasWaited = load.isLoading = true;
    for (const caller of [...load.callers]) cycles.rejectIfInCycle(caller);
    // The keys of a batch wake together, so that they ask again together.
    const timers = batchOf(load.request) === undefined ? time : batchTimers;
    const reason = await waiters.sleep(load.key, this.#sequence, sleepMs, timers);
    load.isLoading = false;
    this.#sequence = waiters.sequence;
    this.#sentMs = time.now();
    if (dispatcher.isBypassed(load.key)) return this.#steps.bypass(load, 'unanswered');
    return this.#obtain(async () => {
      const answer = await this.#ask();
      // Redis also wakes a reader whenever the load lease is renewed, because that rewrites the key.
      const hasLoadEnded = reason === 'woken' && !awaitsSameLoad(previous, answer);
      if (hasLoadEnded && answer.status !== 'hit' && answer.status !== 'failed')
        await this.#countAwaitedLoad(answer);
      return answer;
    });
  }

  /** Records that the awaited load has stored nothing. The reason matters only if this read has to wait again. */
  async #countAwaitedLoad({ token }: Answer): Promise<void> {
    const { dispatcher, local, time } = this.#cache;
    const { key } = this.#load;
    this.#awaitedSinceMs = undefined;
    this.#hasAwaitedFailure = token === undefined && (await hasFailureMark(dispatcher, key));
    this.#awaitedLoads = this.#hasAwaitedFailure ? 0 : (this.#awaitedLoads ?? 0) + 1;
    if (this.#hasAwaitedFailure) local.contended.reset(key);
    else local.contended.recordAwaited(key, this.#awaitedLoads, time.now());
  }

  #ask(mode = modeOf(this.#load)): Promise<Answer> {
    return this.#steps.ask(this.#load.key, mode);
  }

  /** Handles the answer of an exchange, for which a batch waits. If there is no answer, the load bypasses the cache. */
  async #obtain(exchange: Exchange, turn?: Turn): Promise<void> {
    let batch = batchOf(this.#load.request);
    batch?.readSent();
    const finish = (): void => {
      batch?.readFinished();
      batch = undefined;
    };
    let answer: Answer | undefined;
    try {
      answer = await exchange(finish);
      return this.handle(answer);
    } catch (error) {
      if (answer !== undefined) throw error;
      return this.#steps.bypassAfterError(this.#load, error);
    } finally {
      finish();
      turn?.leave();
    }
  }
}

/**
 * The room for load leases may be taken by the very loads that wait for a nested read. Such a read therefore waits only
 * for room that other keys of its own batch will free.
 */
function mayWaitForRoom(request: LoadRequest): boolean {
  return request.within === undefined || batchOf(request)?.holdsLeases === true;
}
