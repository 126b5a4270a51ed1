/** Tests the `forceFresh` option. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, Database, read } from '../cache-world.testkit.js';

const forceFresh = { forceFresh: true };
const graceful = { near: { maxBytes: '1mb' }, staleWhileRevalidate: '1h', staleIfError: '1h' } as const;

test('a forced load replaces a fresh value everywhere, and keeps the grace periods of the new value', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(graceful), world.cache(graceful)];
  await cache.getOrLoad('k', () => 1);
  await other.get('k');
  assert.equal(await cache.getOrLoad<number>('k', (ctx) => (ctx.stale ?? 0) + 1, forceFresh), 2);
  assert.deepEqual([await cache.get('k'), await other.get('k')], [2, 2]);
  await world.pass(600_000);
  assert.equal((await cache.peek('k'))?.state, 'stale');
});

test('a forced call never uses a load that began before it, in this process or another one', async () => {
  for (const isSameProcess of [true, false]) {
    const world = new CacheWorld();
    const [cache, other] = [world.cache(), world.cache()];
    const slow = new Database(world, 100);
    const earlier = (isSameProcess ? cache : other).getOrLoad('k', slow.load);
    await world.pass(10);
    const forced = cache.getOrLoad('k', () => world.after(10, () => 2), forceFresh);
    assert.deepEqual(await read(world, Promise.all([earlier, forced])), [1, 2]);
    assert.equal(await other.get('k'), 2);
  }
});

test('the result of a forced load is not stored if the key is invalidated or written meanwhile', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  const { load } = new Database(world);
  const deleted = cache.getOrLoad('a', load, forceFresh);
  const written = cache.getOrLoad('b', load, forceFresh);
  void cache.set('b', 2);
  await world.pass(10);
  await other.delete('a');
  assert.deepEqual(await read(world, Promise.all([deleted, written])), [1, 1]);
  assert.deepEqual(await other.getMany(['a', 'b']), [undefined, 2]);
});

test('a forced call uses a value that is written after its mark, so that it never replaces a fresh value', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(graceful), world.cache()];
  const database = new Database(world);
  world.answerMs = 10;
  const forced = cache.getOrLoad('k', database.load, forceFresh);
  // The other process writes after the key has been marked as stale, and before it is read.
  await world.pass(5);
  void other.set('k', 7);
  assert.deepEqual([await read(world, forced), database.queries], [7, 0]);
});

test('readers that arrive together with a forced call keep their grace periods', async () => {
  for (const grace of ['staleWhileRevalidate', 'staleIfError']) {
    const world = new CacheWorld();
    const cache = world.cache({ [grace]: '1h' });
    const database = new Database(world);
    await cache.set('k', 0);
    database.failure = new Error('no database');
    const forced = cache.getOrLoad('k', database.load, forceFresh).catch((error) => error);
    const reader = cache.getOrLoad('k', database.load);
    assert.equal(await read(world, reader, grace === 'staleIfError' ? 1_000 : 0), 0);
    assert.equal(await read(world, forced), database.failure);
  }
});

test('only the forced call gets the error of its loader, and other readers keep the value', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  const broken = new Database(world);
  broken.failure = new Error('no permission');
  await cache.set('k', 0);
  const forced = cache.getOrLoad('k', broken.load, forceFresh).catch((error) => error);
  await world.pass(10);
  const readers = [cache, other].map((one) => one.getOrLoad('k', () => 1));
  assert.deepEqual(await read(world, Promise.all([forced, ...readers])), [broken.failure, 0, 0]);
  await world.pass(600_000);
  assert.equal(await other.get('k'), undefined, 'the value has kept its lifetime');
});

test('a failed forced batch keeps the previous value of a key that it has twice', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await cache.set('k', 0);
  const batch = cache.getOrLoadMany(['k', 'k'], () => Promise.reject(new Error('no database')), forceFresh);
  await assert.rejects(read(world, batch), { code: 'KEYS_FAILED' });
  assert.equal(await cache.get('k'), 0);
});

test('the previous value is also kept if the result of a forced load cannot be encoded', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await cache.set('k', 0);
  await assert.rejects(
    read(
      world,
      cache.getOrLoad('k', () => Symbol(), forceFresh),
    ),
    { code: 'VALUE' },
  );
  assert.equal(await cache.get('k'), 0);
});

test('a failed forced load does not undo an invalidation, or give its value to another forced call', async () => {
  const invalidations = [
    (cache: Cache) => cache.expire('k'),
    (cache: Cache) => cache.expireByTag('red'),
    (cache: Cache) =>
      cache.getOrLoad('k', () => Promise.reject(new Error('failed')), forceFresh).catch(() => {}),
  ];
  for (const invalidate of invalidations) {
    for (const delayMs of [undefined, 10]) {
      const world = new CacheWorld();
      const cache = world.cache();
      const broken = new Database(world);
      broken.failure = new Error('no database');
      world.answerMs = 1;
      void cache.set('k', 0, { tags: ['red'] });
      const forced = cache.getOrLoad('k', broken.load, forceFresh).catch((error) => error);
      if (delayMs !== undefined) await world.pass(delayMs);
      await read(world, Promise.all([forced, invalidate(cache)]));
      assert.equal(await read(world, cache.get('k')), undefined);
    }
  }
});

test('concurrent forced calls share their loads, while other callers get the stale value', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(graceful), world.cache(graceful)];
  const database = new Database(world);
  await cache.set('k', 0);
  world.answerMs = 1;
  const calls = Promise.all(
    Array.from({ length: 20 }, () => cache.getOrLoad('k', database.load, forceFresh)),
  );
  await world.pass(10);
  assert.equal(await read(world, other.getOrLoad('k', database.load), 5), 0);
  assert.deepEqual(await read(world, calls), new Array(20).fill(1));
  assert.equal(database.queries, 1);
});

test('simultaneous forced calls in several processes run one load', async () => {
  const world = new CacheWorld();
  const caches = [world.cache(), world.cache(), world.cache()];
  const database = new Database(world);
  await caches[0].set('k', 0);
  world.answerMs = 1;
  await read(world, Promise.all(caches.map((cache) => cache.getOrLoad('k', database.load, forceFresh))));
  assert.equal(database.queries, 1);
});

test('a forced call returns neither a stale value nor a cached error', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ...graceful, softTimeout: 1 });
  const database = new Database(world);
  await cache.set('k', 0);
  database.failure = new Error('no database');
  await assert.rejects(read(world, cache.getOrLoad('k', database.load, forceFresh), 60), database.failure);
  database.failure = undefined;
  assert.equal(await read(world, cache.getOrLoad('k', database.load, forceFresh)), 1);
});

test('a slow forced load keeps its load lease', async () => {
  for (const lease of [300, 9_000]) {
    const world = new CacheWorld();
    const cache = world.cache({ lease });
    await read(world, cache.getOrLoad('k', new Database(world, 5_000).load, forceFresh), 6_000);
    assert.equal(await cache.get('k'), 1);
  }
});

test('a forced batch passes all keys to one call of the loader', async () => {
  const world = new CacheWorld();
  const cache = world.cache(graceful);
  await cache.getOrLoad('a', () => 'old');
  world.answerMs = 1;
  const values = cache.getOrLoadMany(['a', 'b'], (keys) => ({ a: keys.length, b: keys.length }), forceFresh);
  assert.deepEqual(await read(world, values), [2, 2]);
});

test('while the server is down, a forced call runs its loader at once, and leaves nothing to retry', async () => {
  const world = new CacheWorld();
  const cache = world.cache(graceful);
  await cache.getOrLoad('k', () => 1);
  world.failure = new ClientError('NOT_CONNECTED', 'down');
  assert.equal(
    await read(
      world,
      cache.getOrLoad('k', () => 2, forceFresh),
      0,
    ),
    2,
  );
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('if the server refuses to mark the key, a forced call does not wait for an earlier load', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  cache.on('cacheError', () => {});
  void other.getOrLoad('k', new Database(world).load);
  await world.pass(10);
  world.failure = new ClientError('REPLY', 'NOPERM');
  world.isDown = () => world.calls.at(-1) === 'markStale';
  assert.equal(
    await read(
      world,
      cache.getOrLoad('k', () => 2, forceFresh),
    ),
    2,
  );
});

test('forceFresh must be a boolean, and cannot be a default', async () => {
  const cache = new CacheWorld().cache(graceful);
  await cache.getOrLoad('k', () => 1);
  await assert.rejects(
    cache.getOrLoad('k', () => 2, { forceFresh: 'true' as never }),
    {
      message: /forceFresh must be a boolean, but is "true"/,
    },
  );
  assert.throws(() => cache.part('p:', forceFresh as never), { message: /forceFresh is not an option/ });
});

test('a read after a forced call does not get the previous value, even if another forced call has overtaken it', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(graceful), world.cache(graceful)];
  await cache.set('k', 1);
  const forced = cache.getOrLoad('k', () => world.after(20, () => 2), forceFresh);
  await world.pass(10);
  void other.getOrLoad('k', () => world.after(60, () => 3), forceFresh);
  assert.equal(await read(world, forced, 20), 2);
  const reads = [
    cache.getOrLoad('k', () => 4),
    cache.getOrTicket('k').then(({ value }) => value),
    cache.get('k'),
    other.get('k'),
  ];
  assert.deepEqual(await read(world, Promise.all(reads)), [3, 3, undefined, 1]);
  await other.expire('k');
  assert.equal(await cache.get('k'), 3, 'the new value has its grace period');
});

test('a read after a forced call does not get the previous value if that call gave up waiting for another load', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ staleWhileRevalidate: '1h' });
  await cache.set('k', 1);
  const forced = cache.getOrLoad('k', () => 2, { ...forceFresh, waitTimeout: 10 });
  const slow = cache.getOrLoad('k', () => world.after(80, () => 3), forceFresh);
  assert.equal(await read(world, forced, 40), 2);
  const next = cache.getOrLoad('k', () => 4);
  assert.deepEqual(await read(world, Promise.all([next, slow])), [3, 3]);
});

test('a read after a forced call does not get the previous value because another load has failed', async () => {
  const world = new CacheWorld();
  const options = { staleWhileRevalidate: '1h', errorTtl: '1s' } as const;
  const [cache, other] = [world.cache(options), world.cache(options)];
  await cache.set('k', 1);
  const forced = cache.getOrLoad('k', () => world.after(20, () => 2), forceFresh);
  await world.pass(10);
  const fail = (): Promise<never> => Promise.reject(new Error('no database'));
  await assert.rejects(read(world, other.getOrLoad('k', fail, forceFresh), 0));
  assert.equal(await read(world, forced, 20), 2);
  assert.equal(await read(world, other.getOrLoad('k', fail), 5), 1);
  await assert.rejects(read(world, cache.getOrLoad('k', fail), 0), { code: 'LOAD_FAILED' });
});
