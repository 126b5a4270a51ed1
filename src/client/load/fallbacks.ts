/**
 * A server that may be behind gives no fresh value, so the read bypasses the cache (engines/drivers/server-behind.ts). In a
 * partition, however, a possibly stale value is better than an error. A caller therefore still receives that server's value if
 * its load fails, is shed, or takes longer than `softTimeout`.
 *
 * The value is attached to each caller, because the callers that bypass the cache move from one load to another.
 */
import type { Answer, Timer } from '../../engines/index.js';
import { servesIfError, servesWhileRevalidating } from '../freshness/stale-values.pure.js';
import { readAnswer } from '../values/stored-value.js';
import { isAnswer } from './answer-errors.js';
import { STALE } from './lineage.pure.js';
import { type Caller, gracePeriodsOf, whenSettled } from './load-request.js';
import type { LoadServices } from './load-services.js';

export class Fallbacks {
  readonly #cache: LoadServices;

  constructor(cache: LoadServices) {
    this.#cache = cache;
  }

  /** Attaches the value in a withheld answer to a caller, if the same answer from a current server could have served it. */
  offer(caller: Caller, answer: Answer): void {
    const { request } = caller;
    const { isForced, options, owner, signal } = request;
    const grace = gracePeriodsOf(request);
    const isUsable =
      answer.status === 'hit' || servesIfError(answer.ms, grace) || servesWhileRevalidating(answer.ms, grace);
    if (!answer.isThere || !isUsable || isForced) return;
    const serve = (): boolean => owner.run(() => this.#serve(caller, answer));
    let timer: Timer | undefined;
    if (options.softTimeoutMs !== Number.POSITIVE_INFINITY)
      timer = this.#cache.time.later(serve, options.softTimeoutMs, false);
    whenSettled(caller, () => timer?.cancel());
    const { reject } = caller;
    caller.reject = (error) => {
      if (signal?.aborted || isAnswer(error, options) || !serve()) reject.call(caller, error);
    };
  }

  /** Returns false if the value cannot be read. */
  #serve(caller: Caller, answer: Answer): boolean {
    const { codec, local, reporter } = this.#cache;
    let value: unknown;
    try {
      const stored = readAnswer(codec, answer, caller.request.options.schema);
      if (stored === undefined) return false;
      value = stored.forReader('shared');
    } catch {
      return false;
    }
    local.flights.leave(caller);
    reporter.counts.staleHits++;
    caller.outcome = 'stale';
    caller.lineage = STALE;
    caller.resolve(value);
    return true;
  }
}
