/**
 * How the application reads and invalidates a product in each row. Every library is used as its documentation
 * recommends, and every value has a TTL of one hour.
 *
 * The peers are tuned in their favor. They have no command timeout, and their local caches hold every key.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { importBentocache } from '../bentocache.js';
import type { Product } from './database.js';
import type { PostgresDatabase } from './postgres-database.js';
import { type Row, type RowName, rows } from './rows.js';

export interface ProductCache {
  read(id: number): Promise<Product>;
  invalidate(id: number): Promise<unknown>;
  /** Returns the number of near-cache hits so far. Only Nuthatch has this. */
  nearHits?(): number;
  /** Returns the number of loads so far that the cache has answered itself. Only cached queries have this. */
  servedLoads?(): number;
}

export interface CacheSetup {
  readonly row: RowName;
  /** The port of the cache server, if the row has one. */
  readonly port: number;
  /** The checkout whose build of Nuthatch is used. */
  readonly checkout: string;
  /** The number of application processes that share the cache. */
  readonly processes: number;
}

type Load = (id: number) => Promise<Product>;

const HOST = '127.0.0.1';
const TTL_SECONDS = 3600;
const LOCAL_ITEMS = 1_000_000;

export async function openCache(
  setup: CacheSetup,
  load: Load,
  postgres?: PostgresDatabase,
): Promise<ProductCache> {
  const { nuthatch } = rows[setup.row];
  if (nuthatch !== undefined) return openNuthatch(setup, nuthatch, load, postgres);
  if (setup.row === 'none') return { read: load, invalidate: async () => {} };
  if (setup.row === 'map') return openMap(load);
  if (setup.row === 'ioredis') return openIoredis(setup, load);
  if (setup.row === 'bentocache') return openBentocache(setup, load);
  return openNodeRedis(setup, load);
}

function keyOf(id: number): string {
  return `product:${id}`;
}

/** The map holds promises, so that concurrent misses share one load. */
function openMap(load: Load): ProductCache {
  const map = new Map<string, Promise<Product>>();
  return {
    read: (id) => {
      const key = keyOf(id);
      const cached = map.get(key);
      if (cached !== undefined) return cached;
      const loading = load(id);
      map.set(key, loading);
      return loading;
    },
    invalidate: async (id) => map.delete(keyOf(id)),
  };
}

async function openNuthatch(
  { port, checkout }: CacheSetup,
  { options, use }: NonNullable<Row['nuthatch']>,
  load: Load,
  postgres: PostgresDatabase | undefined,
): Promise<ProductCache> {
  const require = createRequire(join(checkout, 'package.json'));
  const { createCache } = require('nuthatch') as typeof import('nuthatch');
  const cache = createCache({ url: `redis://${HOST}:${port}`, ttl: '1h', ...options });
  await cache.ready();
  const nearHits = (): number => cache.stats().nearHits;
  if (use === undefined) {
    return {
      nearHits,
      read: (id) => cache.getOrLoad(keyOf(id), () => load(id), { ttl: '1h' }),
      invalidate: (id) => cache.delete(keyOf(id)),
    };
  }
  if (use === 'tags' || use === 'composed') {
    const read: Load = (id) => cache.getOrLoad(keyOf(id), () => load(id), { ttl: '1h', tags: [`row:${id}`] });
    return {
      nearHits,
      read: use === 'tags' ? read : (id) => cache.getOrLoad(`page:${id}`, () => read(id), { ttl: '1h' }),
      invalidate: (id) => cache.deleteByTag(`row:${id}`),
    };
  }
  const { url, pool } = postgres as PostgresDatabase;
  const { followPostgres } = require('nuthatch/postgres') as typeof import('nuthatch/postgres');
  const followed = followPostgres(cache, { url });
  followed.track(pool, { cache: use === 'queries' });
  await followed.ready();
  if (use === 'followed')
    return {
      nearHits,
      read: (id) => followed.getOrLoad(keyOf(id), () => load(id)),
      invalidate: () => followed.caughtUp(),
    };
  const servedLoads = (): number => followed.stats().cachedQueries?.served ?? 0;
  return { nearHits, servedLoads, read: load, invalidate: async () => {} };
}

async function openNodeRedis({ row, port }: CacheSetup, load: Load): Promise<ProductCache> {
  const { createClient } = await import('redis');
  const client = createClient({
    url: `redis://${HOST}:${port}`,
    RESP: 3,
    // The default timeout costs a timer for each command.
    commandOptions: { timeout: 0 },
    ...(row === 'node-redis-cache' && { clientSideCache: { ttl: 0, maxEntries: LOCAL_ITEMS } }),
  });
  await client.connect();
  const expiration = { type: 'EX', value: TTL_SECONDS } as const;
  return cacheAside(client, (key, json) => client.set(key, json, { expiration }), load);
}

async function openIoredis({ port }: CacheSetup, load: Load): Promise<ProductCache> {
  const { Redis } = await import('ioredis');
  const client = new Redis({ host: HOST, port, enableAutoPipelining: true });
  return cacheAside(client, (key, json) => client.set(key, json, 'EX', TTL_SECONDS), load);
}

function cacheAside(
  client: { get(key: string): Promise<string | null>; del(key: string): Promise<unknown> },
  set: (key: string, json: string) => Promise<unknown>,
  load: Load,
): ProductCache {
  return {
    read: async (id) => {
      const key = keyOf(id);
      const json = await client.get(key);
      if (json !== null) return JSON.parse(json) as Product;
      const product = await load(id);
      await set(key, JSON.stringify(product));
      return product;
    },
    invalidate: (id) => client.del(keyOf(id)),
  };
}

async function openBentocache({ port, processes }: CacheSetup, load: Load): Promise<ProductCache> {
  const { BentoCache, bentostore, memoryDriver, redisDriver, redisBusDriver } = await importBentocache();
  const connection = { host: HOST, port };
  // It is faster without serialization, but then throws a TypeError for values that another process has stored.
  const serialize = processes > 1;
  const store = bentostore()
    .useL1Layer(memoryDriver({ maxItems: LOCAL_ITEMS, serialize }))
    .useL2Layer(redisDriver({ connection }))
    .useBus(redisBusDriver({ connection }));
  const bento = new BentoCache({ default: 'main', stores: { main: store } });
  return {
    read: (id) => bento.getOrSet({ key: keyOf(id), ttl: '1h', factory: () => load(id) }),
    invalidate: (id) => bento.delete({ key: keyOf(id) }),
  };
}
