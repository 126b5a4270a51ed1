/** The hits, the misses and the hot keys of a node and of a cache count each read of the application once, and nothing else. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { startNode } from '#layers/server';
import { startTestCluster } from '#layers/testing';
import { entrySerializer } from '#src/adapters/next/entry-format.js';
import { EntryStore } from '#src/adapters/next/entry-store.js';
import { AdapterApi } from '#src/client/adapter-api.js';
import { confirmedHitsOf, keepEverything } from '#src/client/near/working-set.testkit.js';
import { eventually } from '../harness/eventually.js';
import { ask, infoField } from '../harness/node-info.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';

for (const isCluster of [false, true])
  test(`${isCluster ? 'a cluster' : 'a node'} counts no read that the library makes for itself`, async (t) => {
    const port = await (isCluster ? clusterPort(t) : nodePort(t));
    const [cache, other] = await Promise.all([
      open(t, port, { near: false }),
      open(t, port, { near: false }),
    ]);
    const api = new AdapterApi(cache);
    await cache.set('k', 1);
    await Promise.all([cache.peek('k'), cache.peek('inspected'), cache.explain('inspected')]);
    assert.equal((await api.refresh('k', () => 2, Number.POSITIVE_INFINITY))?.value, 2);
    assert.deepEqual(await countsOf(port), [0, 0]);

    let waiting: Promise<unknown> | undefined;
    await cache.getOrLoad('awaited', async () => {
      waiting = other.getOrLoad('awaited', () => 0);
      await eventually(() => other.stats().waits > 0, 'the second reader waits');
      return 1;
    });
    assert.equal(await waiting, 1);
    assert.deepEqual(await countsOf(port), [0, 2]);

    await Promise.all([
      cache.get('k'),
      cache.getOrLoad('k', () => 0),
      cache.getOrTicket('k'),
      cache.get('none'),
    ]);
    assert.deepEqual(await countsOf(port), [3, 3]);
    // A key is listed only while it has at least one read in two seconds.
    await eventually(async () => {
      await Promise.all([cache.get('none'), cache.peek('inspected'), cache.explain('inspected')]);
      return (await hotKeysOf(port)).includes('none');
    }, 'the keys are listed');
    assert.doesNotMatch(await hotKeysOf(port), /inspected/);
  });

test('LEASE.GET WAIT counts one miss, however long it waits', async (t) => {
  const port = await nodePort(t);
  await (await open(t, port, { near: false })).getOrTicket('k', { wait: '1m' });
  await ask(port, 'LEASE.GET', 'k', 'WAIT', '1');
  assert.deepEqual(await countsOf(port), [0, 2]);
});

for (const near of [false, undefined, 'hot', { maxBytes: '1mb' }] as const)
  test(`the records of Next.js are not counted with near: ${JSON.stringify(near)}`, async (t) => {
    t.onTestFinished(keepEverything());
    const port = await nodePort(t);
    const cache = await open(t, port, { serializer: entrySerializer, ...(near !== undefined && { near }) });
    const hot: string[] = [];
    cache.on('hot', ({ key }) => hot.push(key));
    const store = new EntryStore(cache, 10_000);
    let reads = 0;
    const readMissing = async (): Promise<boolean> => {
      for (let i = 0; i < 100; i++) assert.equal(await store.read(`page:${reads++}`, ['a']), 'missing');
      await store.isInvalidatedSince(0, ['a']);
      return near === false || (await cache.explain('next1:clock')).isNear;
    };
    await eventually(readMissing, 'the clock is in the near cache');
    await readMissing();
    if (near === undefined) assert.ok(confirmedHitsOf(cache) > 0);
    const { hits, nearHits, misses, hot: listed } = cache.stats();
    assert.deepEqual([hits, nearHits, misses, listed, hot], [0, 0, reads, [], []]);
    assert.deepEqual(await countsOf(port), [0, reads]);

    // Once the node has been told about the near hit of this key, it has also received the reports for the clock.
    await cache.set('k', 1);
    const isReported = async (): Promise<boolean> => {
      if (cache.stats().nearHits === 0) await cache.get('k');
      return cache.stats().nearHits > 0 && (await infoField(port, 'near_cache_hits')) > 0;
    };
    if (near !== false) await eventually(isReported, 'a near hit has been reported');
    assert.equal(await infoField(port, 'near_cache_hits'), near === false ? 0 : 1);
  });

async function nodePort(t: TestContext): Promise<number> {
  const node = await startNode({ port: 0 });
  t.onTestFinished(() => node.stop());
  return node.port;
}

async function clusterPort(t: TestContext): Promise<number> {
  const cluster = await startTestCluster({ replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS });
  t.onTestFinished(() => cluster.stop());
  return Number(cluster.primaryOf('k').address.split(':')[1]);
}

async function open(t: TestContext, port: number, options: CacheOptions): Promise<Cache> {
  const cache = createCache({ url: `redis://127.0.0.1:${port}`, deadline: '10s', ttl: '1h', ...options });
  t.onTestFinished(() => cache.close());
  await cache.ready();
  return cache;
}

function countsOf(port: number): Promise<number[]> {
  return Promise.all([infoField(port, 'keyspace_hits'), infoField(port, 'keyspace_misses')]);
}

async function hotKeysOf(port: number): Promise<string> {
  return JSON.stringify(await ask(port, 'HOTKEYS', 'TOP'));
}
