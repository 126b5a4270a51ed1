/**
 * Emits the `invalidate` event whenever any client changes a key of the cache. The change feed is connected only while
 * the event has a listener. During that time, the process is kept alive.
 */

import {
  type ChangeFeed,
  ClientError,
  type FeedSources,
  hostTime,
  isTagName,
  type Timer,
} from '../../engines/index.js';
import { isFailureMark } from '../load/failure-marks.js';
import type { Reporter } from '../observe/reporter.js';

/** The interval of the timer that keeps the process alive. Its exact length does not matter. */
const KEEP_ALIVE_MS = 60_000;

export class InvalidateEvent {
  readonly #prefix: string;
  readonly #sources: FeedSources;
  readonly #reporter: Reporter;
  #feed: ChangeFeed | undefined;
  #keepAlive: Timer | undefined;

  constructor(prefix: string, sources: FeedSources, reporter: Reporter) {
    this.#prefix = prefix;
    this.#sources = sources;
    this.#reporter = reporter;
    reporter.events.onListening = (name, isListened) => {
      if (name !== 'invalidate') return;
      if (isListened) this.#open();
      else this.#close();
    };
  }

  close(): void {
    this.#close();
    this.#reporter.events.onListening = () => {};
  }

  #open(): void {
    const reporter = this.#reporter;
    if (this.#sources.startFeed === undefined) {
      const message =
        'The invalidate event is not available with an existing Redis client. Create the cache with a URL instead.';
      reporter.cacheError('feed', undefined, new ClientError('UNSUPPORTED_SERVER', message));
      return;
    }
    this.#feed = this.#sources.startFeed(
      this.#prefix,
      (name) => {
        if (name !== undefined && isFailureMark(name)) return;
        // The invalidation of a tag is reported without a key, because any key may have the tag.
        const isKey = name !== undefined && !isTagName(name);
        reporter.events.emit('invalidate', { key: isKey ? reporter.keyOf(name) : undefined });
      },
      (error) => reporter.cacheError('feed', undefined, error),
    );
    this.#stayAlive();
  }

  #stayAlive(): void {
    // The cache may be using fake timers, but only a real timer keeps the process alive.
    this.#keepAlive = hostTime.later(() => this.#stayAlive(), KEEP_ALIVE_MS, true);
  }

  #close(): void {
    this.#feed?.close();
    this.#feed = undefined;
    this.#keepAlive?.cancel();
  }
}
