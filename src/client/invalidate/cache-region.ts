import type { Duration } from '../../base/index.js';
import type { CacheConnection } from '../connection/cache-connection.js';

/** Another cache with the same keys. */
export interface CacheRegion {
  /** As for a cache of its own. */
  readonly url: string;
  /**
   * How late the database that is read there may have a change. Keys are deleted once more after this time, since a
   * reader may have loaded the old value meanwhile. Default '2s'; 0 if all caches read the same database.
   */
  readonly databaseLag?: Duration;
  /** Default: that of the cache itself. */
  readonly connection?: CacheConnection;
}
