/**
 * The caching libraries of the scenes. Each is set up as its documentation recommends, with the same lifetime and,
 * where it has one, a deadline for the cache. Invalidation uses what the library offers for it.
 */
import { Cluster, Redis } from 'ioredis';
import { type Cache, createCache } from 'nuthatch';
import { importRival, rivalVersion } from '../../bench/rival-packages.js';
import { pause } from './scene.js';

export const wayNames = ['nuthatch', 'bentocache', 'get-then-set'] as const;
export type WayName = (typeof wayNames)[number];

export interface WayOptions {
  /** Of the server, or of the nodes of a cluster. */
  readonly urls: readonly string[];
  readonly lifetimeMs: number;
  /** Also keeps values in the process, if the library can; 'hot': those of hot keys, if it can tell. Without it, Nuthatch uses its default. */
  readonly near?: boolean | 'hot';
  /** Maximum number of concurrent loads in all processes together, if the library has such a limit. */
  readonly maxLoads?: number;
}

export interface Reader {
  read(key: string, load: () => Promise<number>): Promise<number | undefined>;
  invalidate(key: string): Promise<unknown>;
  /** How many reads returned a value that may be outdated, as far as the library knows. */
  outdatedReads(): number;
  close(): unknown;
}

/** Shown below the name. */
export const summaries: Readonly<Record<WayName, string>> = {
  nuthatch: 'createCache on a Nuthatch server',
  bentocache: 'bentocache on Redis',
  'get-then-set': 'ioredis: get, then set after a miss',
};

const DEADLINE_MS = 200;

/** The libraries that are installed. */
export function waysHere(): WayName[] {
  return wayNames.filter((name) => name !== 'bentocache' || rivalVersion('bentocache') !== undefined);
}

export async function openReader(way: WayName, options: WayOptions): Promise<Reader> {
  switch (way) {
    case 'nuthatch':
      return openNuthatch(options);
    case 'bentocache':
      return openBento(options);
    case 'get-then-set':
      return openPlain(options);
  }
}

async function openNuthatch({ urls, lifetimeMs, near, maxLoads }: WayOptions): Promise<Reader> {
  const cache = createCache({
    nodes: urls,
    ttl: lifetimeMs,
    ...(near !== undefined && { near: near === true ? { maxBytes: '16mb' } : near }),
    deadline: DEADLINE_MS,
    ...(maxLoads !== undefined && { groups: { default: { cap: maxLoads } } }),
  });
  // The scene itself shows the outage.
  cache.on('reachable', nothing);
  await connected(cache);
  return {
    read: (key, load) => cache.getOrLoad(key, load),
    invalidate: (key) => cache.delete(key),
    outdatedReads: () => {
      const { staleHits, cluster } = cache.stats();
      return staleHits + (cluster?.unleasedHits ?? 0);
    },
    close: () => cache.close(),
  };
}

/** While a scene overloads the machine, a new process may need several attempts to connect. */
async function connected(cache: Cache, attempts = 10): Promise<void> {
  try {
    await cache.ready();
  } catch (error) {
    if (attempts === 1) throw error;
    await pause(1_000);
    await connected(cache, attempts - 1);
  }
}

async function openBento({ urls, lifetimeMs, near }: WayOptions): Promise<Reader> {
  const { BentoCache, bentostore } = await importRival<BentoModule>('bentocache');
  const { redisDriver, redisBusDriver } = await importRival<BentoRedisModule>('bentocache/drivers/redis');
  const { memoryDriver } = await importRival<BentoMemoryModule>('bentocache/drivers/memory');
  // bentocache needs this version of ioredis.
  const connection = connect(urls, await importRival<Ioredis>('ioredis'));
  // The bus makes connections of its own. Without a listener, ioredis prints each of their errors.
  const duplicate: () => Redis | Cluster = connection.duplicate.bind(connection);
  Object.assign(connection, { duplicate: () => duplicate().on('error', nothing) });
  const store = bentostore().useL2Layer(redisDriver({ connection }));
  if (near !== false) {
    store.useL1Layer(memoryDriver({ maxSize: '16mb' }));
    store.useBus(redisBusDriver({ connection }));
  }
  const bento = new BentoCache({
    default: 'main',
    stores: { main: store },
    logger: silent,
    suppressL2Errors: true,
  });
  return {
    read: (key, load) => bento.getOrSet({ key, ttl: lifetimeMs, factory: load }),
    invalidate: (key) => bento.delete({ key }),
    outdatedReads: () => 0,
    close: () => bento.disconnectAll(),
  };
}

async function openPlain({ urls, lifetimeMs }: WayOptions): Promise<Reader> {
  const redis = connect(urls, { Cluster, Redis });
  await new Promise((resolve) => redis.once('ready', resolve));
  return {
    read: async (key, load) => {
      const there = await redis.get(key).catch(() => null);
      if (there !== null) return JSON.parse(there) as number;
      const value = await load();
      redis.set(key, JSON.stringify(value), 'PX', lifetimeMs).catch(nothing);
      return value;
    },
    invalidate: (key) => redis.del(key),
    outdatedReads: () => 0,
    close: () => redis.disconnect(),
  };
}

interface Ioredis {
  readonly Redis: typeof Redis;
  readonly Cluster: typeof Cluster;
}

/** Several URLs are nodes of a cluster. */
function connect(urls: readonly string[], ioredis: Ioredis): Redis | Cluster {
  const options = { commandTimeout: DEADLINE_MS };
  const connection =
    urls.length === 1
      ? new ioredis.Redis(urls[0] as string, options)
      : new ioredis.Cluster([...urls], { redisOptions: options });
  connection.on('error', nothing);
  return connection;
}

const nothing = (): void => {};
const silent = {
  trace: nothing,
  debug: nothing,
  info: nothing,
  warn: nothing,
  error: nothing,
  fatal: nothing,
  child: () => silent,
};

interface BentoStore {
  useL1Layer(driver: unknown): BentoStore;
  useL2Layer(driver: unknown): BentoStore;
  useBus(bus: unknown): BentoStore;
}

interface BentoModule {
  bentostore(): BentoStore;
  readonly BentoCache: new (options: {
    default: string;
    stores: Record<string, BentoStore>;
    logger: unknown;
    suppressL2Errors: boolean;
  }) => {
    getOrSet(options: {
      key: string;
      ttl: number;
      factory: () => Promise<number>;
    }): Promise<number | undefined>;
    delete(options: { key: string }): Promise<unknown>;
    disconnectAll(): Promise<void>;
  };
}

interface BentoRedisModule {
  redisDriver(options: { connection: object }): unknown;
  redisBusDriver(options: { connection: object }): unknown;
}

interface BentoMemoryModule {
  memoryDriver(options: { maxSize: string }): unknown;
}
