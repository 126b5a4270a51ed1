/**
 * The client libraries that are compared. Each is used as an application would use it, and tuned as its documentation
 * recommends. Commands have a deadline of 200 ms, unless the name of the contender says "without deadline".
 *
 * - map is `Promise.resolve(map.get(key))`. No awaited read can be faster.
 * - nuthatch calls `getOrLoad` with a TTL.
 * - ioredis calls `get` with auto-pipelining, and then `JSON.parse`.
 * - node-redis does the same, and pipelines the commands of one tick by itself. In the scenario `near`, it uses its
 *   client-side cache, which clones values, and the strings are not parsed.
 * - bentocache and cacheable use their memory layers in front of Redis. That of bentocache does not serialize values.
 *
 * The deadlines of bentocache and cacheable are left at their defaults.
 */
import { Redis } from 'ioredis';
import { type CacheOptions, createCache } from 'nuthatch';
import { createClient } from 'redis';
import { importBentocache } from '../bentocache.js';
import { importRival } from '../rival-packages.js';
import type { ContenderName, Question, ScenarioName } from './scenarios.js';

export interface Reader {
  /** Reads a key, and loads it if the library can. */
  read(key: string): Promise<unknown>;
  store(key: string): Promise<unknown>;
  close(): unknown;
}

/** The value of each key. */
export type Values = (key: string) => unknown;

type Make = (question: Question, values: Values) => Reader | Promise<Reader>;

type Near = NonNullable<CacheOptions['near']>;

const DEADLINE_MS = 200;
/** node-redis has a command timeout by default, which costs a timer for each command. This value turns it off. */
const NO_TIMEOUT = 0;
/** A near cache that is large enough for all stored values, and shares them among its readers. */
const ALL_NEAR = { maxBytes: '512mb', ttl: '1h', copy: false } as const;
const NEAR_ITEMS = 1_000_000;
const NEAR_IN: Partial<Record<ScenarioName, Near>> = { near: ALL_NEAR, hot: 'hot' };

const makers: Readonly<Record<ContenderName, Make>> = {
  map: (_question, values) => {
    const map = new Map<string, unknown>();
    return {
      read: (key) => Promise.resolve(map.get(key)),
      store: async (key) => map.set(key, values(key)),
      close: () => map.clear(),
    };
  },

  nuthatch: (question, values) => nuthatch(question, values, NEAR_IN[question.scenario] ?? false),
  'nuthatch without copies': (question, values) => nuthatch(question, values, ALL_NEAR),

  ioredis,

  'node-redis': (question, values) => nodeRedis(question, values, DEADLINE_MS),
  'node-redis without deadline': (question, values) => nodeRedis(question, values, NO_TIMEOUT),

  bentocache: async ({ port }, values) => {
    const { BentoCache, bentostore, memoryDriver, redisDriver } = await importBentocache();
    const store = bentostore()
      .useL2Layer(redisDriver({ connection: { host: '127.0.0.1', port } }))
      .useL1Layer(memoryDriver({ maxItems: NEAR_ITEMS, serialize: false }));
    const bento = new BentoCache({ default: 'main', stores: { main: store } });
    const load = (key: string) => bento.getOrSet({ key, ttl: '1h', factory: () => values(key) });
    return { read: load, store: load, close: () => bento.disconnectAll() };
  },

  cacheable: async ({ port }, values) => {
    const { Cacheable } = await importRival<CacheableModule>('cacheable');
    const { createKeyv } = await importRival<KeyvRedisModule>('@keyv/redis');
    const cache = new Cacheable({ secondary: createKeyv(url(port)) });
    const load = (key: string) => cache.getOrSet(key, async () => values(key), { ttl: '1h' });
    return { read: load, store: load, close: () => cache.disconnect() };
  },
};

/** Connects a library. */
export async function makeReader(question: Question, values: Values): Promise<Reader> {
  return makers[question.contender](question, values);
}

async function nuthatch({ port }: Question, values: Values, near: Near): Promise<Reader> {
  const cache = createCache({ url: url(port), near, deadline: DEADLINE_MS });
  await cache.ready();
  const load = (key: string) => cache.getOrLoad(key, () => values(key), { ttl: '1h' });
  return { read: load, store: load, close: () => cache.close() };
}

function ioredis({ port }: Question, values: Values): Reader {
  const client = new Redis({
    port,
    host: '127.0.0.1',
    enableAutoPipelining: true,
    commandTimeout: DEADLINE_MS,
  });
  client.on('error', fail);
  return withParsing({
    read: (key) => client.get(key),
    store: (key) => client.set(key, JSON.stringify(values(key))),
    close: () => client.disconnect(),
  });
}

async function nodeRedis({ scenario, port }: Question, values: Values, timeout: number): Promise<Reader> {
  const clientSideCache = { ttl: 0, maxEntries: 0, evictPolicy: 'LRU' } as const;
  const client = createClient({
    url: url(port),
    RESP: 3,
    commandOptions: { timeout },
    ...(scenario === 'near' && { clientSideCache }),
  });
  client.on('error', fail);
  await client.connect();
  const reader: Reader = {
    read: (key) => client.get(key),
    store: async (key) => {
      await client.set(key, JSON.stringify(values(key)));
      await client.get(key);
    },
    close: () => client.close(),
  };
  return scenario === 'near' ? reader : withParsing(reader);
}

function withParsing(reader: Reader): Reader {
  return { ...reader, read: async (key) => JSON.parse((await reader.read(key)) as string) };
}

function url(port: number): string {
  return `redis://127.0.0.1:${port}`;
}

function fail(error: Error): never {
  throw error;
}

interface CacheableModule {
  readonly Cacheable: new (options: {
    secondary: unknown;
  }) => {
    getOrSet(key: string, load: () => Promise<unknown>, options: { ttl: string }): Promise<unknown>;
    disconnect(): Promise<void>;
  };
}

interface KeyvRedisModule {
  createKeyv(url: string): unknown;
}
