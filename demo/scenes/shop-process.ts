/**
 * The shop of demo/shop as a process that sends itself requests and reports its figures each second.
 *
 *   nuthatch       the shop as `npm start` runs it, but on the Redis Cluster that CACHE_URL names
 *   get-then-set   the same shop with `openGetThenSet` in place of the library. This file is then the program
 */
import type { ChildProcess } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { Cluster } from 'ioredis';
import type { Cache } from 'nuthatch';
import { spawnPinned, stopChild } from '../../bench/processes.js';
import { pause } from './scene.js';

/** A part of what demo/shop/figures.mjs returns. */
export interface ShopFigures {
  /** The URL of the shop. */
  readonly shop: string;
  readonly requests: number;
  readonly load: {
    readonly isWarm: boolean;
    readonly sent: number;
    readonly skipped: number;
    readonly failed: number;
    readonly problem: string;
    /** Since the shop is warm. */
    readonly slowestMs: { readonly read: number; readonly change: number };
  };
  readonly prices: { readonly changed: number; readonly oldSeen: number };
}

export type ShopWay = 'nuthatch' | 'get-then-set';

interface ShopSettings {
  readonly cacheUrls: readonly string[];
}

interface ShopApp {
  figures(): ShopFigures;
}

const shopDirectory = new URL('../../../demo/shop/', import.meta.url);
const programs: Readonly<Record<ShopWay, string>> = {
  nuthatch: fileURLToPath(new URL('main.mjs', shopDirectory)),
  'get-then-set': fileURLToPath(import.meta.url),
};
const FIGURES_MS = 1_000;
const LOOK_MS = 100;
/** As in the other scenes. */
const DEADLINE_MS = 200;

/** Why the shop cannot run; undefined if it can. */
export function shopProblem(): string | undefined {
  const isInstalled = existsSync(new URL('node_modules/@electric-sql/pglite', shopDirectory));
  return isInstalled ? undefined : 'the demo shop is not installed (run npm run tool -- install demo/shop)';
}

export class ShopProcess {
  readonly #child: ChildProcess;
  #latest: ShopFigures | undefined;

  constructor(way: ShopWay, cacheUrls: readonly string[], requestsPerSecond: number) {
    this.#child = spawnPinned(undefined, process.execPath, [programs[way]], {
      env: {
        ...process.env,
        ...{ CACHE_URL: cacheUrls.join(), DATABASE_URL: '', PORT: '0', LOAD: String(requestsPerSecond) },
      },
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    this.#child.on('message', ({ figures }: { figures: ShopFigures }) => {
      this.#latest = figures;
    });
  }

  /** At most a second old. */
  get figures(): ShopFigures {
    if (this.#latest === undefined) throw new Error('the shop is not open yet');
    return this.#latest;
  }

  /** Resolves when the shop keeps up with its requests. */
  async warm(): Promise<void> {
    while (this.#latest?.load.isWarm !== true) {
      if (!this.#child.connected) throw new Error('the shop has ended');
      await pause(LOOK_MS);
    }
  }

  stop(): Promise<void> {
    return stopChild(this.#child);
  }
}

interface Caching {
  readonly ttl: string;
  tags?(value: unknown): string[];
}

/** What shops do without a caching library. When Redis fails, they work on without it. */
function openGetThenSet({ cacheUrls }: ShopSettings): Cache {
  const nodes = cacheUrls.map((url) => ({ host: new URL(url).hostname, port: Number(new URL(url).port) }));
  const redis = new Cluster(nodes, { redisOptions: { commandTimeout: DEADLINE_MS } });
  const nothing = (): void => {};
  redis.on('error', nothing);
  const stats = { nearHits: 0, hits: 0, staleHits: 0, misses: 0, around: 0, hot: [] };
  const remove = (key: string): Promise<unknown> => redis.del(key).catch(nothing);
  const getOrLoad = async (key: string, load: (context: object) => unknown, { ttl, tags }: Caching) => {
    const cached = await redis.get(key).catch(() => null);
    stats[cached === null ? 'misses' : 'hits']++;
    if (cached !== null) return JSON.parse(cached);
    const value = await load({ notFound: nothing });
    if (value === undefined) return value;
    redis.set(key, JSON.stringify(value), 'PX', milliseconds(ttl)).catch(nothing);
    for (const tag of tags?.(value) ?? []) redis.sadd(tag, key).catch(nothing);
    return value;
  };
  // The methods that the shop calls.
  return {
    getOrLoad,
    define: (prefix: string, options: Caching & { load(id: unknown, context: object): unknown }) => ({
      get: (id: string) => getOrLoad(prefix + id, (context) => options.load(id, context), options),
      delete: (id: string) => remove(prefix + id),
    }),
    deleteByTag: async (tag: string) => Promise.all((await redis.smembers(tag).catch(() => [])).map(remove)),
    stats: () => stats,
    on: () => nothing,
    close: () => redis.disconnect(),
  } satisfies Partial<Record<keyof Cache, unknown>> as unknown as Cache;
}

/** Of '30s', '10m' or '1h'. */
function milliseconds(duration: string): number {
  const units: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 };
  return Number.parseInt(duration, 10) * units[duration.slice(-1)];
}

async function runGetThenSet(): Promise<void> {
  const [{ readSettings }, { startApp }] = (await Promise.all(
    ['settings.mjs', 'app.mjs'].map((file) => import(new URL(file, shopDirectory).href)),
  )) as [
    { readSettings(environment: NodeJS.ProcessEnv): ShopSettings },
    { startApp(settings: ShopSettings, say: () => void, open: typeof openGetThenSet): Promise<ShopApp> },
  ];
  const app = await startApp(readSettings(process.env), () => {}, openGetThenSet);
  setInterval(() => process.send?.({ figures: app.figures() }), FIGURES_MS);
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  process.on('disconnect', () => process.exit());
  await runGetThenSet();
}
