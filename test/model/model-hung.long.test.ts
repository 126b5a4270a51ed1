/**
 * The model test of a loader that hangs in another process. A hang takes a second to detect, so every combination of a read and
 * a following change runs at the same time, on a key of its own. The rules are:
 *
 * 1. After one read has stopped waiting, the key can be stored again.
 * 2. The revocation of the load lease changes no value.
 * 3. The result of the hung load is never stored.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { override } from '#src/client/mutant.testkit.js';
import { MemoryDriver } from '#src/engines/drivers/memory/memory-driver.js';
import { ioredisLibrary } from '../conformance/existing-clients.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { clusterEngine, type ModelEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';

const [HUNG, OWN, NEXT] = [-1, 0, 100];

type Read = (cache: Cache, key: string, load: () => number | Promise<number>) => Promise<unknown>;

const reads: Record<string, Read> = {
  plain: (cache, key, load) => cache.getOrLoad(key, load),
  tagged: (cache, key, load) => cache.getOrLoad(key, load, { tags: [key] }),
  batch: async (cache, key, load) =>
    (await cache.getOrLoadMany([key], async () => new Map([[key, await load()]])))[0],
  nested: (cache, key, load) => cache.getOrLoad(`${key}:${Math.random()}`, () => cache.getOrLoad(key, load)),
};

/** Each change resolves to the value that the next read must return. */
const changes: Record<string, (cache: Cache, key: string) => Promise<number>> = {
  nothing: async () => NEXT,
  delete: (cache, key) => cache.delete(key).then(() => NEXT),
  deleteByTag: (cache, key) => cache.deleteByTag(key).then(() => NEXT),
  expire: (cache, key) => cache.expire(key).then(() => NEXT),
  set: (cache, key) => cache.set(key, 7).then(() => 7),
  increment: async (cache, key) => {
    await cache.increment(key);
    await cache.increment(key);
    return 2;
  },
};

async function checkHungLoads(engine: ModelEngine): Promise<void> {
  await engine.reset();
  const { options } = engine.storage(1, false);
  const open = () => createCache({ ...options, deadline: '30s', waitTimeout: '3s', hardTimeout: '1h' });
  await using hung = open();
  await using reader = open();
  await eventually(() => succeeds(Promise.all([hung.ready(), reader.ready()])), 'the caches are ready');
  const cases = Object.entries(reads).flatMap(([how, read]) =>
    Object.entries(changes).map(([what, change]) => ({ key: `${how}:${what}`, read, change })),
  );
  const ends: ((value: number) => void)[] = [];
  const late = cases.map(({ key, read }) => read(hung, key, () => new Promise((end) => ends.push(end))));
  const expected: Record<string, number> = {};
  const assertStored = async (message: string) => {
    const found = await Promise.all(cases.map(async ({ key }) => [key, await reader.get(key)]));
    assert.deepEqual(Object.fromEntries(found), expected, `${message}: ${JSON.stringify(found)}`);
  };
  try {
    await eventually(() => ends.length === cases.length, 'the loaders have started');
    await Promise.all(
      cases.map(async ({ key, read, change }) => {
        assert.equal(await read(reader, key, () => OWN), OWN);
        expected[key] = await change(reader, key);
      }),
    );
    await reader.settled();
    await Promise.all(cases.map(({ key }) => reader.getOrLoad(key, () => NEXT)));
    await reader.settled();
    await assertStored('a key is still held, or has lost its value');
  } finally {
    for (const end of ends) end(HUNG);
    await Promise.all(late);
  }
  await hung.settled();
  await assertStored('the result of a hung load is stored');
}

for (const [name, start, skip] of [
  ['memory', memoryEngine, false],
  ['a node', nodeEngine, false],
  ['a cluster of three shards', clusterEngine, false],
  ['Redis', redisEngine, missingRedis()],
  ['a Redis Cluster', () => redisEngine({ isCluster: true }), missingRedis()],
  ['ioredis', () => redisEngine({ makeClient: ioredisLibrary().one }), missingRedis()],
] as const)
  test(`${name}: a hung load loses its lease`, { ...skipFor(skip), concurrent: true }, async (t) => {
    const engine = await start();
    t.onTestFinished(() => engine.stop());
    await checkHungLoads(engine);
  });

test('the model detects a lease that is not revoked', async (t) => {
  t.onTestFinished(override(MemoryDriver, 'revoke', () => async () => false)());
  await assert.rejects(checkHungLoads(await memoryEngine()), /still held/);
});
