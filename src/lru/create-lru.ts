/** An in-process cache with strict LRU eviction and expiry, which any Node.js program can use. */
import { ByteLru } from './byte-lru.js';
import { EntryLru } from './entry-lru.js';
import type { Lru } from './lru.js';
import {
  type ByteLruOptions,
  type EntryLruOptions,
  isByteOptions,
  resolveByteOptions,
  resolveEntryOptions,
  type ValueKind,
  type ValueOfKind,
} from './options.js';

/**
 * Creates an in-process LRU cache that is limited by memory. It stores strings or bytes outside the JavaScript heap, so
 * its entries add no work for the garbage collector. Its keys are strings.
 *
 * @param options `maxBytes` and `values` are required.
 * @returns An empty cache.
 * @throws {LruOptionsError} If any option is invalid. The error lists all problems.
 * @example
 * const pages = createLru({ maxBytes: '256mb', values: 'string', ttl: '5m' });
 * pages.set('/about', '<h1>About</h1>');
 * pages.get('/about'); // '<h1>About</h1>'
 */
export function createLru<Kind extends ValueKind>(options: ByteLruOptions<Kind>): Lru<ValueOfKind[Kind]>;
/**
 * Creates an in-process LRU cache that is limited by its number of entries. It stores any value except `undefined`, by
 * reference.
 *
 * @param options `maxEntries` is required.
 * @returns An empty cache.
 * @throws {LruOptionsError} If any option is invalid. The error lists all problems.
 * @example
 * const users = createLru<{ name: string }>({ maxEntries: 10_000, ttl: '5m' });
 * users.set('user:1', { name: 'Ada' });
 * users.get('user:1'); // { name: 'Ada' }
 */
export function createLru<V extends {} | null, K = string>(options: EntryLruOptions<V, K>): Lru<V, K>;
export function createLru(
  options: ByteLruOptions<ValueKind> | EntryLruOptions<{} | null>,
): Lru<ValueOfKind[ValueKind]> | Lru<{} | null> {
  if (isByteOptions(options)) return new ByteLru(resolveByteOptions(options as ByteLruOptions<ValueKind>));
  return new EntryLru(resolveEntryOptions(options as EntryLruOptions<{} | null>));
}
