/** Follows the steps of docs/guide/changing-servers.md, from Valkey or Redis to a Nuthatch cluster and back. A cache stands for a process. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { startTestCluster } from '#layers/testing';
import { nuthatch } from '../harness/run-nuthatch.js';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';
import { urlOf } from '../model/engines.js';

/** The `url` of a process, and the server that it also invalidates. */
type Settings = readonly [url: string, other?: string];

interface App {
  readonly cache: Cache;
  readonly other: Cache | undefined;
}

const WRITES: Record<string, (cache: Cache, row: number) => Promise<unknown>> = {
  delete: (cache) => cache.delete('row'),
  deleteMany: (cache) => cache.deleteMany(['row', 'unrelated']),
  deleteByTag: (cache) => cache.deleteByTag('rows'),
  deleteByPrefix: (cache) => cache.deleteByPrefix('ro'),
  set: (cache, row) => cache.set('row', row, { tags: ['rows'] }),
  writeThrough: (cache, row) => cache.writeThrough('row', () => row, { tags: ['rows'] }),
};

/** An application whose database has one row. */
class Deployment {
  #row = 0;
  readonly #test: TestContext;
  readonly #prefix: string;

  constructor(test: TestContext, prefix: string) {
    this.#test = test;
    this.#prefix = prefix;
  }

  async start([url, otherUrl]: Settings): Promise<App> {
    const options = { prefix: this.#prefix, ttl: '1h', deadline: '10s' } as const;
    const alsoInvalidate = otherUrl === undefined ? [] : [{ url: otherUrl, databaseLag: 0 }];
    const cache = createCache({ ...options, url, alsoInvalidate });
    const other = otherUrl === undefined ? undefined : createCache({ ...options, url: otherUrl });
    this.#test.onTestFinished(async () => void (await Promise.all([cache.close(), other?.close()])));
    await Promise.all([cache.ready(), other?.ready()]);
    return { cache, other };
  }

  async clear(url: string): Promise<void> {
    assert.equal((await nuthatch(['invalidate', '--url', url, '--prefix', this.#prefix, '--all'])).code, 0);
  }

  /** Returns true if the read is stale. */
  async read({ cache }: App): Promise<boolean> {
    return (await cache.getOrLoad('row', () => this.#row, { tags: ['rows'] })) !== this.#row;
  }

  /** Lets each process write in every way while all have the value, and returns the writes after which a read was stale. */
  async sideBySide(...apps: App[]): Promise<string[]> {
    const stale = new Set<string>();
    const readAll = async (after: string): Promise<void> => {
      for (const app of apps) if (await this.read(app)) stale.add(after);
    };
    await readAll('start');
    for (const { cache, other } of apps) {
      for (const [name, write] of Object.entries(WRITES)) {
        await write(cache, ++this.#row);
        await cache.settled();
        await readAll(name);
      }
      this.#row++;
      await Promise.all([cache.delete('row'), other?.delete('row')]);
      await readAll('delete on both');
    }
    return [...stale];
  }

  /** Replaces the process in one rolling deployment for each of the settings, and returns the last one. */
  async roll(app: App, ...steps: Settings[]): Promise<App> {
    let running = app;
    for (const settings of steps) {
      const next = await this.start(settings);
      assert.deepEqual(await this.sideBySide(running, next), [], `while deploying ${settings}`);
      await running.cache.close();
      running = next;
    }
    assert.deepEqual(await this.sideBySide(running), []);
    return running;
  }
}

describe('moving a cache', skipFor(missingRedis()), () => {
  let from: string;
  let to: string;
  let servers: { stop(): Promise<void> }[];
  beforeAll(async () => {
    const redis = ((await startRedis([], 'valkey-server')) ?? (await startRedis())) as TestServer;
    const cluster = await startTestCluster({ shards: 2, replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS });
    servers = [redis, cluster];
    [from, to] = [urlOf(redis.port), cluster.urls[0]];
  });
  afterAll(() => Promise.all(servers.map((server) => server.stop())));

  test('the steps cause no stale read, and neither do a rollback and the way back', async (t) => {
    const shop = new Deployment(t, 'steps:');
    await shop.read(await shop.start([to]));
    let app = await shop.start([from]);
    await shop.sideBySide(app);
    await shop.clear(to);
    app = await shop.roll(app, [from, to], [to, from], [from, to], [to, from], [to]);
    await shop.clear(from);
    await shop.roll(app, [to, from], [from, to], [from]);
  });

  test('changing only the URL causes stale reads', async (t) => {
    const shop = new Deployment(t, 'naive:');
    const stale = await shop.sideBySide(await shop.start([from]), await shop.start([to]));
    assert.deepEqual(stale, [...Object.keys(WRITES), 'delete on both']);
  });

  test('so does leaving out the first deployment', async (t) => {
    const shop = new Deployment(t, 'hasty:');
    assert.notDeepEqual(await shop.sideBySide(await shop.start([from]), await shop.start([to, from])), []);
  });

  test('so does a new server that was not cleared', async (t) => {
    const shop = new Deployment(t, 'used:');
    await shop.read(await shop.start([to]));
    await shop.sideBySide(await shop.start([from]));
    assert.deepEqual(await shop.sideBySide(await shop.start([to, from]), await shop.start([from, to])), [
      'start',
    ]);
  });

  test('a load that a process on the other server overtakes is not stored', async (t) => {
    const shop = new Deployment(t, 'race:');
    const apps = [await shop.start([from, to]), await shop.start([to, from])];
    for (const [at, { cache }] of apps.entries()) {
      const writer = apps[1 - at].cache;
      await cache.getOrLoad(`row:${at}`, async () => {
        await writer.delete(`row:${at}`);
        await writer.settled();
        return 'old';
      });
      await cache.settled();
      assert.equal(await cache.get(`row:${at}`), undefined);
    }
  });

  test('each server has its own counters', async (t) => {
    const shop = new Deployment(t, 'count:');
    const apps = [await shop.start([from, to]), await shop.start([to, from])];
    const counts: number[] = [];
    for (const { cache } of [...apps, ...apps]) {
      counts.push(await cache.increment('views'));
      await cache.settled();
    }
    assert.deepEqual(counts, [1, 1, 2, 2]);
  });
});
