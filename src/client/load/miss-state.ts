/**
 * The state of a read that has found no fresh value. It gathers the facts from which next-step.pure.ts chooses a step, and
 * keeps track of how long the read has waited, and for how many loads.
 *
 *   answer ──> chooseStep ──wait──> sleep ──> onWake ──> the key is read again ──> onAnswer ──> chooseStep ...
 */

import { type Answer, awaitsSameLoad, hasNoRoom, type TimeSource } from '../../engines/index.js';
import { maxWaitMs, servesIfError } from '../freshness/stale-values.pure.js';
import { noteUnreadable, readAnswer, type Stored } from '../values/stored-value.js';
import { MAX_AWAITED_LOADS } from './contended-keys.pure.js';
import { batchOf } from './load-batch.js';
import { type Caller, gracePeriodsOf, type LoadRequest } from './load-request.js';
import type { LoadServices } from './load-services.js';
import { SLACK_MS, type SleepResult } from './load-waiters.js';
import { nextStep, type Step } from './next-step.pure.js';
import type { Load } from './single-flight.pure.js';

/** A read that waits for room adds this share of the time that it has waited to each pause, to spare a busy server. */
const ROOM_BACK_OFF = 0.25;

/** The state that a read carries over from its first request to the server. */
export interface ReadStart {
  /** The value of `LoadWaiters.sequence` before the read was sent. */
  readonly sequence: number;
  /** The start of the `waitTimeout` period. */
  readonly startMs: number;
  /** True if an earlier read of this load found an unreadable value. That value has already been reported. */
  readonly wasUnreadable: boolean;
}

export class MissState {
  /** The latest answer of the server. */
  answer: Answer;
  /** When the latest read was sent. */
  sentMs: number;
  wasUnreadable: boolean;
  hasWaited = false;
  readonly #cache: LoadServices;
  readonly #load: Load<Caller>;
  readonly #startMs: number;
  #sequence: number;
  #awaitedLoads: number;
  /** How much longer the read could wait when the latest step was chosen. */
  #leftMs = 0;
  #waitsForRoom = false;
  #wasWoken = false;

  constructor(cache: LoadServices, load: Load<Caller>, first: Answer, start: ReadStart) {
    this.answer = first;
    this.sentMs = start.startMs;
    this.wasUnreadable = start.wasUnreadable;
    this.#cache = cache;
    this.#load = load;
    this.#startMs = start.startMs;
    this.#sequence = start.sequence;
    // A read may return a stale value only after it has waited itself, so the waits of earlier reads do not count for it.
    const hasFallback = first.isThere && servesIfError(first.ms, gracePeriodsOf(load.request));
    this.#awaitedLoads = hasFallback ? 0 : cache.local.contended.awaitedLoads(load.key, start.startMs);
  }

  /** Returns the stale value in the answer, if there is one that can be read. An unreadable value is reported once. */
  readStale(): Stored | undefined {
    const { answer } = this;
    if (!answer.isThere) return undefined;
    const { codec } = this.#cache;
    const { schema } = this.#load.request.options;
    const stale = readAnswer(codec, answer, schema);
    if (stale === undefined && !this.wasUnreadable) {
      this.wasUnreadable = true;
      noteUnreadable(codec, this.#load.key, answer, schema);
    }
    return stale;
  }

  chooseStep(stale: Stored | undefined): Step {
    const { answer } = this;
    const { local, time } = this.#cache;
    const { key, request } = this.#load;
    const grace = gracePeriodsOf(request);
    const staleForMs = stale === undefined ? undefined : answer.ms;
    this.#leftMs = this.#startMs + maxWaitMs(staleForMs, grace, request.options) - time.now();
    this.#waitsForRoom = hasNoRoom(answer) && this.#leftMs > 0 && mayWaitForRoom(request);
    return nextStep({
      isGranted: (answer.status === 'load' || answer.status === 'refresh') && !this.#waitsForRoom,
      mayServeNow: stale !== undefined && local.mayServeStale(key, answer.ms, grace),
      mayWait: this.#leftMs > 0 && this.#awaitedLoads <= MAX_AWAITED_LOADS,
      mayFallBack: mayFallBack(request, answer, stale),
    });
  }

  /** Records that the read is running its loader. Other keys of its batch may wait for the room that this will free. */
  onLoading(loading: Promise<void>): Promise<void> {
    if (this.answer.token !== undefined) batchOf(this.#load.request)?.holdsLeaseDuring(loading);
    return loading;
  }

  /** Waits until the other process's load has finished, or until it is time to ask again. Pass the result to `onWake`. */
  sleep(timers: Pick<TimeSource, 'later'>): Promise<SleepResult> {
    const { cycles, reporter, time, waiters } = this.#cache;
    const load = this.#load;
    reporter.counts.waits++;
    this.hasWaited = true;
    load.isLoading = true;
    for (const caller of [...load.callers]) cycles.rejectIfInCycle(caller);
    const backOffMs = this.#waitsForRoom ? (time.now() - this.#startMs) * ROOM_BACK_OFF : 0;
    const sleepMs = Math.min(this.#leftMs, this.answer.leaseMs + SLACK_MS + backOffMs);
    return waiters.sleep(load.key, this.#sequence, sleepMs, timers);
  }

  onWake(reason: SleepResult): void {
    this.#load.isLoading = false;
    this.#wasWoken = reason === 'woken';
    this.#sequence = this.#cache.waiters.sequence;
    this.sentMs = this.#cache.time.now();
  }

  /** Takes the answer that the server has given after a wait, and counts the awaited load if it has stored nothing. */
  onAnswer(answer: Answer): void {
    const { local, time } = this.#cache;
    // Redis also wakes a reader whenever the load lease is renewed, because that rewrites the key.
    const hasLoadEnded = this.#wasWoken && !awaitsSameLoad(this.answer, answer);
    this.answer = answer;
    if (hasLoadEnded && answer.status !== 'hit' && answer.status !== 'failed')
      local.contended.recordAwaited(this.#load.key, ++this.#awaitedLoads, time.now());
  }
}

/** Returns true if the stale value may be used when a load fails or takes too long. */
export function mayFallBack(
  request: LoadRequest,
  answer: Answer,
  stale: Stored | undefined,
): stale is Stored {
  return stale !== undefined && servesIfError(answer.ms, gracePeriodsOf(request));
}

/**
 * The room for load leases may be taken by the very loads that wait for a nested read. Such a read therefore waits only
 * for room that other keys of its own batch will free.
 */
function mayWaitForRoom(request: LoadRequest): boolean {
  return request.within === undefined || batchOf(request)?.holdsLeases === true;
}
