import type { EngineListener, EngineOptions } from '../drivers/engine.js';
import type { FeedSources } from '../feeds/feed-sources.js';
import type { EngineSource } from '../routing/engine-source.js';

/** The storage backend of a cache: a set of servers, an existing Redis client, or the memory of this process. */
export interface Storage {
  readonly startEngine: (listener: EngineListener, options: EngineOptions) => EngineSource;
  readonly feeds: FeedSources;
  /** The prefix that an existing client prepends to each key. */
  readonly keyPrefix?: string;
}
