/** Tests that a change of a key reaches the values that were built from it. */
import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';
import { mutants } from './nested-mutants.testkit.js';

/** Runs a scenario, and then checks that it fails with each of the mutants. */
function testRule(
  names: readonly (keyof typeof mutants)[],
  title: string,
  scenario: () => Promise<void>,
): void {
  test(title, async () => {
    await scenario();
    for (const name of names) {
      const restore = mutants[name]();
      await assert.rejects(
        scenario().finally(restore),
        assert.AssertionError,
        `the mutant ${name} is detected`,
      );
    }
  });
}

/** Reads a frame that is built from a page, which is built from whatever `inner` reads. */
function frameOf(cache: Cache, inner: () => Promise<unknown>): Promise<unknown> {
  return cache.getOrLoad('frame', () => cache.getOrLoad('page', async () => [await inner()]));
}

function cached(world: CacheWorld, cache: Cache): Promise<unknown> {
  return read(world, Promise.all(['page', 'frame'].map((key) => cache.has(key))));
}

const reads: Record<string, (cache: Cache) => Promise<unknown>> = {
  getOrLoad: (cache) => cache.getOrLoad('user:1', () => 1),
  getOrLoadMany: (cache) => cache.part('user:').getOrLoadMany([1], () => ({ 1: 1 })),
  get: (cache) => cache.get('user:1'),
  getMany: (cache) => cache.getMany(['user:1']),
  has: (cache) => cache.has('user:1'),
  peek: (cache) => cache.peek('user:1').then((peeked) => peeked?.value),
  getOrTicket: (cache) => cache.getOrTicket('user:1').then(({ ticket }) => ticket?.set(1)),
  'get and set': async (cache) => (await cache.get('user:1')) ?? cache.set('user:1', 1),
};

const changes: Record<string, (cache: Cache) => Promise<unknown>> = {
  delete: (cache) => cache.delete('user:1'),
  deleteMany: (cache) => cache.deleteMany(['user:1', 'user:2']),
  expire: (cache) => cache.expire('user:1'),
  set: (cache) => cache.set('user:1', 2),
  setMany: (cache) => cache.setMany({ 'user:1': 2 }),
  increment: (cache) => cache.increment('user:1'),
  writeThrough: (cache) => cache.writeThrough('user:1', () => 2),
  forceFresh: (cache) => cache.getOrLoad('user:1', () => 2, { forceFresh: true }),
  deleteByPrefix: (cache) => cache.deleteByPrefix('user:'),
  'clear of a part': (cache) => cache.part('user:').clear(),
};

testRule(
  ['marksNoKeys', 'ignoresMarks', 'prefixesSpareDependents'],
  'every change of a key reaches whatever has read it',
  async () => {
    for (const [readName, inner] of Object.entries(reads))
      for (const [changeName, change] of Object.entries(changes))
        for (const isThere of [true, false]) {
          const world = new CacheWorld();
          const [cache, other] = [world.cache(), world.cache()];
          const name = `${readName}, ${changeName}, ${isThere ? 'a hit' : 'a miss'}`;
          if (isThere) await read(world, other.set('user:1', 1));
          await read(
            world,
            frameOf(cache, () => inner(cache)),
          );
          await read(world, other.delete('user:2'));
          assert.deepEqual(await cached(world, cache), [true, true], name);
          await read(world, change(other));
          assert.deepEqual(await cached(world, cache), [false, false], name);
        }
  },
);

test('writeThrough stores no value that is built from other keys, because their deletes would miss it', async () => {
  const { peek: _, ...usual } = reads;
  for (const [name, inner] of Object.entries({ ...usual, nothing: async (_: Cache) => 1 }))
    for (const near of [false, { maxBytes: '1mb' }] as const) {
      const world = new CacheWorld();
      const cache = world.cache({ near });
      await read(world, cache.set('user:1', 1));
      await read(world, cache.get('user:1'));
      const page = () => cache.writeThrough('page', async () => [await inner(cache)]);
      await read(world, cache.writeThrough('frame', page));
      assert.deepEqual(await cached(world, cache), Array(2).fill(name === 'nothing'), name);
    }
});

test('a delete of a key that no loader has read is one command', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await read(
    world,
    frameOf(cache, () => cache.get('user:1')),
  );
  world.calls.length = 0;
  await read(world, cache.delete('user:2'));
  assert.deepEqual(world.calls, ['nodeOf', 'remove']);
});

test('a delete refuses a value whose loader has read the key and is still running', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await read(world, cache.set('user:1', 1));
  const inner = () => cache.get('user:1').then((user) => world.after(100, () => user));
  const earlier = watch(frameOf(cache, inner));
  await world.pass(50);
  await read(world, cache.delete('user:1'), 0);
  assert.deepEqual(await read(world, frameOf(cache, inner)), [undefined]);
  assert.deepEqual(earlier.value, [1]);
});

test('inside a transaction, get misses the values that were built from a key that it has deleted', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await read(
    world,
    frameOf(cache, () => cache.getOrLoad('user:1', () => 1)),
  );
  const afterDeleteOf = (key: string) =>
    cache.transaction(() => cache.delete(key).then(() => cache.get('frame')));
  assert.deepEqual(await read(world, afterDeleteOf('user:2')), [1]);
  assert.equal(await read(world, afterDeleteOf('user:1')), undefined);
});

test('an expired key leaves the values that were built from it for their grace period', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ staleIfError: '1h' });
  await read(
    world,
    frameOf(cache, () => cache.getOrLoad('user:1', () => 1)),
  );
  await read(world, cache.expire('user:1'));
  assert.equal((await cache.peek('frame'))?.state, 'stale');
});

testRule(['extendsNoMarks'], 'a mark lasts as long as a value that has only inherited its key', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '1m' });
  const page = () => cache.getOrLoad('page', () => cache.getOrLoad('user:1', () => 1));
  await read(world, page());
  await read(world, cache.getOrLoad('frame', page, { ttl: '10h' }), 3_600_000);
  assert.ok(await read(world, cache.has('frame')));
  await read(world, cache.delete('user:1'));
  assert.equal(await read(world, cache.has('frame')), false);
});

test('a value is not stored if one of its keys cannot be marked', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await read(world, cache.set('user:1', 1));
  cache.on('cacheError', () => {});
  world.failure = new ClientError('CONNECTION_LOST', 'The connection is lost.');
  world.isDown = (key) => key === 'user:1' && world.calls.at(-1) === 'mark';
  assert.deepEqual(
    await read(
      world,
      frameOf(cache, () => cache.get('user:1')),
    ),
    [1],
  );
  assert.deepEqual(await cached(world, cache), [false, false]);
});

test('a delete is retried until it has also reached the values that were built from its key', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache({ invalidationDeadline: '1m' })];
  await read(
    world,
    frameOf(cache, () => cache.getOrLoad('user:1', () => 1)),
  );
  other.on('cacheError', () => {});
  world.failure = new ClientError('CONNECTION_LOST', 'The connection is lost.');
  world.isDown = () => world.calls.at(-1) === 'invalidateTag';
  const deleted = watch(other.delete('user:1'));
  await world.pass(500);
  assert.equal(deleted.done, false);
  world.failure = undefined;
  await world.pass(5_000);
  assert.deepEqual([deleted.done, await cached(world, cache)], [true, [false, false]]);
});

testRule(
  ['ignoresMarks', 'dropsTagsThatDoNotFit', 'tagsSpareGroups'],
  'a value that is built from thousands of keys with tags keeps its ttl, and each of them still reaches it',
  async () => {
    const ids = Array.from({ length: 2_000 }, (_, id) => id);
    for (const change of ['delete', 'deleteByTag', 'expireByTag'] as const) {
      const world = new CacheWorld();
      const cache = world.cache({ ttl: '1h', jitter: 0 });
      const users = () =>
        cache.part('user:').getOrLoadMany(ids, (missing, context) => {
          for (const id of missing) context.for(id).tags = [`team:${id}`];
          return new Map(missing.map((id) => [id, id]));
        });
      await read(world, frameOf(cache, users), 3_500_000);
      await read(world, Promise.all([cache.delete('order:1'), cache.deleteByTag('order:1')]));
      assert.deepEqual(await cached(world, cache), [true, true], change);
      await read(world, cache[change](change === 'delete' ? 'user:1234' : 'team:1234'));
      assert.deepEqual(await cached(world, cache), [false, false], change);
    }
  },
);

test('a key that is too long for a tag, or that contains braces, reaches its dependents too', async () => {
  for (const key of ['k'.repeat(900), '{a}:b', 'a}', '{}']) {
    const world = new CacheWorld();
    const cache = world.cache();
    await read(
      world,
      frameOf(cache, () => cache.getOrLoad(key, () => 1)),
    );
    assert.deepEqual(await cached(world, cache), [true, true], key);
    await read(world, cache.delete(key));
    assert.deepEqual(await cached(world, cache), [false, false], key);
  }
});

/** Runs one task at a time. Like many real queues, it starts each task in the async context of the previous one. */
function createQueue(): (task: () => Promise<unknown>) => Promise<unknown> {
  const waiting: (() => void)[] = [];
  let isBusy = false;
  return (task) =>
    new Promise((resolve) => {
      const start = () => {
        isBusy = true;
        void task().then((result) => {
          isBusy = false;
          resolve(result);
          waiting.shift()?.();
        });
      };
      if (isBusy) waiting.push(start);
      else start();
    });
}

testRule(
  ['ignoresLostContext'],
  'a read that loses its context in a shared queue still reaches its value',
  async () => {
    for (const isBound of [true, false])
      for (const change of ['delete', 'deleteByTag'] as const) {
        const world = new CacheWorld();
        const cache = world.cache();
        const enqueue = createQueue();
        const user = (id: number) => () =>
          cache.getOrLoad(`user:${id}`, () => world.after(10, () => id), { tags: [`user:${id}`] });
        const post = (id: number) =>
          cache.getOrLoad(`post:${id}`, () => enqueue(isBound ? AsyncResource.bind(user(id)) : user(id)));
        await read(world, Promise.all([1, 2, 3].map(post)));
        await read(world, cache[change]('user:3'));
        assert.deepEqual(await read(world, cache.getMany(['post:1', 'post:2', 'post:3'])), [1, 2, undefined]);
      }
  },
);
