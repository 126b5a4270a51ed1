/** A cluster is replaced and its name leads to the new one. A node of the old one may stay up, and the new one may be of another kind. */
import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { startTestCluster } from '#layers/testing';
import { eventually } from '../harness/eventually.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';

const portOf = (url: string): number => Number(new URL(url).port);

/** `stopOthers` stops all nodes of the old cluster but the one at `oldUrl`. */
async function followsReplacement(
  oldUrl: string,
  newUrl: string,
  stopOthers: () => Promise<unknown>,
): Promise<void> {
  // The proxy stands in for a DNS name.
  const name = await TcpProxy.start(portOf(oldUrl));
  const open = (url: string): Cache => {
    const cache = createCache({ url, invalidationDeadline: '1m' });
    cache.on('cacheError', () => {});
    return cache;
  };
  const [running, fresh] = [open(`127.0.0.1:${name.port}`), open(newUrl)];
  try {
    await running.set('price', 'in the old cluster');
    await fresh.set('price', 'in the new cluster');
    await stopOthers();
    const before = name.connections;
    await eventually(async () => {
      await running.get('price');
      return name.connections > before;
    }, 'the seed is asked again, while it still leads to the old node');
    name.targetPort = portOf(newUrl);
    await eventually(
      async () => (await running.get('price')) === 'in the new cluster',
      'the new cluster is used',
    );
    await running.delete('price');
    assert.equal(await fresh.peek('price'), undefined);
  } finally {
    await Promise.all([running.close(), fresh.close()]);
    await name.stop();
  }
}

describe('a cache finds the replacement of its cluster', () => {
  test('of Redis, although the new one has lower epochs', skipFor(missingRedis()), async (t) => {
    const [old, next] = [await RedisCluster.start('redis-server'), await RedisCluster.start('redis-server')];
    t.onTestFinished(async () => {
      await Promise.all([old.stop(), next.stop()]);
    });
    for (const node of [0, 1, 2, 0]) await old.call(node, 'CLUSTER', 'BUMPEPOCH');
    const stopOthers = () => Promise.all(old.ports.slice(1).map((_, index) => old.kill(index + 1)));
    await followsReplacement(old.urls[0], next.urls[0], stopOthers);
  });

  for (const survivor of ['primary', 'replica']) {
    test(`of Nuthatch nodes, while an old ${survivor} is up`, async (t) => {
      const old = await startTestCluster({ shards: 1, replicas: 2 });
      const next = await startTestCluster({ shards: 1, replicas: 0 });
      t.onTestFinished(async () => {
        await Promise.all([old.stop(), next.stop()]);
      });
      const primary = old.primaryOf('price');
      const kept = old.nodes.find((node) => (node === primary) === (survivor === 'primary'))!;
      const stopOthers = () =>
        Promise.all(old.nodes.filter((node) => node !== kept).map((node) => node.kill()));
      await followsReplacement(old.urls[old.nodes.indexOf(kept)], next.urls[0], stopOthers);
    });
  }
});

const withUrls = (server?: TestServer) => ({
  urls: [`redis://127.0.0.1:${server!.port}`],
  stop: () => server!.stop(),
});
const kinds = {
  'a Redis Cluster': () => RedisCluster.start('redis-server'),
  'a Nuthatch cluster': () => startTestCluster({ shards: 2, replicas: 0 }),
  Redis: () => startRedis().then(withUrls),
  'a Nuthatch node': () => startNuthatch().then(withUrls),
};

for (const from of ['a Redis Cluster', 'a Nuthatch cluster'] as const)
  for (const [to, startNext] of Object.entries(kinds).filter(([name]) => name !== from))
    test(`a cache moves from ${from} to ${to} at the same address`, skipFor(missingRedis()), async (t) => {
      const [old, next] = await Promise.all([kinds[from](), startNext()]);
      const name = await TcpProxy.start(portOf(old.urls[0]));
      const [running, fresh] = [`127.0.0.1:${name.port}`, next.urls[0]].map((url) =>
        createCache({ url, deadline: '5s', invalidationDeadline: '1m' }),
      );
      t.onTestFinished(async () => {
        await Promise.all([running.close(), fresh.close()]);
        await Promise.all([name.stop(), old.stop(), next.stop()]);
      });
      running.on('cacheError', () => {});
      let price = 1;
      const readPrice = () => running.getOrLoad('price', () => price);
      const readPage = () =>
        running.getOrLoad('page', () => running.getOrLoad('part', () => price, { tags: ['t'] }));
      const hasNearHits = async (): Promise<boolean> => {
        const before = running.stats().nearHits;
        for (let i = 0; i < 200; i++) assert.equal(await readPrice(), price);
        return running.stats().nearHits > before;
      };
      await readPage();
      await eventually(hasNearHits, 'the near cache is warm');

      await fresh.set('pending', 'old');
      await old.stop();
      name.targetPort = portOf(next.urls[0]);
      price++;
      await running.delete('pending');
      assert.equal(await fresh.get('pending'), undefined);
      await eventually(hasNearHits, 'the near cache is used again');
      assert.equal(await readPage(), price);
      await running.settled();
      assert.equal(await fresh.get('page'), price);

      price++;
      await Promise.all([fresh.delete('price'), fresh.deleteByTag('t')]);
      assert.deepEqual([await readPrice(), await readPage()], [price, price]);
    });
