import type { Changed, ChangeFeed, FeedRefused } from './change-feed.js';
import type { KeyScan } from './key-scan.js';
import type { BusListener, MessageBus } from './message-bus.js';
import type { ProcessCounting, ProcessCountListener } from './process-counter.js';

/** Optional features of a storage. They count processes, report changed keys, list keys and carry messages. */
export interface FeedSources {
  /**
   * Identifies the servers and the user. Two caches in a process share their concurrency limits only if their ids are
   * equal.
   */
  readonly serversId?: string;
  /** True if there are no servers, and no other process can share the cache. */
  readonly isInMemory?: true;
  /** Reports how many processes are subscribed to each of the channels. */
  startProcessCounter?(channels: readonly string[], listener: ProcessCountListener): ProcessCounting;
  /** Reports each change of a key that begins with the prefix. */
  startFeed?(prefix: string, changed: Changed, refused: FeedRefused): ChangeFeed;
  scan?(scan: KeyScan): Promise<void>;
  /** Joins the bus with this `id` among those of a cache's `prefix`. The listener is never called synchronously. */
  joinBus?(prefix: string, id: string, member: string, listener: BusListener): MessageBus;
}
