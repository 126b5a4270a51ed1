/** The models of transactions and guarded writes, and `close` after a lost connection, on all kinds of server. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { ioredisLibrary, nodeRedisLibrary } from '../conformance/existing-clients.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { sized } from '../harness/test-size.js';
import { invalidations, isValueGone, storeValue } from './closing-model.js';
import { clusterEngine, type ModelEngine, nodeEngine, redisEngine } from './engines.js';
import { checkGuardedWrites } from './guarded-writes-model.js';
import { checkTransactions } from './transaction-model.js';

const RUNS = sized({ usual: 4, full: 50 });
const skip = missingRedis();

for (const [name, start, missing] of [
  ['a node', nodeEngine, false],
  ['two independent nodes', () => nodeEngine(2), false],
  ['a cluster of three shards', clusterEngine, false],
  ['Redis', redisEngine, skip],
  ['a Redis Cluster', () => redisEngine({ isCluster: true }), skip],
  ['ioredis', () => redisEngine({ makeClient: ioredisLibrary().one }), skip],
  ['node-redis', () => redisEngine({ makeClient: nodeRedisLibrary().one }), skip],
] as const)
  test(`${name}: a delete wins over transactions, guarded writes and close`, skipFor(missing), async () => {
    const engine = await start();
    const caches: Cache[] = [];
    try {
      await engine.reset();
      for (const index of [0, 1]) caches.push(await open(engine, index));
      await checkTransactions(caches, RUNS);
      await checkGuardedWrites(caches, RUNS);
      await checkClosing(engine);
    } finally {
      await Promise.all(caches.map((cache) => cache.close()));
      await engine.stop();
    }
  });

async function open(engine: ModelEngine, index: number, prefix = 'shop:'): Promise<Cache> {
  const { options } = engine.storage(index, false);
  const cache = createCache({
    ...options,
    prefix,
    near: false,
    deadline: '10s',
    invalidationDeadline: '30s',
  });
  await eventually(() => succeeds(cache.ready()), 'the cache is ready');
  return cache;
}

/** Each value gets a cache with a prefix of its own. */
async function checkClosing(engine: ModelEngine): Promise<void> {
  const closing = await Promise.all(
    Object.entries(invalidations).map(async ([how, invalidate]) => {
      const cache = await open(engine, 1, `${how}:`);
      await storeValue(cache);
      return { how, invalidate, cache };
    }),
  );
  await engine.dropConnections();
  for (const { invalidate, cache } of closing) invalidate(cache).catch(() => {});
  await Promise.all(closing.map(({ cache }) => cache.close()));
  for (const { how } of closing) {
    await using reader = await open(engine, 1, `${how}:`);
    assert.ok(await isValueGone(reader), `${how} was dropped`);
  }
}
