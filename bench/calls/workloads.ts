/** The workloads of `npm run bench -- calls`. Each is written once for Nuthatch, and once by hand for node-redis. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Cache, createCache } from 'nuthatch';
import type * as keyvAdapter from '#src/adapters/keyv/index.js';
import type * as nestAdapter from '#src/adapters/nestjs/index.js';
import { frameworks } from '#test/harness/framework-project.js';

export interface Calls {
  read(id: number): Promise<unknown>;
  invalidate(id: number): Promise<unknown>;
}

/** The methods of node-redis that the workloads need. */
export interface PlainClient {
  get(key: string): Promise<string | null>;
  mGet(keys: string[]): Promise<(string | null)[]>;
  setEx(key: string, seconds: number, value: string): Promise<unknown>;
  del(keys: string | string[]): Promise<unknown>;
}

export interface Workload {
  readonly label: string;
  /** The number of IDs, which have a Zipf distribution. Default: IDS. */
  readonly ids?: number;
  /** One in this many requests first invalidates a value. Default: 50. */
  readonly invalidateEvery?: number;
  /** True if it runs on a Nuthatch cluster instead of a node. */
  readonly isCluster?: boolean;
  /** The package of test/adapters/frameworks that it needs. */
  readonly framework?: string;
  nuthatch(url: string): Promise<Calls>;
  byHand(client: PlainClient): Calls;
}

export const IDS = 2_000;
const TTL = { ttl: '1h' } as const;
const TTL_SECONDS = 3_600;
const BATCH_KEYS = 20;
const BYTES_PER_ROW = 100;
const requireOwn = createRequire(import.meta.url);
const { createKeyvStore } = requireOwn('nuthatch/keyv') as typeof keyvAdapter;
const { CACHE_MANAGER, Cached, NuthatchModule } = requireOwn('nuthatch/nestjs') as typeof nestAdapter;
const requireFramework = createRequire(join(frameworks, 'package.json'));

const keyOf = (id: number): string => `rows:${id}`;
const batchOf = (id: number): number[] => Array.from({ length: BATCH_KEYS }, (_, i) => id + 7 * i);
const partsOf = (id: number): number[] => [id, id + 1, id + 2];

/** Returns a loader that answers in the next iteration of the event loop, with rows of about this size in all. */
function loaderOf(bytes: number, time: (ms: number) => unknown = (ms) => new Date(ms).toJSON()) {
  const rows = Array.from({ length: bytes / BYTES_PER_ROW }, (_, id) => ({
    id,
    name: `Product ${id}`,
    price: 19.5 + id,
    isSold: id % 3 === 0,
    createdAt: time(17e11 + id),
  }));
  return (): Promise<unknown[]> => new Promise((resolve) => setImmediate(resolve, rows));
}

const load = loaderOf(1_000);

async function connected(url: string): Promise<Cache> {
  const cache = createCache({ url, ...TTL });
  await cache.ready();
  return cache;
}

async function readAside(
  client: PlainClient,
  key: string,
  loader: () => Promise<unknown>,
  parse: (json: string) => unknown = JSON.parse,
): Promise<unknown> {
  const json = await client.get(key);
  if (json !== null) return parse(json);
  const value = await loader();
  await client.setEx(key, TTL_SECONDS, JSON.stringify(value));
  return value;
}

function plain(label: string, loader = load, parse?: (json: string) => unknown): Workload {
  return {
    label,
    async nuthatch(url) {
      const cache = await connected(url);
      return {
        read: (id) => cache.getOrLoad(keyOf(id), loader),
        invalidate: (id) => cache.delete(keyOf(id)),
      };
    },
    byHand: (client) => ({
      read: (id) => readAside(client, keyOf(id), loader, parse),
      invalidate: (id) => client.del(keyOf(id)),
    }),
  };
}

function parseDates(json: string): unknown {
  const rows = JSON.parse(json);
  for (const row of rows) row.createdAt = new Date(row.createdAt);
  return rows;
}

/** Keyv has no read-through call, so the application fills it. */
function throughKeyv(options: object): Calls {
  const keyv = new (requireFramework('keyv').Keyv)({ ...options, ttl: 1_000 * TTL_SECONDS });
  return {
    read: async (id) => (await keyv.get(keyOf(id))) ?? keyv.set(keyOf(id), await load()),
    invalidate: (id) => keyv.delete(keyOf(id)),
  };
}

class Products {
  find(_id: number): Promise<unknown> {
    return load();
  }
}

async function startNest(url: string): Promise<{ get<T>(token: unknown): T }> {
  const { NestFactory } = requireFramework('@nestjs/core');
  const find = Object.getOwnPropertyDescriptor(Products.prototype, 'find') as PropertyDescriptor;
  Cached({ key: keyOf })(Products.prototype, 'find', find);
  Object.defineProperty(Products.prototype, 'find', find);
  const imports = [NuthatchModule.forRoot({ url, ...TTL })];
  const root = { module: class Root {}, imports, providers: [Products] };
  return NestFactory.createApplicationContext(root, { logger: false });
}

const table = {
  '100b': plain('100 bytes', loaderOf(100)),
  '1kb': plain('1 KB'),
  '30kb': { ...plain('30 KB', loaderOf(30_000)), ids: 500 },
  '1mb': { ...plain('1 MB', loaderOf(1_000_000)), ids: 20 },
  dates: plain(
    'rows with dates',
    loaderOf(1_000, (ms) => new Date(ms)),
    parseDates,
  ),
  batches: {
    label: `batches of ${BATCH_KEYS} keys`,
    async nuthatch(url) {
      const rows = (await connected(url)).part('rows:');
      const loadMany = async (ids: readonly number[]) => {
        const value = await load();
        return new Map(ids.map((id) => [id, value]));
      };
      return { read: (id) => rows.getOrLoadMany(batchOf(id), loadMany), invalidate: (id) => rows.delete(id) };
    },
    byHand: (client) => ({
      async read(id) {
        const keys = batchOf(id).map(keyOf);
        const found = await client.mGet(keys);
        const missing = keys.filter((_, i) => found[i] === null);
        const value = missing.length > 0 ? await load() : undefined;
        await Promise.all(missing.map((key) => client.setEx(key, TTL_SECONDS, JSON.stringify(value))));
        return found.map((json) => (json === null ? value : JSON.parse(json)));
      },
      invalidate: (id) => client.del(keyOf(id)),
    }),
  },
  tags: {
    ...plain('tags'),
    async nuthatch(url) {
      const cache = await connected(url);
      return {
        read: (id) => cache.getOrLoad(keyOf(id), load, { tags: [`row:${id}`, 'rows'] }),
        invalidate: (id) => cache.deleteByTag(`row:${id}`),
      };
    },
  },
  composed: {
    label: 'a value built from three others',
    async nuthatch(url) {
      const cache = await connected(url);
      const compose = (id: number) =>
        Promise.all(partsOf(id).map((one) => cache.getOrLoad(keyOf(one), load)));
      return {
        read: (id) => cache.getOrLoad(`page:${id}`, () => compose(id)),
        invalidate: (id) => cache.delete(keyOf(id)),
      };
    },
    byHand(client) {
      const compose = (id: number) =>
        Promise.all(partsOf(id).map((one) => readAside(client, keyOf(one), load)));
      return {
        read: (id) => readAside(client, `page:${id}`, () => compose(id)),
        invalidate: (id) => client.del([keyOf(id), ...partsOf(id - 2).map((one) => `page:${one}`)]),
      };
    },
  },
  keyv: {
    label: 'Keyv',
    framework: 'keyv',
    nuthatch: async (url) =>
      throughKeyv({
        store: createKeyvStore(await connected(url)),
        serialize: undefined,
        deserialize: undefined,
      }),
    byHand: (client) =>
      throughKeyv({
        store: {
          get: (key: string) => client.get(key),
          set: (key: string, json: string) => client.setEx(key, TTL_SECONDS, json),
          delete: (key: string) => client.del(key),
          clear() {},
        },
      }),
  },
  manager: {
    ...plain("NestJS, the cache manager's `wrap`"),
    framework: '@nestjs/core',
    async nuthatch(url) {
      const manager = (await startNest(url)).get<nestAdapter.CacheManager>(CACHE_MANAGER);
      return { read: (id) => manager.wrap(keyOf(id), load), invalidate: (id) => manager.del(keyOf(id)) };
    },
  },
  decorator: {
    ...plain('NestJS, `@Cached`'),
    framework: '@nestjs/core',
    async nuthatch(url) {
      const app = await startNest(url);
      const [products, cache] = [app.get<Products>(Products), app.get<Cache>(Cache)];
      return { read: (id) => products.find(id), invalidate: (id) => cache.delete(keyOf(id)) };
    },
  },
  misses: { ...plain('every read follows a delete'), invalidateEvery: 1, ids: 500 },
  cluster: { ...plain('1 KB on a cluster'), isCluster: true },
} satisfies Record<string, Workload>;

export type WorkloadName = keyof typeof table;
export const workloads: Readonly<Record<WorkloadName, Workload>> = table;
export const workloadNames = Object.keys(table) as WorkloadName[];
