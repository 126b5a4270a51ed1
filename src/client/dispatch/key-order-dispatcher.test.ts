/** Tests the order of calls for one key. test/model checks this on real servers, where commands can be reordered. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, read, settle, watch } from '../cache-world.testkit.js';

const ANSWER_MS = 10;

function slowWorld(): CacheWorld {
  const world = new CacheWorld();
  world.answerMs = ANSWER_MS;
  return world;
}

const sent = (world: CacheWorld): string[] =>
  world.calls.filter((call) => ['put', 'remove', 'read', 'increment', 'markStale'].includes(call));

test('only one write per key is in flight, and other keys do not wait for it', async () => {
  const world = slowWorld();
  const cache = world.cache();
  const calls = [cache.set('k', 1), cache.delete('k'), cache.get('k'), cache.set('other', 2)];
  await settle();
  assert.deepEqual(sent(world), ['put', 'put']);
  assert.deepEqual(await read(world, Promise.all(calls)), [undefined, true, undefined, undefined]);
  assert.deepEqual(sent(world), ['put', 'put', 'remove', 'read']);
});

test('a burst of writes to one key takes only a few round trips, and each call gets its own result', async () => {
  const world = slowWorld();
  const cache = world.cache();
  const deletes: Promise<boolean>[] = [];
  for (let i = 0; i < 500; i++) {
    void cache.set('k', i);
    deletes.push(cache.delete('k'), cache.delete('k'));
  }
  await read(world, cache.set('k', 'last'), 5 * ANSWER_MS);
  assert.deepEqual(sent(world), ['put', 'remove', 'put', 'remove', 'put']);
  assert.deepEqual(
    await Promise.all(deletes),
    Array.from(deletes, (_, i) => i % 2 === 0),
  );
  assert.equal(await read(world, cache.get('k')), 'last');
});

test('a delete or expire behind a waiting set is true only if the server accepts the value', async () => {
  const oversized = 'x'.repeat(17 * 2 ** 20);
  for (const method of ['delete', 'expire'] as const) {
    for (const values of [[oversized], [oversized, 'small'], ['small', oversized, 'small']]) {
      const world = slowWorld();
      const cache = world.cache();
      cache.on('cacheError', () => {});
      void cache.delete('k');
      const results = values.map((value) => {
        void cache.set('k', value);
        return cache[method]('k');
      });
      void cache.set('k', 'last');
      const expected = values.map((value) => value !== oversized);
      assert.deepEqual(await read(world, Promise.all(results)), expected, method);
      assert.equal(await read(world, cache.get('k')), 'last');
    }
  }
});

test('in a burst of sets that a full server refuses, every delete and expire is false', async () => {
  const world = slowWorld();
  const cache = world.cache();
  cache.on('cacheError', () => {});
  world.memory.leases.put = () => 'too large';
  const results = Array.from({ length: 100 }, (_, i) => {
    void cache.set('k', i);
    return i % 3 === 0 ? cache.delete('k') : cache.expire('k');
  });
  await world.pass(10 * ANSWER_MS);
  assert.deepEqual(new Set(await Promise.all(results)), new Set([false]));
});

test('the delete of another process makes only one of several merged deletes false', async () => {
  const world = slowWorld();
  const [cache, other] = [world.cache(), world.cache()];
  void cache.set('k', 0);
  const deletes = [1, 2].map((value) => {
    void cache.set('k', value);
    return cache.delete('k');
  });
  await world.pass(1.5 * ANSWER_MS);
  void other.delete('k');
  assert.deepEqual(await read(world, Promise.all(deletes)), [true, false]);
});

test('a burst of large values and deletes is merged too', async () => {
  const world = slowWorld();
  const cache = world.cache();
  const deletes = Array.from({ length: 100 }, (_, i) => {
    void cache.set('k', 'x'.repeat(20_000 + i));
    return cache.delete('k');
  });
  await world.pass(10 * ANSWER_MS);
  assert.deepEqual(new Set(await Promise.all(deletes)), new Set([true]));
});

test('merging does not change the result of any call, or the final state of the key', async () => {
  const calls = {
    set: (cache: Cache, i: number) => cache.set('k', 'x'.repeat(1 + ((i * 7) % 11))),
    delete: (cache: Cache) => cache.delete('k'),
    expire: (cache: Cache) => cache.expire('k'),
  };
  const sequences = fc.array(fc.constantFrom('set', 'set', 'delete', 'expire'), {
    maxLength: 30,
    size: 'max',
  });
  const property = fc.asyncProperty(sequences, async (kinds) => {
    const world = slowWorld();
    const [merging, awaiting] = [world.cache(), new CacheWorld().cache()];
    const results = kinds.map((kind, i) => calls[kind](merging, i));
    const expected: unknown[] = [];
    for (const [i, kind] of kinds.entries()) expected.push(await calls[kind](awaiting, i));
    await world.pass(10 * ANSWER_MS);
    assert.deepEqual(await Promise.all(results), expected);
    world.answerMs = 0;
    const [merged, awaited] = [await merging.peek('k'), await awaiting.peek('k')];
    assert.deepEqual([merged?.value, merged?.state], [awaited?.value, awaited?.state]);
  });
  await fc.assert(property, { numRuns: 200 });
});

test('increments that are queued behind one in flight share a command, and resolve in order', async () => {
  const world = slowWorld();
  const cache = world.cache();
  const sums = Promise.all([1, 2, 3, 4].map((by) => cache.increment('k', by)));
  assert.deepEqual(await read(world, sums), [1, 3, 6, 10]);
  assert.deepEqual(sent(world), ['increment', 'increment']);
});

test('when a write times out, the writes that are queued behind it fail without being sent', async () => {
  const world = slowWorld();
  const cache = world.cache();
  world.failure = new ClientError('DEADLINE', 'no answer', { mayHaveRun: true });
  void cache.expire('k');
  const counted = watch(cache.increment('k'));
  await world.pass(ANSWER_MS);
  const { code, cause, mayHaveRun } = counted.error as ClientError;
  assert.deepEqual([code, cause, mayHaveRun], ['DEADLINE', world.failure, false]);
  assert.deepEqual(sent(world), ['markStale']);
});

test('an increment that is queued behind a timed-out increment is still sent', async () => {
  const world = slowWorld();
  const cache = world.cache();
  world.failure = new ClientError('DEADLINE', 'no answer');
  const [first, second] = [watch(cache.increment('k')), cache.increment('k', 5)];
  world.failure = undefined;
  assert.equal(await read(world, second), 5);
  assert.ok(first.error instanceof ClientError);
});

test('a read between queued writes sees only the earlier writes', async () => {
  const world = slowWorld();
  const cache = world.cache();
  const reads: Promise<unknown>[] = [];
  for (const [key, write] of [
    ['set', (n: number) => cache.set('set', n)],
    ['counter', () => cache.increment('counter')],
  ] as const) {
    void [write(1), write(2)];
    reads.push(cache.get(key));
    void [write(3), cache.delete(key)];
  }
  assert.deepEqual(await read(world, Promise.all(reads)), [2, 2]);
});

test('a delete waits for only a few round trips, however often its key is written', async () => {
  const patterns = {
    writeThrough: (cache: Cache) => cache.writeThrough('k', () => 1),
    'set and expire': (cache: Cache) => Promise.all([cache.set('k', 1), cache.expire('k')]),
    'set and delete': (cache: Cache) => Promise.all([cache.set('k', 1), cache.delete('k')]),
    'set, expire, set and delete': (cache: Cache) =>
      Promise.all([cache.set('k', 1), cache.expire('k'), cache.set('k', 2), cache.delete('k')]),
    // A server allows only 64 overlapping write-throughs of a key.
    'set, delete and writeThrough': (cache: Cache, i: number) =>
      Promise.all([cache.set('k', 1), cache.delete('k'), i % 2 === 0 && cache.writeThrough('k', () => 1)]),
    'delete and expire': (cache: Cache) => Promise.all([cache.delete('k'), cache.expire('k')]),
    'delete and increment': (cache: Cache) =>
      Promise.all([cache.delete('k'), cache.increment('k', 2).then((sum) => assert.equal(sum, 2))]),
    'set and get': (cache: Cache) => Promise.all([cache.set('k', 1), cache.get('k')]),
  };
  for (const [name, write] of Object.entries(patterns)) {
    const world = slowWorld();
    const cache = world.cache();
    for (let i = 0; i < 300; i++) {
      void write(cache, i);
      await world.pass(1);
    }
    const deleted = watch(cache.delete('k'));
    await world.pass(10 * ANSWER_MS);
    assert.deepEqual([deleted.done, cache.stats().cacheErrors], [true, 0], name);
  }
});

test('the number of queued writes that cannot be merged is limited', async () => {
  const world = slowWorld();
  const cache = world.cache();
  const counts = Array.from({ length: 100 }, () => {
    void cache.set('k', 0);
    return cache.increment('k').catch(({ code }) => code);
  });
  await world.pass(130 * ANSWER_MS);
  const results = await Promise.all(counts);
  assert.deepEqual([results[0], results[63], results[64], results[99]], [1, 1, 'OVERLOADED', 'OVERLOADED']);
});

test('settled and close wait for a deleteByTag that waits for an earlier write', async () => {
  for (const method of ['settled', 'close'] as const) {
    const world = slowWorld();
    const cache = world.cache({ tags: ['t'] });
    void cache.set('k', 1);
    const deleted = watch(cache.deleteByTag('t'));
    const wasDone = cache[method]().then(() => settle().then(() => deleted.done));
    assert.deepEqual([await read(world, wasDone), deleted.error], [true, undefined], method);
  }
});

test('a queued write clones the bytes from the serializer, which may reuse its buffer', async () => {
  const world = slowWorld();
  const reused = Buffer.alloc(1);
  const serializer = {
    name: 'reusing',
    reads: 'bytes',
    encode: (value: unknown) => reused.fill(value as string),
    decode: (bytes: string | Uint8Array) => Buffer.from(bytes).toString(),
  } as const;
  const cache = world.cache({ serializer });
  void [cache.delete('a'), cache.set('a', 'A'), cache.set('b', 'B')];
  assert.deepEqual(await read(world, cache.getMany(['a', 'b'])), ['A', 'B']);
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

test('deleteByTag and deleteByPrefix also apply to earlier writes that are still queued', async () => {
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

test('deleteByTag does not overtake an increment with that tag that was combined with one without it', async () => {
  for (const combineWithin of [0, 500]) {
    const world = slowWorld();
    const cache = world.cache();
    await read(world, cache.increment('k', 5, { tags: ['t'] }));
    const calls = [[], [], ['t']].map((tags) => cache.increment('k', 1, { tags, combineWithin }));
    await read(world, cache.deleteByTag('t'));
    assert.deepEqual(await read(world, Promise.all(calls)), [6, 7, 8]);
    assert.equal(await read(world, cache.get('k')), undefined);
  }
});
