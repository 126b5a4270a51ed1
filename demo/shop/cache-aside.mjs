/**
 * The two ways to use a cache that the buttons of the home page compare. Both use the same server, and both read from
 * the database if that server fails.
 */

/**
 * @typedef {object} Way
 * @property {(key: string, load: () => Promise<any>, ttlMs: number) => Promise<any>} read
 * @property {(key: string) => Promise<unknown>} delete
 * @property {() => number} disturbances returns a counter that grows when the cache server fails, or its cluster changes
 * @typedef {'plain' | 'nuthatch'} WayName
 */

/** This is cache-aside as most applications write it. @param {import('./plain-client.mjs').PlainClient} redis @returns {Way} */
export function withGetAndSet(redis) {
  let errors = 0;
  const failed = () => void errors++;
  return {
    async read(key, load, ttlMs) {
      const cached = await redis.get(key).catch(failed);
      if (typeof cached === 'string') return JSON.parse(cached);
      const value = await load();
      await redis.set(key, JSON.stringify(value), 'PX', ttlMs).catch(failed);
      return value;
    },
    delete: (key) => redis.del(key),
    disturbances: () => errors,
  };
}

/** @param {import('nuthatch').Cache} cache @returns {Way} */
export function withNuthatch(cache) {
  let connectionChanges = 0;
  // The listener also keeps the library from printing a warning about a node that is down.
  cache.on('reachable', () => void connectionChanges++);
  return {
    read: (key, load, ttlMs) => cache.getOrLoad(key, load, { ttl: ttlMs }),
    delete: (key) => cache.delete(key),
    disturbances() {
      const { cacheErrors, around, cluster } = cache.stats();
      // A quick failover causes no error, but a load that is in flight loses its load lease.
      return cacheErrors + around + connectionChanges + (cluster?.changes ?? 0);
    },
  };
}
