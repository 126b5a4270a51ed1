/**
 * Carries out the invalidations of Next.js tags, and retries them until the cache acknowledges them or is closed.
 *
 * Next.js reports each invalidation to every handler. Calls that are made together are therefore merged. Each tag is
 * retried independently of the others, so that a node that is down does not delay the tags on other nodes.
 */
import type { Cache } from '../../client/index.js';
import { EVERYTHING, type TagRecords, type Validity } from './tag-records.js';
import { pauseBeforeRetry } from './waiting.js';

/** Beyond this number of unfinished tags, an invalidation expires all entries instead. */
const MAX_PENDING = 10_000;

interface Pending {
  /** The shortest stale period among the calls that have not been acknowledged. */
  staleMs: number;
  /** True if a call was made after the current attempt had begun. */
  isRepeated: boolean;
  done: Promise<void>;
}

export class PendingInvalidations {
  readonly #cache: Cache;
  readonly #records: TagRecords;
  readonly #pending = new Map<string, Pending>();

  constructor(cache: Cache, records: TagRecords) {
    this.#cache = cache;
    this.#records = records;
  }

  /** Resolves when the invalidation has been acknowledged. It never rejects. */
  async add(tag: string, staleMs: number): Promise<void> {
    let pending = this.#pending.get(tag);
    if (pending === undefined && this.#pending.size >= MAX_PENDING && tag !== EVERYTHING)
      return this.add(EVERYTHING, 0);
    if (pending === undefined) {
      const done = Promise.resolve().then(() => this.#run(tag, pending as Pending));
      this.#pending.set(tag, (pending = { staleMs, isRepeated: true, done }));
    }
    pending.staleMs = Math.min(pending.staleMs, staleMs);
    pending.isRepeated = true;
    await pending.done;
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

  async #run(tag: string, pending: Pending): Promise<void> {
    const cache = this.#cache;
    let wasDoubted = false;
    while (pending.isRepeated && !cache.isClosed) {
      pending.isRepeated = false;
      const errors = cache.stats().cacheErrors;
      try {
        await this.#records.invalidate(tag, pending.staleMs);
        // `writeThrough` continues without its lock if only the first step fails. The error may also belong to another
        // key, so it causes just one more attempt.
        wasDoubted = !wasDoubted && cache.stats().cacheErrors !== errors;
        pending.isRepeated ||= wasDoubted;
      } catch {
        // The cache has reported the failure as an event.
        pending.isRepeated = true;
        wasDoubted = false;
        await pauseBeforeRetry();
      }
    }
    this.#pending.delete(tag);
  }
}
