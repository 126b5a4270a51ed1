/** A cache over a cluster in this process: reads, loads and deletes while primaries are killed and restarted. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, type CacheOptions, createCache, InvalidationPending } from '#layers/client';
import { startTestCluster, type TestCluster } from '#layers/testing';
import { eventually } from '../harness/eventually.js';
import { asOwnProcess } from '../harness/own-process.js';

/** So that no call fails because the machine is busy. */
const PATIENT = { deadline: '10s', invalidationDeadline: '60s' } as const;

describe('a cache over a cluster of two shards with a replica each', () => {
  let cluster: TestCluster;
  const caches: Cache[] = [];

  beforeAll(async () => {
    cluster = await startTestCluster({ shards: 2, replicas: 1 });
  });

  afterAll(async () => {
    for (const cache of caches) cache.close();
    await cluster.stop();
  });

  async function cacheOf(
    options: CacheOptions,
    where: CacheOptions = { nodes: cluster.urls },
  ): Promise<Cache> {
    const cache = createCache({ ...PATIENT, ...options, ...where });
    caches.push(cache);
    await cache.ready();
    return cache;
  }

  /** Kills the primary of a key, runs the body, and starts it again. */
  async function withoutPrimary(key: string, body: () => Promise<void>): Promise<void> {
    const primary = cluster.primaryOf(key);
    await primary.kill();
    try {
      await body();
    } finally {
      await primary.start();
      await cluster.ready();
    }
  }

  test('one node is enough to find all others, and stats() and explain() describe the cluster', async () => {
    const [url] = cluster.urls;
    const cache = await cacheOf({ prefix: 'seed:' }, { url });
    for (let i = 0; i < 50; i++) {
      assert.equal(await cache.getOrLoad(`any:${i}`, () => i), i);
      assert.equal(await cache.get(`any:${i}`), i);
    }
    const known = cache.stats().cluster;
    assert.equal(known?.shards, 2);
    assert.equal(known.nodes.length, 4);
    const { place, engine } = await cache.explain('any:1');
    assert.equal(place?.primary, cluster.primaryOf('seed:any:1').address);
    assert.match(engine, /cluster of 2 shards/);
    assert.deepEqual(await cache.getMany(['any:1', 'any:2', 'none', 'any:3']), [1, 2, undefined, 3]);
    assert.equal(await cache.clear(), 50);
  });

  test('after a primary was killed, its replica serves reads, no delete is lost, and no stale value returns', async () => {
    const writer = await cacheOf({ prefix: 'kill:' });
    const reader = await cacheOf({ prefix: 'kill:', near: { maxBytes: '1mb' } });
    const rows = new Map<string, number>();
    const keys = Array.from({ length: 40 }, (_, i) => `row:${i}`);
    const load = (key: string) => reader.getOrLoad(key, () => rows.get(key));
    for (const key of keys) {
      rows.set(key, 1);
      assert.equal(await load(key), 1);
    }
    // Fills are acknowledged at once, deletes only when the replica has them and all earlier writes.
    for (let i = 0; i < 20; i++) await writer.delete(`other:${i}`);
    const before = cluster.primaryOf('kill:row:0');
    const doomed = keys.filter((key) => cluster.primaryOf(`kill:${key}`) === before);
    assert.ok(doomed.length > 0 && doomed.length < keys.length);
    await withoutPrimary('kill:row:0', async () => {
      // The replica has all values. Once its read lease has ended, they only stand in for a database that fails.
      const fail = () => Promise.reject(new Error('The database is down.'));
      for (const key of doomed)
        assert.equal(await writer.getOrLoad(key, fail), 1, 'the replica has the value');
      for (const [round, key] of doomed.entries()) {
        rows.set(key, 2 + round);
        await writer.delete(key);
        assert.equal(await writer.getOrLoad(key, () => rows.get(key)), 2 + round);
        await eventually(async () => (await load(key)) === 2 + round, 'the near value is invalidated');
      }
      for (const key of keys) if (!doomed.includes(key)) assert.equal(await load(key), 1);
      assert.notEqual(cluster.primaryOf('kill:row:0'), before);
    });
    // The restarted node is an empty replica, and does not return old values.
    for (const [round, key] of doomed.entries()) assert.equal(await load(key), 2 + round);
    const known = writer.stats().cluster;
    assert.ok((known?.changes ?? 0) > 0);
    assert.equal(writer.stats().pendingInvalidations, 0);
  });

  test('an acknowledged delete is not undone by a failover that happens meanwhile', async () => {
    const [a, b] = [await cacheOf({ prefix: 'mid:' }), await cacheOf({ prefix: 'mid:' })];
    const version = { row: 0 };
    const stale: string[] = [];
    let isOver = false;
    const deletes = (async () => {
      while (!isOver) {
        version.row++;
        await a.delete('k').catch((error: unknown) => assert.ok(error instanceof InvalidationPending));
        const acknowledged = version.row;
        const read = await b.getOrLoad('k', () => version.row);
        if (read !== undefined && read < acknowledged) stale.push(`${read} after ${acknowledged}`);
        await new Promise((resolve) => setTimeout(resolve, 2));
      }
    })();
    await eventually(() => version.row > 20, '20 deletes are done');
    await withoutPrimary('mid:k', async () => {
      const then = version.row;
      await cluster.writable('mid:k');
      await eventually(() => version.row > then + 20, '20 further deletes are done at the new primary');
    });
    isOver = true;
    await deletes;
    assert.deepEqual(stale, []);
  });

  test('`invalidate` events continue through a failover', async () => {
    const cache = await cacheOf({ prefix: 'news:' });
    const heard: (string | undefined)[] = [];
    cache.on('invalidate', ({ key }) => heard.push(key));
    await eventually(() => heard.length >= 2, 'the cache has subscribed to both primaries');
    const other = await cacheOf({ prefix: 'news:' });
    await other.set('k', 1);
    await eventually(() => heard.includes('k'), 'the event for the key has arrived');
    await withoutPrimary('news:k', async () => {
      heard.length = 0;
      await cluster.writable('news:k');
      await eventually(() => heard.includes(undefined), 'an event says that any key may have changed');
      await eventually(async () => {
        await other.set('k', 2);
        return heard.includes('k');
      }, 'an event of the new primary has arrived');
    });
  });

  test("with reads: 'any', about half of the hits are from replicas, and stats() reports their possible staleness", async () => {
    const cache = await cacheOf({ prefix: 'half:', reads: 'any' });
    for (let i = 0; i < 20; i++) await cache.set(`k:${i}`, i);
    // When a delete is acknowledged, the replicas have all earlier writes.
    for (let i = 0; i < 20; i++) await cache.delete(`other:${i}`);
    const { unleasedHits = 0 } = cache.stats().cluster ?? {};
    for (let round = 0; round < 25; round++) {
      for (let i = 0; i < 20; i++) assert.equal(await cache.get(`k:${i}`), i);
    }
    const known = cache.stats().cluster;
    const share = ((known?.unleasedHits ?? 0) - unleasedHits) / 500;
    assert.ok(share > 0.4 && share < 0.6, `a share of ${share} of the hits is from replicas`);
    assert.ok((known?.largestStaleMs ?? -1) >= 0);
    // After a miss on a replica, the primary grants the load lease.
    for (let i = 0; i < 20; i++) assert.equal(await cache.getOrLoad(`new:${i}`, () => i), i);
    await eventually(() => cache.stats().fills === 20, 'all loaded values are stored');
  });

  test('the caches of a fleet count each other over the primary of their channel', async () => {
    const fleet = await Promise.all(
      [1, 2, 3].map(() => cacheOf({ prefix: 'fleet:', groups: { db: { cap: 9 } }, ...asOwnProcess() })),
    );
    await eventually(
      () => fleet.every((cache) => cache.stats().groups.db.share === 3),
      'each cache has a third of the cap',
    );
  });
});

test('while a primary is cut off, its values only stand in for a loader that fails', async () => {
  const cluster = await startTestCluster({ shards: 1, replicas: 1 });
  const caches = [1, 2].map(() =>
    createCache({ ...PATIENT, url: cluster.urls[0], near: { maxBytes: '1mb' } }),
  );
  try {
    await Promise.all(caches.map((cache) => cache.ready()));
    await caches[0].set('k', 'old', { ttl: '1h' });
    for (const cache of caches) assert.equal(await cache.get('k'), 'old');
    const primary = cluster.primaryOf('k');
    await Promise.all(cluster.nodes.filter((node) => node !== primary).map((node) => node.kill()));
    await eventually(
      async () => (await primary.control.status()).copy?.leaseLeftMs === 0,
      'the primary has lost its write lease',
    );
    for (const cache of caches) {
      await eventually(async () => (await cache.get('k')) === undefined, 'the read lease has ended');
      for (const row of [1, 2, 3]) assert.equal(await cache.getOrLoad('k', () => row), row);
      assert.equal(
        await cache.getOrLoad('k', () => Promise.reject(new Error('The database is down.'))),
        'old',
      );
    }
  } finally {
    for (const cache of caches) cache.close();
    await cluster.stop();
  }
});
