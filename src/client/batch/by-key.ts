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
export function asMap(given: unknown): Map<string, unknown> | undefined {
  if (types.isMap(given)) {
    const values = new Map<string, unknown>();
    for (const [key, value] of given) values.set(batchKeyOf(key), value);
    return values;
  }
  const isObject = typeof given === 'object' && given !== null && !Array.isArray(given);
  return isObject ? new Map(Object.entries(given)) : undefined;
}
