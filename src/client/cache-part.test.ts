import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../engines/errors/errors.js';
import { CacheWorld, Database, read, watch } from './cache-world.testkit.js';

const near = { maxBytes: '1mb', ttl: '1m' } as const;

test('a part shares its keys with its parent, and its loaders receive keys without the prefix', async () => {
  const world = new CacheWorld();
  const shop = world.cache({ prefix: 'shop:' });
  const users = shop.part('user:');
  const admins = users.part('admin:');
  const seen: string[] = [];
  const load = (value: number) => (ctx: { key: string }) => {
    seen.push(ctx.key);
    return value;
  };
  assert.equal(await read(world, users.getOrLoad('7', load(7))), 7);
  assert.equal(await read(world, shop.getOrLoad('user:7', load(8))), 7);
  assert.equal(await read(world, admins.getOrLoad('1', load(1))), 1);
  assert.deepEqual(await read(world, shop.getMany(['user:7', 'user:admin:1', '7'])), [7, 1, undefined]);
  assert.deepEqual(seen, ['7', '1']);
  const { name, key } = await admins.explain('1');
  assert.deepEqual([name, key], ['shop:user:admin:1', 'user:admin:1']);
});

test('a part has its own defaults, and inherits the other options from its parent', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '1m', staleIfError: '1h', jitter: 0, groups: { slow: { cap: 1 } } });
  const part = cache.part('report:', { ttl: '10s', group: 'slow' });
  const database = new Database(world);
  const reads = ['1', '2'].map((id) => watch(part.getOrLoad(id, database.load)));
  await world.pass(200);
  assert.ok(reads.every(({ value }) => value === 1));
  assert.equal(database.mostRunning, 1);
  await world.pass(10_000);
  assert.equal((await part.peek('1'))?.state, 'stale');
  database.failure = new Error('down');
  assert.equal(
    await read(world, part.getOrLoad('1', database.load)),
    1,
    'staleIfError is inherited from the parent',
  );
  assert.throws(
    () => cache.part('report:', { group: 'other' }),
    /no such loader group\. Define it in the groups option/,
  );
});

test('callers of a part and of its parent share loads and deletes', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near });
  const part = cache.part('user:');
  const database = new Database(world);
  const reads = [part.getOrLoad('7', database.load), cache.getOrLoad('user:7', database.load)].map(watch);
  await world.pass(100);
  assert.deepEqual(
    reads.map(({ value }) => value),
    [1, 1],
  );
  assert.equal(database.queries, 1);
  database.value = 2;
  await cache.delete('user:7');
  assert.equal(await read(world, part.getOrLoad('7', database.load)), 2);
  database.value = 3;
  await part.delete('7');
  assert.equal(await read(world, cache.getOrLoad('user:7', database.load)), 3);
  assert.equal(cache.stats().loads, part.stats().loads);
});

test('while a delete through a part is pending, the parent also bypasses the cache for that key', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near });
  const part = cache.part('user:');
  await read(world, part.set('7', 'old'));
  const pending: string[] = [];
  cache.on('invalidationPending', ({ key }) => pending.push(key));
  world.failure = new ClientError('DEADLINE', 'no answer');
  await assert.rejects(read(world, part.delete('7'), 10_000), { code: 'INVALIDATION_PENDING' });
  assert.deepEqual(pending, ['user:7']);
  assert.equal(await read(world, cache.get('user:7'), 0), undefined);
  assert.equal(
    await read(
      world,
      cache.getOrLoad('user:7', () => 'new'),
    ),
    'new',
  );
  world.failure = undefined;
  await world.pass(2_000);
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('deleteByPrefix and the clear method of a part delete only the keys with their prefix', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache({ prefix: 'a:', near }), world.cache({ prefix: 'b:' })];
  const part = cache.part('user:');
  const keys = ['user:1', 'user:2', 'user', 'shop:1', 'shop:2'];
  const left = async (): Promise<readonly string[]> => {
    const values = await cache.getMany(keys);
    return keys.filter((_, at) => values[at] !== undefined);
  };
  for (const key of keys) await read(world, cache.set(key, 1));
  await read(world, other.set('user:1', 1));
  assert.equal(await read(world, part.deleteByPrefix('2')), 1);
  assert.deepEqual(await left(), ['user:1', 'user', 'shop:1', 'shop:2']);
  assert.equal(await read(world, part.clear()), 1);
  assert.deepEqual(await left(), ['user', 'shop:1', 'shop:2']);
  assert.equal(await read(world, cache.deleteByPrefix('shop:')), 2);
  assert.deepEqual(await left(), ['user']);
  assert.equal(await other.get('user:1'), 1);
});

test('a load that began before deleteByPrefix is not stored', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const database = new Database(world);
  const loading = watch(cache.getOrLoad('user:7', database.load));
  await world.pass(10);
  await cache.deleteByPrefix('user:');
  await world.pass(100);
  assert.equal(loading.value, 1);
  assert.equal(await cache.get('user:7'), undefined);
});

test('part and deleteByPrefix reject an empty or invalid prefix', async () => {
  const cache = new CacheWorld().cache();
  for (const prefix of ['', undefined, 7, '\ud800'] as string[]) {
    assert.throws(() => cache.part(prefix), { code: 'ARGUMENT' });
    await assert.rejects(cache.deleteByPrefix(prefix), { code: 'ARGUMENT' });
  }
  await assert.rejects(cache.deleteByPrefix(''), /The prefix must be .* is ""\. .*call `clear`/);
});

test('closing a part waits for its work, and leaves both the part and its parent usable', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const part = cache.part('user:');
  const database = new Database(world);
  watch(part.getOrLoad('7', database.load));
  await world.pass(10);
  const closed = watch(part.close());
  await world.pass(10);
  assert.equal(closed.done, false);
  await world.pass(100);
  assert.ok(closed.done);
  assert.equal(await cache.get('user:7'), 1);
  assert.equal(await part.get('7'), 1);
});

test('a number is the same key as its digits, in every method', async () => {
  const cache = new CacheWorld().cache();
  const part = cache.part<number>('n:');
  await part.set(1, 1);
  await part.setMany(new Map([[2, 2]]));
  await part.getOrLoad(3, (ctx) => Number(ctx.key));
  await part.writeThrough(4, () => 4);
  await part.increment(5, 5);
  await (await part.getOrTicket(-6)).ticket?.set(6);
  await part.set(-0, 7);
  const keys = ['n:1', 'n:2', 'n:3', 'n:4', 'n:5', 'n:-6', 'n:0'];
  assert.deepEqual(await cache.getMany(keys), [1, 2, 3, 4, 5, 6, 7]);
  assert.deepEqual(
    [await part.delete(1), await part.expire(2), await part.deleteMany([3, '3', 4])],
    [true, true, 2],
  );
  assert.deepEqual(await part.getMany([1, 2, 3, 4, 5]), [undefined, undefined, undefined, undefined, 5]);
  await assert.rejects(part.get(Number('seven')), {
    message:
      'The key must be a string or a safe integer, but is NaN. Check how the key is computed, or pass it as a string.',
  });
});

test('a batch loader receives numbers as numbers, and may return its keys in either form', async () => {
  const part = new CacheWorld().cache().part<string>('n:');
  const values = await part.getOrLoadMany([1, 2, '3'], (ids) => {
    assert.deepEqual(ids, [1, 2, '3']);
    return new Map<string | number, string>([
      [1, 'a'],
      ['2', 'b'],
      [3, 'c'],
    ]);
  });
  assert.deepEqual(values, ['a', 'b', 'c']);
  await assert.rejects(
    part.getOrLoadMany([1, Number.NaN, 4], (ids) => ({ 4: ids.join() })),
    {
      code: 'KEYS_FAILED',
      values: ['a', undefined, '4'],
    },
  );
});
