import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError, LoadShed } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';
import { failure, many, Table, upper } from './many-keys.testkit.js';

const quiet = { jitter: 0, earlyRefresh: false } as const;
const noAnswer = new ClientError('DEADLINE', 'no answer');

test('one loader call loads all missing keys, and the values are returned in the order of the keys', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'shop:' });
  const table = new Table(world);
  table.missing.add('c');
  await cache.set('b', 'cached');
  const reading = cache.getOrLoadMany(['d', 'a', 'b', 'c', 'a'], table.load);
  assert.deepEqual(await read(world, reading), ['D', 'A', 'cached', undefined, 'A']);
  assert.deepEqual(table.queries, [['d', 'a', 'c']]);
  assert.deepEqual(await read(world, cache.getOrLoadMany(['a', 'd'], table.load)), ['A', 'D']);
  assert.equal(table.queries.length, 1);
  assert.equal(cache.stats().loads, 3);
});

test('the loader is not called for an empty list of keys', async () => {
  const world = new CacheWorld();
  const table = new Table(world);
  assert.deepEqual(await world.cache().getOrLoadMany([], table.load), []);
  assert.equal(table.queries.length, 0);
});

test('overlapping batches load each key only once, within a process and across processes', async () => {
  const world = new CacheWorld();
  const caches = [world.cache(), world.cache(), world.cache()];
  const table = new Table(world, 300);
  const keys = many(30);
  const batches = Array.from({ length: 9 }, (_, i) => [...keys.slice(i * 2), ...keys.slice(0, i)]);
  const reads: { readonly keys: readonly string[]; readonly got: ReturnType<typeof watch> }[] = [];
  for (const [i, batch] of batches.entries()) {
    reads.push({ keys: batch, got: watch((caches[i % 3] as Cache).getOrLoadMany(batch, table.load)) });
    reads.push({ keys: ['k3'], got: watch((caches[i % 3] as Cache).getOrLoad('k3', table.loadOne)) });
    if (i % 2 === 0) await world.pass(1);
  }
  await world.pass(400);
  for (const { keys, got } of reads) assert.deepEqual([got.value].flat(), upper(keys));
  assert.deepEqual(table.queries.flat().sort(), [...keys].sort());
});

test('batches that wait for each other do not deadlock, because each loads the keys that it holds load leases for', async () => {
  const world = new CacheWorld();
  const [a, b] = [world.cache({ waitTimeout: '1h' }), world.cache({ waitTimeout: '1h' })];
  const table = new Table(world);
  const single = watch(a.getOrLoad('x', table.loadOne));
  const reads = [
    watch(a.getOrLoadMany(['a', 'b'], table.load)),
    watch(b.getOrLoadMany(['c', 'd'], table.load)),
    watch(a.getOrLoadMany(['a', 'x', 'c', 'e'], table.load)),
    watch(b.getOrLoadMany(['e', 'a', 'f', 'c'], table.load)),
  ];
  await world.pass(60);
  assert.equal(single.value, 'X');
  assert.deepEqual(
    reads.map(({ value }) => value),
    [
      ['A', 'B'],
      ['C', 'D'],
      ['A', 'X', 'C', 'E'],
      ['E', 'A', 'F', 'C'],
    ],
  );
  assert.equal(table.queries.flat().length, 7);
});

test('if another process dies while loading some keys, a second loader call loads them', async () => {
  const world = new CacheWorld();
  const [a, b] = [world.cache(), world.cache()];
  const [slow, quick] = [new Table(world, 60_000), new Table(world)];
  watch(a.getOrLoadMany(['a', 'b'], slow.load));
  await world.pass(10);
  const reading = watch(b.getOrLoadMany(['a', 'b', 'c'], quick.load));
  await world.pass(10);
  void a.close();
  await world.pass(100);
  assert.deepEqual(reading.value, ['A', 'B', 'C']);
  assert.deepEqual(quick.queries, [['c'], ['a', 'b']]);
});

test('each loader call takes one permit from its group and loads at most 1,000 keys', async () => {
  const world = new CacheWorld();
  world.memory.leases.records.maxBytes = 4 * 2 ** 20;
  const cache = world.cache({ groups: { default: { cap: 2 } } });
  const table = new Table(world);
  const keys = many(2_500);
  assert.deepEqual(await read(world, cache.getOrLoadMany(keys, table.load)), upper(keys));
  assert.deepEqual(
    table.queries.map(({ length }) => length),
    [1_000, 1_000, 500],
  );
  assert.equal(table.mostRunning, 2);
  assert.equal(cache.stats().groups['default']?.running, 0);
  assert.equal(cache.stats().groups['default']?.peakRunning, 2);
});

test('a loader error, or an Error returned as a value, fails only the affected keys', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ errorTtl: '10s' });
  await cache.set('a', 'A');
  const broken = new Error('a broken row');
  const load = () => ({ b: broken, c: 'C', d: Symbol() });
  const error = await failure(world, cache.getOrLoadMany<unknown>(['a', 'b', 'c', 'd'], load));
  assert.deepEqual(error.values, ['A', undefined, 'C', undefined]);
  assert.deepEqual([...error.errors.keys()].sort(), ['b', 'd']);
  assert.equal(error.errors.get('b'), broken);
  assert.equal((error.errors.get('d') as ClientError).code, 'VALUE');
  assert.equal(await cache.get('c'), 'C');
  assert.match(error.message, /^The call failed for '[bd]', '[bd]': /);
  await assert.rejects(
    read(
      world,
      cache.getOrLoad('b', () => 1),
    ),
    { code: 'LOAD_FAILED' },
    'the error is shared for errorTtl',
  );
  const down = new Error('no connection');
  const failed = await failure(
    world,
    cache.getOrLoadMany(['a', 'e', 'f'], () => Promise.reject(down)),
  );
  assert.deepEqual(
    [...failed.errors.entries()],
    [
      ['e', down],
      ['f', down],
    ],
  );
  assert.equal(failed.cause, down);
  assert.equal(failed.retryable, false);
});

test('an invalid key fails without affecting the other keys', async () => {
  const world = new CacheWorld();
  const table = new Table(world);
  const error = await failure(world, world.cache().getOrLoadMany(['a', '\ud800', 'b'], table.load));
  assert.deepEqual(error.values, ['A', undefined, 'B']);
  assert.equal((error.errors.get('\ud800') as ClientError).code, 'ARGUMENT');
});

test('when the cache does not answer, one loader call loads all keys and nothing is stored', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const table = new Table(world);
  world.failure = noAnswer;
  assert.deepEqual(await read(world, cache.getOrLoadMany(['a', 'b'], table.load)), ['A', 'B']);
  assert.deepEqual(table.queries, [['a', 'b']]);
  world.failure = undefined;
  assert.deepEqual(await cache.getMany(['a', 'b']), [undefined, undefined]);
});

test('when one node is down, its keys are loaded in the same call as the missing keys', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const table = new Table(world);
  await cache.setMany({ a: 'A', 'down:b': 'old' });
  world.failure = noAnswer;
  world.isDown = (key) => key.startsWith('down:');
  const keys = ['a', 'down:b', 'c', 'down:d'];
  assert.deepEqual(await read(world, cache.getOrLoadMany(keys, table.load)), upper(keys));
  assert.deepEqual(
    table.queries.map((query) => query.sort()),
    [['c', 'down:b', 'down:d']],
  );
  const error = await failure(world, cache.deleteMany(keys), 10_000);
  assert.deepEqual([...error.errors.keys()], ['down:b', 'down:d']);
  assert.deepEqual(await read(world, cache.getMany(keys)), [undefined, undefined, undefined, undefined]);
});

test('a full loader group sheds the whole batch', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ groups: { default: { cap: 1, maxQueued: 0 } } });
  const table = new Table(world);
  const first = watch(cache.getOrLoadMany(['a', 'b'], table.load));
  await world.pass(10);
  const error = await failure(world, cache.getOrLoadMany(['c', 'd'], table.load), 10);
  assert.ok([...error.errors.values()].every((each) => each instanceof LoadShed));
  assert.equal(error.retryable, true);
  await world.pass(100);
  assert.deepEqual(first.value, ['A', 'B']);
});

test('stale values are served and refreshed in one background call, separately from the missing keys', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ...quiet, ttl: '1s', staleWhileRevalidate: '1h' });
  const table = new Table(world);
  await read(
    world,
    cache.getOrLoadMany(['a', 'b', 'c'], () => ({ a: 'old', b: 'old', c: 'old' })),
    1_001,
  );
  const reading = watch(cache.getOrLoadMany(['a', 'b', 'c'], table.load));
  await world.pass(0);
  assert.deepEqual(reading.value, ['old', 'old', 'old']);
  assert.deepEqual(table.queries, [['a', 'b', 'c']]);
  await world.pass(1_100);
  const mixed = await read(world, cache.getOrLoadMany(['a', 'd', 'b', 'e'], table.load));
  assert.deepEqual(mixed, ['A', 'D', 'B', 'E']);
  assert.deepEqual(table.queries.slice(1), [
    ['d', 'e'],
    ['a', 'b'],
  ]);
});

test.for([true, 'background'] as const)(
  'the early refreshes of a batch share one loader call (%s)',
  async (earlyRefresh) => {
    const world = new CacheWorld();
    const cache = world.cache({ jitter: 0, ttl: '10s', earlyRefresh });
    const table = new Table(world, 1_000);
    const keys = many(20);
    await read(world, cache.getOrLoadMany(keys, table.load));
    // A refresh can start up to four leads before the expiry, and is certain to start within the last two.
    await world.pass(7_999);
    const reading = watch(cache.getOrLoadMany([...keys, 'new'], table.load));
    await world.pass(0);
    assert.deepEqual(table.queries.slice(1), earlyRefresh === true ? [['new', ...keys]] : [['new'], keys]);
    await world.pass(1_000);
    assert.deepEqual(reading.value, upper([...keys, 'new']));
    await world.pass(3_000);
    assert.deepEqual(await cache.getMany(keys), upper(keys));
  },
);

test('values in the near cache are returned without asking the server, and are refreshed together', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ jitter: 0, ttl: '10s', near: { maxBytes: '1mb', ttl: '1h' } });
  const table = new Table(world, 1_000);
  const keys = many(20);
  await read(world, cache.getOrLoadMany(keys, table.load));
  const { nearHits, hits } = cache.stats();
  assert.deepEqual(await read(world, cache.getOrLoadMany(keys, table.load), 0), upper(keys));
  assert.equal(cache.stats().nearHits, nearHits + 20);
  assert.equal(cache.stats().hits, hits);
  await world.pass(7_999);
  assert.deepEqual(await read(world, cache.getOrLoadMany(keys, table.load), 1_000), upper(keys));
  assert.equal(table.queries.length, 2);
  assert.ok((table.queries[1]?.length ?? 0) > 10);
});
