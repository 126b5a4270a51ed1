import type { Reporter } from './reporter.js';
import type { Serializer } from './values/serializer.js';
import type { ValueLosses } from './values/value-losses.js';

/** How one cache encodes and decodes its values. */
export interface ValueCodec {
  /** The `prefix` option of the cache, which is part of the names of its tags. */
  readonly prefix: string;
  readonly serializer: Serializer;
  /** True if answers contain values in serialized form, which the cache decodes instead of the engine. */
  readonly decodes: boolean;
  readonly losses: ValueLosses;
  readonly reporter: Reporter;
  /** The longest lifetime that this cache has given to a value, including the time for which it may be served stale. */
  longestMs: number;
}

export type CacheContext = ValueCodec;
