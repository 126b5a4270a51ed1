/**
 * A cluster of the previous release is upgraded in the ways that the changelog describes, while programs of both versions use it.
 * No read fails or returns a deleted value, and every delete is acknowledged.
 */

import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { eventually, succeeds } from '../harness/eventually.js';
import { Loops } from '../harness/loops.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { buildRelease, missingRelease, PREVIOUS_RELEASE } from '../harness/releases.js';
import { skipFor } from '../harness/skip.js';

const KEPT_KEYS = Array.from({ length: 500 }, (_, i) => `kept:${i}`);
const OPTIONS = { prefix: 'shop:', deadline: '10s', invalidationDeadline: '60s', near: false } as const;

describe(`a cluster of ${PREVIOUS_RELEASE}`, skipFor(missingRelease(PREVIOUS_RELEASE)), () => {
  test('stops a rolling upgrade at the first node, can be restarted in place, and then one node at a time', async (t) => {
    const { release, cluster, loops, open } = await setUp(t);
    const caches = [await open(release.createCache, cluster), await open(createCache, cluster)];
    changeRows(loops, () => caches.map((cache) => [cache]));
    const keep = () => Promise.all(KEPT_KEYS.map((key) => caches[0].set(key, key, { ttl: '1d' })));
    const checkKept = async (): Promise<void> => {
      await cluster.healthy();
      await loops.check();
      assert.deepEqual(await caches[0].getMany(KEPT_KEYS), KEPT_KEYS);
    };
    await keep();

    for (const node of cluster.nodes.slice(0, 2)) {
      await node.stop('SIGTERM');
      await assert.rejects(node.start({}), /restart no other node\. Start the previous version here again/);
      assert.notEqual((await node.stop('SIGKILL'))?.code ?? 0, 0);
      await node.start(release);
      await checkKept();
    }

    await Promise.all(cluster.nodes.map((node) => node.stop('SIGTERM')));
    await Promise.all(cluster.nodes.map((node) => node.start({})));
    await cluster.healthy();
    await loops.check();

    await keep();
    for (const node of cluster.nodes.slice(0, 2)) {
      await node.restart();
      await checkKept();
    }
  });

  test('is replaced by a second cluster without downtime', async (t) => {
    const { release, cluster: old, loops, open } = await setUp(t);
    const next = new ProcessCluster();
    t.onTestFinished(() => next.stop());
    await next.create(1);
    /** A process has its own cache, and possibly a second one that only receives deletes. */
    const deploy = async (own: ProcessCluster, other?: ProcessCluster): Promise<Cache[]> => {
      if (other === undefined) return [await open(release.createCache, own)];
      const alsoInvalidate = [{ url: other.urls[0], databaseLag: 0 }];
      return [
        await open(release.createCache, own, { alsoInvalidate }),
        await open(release.createCache, other),
      ];
    };
    const processes = [await deploy(old), await deploy(old)];
    changeRows(loops, () => processes);
    for (const [own, other] of [[old, next], [next, old], [next]]) {
      for (const i of processes.keys()) {
        processes[i] = await deploy(own, other);
        await loops.check();
      }
    }
    await old.stop();
    await loops.check();
    await processes[0][0].getOrLoad('key', () => 'cached');
    assert.equal(await processes[1][0].getOrLoad('key', () => 'loaded'), 'cached');
  });
});

async function setUp(t: TestContext) {
  const release = await buildRelease(PREVIOUS_RELEASE);
  const cluster = new ProcessCluster();
  const loops = new Loops();
  const caches: Cache[] = [];
  t.onTestFinished(async () => {
    loops.stop();
    await Promise.all(caches.map((cache) => cache.close()));
    await cluster.stop();
  });
  await cluster.create(2, release);
  const open = async (create: typeof createCache, { urls }: ProcessCluster, more = {}): Promise<Cache> => {
    const cache = create({ nodes: urls, ...OPTIONS, ...more });
    cache.on('cacheError', () => {});
    caches.push(cache);
    await eventually(() => succeeds(cache.ready()));
    return cache;
  };
  return { release, cluster, loops, open };
}

/** All processes read a row. One of them then changes it, and deletes it by key or by tag in each of its caches. */
function changeRows(loops: Loops, processes: () => Cache[][]): void {
  for (const key of ['by-key', 'by-tag'])
    loops.repeat(key, async (version) => {
      for (const [cache] of processes())
        assert.equal(await cache.getOrLoad(key, () => version, { tags: [key] }), version);
      const writer = processes()[version % 2];
      await Promise.all(
        writer.map((cache) => (key === 'by-key' ? cache.delete(key) : cache.deleteByTag(key))),
      );
    });
}
