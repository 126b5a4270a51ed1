import type { Engine, EngineListener, EngineOptions } from '../drivers/engine.js';
import { ClientOptionsError } from '../errors.js';
import { createRandom } from '../random.js';
import type { FeedSources } from '../routing/feed-sources.js';
import { ServerNode } from '../routing/server-node.js';
import { hostTime } from '../time.js';

/** Where the values of a cache are. */
export interface Storage {
  readonly startEngine: (host: EngineListener, options: EngineOptions) => Engine;
  readonly feeds: FeedSources;
  /** What an existing client prepends to each key. */
  readonly keyPrefix?: string;
}

export function guarded(host: EngineListener, make: (host: EngineListener) => Engine): Engine {
  return new ServerNode(make, host, { time: hostTime, random: createRandom() });
}

/** The problems that an error of the options lists, as one text. */
export function problemsOf(error: unknown): string {
  return error instanceof ClientOptionsError ? error.problems.join(' ') : (error as Error).message;
}
