/** Tests deadlocks through a pool of connections. test/postgres/tracking-transactions.long.test.ts has them with a real pool. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
import { currentLoader } from '../adapter-api.js';
import { CacheWorld, Database, read, watch } from '../cache-world.testkit.js';

/** A pool of one connection, which a transaction holds until `commit` is called. */
function heldPool(world: CacheWorld, reportsStall: boolean) {
  let commit = (): void => {};
  const committed = new Promise<void>((resolve) => (commit = resolve));
  const database = new Database(world, 10);
  const viaPool = async () => {
    let isStalled = reportsStall;
    Object.assign(currentLoader() ?? {}, { isStalled: () => isStalled });
    await committed;
    isStalled = false;
    return database.load();
  };
  return { database, viaPool, commit };
}

test('a transaction that has joined a load which needs its connection is released after waitTimeout', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const { database, viaPool, commit } = heldPool(world, false);
  const first = cache.getOrLoad('k', viaPool);
  const transaction = watch(cache.getOrLoad('k', () => 'uncommitted').finally(commit));
  const others = Array.from({ length: 20 }, () => cache.getOrLoad('k', viaPool));
  const [warning] = await warningsOf('SLOW_LOADER', () => world.pass(5_300));
  assert.match(warning, /loader of 'k' has outlasted waitTimeout/);
  assert.deepEqual(await read(world, Promise.all([first, ...others]), 0), Array(21).fill(1));
  assert.deepEqual([transaction.value, database.queries], ['uncommitted', 1]);
  assert.equal(await read(world, cache.get('k')), 1);
});

test('a slow loader causes one more query for each waitTimeout, and none if its group is full', async () => {
  for (const [options, queries] of [
    [{}, 3],
    [{ waitTimeout: 0 }, 3],
    [{ waitTimeout: '20s' }, 1],
    [{ groups: { default: { cap: 1 } } }, 1],
  ] as const) {
    const world = new CacheWorld();
    const cache = world.cache(options);
    const database = new Database(world, 12_000);
    await read(
      world,
      Promise.all(Array.from({ length: 50 }, () => cache.getOrLoad('k', database.load))),
      25_000,
    );
    assert.equal(database.queries, queries, JSON.stringify(options));
  }
});

test('if the pool reports a stall, a transaction is released soon, wherever it waits', async () => {
  for (const [name, key, ahead] of [
    ['in the load', 'k', 0],
    ['behind other callers', 'k', 20],
    ['in the queue of a full group', 'another key', 0],
  ] as const) {
    const world = new CacheWorld();
    const cache = world.cache({ groups: { default: { cap: 1 } } });
    const { viaPool, commit } = heldPool(world, true);
    const others = Array.from({ length: 1 + ahead }, () => cache.getOrLoad('k', viaPool));
    const transaction = cache.getOrLoad(key, () => 'uncommitted').finally(commit);
    const values = await read(world, Promise.all([transaction, ...others]), ahead === 0 ? 300 : 1_200);
    assert.deepEqual(values, ['uncommitted', ...others.map(() => 1)], name);
    assert.deepEqual(await read(world, cache.getMany(['k', 'another key'])), [1, undefined]);
  }
});

test('a stalled refresh in the background does not release the callers of other loads', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '1s', staleWhileRevalidate: '1m' });
  const { viaPool, commit } = heldPool(world, true);
  await read(world, cache.set('stale', 0));
  await world.pass(2_000);
  assert.equal(await read(world, cache.getOrLoad('stale', viaPool)), 0);
  const database = new Database(world, 700);
  await read(
    world,
    Promise.all(Array.from({ length: 20 }, () => cache.getOrLoad('k', database.load))),
    1_000,
  );
  assert.equal(database.queries, 1);
  commit();
});

test('a batch that is released calls its loader once', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const { viaPool, commit } = heldPool(world, true);
  const keys = ['a', 'b', 'c'];
  const calls: (readonly string[])[] = [];
  const others = keys.map((key) => cache.getOrLoad(key, viaPool));
  const batch = cache.getOrLoadMany(keys, (missing) => {
    calls.push(missing);
    return { a: 2, b: 2, c: 2 };
  });
  assert.deepEqual(await read(world, Promise.all([batch.finally(commit), ...others]), 300), [
    [2, 2, 2],
    1,
    1,
    1,
  ]);
  assert.deepEqual(calls, [keys]);
});
