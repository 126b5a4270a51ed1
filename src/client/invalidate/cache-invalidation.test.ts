import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError, InvalidationPending, ReplyFailure } from '../../engines/errors/errors.js';
import { CacheWorld, Database, read, settle, watch } from '../cache-world.testkit.js';

for (const invalidate of ['delete', 'expire', 'set', 'writeThrough'] as const) {
  test(`a load that began before ${invalidate} is never served after it, in any process`, async () => {
    const world = new CacheWorld();
    const database = new Database(world, 100);
    const [a, b] = [world.cache(), world.cache()];
    const first = watch(a.getOrLoad('k', database.load));
    await world.pass(50);
    database.value = 2;
    const done = watch<unknown>(
      {
        delete: () => b.delete('k'),
        expire: () => b.expire('k'),
        set: () => b.set('k', 2),
        writeThrough: () => b.writeThrough('k', () => 2),
      }[invalidate](),
    );
    await settle();
    assert.ok(done.done && done.error === undefined, `${invalidate} is acknowledged`);
    const late = [watch(a.getOrLoad('k', database.load)), watch(b.getOrLoad('k', database.load))];
    await world.pass(500);
    assert.ok(first.done, 'the first caller arrived earlier, so it may receive either value');
    assert.deepEqual(
      late.map((one) => one.value),
      [2, 2],
    );
    assert.equal(await read(world, a.getOrLoad('k', database.load)), 2);
    assert.equal(await read(world, b.get('k')), 2);
  });
}

test('an unacknowledged delete is retried, and reads of the key bypass the cache in the meantime', async () => {
  const world = new CacheWorld();
  const database = new Database(world, 10);
  const cache = world.cache();
  await read(world, cache.getOrLoad('k', database.load));
  database.value = 2;
  world.failure = new ClientError('DEADLINE', 'no answer');
  const done = watch(cache.delete('k'));
  await world.pass(4_000);
  assert.equal(done.done, false);
  world.failure = undefined;
  assert.equal(await read(world, cache.getOrLoad('k', database.load), 11), 2, 'the stale value is bypassed');
  await world.pass(900);
  assert.equal(done.value, true, 'the retry succeeded before the deadline');
  world.failure = new ClientError('DEADLINE', 'no answer');
  const late = watch(cache.delete('k'));
  const pending: string[] = [];
  cache.on('invalidationPending', ({ key }) => pending.push(key));
  await world.pass(5_001);
  assert.ok(late.error instanceof InvalidationPending && late.error.retryable && late.error.key === 'k');
  assert.deepEqual(pending, ['k']);
  assert.equal(cache.stats().pendingInvalidations, 1);
  world.failure = undefined;
  await world.pass(6_000);
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('invalidationDeadline is measured from the call, even if the node is slow to fail', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ invalidationDeadline: '2s' });
  world.failure = new ClientError('DEADLINE', 'no answer');
  world.answerMs = 900;
  const done = watch(cache.delete('k'));
  await world.pass(1_999);
  assert.equal(done.done, false);
  await world.pass(1);
  assert.ok(done.error instanceof InvalidationPending);
});

test('a cache without a prefix bypasses the keys that overflowed its retry queue until the longest TTL has passed', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const database = new Database(world, 10);
  const load = () => cache.getOrLoad('user:1', database.load, { ttl: '10m', jitter: 0, earlyRefresh: false });
  assert.equal(await read(world, load()), 1);
  world.failure = new ClientError('DEADLINE', 'no answer');
  database.value = 2;
  // The second key does not fit into the retry queue, so the queue stores their common prefix instead.
  const large = ['a', 'b'].map((letter) => `user:${letter.repeat(13_000_000)}`);
  const deletes = [...large, 'user:1'].map((key) => watch(cache.delete(key)));
  await world.pass(6_000);
  assert.ok(deletes.every(({ error }) => error instanceof InvalidationPending));
  assert.equal(cache.stats().pendingInvalidations, 1);
  world.failure = undefined;
  await world.pass(9 * 60_000);
  assert.equal(await read(world, load()), 2, 'the stale value on the node is still bypassed');
  await world.pass(60_000);
  assert.equal(await read(world, load()), 2);
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('when close gives up, it rejects the callers that are still waiting', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  world.failure = new ClientError('DEADLINE', 'no answer');
  void cache.delete('earlier');
  void cache.close();
  await world.pass(1_000);
  // A standalone node counts as down after `invalidationDeadline`, unless it has acknowledged something since.
  world.isDown = (key) => key !== 'other';
  await cache.delete('other');
  const done = watch(cache.delete('k'));
  await world.pass(4_010);
  assert.ok(done.error instanceof ClientError && done.error.code === 'CLOSED');
  assert.match(done.error.message, /closed before the server acknowledged/);
});

test('writeThrough caches its value immediately, and overlapping calls leave no stale value', async () => {
  const world = new CacheWorld();
  const database = new Database(world, 10);
  const [a, b] = [world.cache(), world.cache()];
  assert.equal(
    await read(
      world,
      a.writeThrough('k', () => world.after(50, () => 5)),
    ),
    5,
  );
  assert.equal(await read(world, b.getOrLoad('k', database.load)), 5);
  assert.equal(database.queries, 0);
  const one = watch(a.writeThrough('k', () => world.after(100, () => 6)));
  await world.pass(10);
  const two = watch(b.writeThrough('k', () => world.after(50, () => 7)));
  await world.pass(200);
  assert.equal(one.value, 6);
  assert.equal(two.value, 7);
  assert.equal(await read(world, a.get('k')), undefined, 'it is unknown which write won in the database');
  await assert.rejects(
    read(
      world,
      a.writeThrough('k', () => Promise.reject(new Error('constraint'))),
    ),
    /constraint/,
  );
  assert.equal(
    await read(world, b.getOrLoad('k', database.load)),
    1,
    'the failed write does not block loads',
  );
});

test('a frozen value in the near cache is shared, and is removed when any process changes the key', async () => {
  const world = new CacheWorld();
  const near = { maxBytes: '1mb', ttl: '1m', copy: false } as const;
  const [a, b] = [world.cache({ near }), world.cache()];
  const first = (await read(
    world,
    a.getOrLoad('k', () => ({ deep: [1] })),
  )) as { deep: number[] };
  const again = await read(
    world,
    a.getOrLoad('k', () => 0),
    1,
  );
  assert.equal(
    again,
    await read(
      world,
      a.getOrLoad('k', () => 0),
      1,
    ),
    'all readers share one object',
  );
  assert.throws(() => first.deep.push(2), TypeError);
  assert.ok(a.stats().nearHits >= 2);
  await read(world, b.delete('k'), 1);
  assert.equal(
    await read(
      world,
      a.getOrLoad('k', () => 3),
    ),
    3,
  );
  await read(world, b.set('k', 4), 1);
  assert.equal(
    await read(
      world,
      a.getOrLoad('k', () => 0),
    ),
    4,
  );
  await read(world, a.delete('k'), 1);
  assert.equal(await read(world, a.get('k')), undefined);
});

test('the near-cache TTL is measured from when the request was sent, however late the reply arrives', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb', ttl: '1s' }, deadline: '10s', earlyRefresh: false });
  const load = () => 1;
  await read(world, world.cache().getOrLoad('k', load));
  world.answerMs = 900;
  assert.equal(await read(world, cache.getOrLoad('k', load), 901), 1);
  assert.equal(await read(world, cache.getOrLoad('k', load), 1), 1);
  assert.equal(cache.stats().nearHits, 1);
  await world.pass(100);
  assert.equal(await read(world, cache.getOrLoad('k', load), 901), 1);
  assert.equal(cache.stats().nearHits, 1);
  await world.pass(1_000);
  world.answerMs = 1_001;
  assert.equal(await read(world, cache.getOrLoad('k', load), 1_002), 1);
  assert.equal(cache.stats().near?.entries, 0, 'the value had already expired when it arrived');
});

test('clear removes all keys of the cache, and loads in flight are not stored', async () => {
  const world = new CacheWorld();
  const [a, other] = [world.cache({ prefix: 'a:' }), world.cache({ prefix: 'b:' })];
  const database = new Database(world, 100);
  await read(world, a.set('x', 1));
  await read(world, other.set('x', 1));
  const late = watch(a.getOrLoad('y', database.load));
  await world.pass(10);
  assert.equal(await read(world, a.clear(), 1), 1);
  await world.pass(500);
  assert.equal(late.value, 1);
  assert.equal(await read(world, a.get('y')), undefined);
  assert.equal(await read(world, a.get('x')), undefined);
  assert.equal(await read(world, other.get('x')), 1);
});

test('an invalidation that fails with WRONGTYPE is not retried', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  world.failure = new ReplyFailure(
    'EVAL',
    'WRONGTYPE Operation against a key holding the wrong kind of value',
    'WRONGTYPE',
  );
  await assert.rejects(cache.expire('list'), { replyCode: 'WRONGTYPE' });
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('delete ignores a second argument that is not an options object, as a callback might pass', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  for (const passed of ['k', 7, { id: 7 }, null]) {
    await read(world, cache.set('k', 1));
    await read(world, cache.delete('k', passed as never));
    assert.equal(await read(world, cache.get('k')), undefined);
  }
});
