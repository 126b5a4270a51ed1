/** The interface that both kinds of LRU cache implement. */
import type { Duration } from '../base/index.js';

/**
 * An in-process cache, created by `createLru`. All methods are synchronous.
 *
 * - When the cache is full, it evicts the entry that was least recently used (strict LRU).
 * - `get` and `set` count as a use of the entry. `has`, `peek`, `remainingTtl` and the iterators do not.
 * - An expired entry is never returned.
 * - `undefined` means a miss and cannot be stored. `null` is an ordinary value.
 *
 * If the cache was created with `maxBytes`, every method that takes a key throws a `TypeError` if the key is not a
 * string.
 */
export interface Lru<V, K = string> extends Iterable<[K, V]> {
  /**
   * Reads a value and marks its entry as the most recently used. The call counts as a hit or a miss in `stats()`.
   *
   * @param key The key to look up.
   * @returns The value, or `undefined` if the key is missing or has expired.
   * @example
   * const user = users.get('user:1') ?? (await loadUser(1));
   */
  get(key: K): V | undefined;

  /**
   * Stores a value as the most recently used entry, and evicts other entries if it needs room.
   *
   * @param key The key to store the value under.
   * @param value The value, which must not be `undefined`.
   * @param options `ttl` overrides the cache's time to live for this entry.
   * @returns True if the value was stored. The result is false if the value would not fit even into an empty cache, or
   *   if `ttl` is 0 or less. In both cases, the key's previous value is still removed.
   * @throws {TypeError} If the value is `undefined`, or is not of the kind that the `values` option names.
   * @throws {RangeError} If `ttl` is not a duration.
   * @throws {Error} If it is called from within `onEvict`.
   * @example
   * users.set('user:1', { name: 'Ada' }, { ttl: '30s' });
   */
  set(key: K, value: V, options?: SetOptions): boolean;

  /**
   * Checks whether a key has a value. The call does not change the eviction order or count as a hit or a miss.
   *
   * @param key The key to look up.
   * @returns True if the key exists and has not expired.
   */
  has(key: K): boolean;

  /**
   * Reads a value like `get`, but does not change the eviction order or count as a hit or a miss.
   *
   * @param key The key to look up.
   * @returns The value, or `undefined` if the key is missing or has expired.
   */
  peek(key: K): V | undefined;

  /**
   * Removes an entry. `onEvict` is not called for it.
   *
   * @param key The key to remove.
   * @returns False if the key was missing or had already expired.
   */
  delete(key: K): boolean;

  /** Removes all entries. It does not call `onEvict` and does not reset the statistics. */
  clear(): void;

  /**
   * Returns the remaining time to live of an entry.
   *
   * @param key The key to look up.
   * @returns The number of milliseconds until the entry expires, which is always above 0. The result is `Infinity` if
   *   the entry never expires, and `undefined` if the key is missing or has expired.
   */
  remainingTtl(key: K): number | undefined;

  /** The number of entries, including expired entries that have not been removed yet. */
  readonly size: number;

  /**
   * The bytes that the cache uses outside the JavaScript heap. With `maxBytes`, this includes all keys and values. With
   * `maxEntries`, it covers only the cache's own bookkeeping.
   */
  readonly bytes: number;

  /**
   * Iterates over the keys that have not expired, in no particular order.
   *
   * You can safely change the cache while you iterate. The iteration always ends, and it visits every entry that stays
   * in the cache. It may or may not visit entries that are set or deleted in the meantime.
   */
  keys(): IterableIterator<K>;
  /** Iterates over the values, with the same guarantees as `keys`. */
  values(): IterableIterator<V>;
  /**
   * Iterates over `[key, value]` pairs, with the same guarantees as `keys`. Iterating over the cache itself does the
   * same.
   *
   * @example
   * for (const [key, user] of users.entries()) console.log(key, user.name);
   */
  entries(): IterableIterator<[K, V]>;

  /**
   * Removes a limited number of expired entries. A background timer does this too, so you rarely need to call it.
   *
   * @returns True if more expired entries are likely to remain. You can then call `sweep` again immediately.
   */
  sweep(): boolean;

  /**
   * Returns the cache's current size and its counters. The counters are totals since the cache was created.
   *
   * @example
   * const { hitRatio, evicted } = users.stats();
   */
  stats(): LruStats;
}

/** The options of `Lru.set`. */
export interface SetOptions {
  /**
   * The entry's time to live, in milliseconds or as a string such as `'5m'`. With `Infinity` the entry never expires,
   * and with 0 or less it is not stored. Default: the cache's `ttl`.
   */
  ttl?: Duration;
}

/** Why the cache removed an entry: `'evicted'` to make room, or `'expired'` because its time to live ran out. */
export type EvictReason = 'evicted' | 'expired';

/**
 * A function that is called for each entry that has been evicted or has expired. The function may read from the cache
 * and delete entries. If it calls `set`, that call throws.
 *
 * @param key The key of the removed entry.
 * @param value The value of the removed entry.
 * @param reason Why the entry was removed.
 */
export type OnEvict<V, K = string> = (key: K, value: V, reason: EvictReason) => void;

/** The statistics that `Lru.stats` returns. */
export interface LruStats {
  /** The number of `get` calls that found a value. */
  readonly hits: number;
  /** The number of `get` calls that found no value. */
  readonly misses: number;
  /** The share of `get` calls that found a value, from 0 to 1. It is 0 before the first `get`. */
  readonly hitRatio: number;
  /** The number of entries that were removed to make room. */
  readonly evicted: number;
  /** The number of entries that were removed because they had expired. */
  readonly expired: number;
  /** The current value of `Lru.size`. */
  readonly size: number;
  /** The current value of `Lru.bytes`. */
  readonly bytes: number;
}

/** One microsecond. */
const LEAST_REMAINING_MS = 0.001;

/**
 * Returns the remaining time to live of an entry that has not expired. The result is never 0, not even at the entry's
 * last instant, because a caller who passed 0 to `set` as its `ttl` would store nothing.
 */
export function remainingOf(endMs: number, nowMs: number): number {
  return Math.max(endMs - nowMs, LEAST_REMAINING_MS);
}

export function hitRatio(hits: number, misses: number): number {
  return hits + misses === 0 ? 0 : hits / (hits + misses);
}
