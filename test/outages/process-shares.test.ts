/** Several caches of one process, for example after hot reloads, count as one process and share its part of the cap. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { afterAll, beforeAll, type TestContext, test } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { Connection } from '#src/engines/connection/connection.js';
import { eventually } from '../harness/eventually.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';

/** The CommonJS build is a second copy of all modules, like the one that a hot reload evaluates. */
const reloaded = createRequire(import.meta.url)('../../commonjs/client.js') as {
  createCache: typeof createCache;
};

let server: TestServer;
beforeAll(async () => {
  server = await startNuthatch();
});
afterAll(() => server?.stop());

async function stage(t: TestContext, prefix: string) {
  const admin = new Connection({ port: server.port, deadlineMs: 30_000 });
  t.onTestFinished(() => admin.close());
  await admin.ready();
  const channel = `nuthatch:group:${prefix}default`;
  const open = async (create = createCache, more: CacheOptions = {}): Promise<Cache> => {
    const groups = { default: { cap: 6, maxQueuedMs: 60_000 } };
    const cache = create({ url: `127.0.0.1:${server.port}`, prefix, deadline: '30s', groups, ...more });
    t.onTestFinished(() => cache.close());
    await cache.ready();
    return cache;
  };
  const subscribers = async (): Promise<unknown> =>
    ((await admin.call(['PUBSUB', 'NUMSUB', channel])) as unknown[])[1];
  /** Does what another process does, also one with a released library. */
  const joinAsOtherProcess = async (): Promise<void> => {
    await admin.subscribe(channel);
    await admin.call(['PUBLISH', channel, 'joined']);
  };
  return { open, subscribers, joinAsOtherProcess };
}

const groupOf = (cache: Cache) => cache.stats().groups['default'];

test('caches that hot reloads have left open count as one process, and together keep to its share', async (t) => {
  const { open, subscribers, joinAsOtherProcess } = await stage(t, 'reloads:');
  const caches: Cache[] = [];
  for (let edit = 0; edit < 6; edit++)
    caches.push(await open(edit % 2 === 0 ? createCache : reloaded.createCache));
  await joinAsOtherProcess();
  await eventually(
    () => caches.every((cache) => groupOf(cache).share === 3),
    'each of two processes has half',
  );
  assert.equal(await subscribers(), 2);

  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const loads = caches.map((cache, index) =>
    cache.getOrLoad(`key:${index}`, () => released.then(() => index)),
  );
  const sum = (name: 'running' | 'queued'): number =>
    caches.reduce((all, cache) => all + groupOf(cache)[name], 0);
  await eventually(() => sum('running') + sum('queued') === 6, 'each cache counts its own load');
  assert.deepEqual([sum('running'), sum('queued')], [3, 3]);
  release();
  assert.deepEqual(await Promise.all(loads), [0, 1, 2, 3, 4, 5]);
  assert.deepEqual([sum('running'), sum('queued')], [0, 0]);
});

test('the process is counted until its last cache is closed', async (t) => {
  const { open, subscribers, joinAsOtherProcess } = await stage(t, 'closing:');
  const [oldest, middle, newest] = [await open(), await open(), await open()];
  await oldest.close();
  await newest.close();
  await joinAsOtherProcess();
  await eventually(
    async () => (await subscribers()) === 2 && groupOf(middle).share === 3,
    'the other cache counts',
  );
  await middle.close();
  await eventually(async () => (await subscribers()) === 1, 'only the other process is left');
  const stranger = await open(createCache, { prefix: 'another:' });
  await eventually(() => groupOf(stranger).share === 6, 'a cache with another prefix has the whole cap');
});

test('caches with different limits are counted separately, so that each keeps to its own cap', async (t) => {
  const { open } = await stage(t, 'limits:');
  const [small, large] = [await open(), await open(createCache, { groups: { default: { cap: 100 } } })];
  await eventually(
    () => groupOf(small).share === 3 && groupOf(large).share === 50,
    'each has half of its cap',
  );
});
