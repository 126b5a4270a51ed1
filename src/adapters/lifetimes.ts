/** Translates the lifetimes of Keyv and cache-manager, in which a `ttl` of 0 means that a value never expires. */
import type { Cache, LoadOptions } from '../client/index.js';
import { inChunks } from './in-chunks.js';

/** A value to store, as Keyv and cache-manager pass it to their batch methods. */
export interface Entry<T = unknown> {
  readonly key: string;
  readonly value: T;
  /** The lifetime in milliseconds. With 0, the value does not expire. */
  readonly ttl?: number | undefined;
}

const DIGITS = /^\s*-?\d+(\.\d+)?\s*$/;

/** Returns the options of a write. Without a `ttl`, the default of the cache applies. */
export function lifetime(ttl: number | null | undefined): Pick<LoadOptions, 'ttl'> | undefined {
  const ms = milliseconds(ttl);
  return ms === undefined ? undefined : { ttl: ms === 0 ? Number.POSITIVE_INFINITY : ms };
}

/**
 * Converts a string of digits to a number. Such a string usually comes from an environment variable, and the frameworks
 * pass it on in spite of their types. Any other string is left for the cache to parse or to reject.
 */
export function milliseconds(given: number | null | undefined): number | undefined {
  return typeof given === 'string' && DIGITS.test(given) ? Number(given) : (given ?? undefined);
}

/** Stores the entries with one `setMany` for each distinct `ttl`. If a key occurs twice, its last entry counts. */
export async function setEntries(cache: Cache, entries: readonly Entry[]): Promise<void> {
  const batches = new Map<Entry['ttl'], Map<string, unknown>>();
  const ttls = new Map<string, Entry['ttl']>();
  for (const { key, value, ttl } of entries) {
    if (ttls.has(key)) batches.get(ttls.get(key))?.delete(key);
    ttls.set(key, ttl);
    batches.set(ttl, (batches.get(ttl) ?? new Map()).set(key, value));
  }
  await inChunks([...batches], ([ttl, values]) => cache.setMany(values, lifetime(ttl)));
}
