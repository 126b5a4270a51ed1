/** The handler for `cacheHandlers`, which stores the results of `'use cache'` functions. */
import { buffer } from 'node:stream/consumers';
import { BoundedMap } from '../../base/index.js';
import { keyFor } from './entry-format.js';
import type { Durations, EntryStore } from './entry-store.js';
import { timestamp } from './render-readings.js';

/** The `CacheEntry` of Next.js. `timestamp` is in milliseconds, and the durations are in seconds. */
export interface UseCacheEntry {
  value: ReadableStream<Uint8Array>;
  tags: string[];
  stale: number;
  timestamp: number;
  expire: number;
  revalidate: number;
}

/** The interface that Next.js expects of an entry in `cacheHandlers`. */
export interface UseCacheMethods {
  /** Returns an entry, unless one of its own tags or of `softTags` has expired. */
  get(cacheKey: string, softTags: string[]): Promise<UseCacheEntry | undefined>;
  /** Stores an entry, unless one of its tags has been invalidated since the call began. */
  set(cacheKey: string, pendingEntry: Promise<UseCacheEntry>): Promise<void>;
  /** Does nothing, because `get` checks the tags. */
  refreshTags(): Promise<void>;
  /** Returns `Infinity`, which makes Next.js leave the soft tags to `get`. */
  getExpiration(tags: string[]): Promise<number>;
  /** Invalidates tags on all instances. With `durations`, their entries are served as stale until `expire`. */
  updateTags(tags: string[], durations?: Durations): Promise<void>;
}

interface StoredEntry {
  readonly body: Uint8Array;
  readonly timestamp: number;
  /** `stale`, `revalidate` and `expire`. JSON turns Infinity into null. */
  readonly seconds: readonly (number | null)[];
}

/** Limits the keys whose results are awaited. Calls that fail never deliver one. */
const MAX_AWAITED = 10_000;

export function createUseCacheMethods(store: EntryStore): UseCacheMethods {
  const writes = new Map<string, Promise<void>>();
  /**
   * A call can reuse the results of earlier calls in its request, so it counts as having begun with the request. Next.js
   * passes the same array of soft tags to all calls of one request.
   */
  const requestStarts = new WeakMap<string[], number>();
  /** The start of the oldest request that is about to compute the result for a key. */
  const awaited = new BoundedMap<string, number>(MAX_AWAITED);

  const write = async (cacheKey: string, pendingEntry: Promise<UseCacheEntry>): Promise<void> => {
    let entry: UseCacheEntry;
    let body: Buffer;
    try {
      entry = await pendingEntry;
      body = await buffer(entry.value);
    } catch {
      // Next.js reports the error of the call. A partial result is not stored.
      return;
    }
    const { tags, stale, revalidate, expire } = entry;
    const startMs = Math.min(awaited.get(cacheKey) ?? Number.POSITIVE_INFINITY, entry.timestamp);
    const fields: StoredEntry = { body, timestamp: entry.timestamp, seconds: [stale, revalidate, expire] };
    const staleFetch = store.staleFetches.usedBy(startMs, tags);
    const reused = staleFetch === undefined ? [] : [staleFetch];
    if (expire > 0)
      await store.write(keyFor('use', cacheKey), fields, {
        tags,
        startMs,
        reused,
        lifetimeMs: expire * 1_000,
      });
    store.readings.callComputed(startMs, staleFetch);
  };

  return {
    async get(cacheKey, softTags = []) {
      const calledMs = timestamp();
      if (writes.size > 0) await writes.get(cacheKey);
      const read = await store.read<StoredEntry>(keyFor('use', cacheKey), softTags);
      const found = typeof read === 'string' ? undefined : read;
      const nowMs = timestamp();
      const startMs = requestStarts.get(softTags) ?? nowMs;
      if (startMs === nowMs) requestStarts.set(softTags, nowMs);
      const [stale, revalidate, expire] = found?.entry.seconds.map((value) => value ?? Infinity) ?? [];
      if (found === undefined || found.isStale || nowMs > found.entry.timestamp + revalidate * 1_000) {
        awaited.set(cacheKey, Math.min(startMs, awaited.get(cacheKey) ?? startMs));
      }
      if (found === undefined) return undefined;
      const { entry, isStale, clock } = found;
      store.readings.callServed(calledMs, clock);
      return {
        value: streamOf(entry.body),
        tags: entry.allTags as string[],
        timestamp: entry.timestamp,
        stale,
        expire,
        // Next.js serves an entry with a negative time once more, and replaces it in the background.
        revalidate: isStale ? -1 : revalidate,
      };
    },

    set(cacheKey, pendingEntry) {
      const written = write(cacheKey, pendingEntry).finally(() => {
        awaited.delete(cacheKey);
        if (writes.get(cacheKey) === written) writes.delete(cacheKey);
      });
      writes.set(cacheKey, written);
      return written;
    },

    refreshTags: async () => {},
    getExpiration: async () => Number.POSITIVE_INFINITY,
    updateTags: (tags, durations) => store.invalidate(tags, durations),
  };
}

function streamOf(bytes: Uint8Array): ReadableStream<Uint8Array> {
  return new ReadableStream({
    start(controller) {
      controller.enqueue(bytes);
      controller.close();
    },
  });
}
