/** Version 0.1.0 publishes the errors of its loaders. While it shares a cache with this version, neither fails the other's reads. */
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { type TestContext, test } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { asOwnProcess } from '../harness/own-process.js';
import { buildRelease, missingRelease } from '../harness/releases.js';
import { missingRedis, startNuthatch, startRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const RELEASE = 'e1778740';
const SECRET = 'params: hunter2';
const fail = (): Promise<never> => Promise.reject(Object.assign(new Error(SECRET), { status: 503 }));

async function failIn(cache: Cache, key: string): Promise<void> {
  await assert.rejects(cache.getOrLoad(key, fail), { message: SECRET });
  await cache.settled();
}

for (const [name, start, skip] of [
  ['a node', startNuthatch, missingRelease(RELEASE)],
  ['Redis', startRedis, missingRelease(RELEASE) || missingRedis()],
] as const) {
  const setUp = async (t: TestContext) => {
    const release = await buildRelease(RELEASE);
    const server = (await start()) ?? assert.fail('the server has not started');
    t.onTestFinished(() => server.stop());
    const open = async (create: typeof createCache, options: CacheOptions = {}): Promise<Cache> => {
      const url = `redis://127.0.0.1:${server.port}`;
      const cache = create({ url, prefix: 'app:', deadline: '10s', ...asOwnProcess(), ...options });
      t.onTestFinished(() => cache.close());
      await cache.ready();
      return cache;
    };
    return { release, server, open };
  };

  test(`${name}: a failure in one version fails no read of the other`, skipFor(skip), async (t) => {
    const { release, open } = await setUp(t);
    const [old, current] = [await open(release.createCache, { errorTtl: '1m' }), await open(createCache)];
    await failIn(old, 'a');
    await assert.rejects(old.getOrLoad('a', fail), { code: 'LOAD_FAILED' });
    assert.equal(await current.getOrLoad('a', () => 'own'), 'own');
    assert.deepEqual(await current.getOrLoadMany(['a'], () => ({ a: 'own' })), ['own']);
    await failIn(current, 'b');
    assert.equal(await old.getOrLoad('b', () => 'own'), 'own');
  });

  test(`${name}: with errorTtl, both versions share failures, but no new text`, skipFor(skip), async (t) => {
    const { release, server, open } = await setUp(t);
    const old = await open(release.createCache, { errorTtl: '1m' });
    const current = await open(createCache, { errorTtl: '1m' });
    for (const [key, failing, reading] of [
      ['a', old, current],
      ['b', current, old],
    ] as const) {
      await failIn(failing, key);
      const error = await reading.getOrLoad(key, fail).catch((thrown) => thrown);
      assert.deepEqual(
        [error.code, error.status, error.message.includes(SECRET)],
        ['LOAD_FAILED', 503, false],
      );
    }
    if (name !== 'Redis') return;
    const redis = new Redis({ port: server.port });
    t.onTestFinished(() => redis.disconnect());
    assert.match(String(await redis.get('app:b')), /The loader has failed/);
  });

  test(`${name}: processes query a failing database one at a time`, skipFor(skip), async (t) => {
    const { open } = await setUp(t);
    const caches: Cache[] = [];
    for (let i = 0; i < 8; i++) caches.push(await open(createCache, { waitTimeout: '1m', lease: '1m' }));
    let [started, running, mostRunning] = [0, 0, 0];
    const waits = (): number => caches.reduce((sum, cache) => sum + cache.stats().waits, 0);
    let expectedWaits = 0;
    const query = async (): Promise<never> => {
      mostRunning = Math.max(mostRunning, ++running);
      // Each query lasts until all remaining processes are waiting for it.
      expectedWaits += caches.length - ++started;
      await eventually(() => waits() >= expectedWaits || running > 1);
      running--;
      return fail();
    };
    await Promise.all(
      caches.map((cache) => assert.rejects(cache.getOrLoad('k', query), { message: SECRET })),
    );
    assert.deepEqual([started, mostRunning], [caches.length, 1]);
  });
}
