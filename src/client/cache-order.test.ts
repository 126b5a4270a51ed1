/** The order of a cache's calls on one key. test/model checks it on real servers, where commands can be reordered. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CacheWorld, read, settle, watch } from './cache-world.testkit.js';
import { ClientError } from './errors.js';

const ANSWER_MS = 10;

function slowWorld(): CacheWorld {
  const world = new CacheWorld();
  world.answerMs = ANSWER_MS;
  return world;
}

const sent = (world: CacheWorld): string[] =>
  world.calls.filter((call) => ['put', 'remove', 'read', 'increment', 'soften'].includes(call));

test('a key has one write in flight, and other keys do not wait for it', async () => {
  const world = slowWorld();
  const cache = world.cache();
  const calls = [cache.set('k', 1), cache.delete('k'), cache.get('k'), cache.set('other', 2)];
  await settle();
  assert.deepEqual(sent(world), ['put', 'put']);
  assert.deepEqual(await read(world, Promise.all(calls)), [undefined, true, undefined, undefined]);
  assert.deepEqual(sent(world), ['put', 'put', 'remove', 'read']);
});

test('a burst of writes of one key takes a few round trips, and each call gets its own result', async () => {
  const world = slowWorld();
  const cache = world.cache();
  const deletes: Promise<boolean>[] = [];
  for (let i = 0; i < 500; i++) {
    void cache.set('k', i);
    deletes.push(cache.delete('k'), cache.delete('k'));
  }
  await read(world, cache.set('k', 'last'), 3 * ANSWER_MS);
  assert.deepEqual(
    await Promise.all(deletes),
    Array.from(deletes, (_, i) => i % 2 === 0),
  );
  assert.equal(await read(world, cache.get('k')), 'last');
});

test('increments behind one in flight share a command, and resolve in order', async () => {
  const world = slowWorld();
  const cache = world.cache();
  const sums = Promise.all([1, 2, 3, 4].map((by) => cache.increment('k', by)));
  assert.deepEqual(await read(world, sums), [1, 3, 6, 10]);
  assert.deepEqual(sent(world), ['increment', 'increment']);
});

test('writes behind one without an answer fail with it, and are not sent', async () => {
  const world = slowWorld();
  const cache = world.cache();
  world.failure = new ClientError('DEADLINE', 'no answer');
  void cache.expire('k');
  const counted = watch(cache.increment('k'));
  await world.pass(ANSWER_MS);
  assert.equal(counted.error, world.failure);
  assert.deepEqual(sent(world), ['soften']);
});

test('a read waits for an earlier write no longer than its deadline', async () => {
  const world = new CacheWorld();
  world.answerMs = 900;
  const cache = world.cache({ deadline: '200ms' });
  void cache.delete('k');
  const loading = cache.getOrLoad('k', () => 'from the database');
  assert.equal(await read(world, loading, 200), 'from the database');
  assert.equal(cache.stats().deadlineMisses, 1);
});

test('the retry of a failed delete does not remove a later value', async () => {
  for (const write of ['set', 'increment'] as const) {
    const world = new CacheWorld();
    const cache = world.cache({ allowPending: true });
    await cache.set('k', 100);
    world.failure = new ClientError('CONNECTION_LOST', 'the connection broke');
    await cache.delete('k');
    world.failure = undefined;
    await cache[write]('k', 7);
    await world.pass(5_000);
    assert.equal(await cache.get('k'), 7, write);
  }
});

test('a loader that finds nothing does not remove a value that was set meanwhile', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  await cache.set('k', 'stale');
  await cache.expire('k');
  const loading = cache.getOrLoad('k', () => world.after(50, () => undefined));
  await world.pass(10);
  await other.set('k', 'new');
  await read(world, loading);
  assert.equal(await cache.get('k'), 'new');
});

test('deleteByTag and clear cover the writes that were made before them and still wait', async () => {
  for (const method of ['deleteByTag', 'deleteByPrefix'] as const) {
    const world = slowWorld();
    const cache = world.cache({ tags: ['k'] });
    void cache.set('k1', 'first');
    void cache.set('k1', 'second');
    void cache.increment('k2', 1, { combineWithin: '500ms' });
    await read(world, cache[method]('k'));
    assert.deepEqual(await read(world, cache.getMany(['k1', 'k2'])), [undefined, undefined], method);
  }
});
