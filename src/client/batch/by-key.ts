import { types } from 'node:util';

/** Values by key. */
export type ByKey<T> = ReadonlyMap<string, T> | Readonly<Record<string, T>>;

/** Undefined if `given` has no keys, such as a list. */
export function asMap(given: unknown): ReadonlyMap<unknown, unknown> | undefined {
  if (types.isMap(given)) return given;
  const isObject = typeof given === 'object' && given !== null && !Array.isArray(given);
  return isObject ? new Map(Object.entries(given)) : undefined;
}
