/** A client for a single server is connected to a cluster node, by mistake or because a cluster has replaced that server. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { ioredisLibrary, type Library, nodeRedisLibrary } from '../conformance/existing-clients.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

/** Clears a cache through each primary, and returns the counts of deleted keys or the error codes. */
async function clearOnEach(cluster: RedisCluster, prefix: string): Promise<unknown[]> {
  const clear = async (library: Library, port: number) => {
    const { client, end } = await library.one(port, 'app:');
    const cache = createCache({ redis: client, prefix, deadline: '10s' });
    cache.on('cacheError', () => {});
    await cache.ready();
    const result = await cache.clear().catch((error) => error.cause?.code ?? error.code);
    await cache.close().catch(() => {});
    end();
    return result;
  };
  const calls = [ioredisLibrary(), nodeRedisLibrary()].flatMap((library) =>
    cluster.ports.map((port) => clear(library, port)),
  );
  return (await Promise.all(calls)).sort();
}

test('clear succeeds only on a node that has all keys of the prefix', skipFor(missingRedis()), async (t) => {
  const cluster = await RedisCluster.start('redis-server', {
    primaries: 3,
    replicasPerPrimary: 0,
    nodeTimeoutMs: 15_000,
  });
  t.onTestFinished(() => cluster.stop());
  assert.deepEqual(await clearOnEach(cluster, 'shop:'), Array(6).fill('UNSUPPORTED_SERVER'));
  assert.deepEqual(await clearOnEach(cluster, '{shop}:'), [0, 0, ...Array(4).fill('UNSUPPORTED_SERVER')]);
});

test('clear succeeds on a cluster with a single shard', skipFor(missingRedis()), async (t) => {
  const cluster = await RedisCluster.start('redis-server', {
    primaries: 1,
    replicasPerPrimary: 0,
    nodeTimeoutMs: 15_000,
  });
  t.onTestFinished(() => cluster.stop());
  assert.deepEqual(await clearOnEach(cluster, 'shop:'), [0, 0]);
});
