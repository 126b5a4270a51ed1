import type { Duration } from '../../base/index.js';
import type { CacheConnection } from '../../engines/index.js';

/**
 * An entry of the `alsoInvalidate` option. It describes another cache that holds the same keys, typically in another
 * region. Every invalidation of this cache is also sent there in the background.
 *
 * @example
 * const cache = createCache({
 *   url: 'redis://cache.eu.internal',
 *   alsoInvalidate: [{ url: 'redis://cache.us.internal', databaseLag: '5s' }],
 * });
 */
export interface CacheRegion {
  /** The URL of the other cache, in the same format as the `url` option of `createCache`. */
  readonly url: string;
  /**
   * How far the database replica in that region may lag behind. Each key is invalidated a second time after this delay,
   * because a reader there may have loaded the stale value in the meantime. Set it to 0 if all caches read from the
   * same database. The maximum is `'10m'`.
   *
   * @defaultValue `'2s'`
   */
  readonly databaseLag?: Duration;
  /** The connection options for the other cache. The default is the `connection` option of this cache. */
  readonly connection?: CacheConnection;
}
