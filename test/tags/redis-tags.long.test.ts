/** Tags of caches over a real redis-server. test/conformance/tags.ts tests what all engines do. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { forgetWarnings } from '#src/engines/errors/warnings.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const NEAR = { near: { maxBytes: '1mb', ttl: '1h' }, earlyRefresh: false } as const;

for (const policy of ['allkeys-lru', 'allkeys-lfu'])
  describe(`tags on Redis with ${policy}`, skipFor(missingRedis()), () => testTags(policy));

test(
  'only an eviction policy that is unsafe with tags causes a warning',
  skipFor(missingRedis()),
  async (t) => {
    const server = (await startRedis()) as TestServer;
    const admin = new Redis(server.port);
    const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    t.onTestFinished(() => admin.quit().then(() => server.stop()));
    const warned: string[] = [];
    for (const policy of ['noeviction', 'volatile-lru', 'allkeys-lfu', 'allkeys-random', 'volatile-ttl']) {
      await admin.config('SET', 'maxmemory-policy', policy);
      for (const [name, tags] of Object.entries({ plain: [], tagged: ['t'] })) {
        forgetWarnings();
        const cache = createCache({ url: `redis://127.0.0.1:${server.port}`, deadline: '10s' });
        await cache.set('k', 1, { tags });
        await cache.close();
        if (emitWarning.mock.calls.some(([text]) => String(text).includes(`maxmemory-policy is ${policy}.`)))
          warned.push(`${policy}, ${name}`);
      }
    }
    assert.deepEqual(warned, ['allkeys-random, tagged', 'volatile-ttl, tagged']);
  },
);

function testTags(policy: string): void {
  let server: TestServer;
  const caches: Cache[] = [];
  const errors: string[] = [];

  beforeAll(async () => {
    server = (await startRedis(['--maxmemory-policy', policy])) as TestServer;
  });
  afterEach(async () => {
    await Promise.all(caches.splice(0).map((cache) => cache.close()));
    assert.deepEqual(errors.splice(0), []);
  });
  afterAll(() => server?.stop());

  async function newCache(prefix: string, options: CacheOptions = {}): Promise<Cache> {
    const where = options.redis === undefined ? { url: `redis://127.0.0.1:${server.port}` } : {};
    const cache = createCache({ ...where, prefix, ttl: '1h', deadline: '10s', ...options });
    cache.on('cacheError', ({ error }) => errors.push(error.message));
    caches.push(cache);
    await cache.ready();
    return cache;
  }

  test('a load that begins right after another process has deleted its tag is stored', async () => {
    const [cache, other] = [await newCache('after:'), await newCache('after:')];
    for (let i = 0; i < 50; i++) {
      await other.deleteByTag(`row:${i}`);
      await cache.getOrLoad(`${i}`, () => sleep(i % 10 === 0 ? 50 : 0, 1), { tags: [`row:${i}`] });
      await cache.settled();
      assert.equal(await other.get(`${i}`), 1, `load ${i}`);
    }
  });

  test('deleting unused tags makes a process with a near cache read nothing', async (t) => {
    const cache = await newCache('unused:', NEAR);
    const admin = new Redis(server.port);
    t.onTestFinished(() => admin.disconnect());
    // The first command of a connection is preceded by its probe, which reads a key.
    await cache.deleteByTag('first');
    await admin.config('RESETSTAT');
    await Promise.all(Array.from({ length: 100 }, (_, i) => cache.deleteByTag(`row:${i}`)));
    await cache.deleteByTag('last');
    assert.doesNotMatch(await admin.info('commandstats'), /cmdstat_get:/);
  });

  test('values get tags by an option, by their loader, by set and writeThrough, and go with them', async () => {
    const [cache, other] = [await newCache('all:'), await newCache('all:')];
    const tagged = { tags: ['red'] };
    const load = (context: { tags: readonly string[] }): number => {
      context.tags = [...context.tags, 'größe 5'];
      return 2;
    };
    await cache.getOrLoad('a', () => 1, tagged);
    await cache.getOrLoad('b', load);
    await cache.set('c', 3, tagged);
    await cache.writeThrough('d', () => 4, tagged);
    await cache.getOrLoad('e', (context) => context.notFound(), tagged);
    await cache.set('f', 6);
    await cache.settled();
    const values = (): Promise<unknown[]> => other.getMany(['a', 'b', 'c', 'd', 'f']);
    assert.deepEqual(await values(), [1, 2, 3, 4, 6]);
    assert.equal(await other.getOrLoad('e', () => 'no'), undefined);
    await other.deleteByTag('red');
    assert.deepEqual(await values(), [undefined, 2, undefined, undefined, 6]);
    assert.equal(await cache.getOrLoad('e', () => 'new'), 'new');
    await other.deleteByTag('größe 5');
    assert.deepEqual(await values(), [undefined, undefined, undefined, undefined, 6]);
    assert.equal(await cache.getOrLoad('a', () => 'new', tagged), 'new');
    await cache.settled();
    assert.equal(await other.get('a'), 'new', 'the tag is used again');
  });

  test('a client with a prefix of its own shares tagged values with a cache of that prefix', async () => {
    const [redis, whole] = ['app:', 'app:shop:'].map(
      (keyPrefix) => new Redis({ port: server.port, keyPrefix }),
    );
    try {
      const caches = [
        await newCache('app:shop:'),
        await newCache('shop:', { redis }),
        await newCache('', { redis: whole }),
      ];
      const values = (): Promise<unknown[]> => Promise.all(caches.map((cache) => cache.get('k')));
      for (const [i, cache] of caches.entries()) {
        await cache.set('k', i, { tags: ['red'] });
        assert.deepEqual(await values(), [i, i, i]);
        await caches[(i + 1) % caches.length].deleteByTag('red');
        assert.deepEqual(await values(), [undefined, undefined, undefined]);
      }
    } finally {
      for (const client of [redis, whole]) client.disconnect();
    }
  });

  test('after expireByTag the old value is served while one loads', async () => {
    const cache = await newCache('expire:');
    const options = { tags: ['red'], staleWhileRevalidate: '1h' } as const;
    await cache.getOrLoad('k', () => 'old', options);
    await cache.expireByTag('red');
    assert.equal(await cache.getOrLoad('k', () => 'new', options), 'old');
    for (let value: unknown; value !== 'new'; ) value = await cache.get('k');
  });

  test('near values go with their tag, and stay when other tags are used', async () => {
    const [cache, other] = [await newCache('near:', NEAR), await newCache('near:', NEAR)];
    const drops = (): number => other.stats().near?.invalidations ?? 0;
    await cache.getOrLoad('k', () => 'old', { tags: ['red'] });
    await cache.settled();
    assert.equal(await other.get('k'), 'old');
    const before = drops();
    await cache.getOrLoad('l', () => 1, { tags: ['blue'] });
    await cache.getOrLoad('m', () => 1, { tags: ['red', 'green'], ttl: '3h' });
    await cache.settled();
    // What the server has reported comes before these answers.
    for (const key of ['a', 'b', 'c']) await other.get(key);
    assert.equal(drops(), before, 'a tag that is new or lives longer changes no value');
    await cache.deleteByTag('red');
    await eventually(() => drops() > before, 'the other process is told');
    const left = await Promise.all([cache, other].map((one) => one.getMany(['k', 'l', 'm'])));
    assert.deepEqual(left, Array(2).fill([undefined, 1, undefined]));
  });

  test('the event `invalidate` reports a tag that is deleted, not one that is new', async () => {
    const [cache, other] = [await newCache('event:'), await newCache('event:')];
    const keys: (string | undefined)[] = [];
    const off = other.on('invalidate', ({ key }) => keys.push(key));
    await eventually(() => keys.length === 1, 'it is connected');
    await cache.set('a', 1, { tags: ['red'] });
    await cache.set('b', 1);
    await eventually(() => keys.includes('b'), 'all before it is reported');
    assert.deepEqual(keys.splice(0), [undefined, 'a', 'b']);
    await cache.deleteByTag('red');
    await eventually(() => keys.length > 0, 'any key may have changed');
    assert.deepEqual(keys, [undefined]);
    off();
  });
}

describe('tags on a Redis server that evicts by LFU', skipFor(missingRedis()), () => {
  async function start(
    t: TestContext,
    ...args: string[]
  ): Promise<{ admin: Redis; newCache: () => Promise<Cache> }> {
    const server = (await startRedis(['--maxmemory-policy', 'allkeys-lfu', ...args])) as TestServer;
    const admin = new Redis(server.port);
    const caches: Cache[] = [];
    t.onTestFinished(async () => {
      admin.disconnect();
      await Promise.all(caches.map((cache) => cache.close()));
      await server.stop();
    });
    const newCache = async (): Promise<Cache> => {
      const cache = createCache({ url: `redis://127.0.0.1:${server.port}`, prefix: 'p:', deadline: '10s' });
      caches.push(cache);
      await cache.ready();
      return cache;
    };
    return { admin, newCache };
  }

  for (const method of ['deleteByTag', 'expireByTag'] as const) {
    test(`a load is not stored after ${method}, even if the server has evicted many keys since`, async (t) => {
      const { admin, newCache } = await start(t, '--maxmemory', '6mb');
      const [cache, other] = [await newCache(), await newCache()];
      const rows = Array.from({ length: 30 }, (_, i) => `row:${i}`);
      await cache.getOrLoadMany(rows, async (_, context) => {
        for (const row of rows) context.for(row).tags = [row];
        // This keeps the load leases from being evicted, which would also prevent the fills.
        await admin.mget(rows.flatMap((row) => Array(1_000).fill(`p:${row}`)));
        await Promise.all(rows.map((row) => other[method](row)));
        for (let i = 0; i < 4_000; i++)
          await admin.pipeline().set(`${i}`, 'x'.repeat(4_000)).get(`${i}`).exec();
        return new Map(rows.map((row) => [row, 'old']));
      });
      await cache.settled();
      assert.match(await admin.info('stats'), /evicted_keys:\d{4}/);
      assert.deepEqual(await other.getMany(rows), Array(rows.length).fill(undefined));
    });
  }

  for (const [reason, command] of [
    ['has another policy', 'CONFIG SET maxmemory-policy allkeys-lru'],
    ['denies OBJECT', 'ACL SETUSER default -object'],
    ['denies DUMP', 'ACL SETUSER default -dump'],
    ['denies RESTORE', 'ACL SETUSER default -restore'],
  ]) {
    test(`if the server ${reason}, only the first delete of a tag on each connection causes errors`, async (t) => {
      // LFU counters grow at random, and the script leaves a key alone whose counter is high enough already.
      const { admin, newCache } = await start(t, '--lfu-log-factor', '1000000');
      const [name, ...args] = command.split(' ');
      await admin.call(name, args);
      const cache = await newCache();
      const errors = async (): Promise<number> =>
        [
          ...(await admin.info('commandstats')).matchAll(
            /cmdstat_(?:object|dump|restore).*rejected_calls=(\d+),failed_calls=(\d+)/g,
          ),
        ].reduce((sum, [, rejected, failed]) => sum + Number(rejected) + Number(failed), 0);
      for (const connections of [1, 2]) {
        for (const tag of [`a${connections}`, `b${connections}`]) {
          await eventually(() => succeeds(cache.set('k', 1, { tags: [tag] })));
          await cache.deleteByTag(tag);
          assert.equal(await cache.get('k'), undefined);
        }
        assert.equal(await errors(), 2 * connections, 'one for the tag, and one for its group');
        await admin.call('CLIENT', 'KILL', 'TYPE', 'normal');
      }
    });
  }
});
