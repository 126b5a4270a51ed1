/**
 * Tests edge cases: values that cannot be decoded, loads without a load lease, pending invalidations and failed writes.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError, InvalidationPending } from '../engines/errors/errors.js';
import { CacheWorld, Database, read, settle, watch } from './cache-world.testkit.js';

const noAnswer = new ClientError('DEADLINE', 'no answer');
const quiet = { jitter: 0, earlyRefresh: false } as const;
const near = { maxBytes: '1mb', ttl: '1m' } as const;

/** A serializer for plain strings, such as a program in another language would store with SET. */
const plain = { name: 'plain', reads: 'text', encode: String, decode: String } as const;

test('no reader waits forever if a serializer cannot decode its own output', async () => {
  const world = new CacheWorld();
  const decode = (): never => {
    throw new Error('unreadable');
  };
  const cache = world.cache({ near: { ...near, copy: true }, serializer: { ...plain, decode } });
  const first = watch(cache.getOrLoad('k', () => world.after(10, () => 'v')));
  await settle();
  const joined = watch(cache.getOrLoad('k', () => 'v'));
  await world.pass(100);
  assert.match(String(first.error), /unreadable/);
  assert.ok(joined.done);
  const next = watch(cache.getOrLoad('k', () => 'v'));
  await world.pass(100);
  assert.ok(next.done);
});

test('a caller that joins a load without a load lease reads again, because the key may have been deleted', async () => {
  const world = new CacheWorld();
  const slow = new Database(world, 60_000);
  const own = new Database(world, 1_000);
  const [holder, waiter, writer] = [
    world.cache({ hardTimeout: '1h' }),
    world.cache({ waitTimeout: '2s' }),
    world.cache(),
  ];
  watch(holder.getOrLoad('k', slow.load));
  await world.pass(10);
  const patient = [watch(waiter.getOrLoad('k', own.load))];
  await world.pass(1_000);
  patient.push(watch(waiter.getOrLoad('k', own.load)));
  await world.pass(1_500);
  assert.equal(own.running, 1, 'the waiting process runs its own loader after waitTimeout');
  own.value = 2;
  await read(world, writer.delete('k'), 1);
  const late = watch(waiter.getOrLoad('k', own.load));
  await world.pass(600);
  assert.deepEqual(
    patient.map((one) => one.value),
    [1, 1],
    'callers that arrived before the loader started receive its value',
  );
  await world.pass(5_000);
  assert.equal(late.value, 2);
});

test('a serializer that returns neither a string nor bytes causes a VALUE error that says so', async () => {
  const world = new CacheWorld();
  for (const written of [Promise.resolve('{}'), undefined, 5] as unknown[]) {
    const cache = world.cache({ serializer: { ...plain, encode: () => written as string } });
    const loaded = read(
      world,
      cache.getOrLoad('k', () => 1),
    );
    await assert.rejects(loaded, { code: 'VALUE', message: /must return a string or a Uint8Array/ });
  }
});

test('values that are loaded while bypassing the cache still pass through the serializer', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  world.failure = noAnswer;
  const load = () => ({ at: new Date(0), link: new URL('http://a.b/') });
  assert.deepEqual(await read(world, cache.getOrLoad('k', load)), { at: new Date(0), link: 'http://a.b/' });
  await assert.rejects(
    read(
      world,
      cache.getOrLoad('k', () => Symbol()),
    ),
    (error) => error instanceof ClientError && error.code === 'VALUE',
  );
});

test('an expired value is not served when its load is shed', async () => {
  const world = new CacheWorld();
  const groups = { default: { cap: 1, maxQueued: 0 } };
  const cache = world.cache({ ...quiet, groups });
  await read(world, cache.set('k', 1));
  await read(world, cache.expire('k'));
  watch(cache.getOrLoad('other', () => world.after(1_000, () => 0)));
  await settle();
  await assert.rejects(
    read(
      world,
      cache.getOrLoad('k', () => 2),
      1,
    ),
    (error) => error instanceof ClientError && error.code === 'LOAD_SHED',
  );
});

test('a value is not served after expire, even within the same millisecond', async () => {
  const world = new CacheWorld();
  const cache = world.cache(quiet);
  await read(world, cache.set('k', 1));
  const expired = watch(cache.expire('k'));
  await settle();
  assert.equal(expired.value, true);
  const seen = [watch(cache.get('k')), watch(cache.getOrLoad('k', () => 2))];
  await settle();
  assert.deepEqual(
    seen.map((one) => one.value),
    [undefined, 2],
  );
  watch(cache.expire('k'));
  const failed = watch(cache.getOrLoad('k', () => Promise.reject(new Error('down'))));
  await settle();
  assert.match(String(failed.error), /down/);
});

test('softTimeout also limits the wait for a load in another process', async () => {
  const world = new CacheWorld();
  const behavior = { ...quiet, ttl: '10s', staleIfError: '1m', softTimeout: '200ms' } as const;
  const [a, b] = [world.cache(behavior), world.cache(behavior)];
  await read(world, a.set('k', 1));
  await world.pass(11_000);
  const slow = new Database(world, 3_000);
  const both = [watch(a.getOrLoad('k', slow.load)), watch(b.getOrLoad('k', slow.load))];
  await world.pass(250);
  assert.deepEqual(
    both.map((one) => one.value),
    [1, 1],
  );
});

test('while a delete is pending, all callers bypass the cache for that key, including those that were already waiting', async () => {
  const world = new CacheWorld();
  const database = new Database(world, 40);
  const [cache, holder] = [world.cache({ near }), world.cache()];
  watch(holder.getOrLoad('k', database.load));
  await world.pass(10);
  const waiting = [watch(cache.getOrLoad('k', database.load))];
  await world.pass(5);
  waiting.push(watch(cache.getOrLoad('k', database.load)));
  database.value = 2;
  world.failure = noAnswer;
  const pending = watch(cache.delete('k'));
  await settle();
  world.failure = undefined;
  await world.pass(30);
  assert.equal(pending.done, false);
  assert.equal(await read(world, holder.get('k'), 0), 1, 'the node still has the stale value');
  await world.pass(2_000);
  assert.equal(pending.value, true);
  assert.deepEqual(
    waiting.map((one) => one.value),
    [2, 2],
  );
});

test('a delete is retried until it is acknowledged, however long that takes', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  await read(world, other.set('k', 1, { ttl: '1d' }));
  world.failure = noAnswer;
  const pending = watch(cache.delete('k'));
  await world.pass(600_000);
  assert.ok(pending.error instanceof InvalidationPending);
  world.failure = undefined;
  await world.pass(5_000);
  assert.equal(await read(world, other.get('k'), 1), undefined);
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('an invalidation that cannot be retried is rejected immediately with the original error', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const tooLong = watch(cache.delete('k'.repeat(100_000)));
  await settle();
  assert.ok(tooLong.error instanceof ClientError && tooLong.error.code === 'TOO_LARGE');
  assert.equal(cache.stats().pendingInvalidations, 0);
  await cache.close();
  const closed = watch(cache.delete('k'));
  await settle();
  assert.ok(closed.error instanceof ClientError && closed.error.code === 'CLOSED');
});

test('a failed clear rejects with the cause within its deadline, and stays pending', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'a:', near });
  await read(world, cache.set('k', 1));
  await read(world, cache.get('k'));
  world.failure = noAnswer;
  const cleared = watch(cache.clear());
  await world.pass(5_001);
  assert.equal(cleared.error, noAnswer);
  assert.equal(
    cache.stats().near?.entries,
    0,
    'the near cache is emptied, since some keys may have been deleted',
  );
  world.failure = undefined;
  await world.pass(60_000);
  assert.equal(await read(world, world.cache({ prefix: 'a:' }).get('k')), undefined);
});

test('writeThrough rejects with the error of the database write, even if the invalidation fails too', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  world.failure = noAnswer;
  const written = watch(cache.writeThrough('k', () => Promise.reject(new Error('constraint'))));
  await world.pass(6_000);
  assert.match(String(written.error), /constraint/);
  assert.equal(cache.stats().pendingInvalidations, 1);
});

test('a loader may throw any value, even during a background refresh', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ...quiet, ttl: '10s', staleWhileRevalidate: '1m', errorTtl: '1s' });
  await read(world, cache.set('k', 1));
  await world.pass(11_000);
  const nothing: unknown = Object.create(null);
  const failing = () => Promise.reject(nothing);
  assert.equal(await read(world, cache.getOrLoad('k', failing), 10), 1);
  assert.equal(cache.stats().loadErrors, 1);
  assert.equal(cache.stats().cacheErrors, 0);
  const thrown = watch(cache.getOrLoad('absent', failing));
  await settle();
  assert.equal(thrown.error, nothing);
});

test('a refresh that finds no value also removes the key from the near cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '10s', jitter: 0, near });
  await read(world, cache.set('k', 1));
  await read(
    world,
    cache.getOrLoad('k', () => 1),
    1,
  );
  await world.pass(8_000);
  for (let i = 0; i < 200 && cache.stats().earlyRefreshes === 0; i++) {
    await read(
      world,
      cache.getOrLoad('k', () => undefined),
      5,
    );
  }
  assert.equal(cache.stats().earlyRefreshes, 1);
  assert.equal(await read(world, cache.get('k'), 1), undefined);
});

test('the first reader can change its value without changing the near cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near });
  const load = () => cache.getOrLoad('k', () => ({ name: 'Ada' }));
  const first = load().then((user) => Object.assign(user, { name: 'Eve' }));
  assert.deepEqual(await read(world, first), { name: 'Eve' });
  assert.deepEqual(await read(world, load()), { name: 'Ada' });
  assert.equal(cache.stats().nearHits, 1);
});

test('while the cache is unreachable, no caller receives a value that was loaded before another process deleted the key', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const database = new Database(world, 1_000);
  world.failure = new Error('no answer');
  const reads = [watch(cache.getOrLoad('k', database.load))];
  await world.pass(500);
  // Another process, which can reach the cache, writes the row and deletes the key.
  database.value = 2;
  for (let i = 0; i < 3; i++) reads.push(watch(cache.getOrLoad('k', database.load)));
  await world.pass(5_000);
  assert.deepEqual(
    reads.map(({ value }) => value),
    [1, 2, 2, 2],
  );
  assert.equal(database.queries, 2, 'the later callers share the next load');
  assert.equal(database.mostRunning, 1);
});

test('once the cache is reachable again, new callers use it, even while a load that bypassed it is still running', async () => {
  const world = new CacheWorld();
  const [a, b] = [world.cache(), world.cache()];
  const database = new Database(world, 4_000);
  world.failure = new Error('no answer');
  const first = watch(a.getOrLoad('k', database.load));
  await world.pass(100);
  world.failure = undefined;
  await read(world, b.set('k', 'stored'), 0);
  assert.equal(await read(world, a.getOrLoad('k', database.load), 0), 'stored');
  await world.pass(10_000);
  assert.equal(first.value, 1);
});

test('a serializer may encode to a string and decode from bytes, or vice versa', async () => {
  const world = new CacheWorld();
  const encoders = {
    bytes: (value: unknown) => JSON.stringify(value),
    text: (value: unknown) => Buffer.from(JSON.stringify(value)),
  };
  for (const reads of ['bytes', 'text'] as const) {
    const decode = (data: string | Uint8Array): unknown => {
      assert.equal(typeof data, reads === 'text' ? 'string' : 'object');
      return JSON.parse(typeof data === 'string' ? data : new TextDecoder().decode(data));
    };
    const serializer = { name: 'odd', reads, encode: encoders[reads], decode };
    for (const more of [{}, { near: { ...near, copy: true } }]) {
      const cache = world.cache({ serializer, prefix: `${reads}${JSON.stringify(more)}`, ...more });
      for (let i = 0; i < 2; i++)
        assert.deepEqual(
          await read(
            world,
            cache.getOrLoad('k', () => ({ a: 'ä' })),
            0,
          ),
          { a: 'ä' },
        );
    }
  }
});

test('callers that wait for a load in another process continue immediately when the cache is closed', async () => {
  const world = new CacheWorld();
  const [a, b] = [world.cache(), world.cache()];
  watch(a.getOrLoad('k', new Database(world, 3_000).load));
  const waiting = watch(b.getOrLoad('k', () => 'own'));
  await world.pass(100);
  b.close();
  await world.pass(0);
  assert.equal(waiting.value, 'own');
});
