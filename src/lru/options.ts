/** The options of an LRU cache, their defaults, and the checks that report all problems at once. */
import {
  BYTE_SIZE_FORMS,
  type ByteSize,
  byteCount,
  DURATION_FORMS,
  type Duration,
  durationMs,
} from '../base/index.js';
import { MAX_STORE_BYTES, MIN_STORE_BYTES } from '../store/index.js';
import { coarseNow } from './coarse-now.js';
import type { OnEvict } from './lru.js';
import { runLater } from './run-later.js';

/** The options that both kinds of LRU cache accept. */
export interface CommonOptions<V, K> {
  /**
   * The time to live of an entry, counted from its `set`, in milliseconds or as a string such as `'5m'`. Default:
   * `Infinity`, so entries never expire.
   */
  ttl?: Duration;
  /** A function that is called for each entry that is evicted or expires. It is not called by `delete` or `clear`. */
  onEvict?: OnEvict<V, K>;
  /**
   * A function that returns the current time in milliseconds. The time must never go backwards. Default: a monotonic
   * clock that may be up to 5 ms behind.
   */
  now?: () => number;
}

/** The options of a cache that stores arbitrary JavaScript values and is limited by its number of entries. */
export interface EntryLruOptions<V, K = string> extends CommonOptions<V, K> {
  /** The maximum number of entries, from 1 to 8,388,608. */
  maxEntries: number;
  /** This option cannot be combined with `maxEntries`. */
  maxBytes?: never;
  /** This option cannot be combined with `maxEntries`. */
  values?: never;
}

/** The kinds of values that a cache with `maxBytes` can store. */
export type ValueKind = 'bytes' | 'string';

/** Maps each setting of the `values` option to the type of the cache's values. */
export interface ValueOfKind {
  /** The type of the values with `values: 'bytes'`. */
  bytes: Uint8Array;
  /** The type of the values with `values: 'string'`. */
  string: string;
}

/** The options of a cache that stores strings or bytes outside the JavaScript heap and is limited by memory. */
export interface ByteLruOptions<Kind extends ValueKind> extends CommonOptions<ValueOfKind[Kind], string> {
  /**
   * The memory limit for keys, values and all overhead, in bytes or as a string such as `'64mb'`. It must be from 64 KB
   * to 32 GB.
   */
  maxBytes: ByteSize;
  /** The kind of values to store: `'string'` for strings, or `'bytes'` for `Uint8Array` and `Buffer`. */
  values: Kind;
  /** This option cannot be combined with `maxBytes`. */
  maxEntries?: never;
}

export interface ResolvedCommonOptions<V, K> {
  readonly ttlMs: number;
  readonly onEvict: OnEvict<V, K> | undefined;
  readonly now: () => number;
  readonly later: (run: () => void, ms: number) => void;
}

export interface ResolvedEntryOptions<V, K> extends ResolvedCommonOptions<V, K> {
  readonly maxEntries: number;
}

export interface ResolvedByteOptions<Kind extends ValueKind>
  extends ResolvedCommonOptions<ValueOfKind[Kind], string> {
  readonly maxBytes: number;
  readonly values: Kind;
}

/** The default values of the `ttl` and `now` options of `createLru`. */
export const lruDefaults = Object.freeze({ ttl: Number.POSITIVE_INFINITY, now: coarseNow });

/** Half of the 2^24 entries that a Map can hold. The Map needs the other half to replace removed entries. */
export const MAX_ENTRIES = 2 ** 23;

/**
 * The error that `createLru` throws when its options are invalid.
 *
 * @example
 * try {
 *   createLru({ maxEntries: 0 });
 * } catch (error) {
 *   if (error instanceof LruOptionsError) console.error(error.problems);
 * }
 */
export class LruOptionsError extends TypeError {
  /** A stable code that identifies this error. */
  readonly code = 'LRU_OPTIONS';
  /** Always false, because the same options would fail again. */
  readonly retryable = false;
  /** One message for each problem that was found. */
  readonly problems: readonly string[];

  /** @param problems One message for each problem. */
  constructor(problems: readonly string[]) {
    super(`createLru: ${problems.join(' ')}`);
    this.name = 'LruOptionsError';
    this.problems = problems;
  }
}

export function resolveEntryOptions<V, K>(options: EntryLruOptions<V, K>): ResolvedEntryOptions<V, K> {
  const problems: string[] = [];
  const { maxEntries } = options;
  if (!Number.isInteger(maxEntries) || maxEntries < 1 || maxEntries > MAX_ENTRIES) {
    problems.push(`maxEntries must be an integer from 1 to ${MAX_ENTRIES}, but is ${shown(maxEntries)}.`);
  }
  const common = resolveCommon(options, ['maxEntries'], problems);
  return finished({ ...common, maxEntries }, problems);
}

export function resolveByteOptions<Kind extends ValueKind>(
  options: ByteLruOptions<Kind>,
): ResolvedByteOptions<Kind> {
  const problems: string[] = [];
  const maxBytes = byteCount(options.maxBytes);
  if (!(maxBytes >= MIN_STORE_BYTES && maxBytes <= MAX_STORE_BYTES)) {
    const range = `from ${MIN_STORE_BYTES} (64kb) to ${MAX_STORE_BYTES} (32gb)`;
    problems.push(
      `maxBytes must be a size ${range}, but is ${shown(options.maxBytes)}. Pass ${BYTE_SIZE_FORMS}.`,
    );
  }
  const { values } = options;
  if (values !== 'bytes' && values !== 'string') {
    problems.push(
      `values must be 'string' or 'bytes', but is ${shown(values)}. To store other values, use maxEntries instead of maxBytes.`,
    );
  }
  const common = resolveCommon(options, ['maxBytes', 'values'], problems);
  return finished({ ...common, maxBytes, values }, problems);
}

export function isByteOptions(options: object): boolean {
  if (typeof options !== 'object' || options === null) {
    throw new LruOptionsError([
      `The options must be an object. Received ${shown(options)}. Pass { maxEntries } or { maxBytes, values }.`,
    ]);
  }
  const { maxEntries, maxBytes } = options as { maxEntries?: unknown; maxBytes?: unknown };
  if ((maxEntries === undefined) === (maxBytes === undefined)) {
    const given = maxEntries === undefined ? 'neither is' : 'both are';
    throw new LruOptionsError([
      `Exactly one of maxEntries and maxBytes must be set, but ${given}. Use maxEntries to store any values, or maxBytes to store strings or bytes.`,
    ]);
  }
  return maxBytes !== undefined;
}

/** Converts the `ttl` of a `set` call to milliseconds. The result may be 0 or negative. */
export function ttlOfEntry(ttl: Duration): number {
  const ttlMs = durationMs(ttl);
  if (Number.isNaN(ttlMs))
    throw new RangeError(
      `ttl must be a duration, but is ${shown(ttl)}. Pass ${DURATION_FORMS}. Use Infinity for no expiry.`,
    );
  return ttlMs;
}

export function refuseUndefined(key: unknown, value: unknown): void {
  if (value !== undefined) return;
  throw new TypeError(
    `The value for the key ${shown(key)} is undefined. The cache cannot store undefined, because get() returns it for a miss. Store null, or delete the key.`,
  );
}

function resolveCommon<V, K>(
  options: CommonOptions<V, K>,
  others: readonly string[],
  problems: string[],
): ResolvedCommonOptions<V, K> {
  const { ttl = lruDefaults.ttl, now = lruDefaults.now, onEvict } = options;
  const ttlMs = durationMs(ttl);
  if (!(ttlMs > 0))
    problems.push(`ttl must be a duration above 0, but is ${shown(ttl)}. Pass ${DURATION_FORMS}.`);
  if (typeof now !== 'function')
    problems.push(`now must be a function that returns milliseconds, but is ${shown(now)}.`);
  if (onEvict !== undefined && typeof onEvict !== 'function') {
    problems.push(`onEvict must be a function, but is ${shown(onEvict)}.`);
  }
  const known = new Set(['ttl', 'now', 'onEvict', ...others]);
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.has(name)) {
      problems.push(
        `${name} is not an option of this kind of cache. The options are ${[...known].sort().join(', ')}.`,
      );
    }
  }
  return { ttlMs, now, onEvict, later: runLater };
}

function finished<T extends object>(resolved: T, problems: readonly string[]): T {
  if (problems.length > 0) throw new LruOptionsError(problems);
  return Object.freeze(resolved);
}

/** Formats a value for an error message. Strings are quoted and shortened. */
function shown(value: unknown): string {
  if (typeof value === 'string') return value.length > 40 ? `'${value.slice(0, 40)}...'` : `'${value}'`;
  if (typeof value === 'function') return 'a function';
  if (typeof value === 'object' && value !== null) return 'an object';
  return String(value);
}
