/** Redis acknowledges a delete before the near caches have dropped its values. `followed.caughtUp()` waits for its own. */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { internalsOf } from '#src/client/cache.js';
import { eventually } from '../harness/eventually.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';

const DELAY_MS = 20;
const urlOf = ({ port }: { port: number }): string => `redis://127.0.0.1:${port}`;

async function open(t: TestContext, nodes: readonly string[], hasNear = false): Promise<Cache> {
  const cache = createCache({ nodes, deadline: '10s', near: hasNear && { maxBytes: '1mb', ttl: '1m' } });
  t.onTestFinished(() => cache.close());
  await cache.ready();
  return cache;
}

/** Starts a server, and a proxy that delays everything that the server sends. */
async function startDistantRedis(t: TestContext): Promise<{ server: TestServer; proxy: TcpProxy }> {
  const server = (await startRedis()) as TestServer;
  const proxy = await TcpProxy.start(server.port, {
    relay: (client) => ({ onServerData: (chunk) => void setTimeout(() => client.write(chunk), DELAY_MS) }),
  });
  t.onTestFinished(async () => {
    await Promise.all([proxy.stop(), server.stop()]);
  });
  return { server, proxy };
}

async function keepNear(cache: Cache, key: string, tag: string): Promise<void> {
  await eventually(async () => {
    await cache.getOrLoad(key, () => 'old', { tags: [tag] });
    return (await cache.explain(key)).isNear;
  }, `${key} is in the near cache`);
}

async function assertCatchesUp(reader: Cache, writer: Cache): Promise<void> {
  await keepNear(reader, 'unchanged', 'other');
  for (let round = 0; round < 6; round++) {
    await keepNear(reader, `key${round}`, `tag${round}`);
    await writer.deleteByTag(`tag${round}`);
    await internalsOf(reader).core.catchUpNear();
    assert.equal(await reader.getOrLoad(`key${round}`, () => 'new'), 'new');
  }
  assert.ok((await reader.explain('unchanged')).isNear);
}

describe('the near cache catches up with Redis', { ...skipFor(missingRedis()), concurrent: true }, () => {
  test('on a standalone server', async (t) => {
    const { server, proxy } = await startDistantRedis(t);
    const reader = await open(t, [urlOf(proxy)], true);
    await assertCatchesUp(reader, await open(t, [urlOf(server)]));
  });

  test('on a cluster', async (t) => {
    const cluster = await RedisCluster.start('redis-server', {
      replicasPerPrimary: 0,
      nodeTimeoutMs: 15_000,
    });
    t.onTestFinished(() => cluster.stop());
    await assertCatchesUp(await open(t, cluster.urls, true), await open(t, cluster.urls));
  });

  test('by dropping the values of a server that does not reply', async (t) => {
    const { proxy } = await startDistantRedis(t);
    const reader = await open(t, [urlOf(proxy)], true);
    await keepNear(reader, 'key', 'tag');
    proxy.hang();
    await internalsOf(reader).core.catchUpNear();
    assert.equal(reader.stats().near?.entries, 0);
    proxy.resume();
    await keepNear(reader, 'key', 'tag');
  });
});
