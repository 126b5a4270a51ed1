/** Values with tags while a shard is removed and added under traffic: none is lost or loaded again, and no read is stale. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Cache } from '#layers/client';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { forIds, MovingCluster } from './moving-cluster.js';

const VALUES = sized({ usual: 500, full: 20_000 });
/** This many keys are enough to be in every step of a move. */
const FEW = 24;

test('values with tags survive their moves, and can still be invalidated', async (t) => {
  const cluster = await MovingCluster.start(t);
  const cache = await cluster.connect();
  // An earlier invalidation by the library must not keep the values of that tag from moving.
  await cache.deleteByTag('kept');
  await store(cache, 'kept', VALUES);
  await store(cache, 'plain', FEW);
  await store(cache, 'stale', FEW);
  await cache.expireByTag('stale');
  await startTraffic(cluster, cache);
  const reader = await cluster.connect();
  let loads = 0;
  cluster.loops.repeat('reads', async (round) => {
    await forIds(FEW, async (i) => {
      const id = (round * FEW + i) % VALUES;
      const load = (): number => {
        loads++;
        return id;
      };
      assert.equal(await reader.getOrLoad(`kept:${id}`, load), id);
    });
    // A busy machine can break a connection, whose reads then bypass the cache. Nothing else may run the loader.
    const { misses, around } = reader.stats();
    assert.deepEqual({ misses, loads }, { misses: 0, loads: around });
  });

  // A plain client has reached the two targets, and would reach the source only after its slots have left.
  for (const shard of [1, 2]) {
    const connection = await RawConnection.open(
      Number((await cluster.primaryOf(shard)).address.split(':')[1]),
    );
    t.onTestFinished(() => connection.close());
    await eventually(async () => /^\d/.test(String(await connection.call('LEASE.DELTAG', '\0tag:plain'))));
  }
  await cluster.shrink();
  assert.equal(await countOf(cache, 'plain', FEW), 0);
  await cluster.grow();
  assert.equal(await countOf(cache, 'kept', VALUES), VALUES);
  await forIds(FEW, async (id) => assert.equal((await cache.peek(`stale:${id}`))?.state, 'stale'));

  cluster.loops.stop();
  await forIds(FEW, (id) => cache.deleteByTag(`kept:${id}`));
  assert.equal(await countOf(cache, 'kept', 2 * FEW), FEW);
  await cache.deleteByTag('kept');
  assert.equal(await countOf(cache, 'kept', VALUES), 0);
});

if (isFullRun)
  test('values with tags survive if the primary of the source or of the target is killed', async (t) => {
    const cluster = await MovingCluster.start(t);
    const cache = await cluster.connect();
    await store(cache, 'kept', VALUES);
    await startTraffic(cluster, cache);
    await cluster.shrink(3);
    await cluster.grow();
    await cluster.shrink(1);
    assert.equal(await countOf(await cluster.connect(), 'kept', VALUES), VALUES);
  });

/** Each value has the tag `name`, and its key as a second tag. On a busy machine, a set may have to be repeated. */
function store(cache: Cache, name: string, count: number): Promise<void> {
  return forIds(count, (id) =>
    eventually(async () => {
      const key = `${name}:${id}`;
      await cache.set(key, id, { tags: [name, key], staleWhileRevalidate: '1h' });
      return (await cache.get(key)) === id;
    }),
  );
}

async function countOf(cache: Cache, name: string, count: number): Promise<number> {
  let found = 0;
  await forIds(count, async (id) => {
    if ((await cache.get(`${name}:${id}`)) === id) found++;
  });
  return found;
}

/** Keeps invalidating values that are in a near cache, and pages that are built from them while the invalidation runs. */
async function startTraffic(cluster: MovingCluster, writer: Cache): Promise<void> {
  const reader = await cluster.connect({ maxBytes: '1mb' });
  for (const method of ['deleteByTag', 'expireByTag'] as const) {
    let version = 0;
    const part = (id: number) => reader.getOrLoad(`${method}:part:${id}`, () => version, { tags: [method] });
    const page = (id: number) => reader.getOrLoad(`${method}:page:${id}`, () => part(id));
    cluster.loops.repeat(method, async (round) => {
      version = round;
      await Promise.all([writer[method](method), forIds(FEW, page)]);
      await forIds(FEW, async (id) => assert.deepEqual([await page(id), await part(id)], [round, round]));
    });
  }
}
