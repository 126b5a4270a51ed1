import type { EngineListener, EngineOptions } from '../drivers/engine.js';
import { ClientOptionsError } from '../errors.js';
import type { EngineSource } from '../routing/engine-source.js';
import type { FeedSources } from '../routing/feed-sources.js';

/** Where a cache keeps its values: on servers, behind an existing client, or in memory. */
export interface Storage {
  readonly startEngine: (listener: EngineListener, options: EngineOptions) => EngineSource;
  readonly feeds: FeedSources;
  /** The prefix that an existing client prepends to each key. */
  readonly keyPrefix?: string;
}

/** Returns the problems that an error about options lists, as one string. */
export function problemsOf(error: unknown): string {
  return error instanceof ClientOptionsError ? error.problems.join(' ') : (error as Error).message;
}
