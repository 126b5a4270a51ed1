import { types } from 'node:util';

/**
 * A collection of values by key, given as either a `Map` or a plain object.
 *
 * @example
 * await cache.setMany({ a: 1, b: 2 });
 * await cache.setMany(new Map([['a', 1], ['b', 2]]));
 */
export type ByKey<T> = ReadonlyMap<string, T> | Readonly<Record<string, T>>;

/** Converts a {@link ByKey} to a Map. Returns undefined for anything else, such as an array. */
export function asMap(given: unknown): ReadonlyMap<unknown, unknown> | undefined {
  if (types.isMap(given)) return given;
  const isObject = typeof given === 'object' && given !== null && !Array.isArray(given);
  return isObject ? new Map(Object.entries(given)) : undefined;
}
