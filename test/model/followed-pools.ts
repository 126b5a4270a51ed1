/** The connections of the model test that have the option `cache`. Each cache has a tracked pool, and a pool of single tracked clients. */
import pg from 'pg';
import type { FollowedCache } from '#src/postgres/index.js';
import { TRACK_OPTIONS } from './followed-database.js';

export const SOURCES = ['pool', 'clients'] as const;
export type Source = (typeof SOURCES)[number];

const OPTIONS = { ...TRACK_OPTIONS, cache: true };

export class CachingPools {
  readonly #url: string;
  readonly #followedOf: (cache: number) => FollowedCache;
  /** A cache that has been reopened gets new pools, as a restarted process would. */
  readonly #pools = new Map<FollowedCache, Record<Source, pg.Pool>>();

  constructor(url: string, followedOf: (cache: number) => FollowedCache) {
    this.#url = url;
    this.#followedOf = followedOf;
  }

  of(cache: number, source: Source): pg.Pool {
    const followed = this.#followedOf(cache);
    const pools = this.#pools.get(followed) ?? {
      pool: followed.track(this.#create(), OPTIONS),
      // This is how the pools of Sequelize and Knex are tracked.
      clients: this.#create().on('connect', (client) => followed.track(client, OPTIONS)),
    };
    this.#pools.set(followed, pools);
    return pools[source];
  }

  /** Counts the queries that one cache has answered, or that all have. */
  hits(cache?: number): number {
    const caches = cache === undefined ? [...this.#pools.keys()] : [this.#followedOf(cache)];
    return caches.reduce((sum, followed) => sum + (followed.stats().cachedQueries?.served ?? 0), 0);
  }

  hitsInMemory(cache: number): number {
    return this.#followedOf(cache).stats().cachedQueries?.servedFromMemory ?? 0;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#pools.values()].flatMap(({ pool, clients }) => [pool.end(), clients.end()]));
  }

  #create(): pg.Pool {
    return new pg.Pool({ connectionString: this.#url, max: 2 }).on('error', () => {});
  }
}
