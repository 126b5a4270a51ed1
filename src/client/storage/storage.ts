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

/** Joins the `problems` of a ClientOptionsError into one string. For any other error, it returns the message. */
export function problemsOf(error: unknown): string {
  return error instanceof ClientOptionsError ? error.problems.join(' ') : (error as Error).message;
}
