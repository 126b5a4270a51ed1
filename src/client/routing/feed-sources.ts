import type { Changed, ChangeFeed, FeedRefused } from '../invalidate/change-feed.js';
import type { ProcessCountListener } from '../limit/process-counter.js';

/** What a storage can report besides values. */
export interface FeedSources {
  /** Identifies the servers and the login. Caches of a process can count as one only if it is the same. */
  readonly fleetId?: string;
  /** Reports how many processes there are on each of the channels. */
  startFleet?(channels: readonly string[], listener: ProcessCountListener): { close(): void };
  /** Which keys with the prefix change. */
  startFeed?(prefix: string, changed: Changed, refused: FeedRefused): ChangeFeed;
}
