import { types } from 'node:util';
import { batchKeyOf } from '../keys/key-names.js';

/**
 * A collection of values by key, given as either a `Map` or a plain object.
 *
 * @typeParam K The type of the keys of a `Map`.
 * @example
 * await cache.setMany({ a: 1, b: 2 });
 * await cache.setMany(new Map([['a', 1], ['b', 2]]));
 */
export type ByKey<T, K = string> = ReadonlyMap<K, T> | Readonly<Record<string, T>>;

/**
 * Copies a {@link ByKey} to a new Map, and converts numeric keys to strings. Returns undefined for anything else, such
 * as an array.
 */
export function asMap(given: unknown, keyOf = batchKeyOf): Map<string, unknown> | undefined {
  const isObject = typeof given === 'object' && given !== null && !Array.isArray(given);
  if (!isObject) return undefined;
  const values = new Map<string, unknown>();
  for (const [key, value] of types.isMap(given) ? given : Object.entries(given))
    values.set(keyOf(key), value);
  return values;
}
