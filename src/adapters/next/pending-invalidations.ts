/**
 * Carries out the invalidations of Next.js tags, and retries them until the cache acknowledges them, or `close` gives up.
 *
 * Next.js reports each invalidation to every handler. Calls that are made together are therefore merged. Each tag is
 * retried independently of the others, so that a node that is down does not delay the tags on other nodes.
 */

import type { AdapterApi, WatchedCalls } from '../../client/adapter-api.js';
import { ClientError, ReplyFailure } from '../../client/index.js';
import { warnOnce } from '../../engines/index.js';
import { EVERYTHING, type TagRecords, type Validity } from './tag-records.js';
import { pauseBeforeRetry } from './waiting.js';

/** Beyond this number of unfinished tags, an invalidation expires all entries instead. */
const MAX_PENDING = 10_000;

interface Pending {
  /** The shortest stale period among the calls that have not been acknowledged. */
  staleMs: number;
  /** The attempt that has yet to begin. */
  next: Attempt | undefined;
  /** The calls of the attempt that is in progress. */
  calls: WatchedCalls | undefined;
  /** True if the last attempt has failed. */
  isRetrying: boolean;
}

interface Attempt {
  readonly ended: Promise<void>;
  readonly end: () => void;
}

export class PendingInvalidations {
  readonly #api: AdapterApi;
  readonly #records: TagRecords;
  readonly #pending = new Map<string, Pending>();

  constructor(api: AdapterApi, records: TagRecords) {
    this.#api = api;
    this.#records = records;
  }

  /**
   * Resolves when the next attempt has been acknowledged or has failed. It never rejects. It does not wait for the attempts of
   * later calls, because those may never end for a tag that changes all the time.
   */
  add(tag: string, staleMs: number): Promise<void> {
    if (this.#api.defersUntilCommit(() => this.add(tag, staleMs))) return Promise.resolve();
    let pending = this.#pending.get(tag);
    if (pending === undefined && this.#pending.size >= MAX_PENDING && tag !== EVERYTHING)
      return this.add(EVERYTHING, 0);
    if (pending === undefined) {
      this.#pending.set(tag, (pending = { staleMs, next: undefined, calls: undefined, isRetrying: false }));
      void this.#run(tag, pending);
    }
    pending.staleMs = Math.min(pending.staleMs, staleMs);
    return (pending.next ??= createAttempt()).ended;
  }

  /** Applies the invalidations of this process that the records may not reflect yet. */
  limit(validity: Validity, tags: readonly string[]): Validity {
    if (this.#pending.size === 0 || validity === 'expired') return validity;
    if (this.#pending.has(EVERYTHING)) return 'expired';
    const periods = tags.flatMap((tag) => this.#pending.get(tag)?.staleMs ?? []);
    if (periods.length === 0) return validity;
    return periods.includes(0) ? 'expired' : 'stale';
  }

  /** True if an invalidation of one of the tags has not been acknowledged yet. */
  affects(tags: readonly string[] | 'any'): boolean {
    return tags === 'any' ? this.#pending.size > 0 : this.limit('fresh', tags) !== 'fresh';
  }

  /** True if a request for the pending invalidation of one of the tags has failed, possibly that of an earlier call. */
  isFailing(tags: readonly string[]): boolean {
    return [...tags, EVERYTHING].some((tag) => {
      const pending = this.#pending.get(tag);
      return pending?.isRetrying || pending?.calls?.hasFailed;
    });
  }

  async #run(tag: string, pending: Pending): Promise<void> {
    let hasGivenUp = false;
    const release = this.#api.holdOpen(() => (hasGivenUp = true));
    // The other calls of this tick join the first attempt.
    await Promise.resolve();
    while (pending.next !== undefined && !hasGivenUp) {
      // A cache that is closing no longer reads, so it cannot tell since when an entry may be served as stale.
      if (this.#api.cache.isClosed) pending.staleMs = 0;
      const attempt = pending.next;
      pending.next = undefined;
      pending.calls = this.#api.watchCalls();
      const isAcknowledged = await this.#attempt(pending.calls, tag, pending.staleMs);
      pending.isRetrying = !isAcknowledged;
      attempt.end();
      if (isAcknowledged) continue;
      pending.next ??= createAttempt();
      await pauseBeforeRetry();
    }
    pending.next?.end();
    this.#pending.delete(tag);
    release();
  }

  async #attempt(calls: WatchedCalls, tag: string, staleMs: number): Promise<boolean> {
    try {
      await this.#records.invalidate(calls, tag, staleMs);
      // `writeThrough` continues without its lock if only the first step fails. This causes just one more round, because
      // a full server would refuse the writes of every round.
      if (calls.hasFailed) await this.#records.invalidate(calls, tag, staleMs);
      return true;
    } catch (error) {
      // The cache has reported the failure as an event.
      if (!this.#api.hasErrorListener) warnIfRefused(tag, error);
      return false;
    }
  }
}

function createAttempt(): Attempt {
  let end = (): void => {};
  const ended = new Promise<void>((resolve) => (end = resolve));
  return { ended, end };
}

/** The cache's own warning names neither the tag nor the consequences, and an earlier failure may have used it up. */
function warnIfRefused(tag: string, error: unknown): void {
  if (!(error instanceof ClientError) || error.retryable || error.code === 'CLOSED') return;
  // The message of a denial says that the client does not retry it, but the handler does.
  const reason = error instanceof ReplyFailure ? error.reply : error.message;
  warnOnce({
    code: 'CACHE_ERROR',
    kind: 'Next.js invalidation',
    message: `The server has refused to invalidate the Next.js tag '${tag}': ${reason}`,
    detail:
      'Until a retry succeeds, other instances may serve stale entries, and this instance renders them for every request.',
  });
}
