/**
 * Emits the event `invalidate` for keys that any client changes. It is connected, and keeps the process alive, only
 * while the event has a listener.
 */

import type { CacheContext } from '../cache-context.js';
import { ClientError } from '../errors.js';
import { keyOf } from '../key-names.js';
import { noteCacheError } from '../report-errors.js';
import type { FeedSources } from '../routing/feed-sources.js';
import { isTagName } from '../tag-names.js';
import { hostTime, type Timer } from '../time.js';
import type { ChangeFeed } from './change-feed.js';

/** A timer keeps the process alive; it only has to be set again before it ends. */
const KEEP_ALIVE_MS = 60_000;

export class InvalidateEvent {
  readonly #context: CacheContext;
  readonly #sources: FeedSources;
  #feed: ChangeFeed | undefined;
  #keepAlive: Timer | undefined;

  constructor(context: CacheContext, sources: FeedSources) {
    this.#context = context;
    this.#sources = sources;
    context.events.onListening = (name, isListened) => {
      if (name !== 'invalidate') return;
      if (isListened) this.#open();
      else this.#close();
    };
  }

  close(): void {
    this.#close();
    this.#context.events.onListening = () => {};
  }

  #open(): void {
    const { events, prefix } = this.#context;
    if (this.#sources.startFeed === undefined) {
      const message = 'changes are reported only to a cache with a URL: give it one';
      noteCacheError(this.#context, 'feed', undefined, new ClientError('UNSUPPORTED_SERVER', message));
      return;
    }
    this.#feed = this.#sources.startFeed(
      prefix,
      (name) => {
        // Any key may have a tag.
        const isKey = name !== undefined && !isTagName(name);
        events.emit('invalidate', { key: isKey ? keyOf(this.#context, name) : undefined });
      },
      (error) => noteCacheError(this.#context, 'feed', undefined, error),
    );
    this.#stayAlive();
  }

  #stayAlive(): void {
    // Only a real timer keeps the process alive, whichever clock the cache uses.
    this.#keepAlive = hostTime.later(() => this.#stayAlive(), KEEP_ALIVE_MS, true);
  }

  #close(): void {
    this.#feed?.close();
    this.#feed = undefined;
    this.#keepAlive?.cancel();
  }
}
