import type { Changed, ChangeFeed, FeedRefused } from '../invalidate/change-feed.js';
import type { ProcessCountListener } from '../limit/process-counter.js';

/** What a storage can report besides values: the number of processes, and changes of keys. */
export interface FeedSources {
  /** Identifies the servers and the login. Two caches of one process are counted as one only if this is equal. */
  readonly serversId?: string;
  /** Reports how many processes there are on each of the channels. */
  startProcessCounter?(channels: readonly string[], listener: ProcessCountListener): { close(): void };
  /** Reports each change of a key that begins with the prefix. */
  startFeed?(prefix: string, changed: Changed, refused: FeedRefused): ChangeFeed;
}
