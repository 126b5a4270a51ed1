/** Tests what the loader of getOrLoadMany receives, and what it may return. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'vitest';
import type { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';
import { failure, Table } from './many-keys.testkit.js';

const quiet = { jitter: 0, earlyRefresh: false } as const;

test('the loader can set the TTL and call `notFound`, for all keys or for a single key', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ...quiet, ttl: '1m' });
  const freshMs = async (key: string): Promise<number | undefined> => (await cache.peek(key))?.ms;
  await read(
    world,
    cache.getOrLoadMany(['a', 'b', 'c', 'd'], (_, ctx) => {
      ctx.ttl = '10s';
      ctx.for('b').ttl = '20s';
      ctx.for('c').notFound({ ttl: '5s' });
      return { a: 1, b: 2 };
    }),
    0,
  );
  assert.deepEqual(await Promise.all(['a', 'b', 'c', 'd'].map(freshMs)), [10_000, 20_000, 5_000, undefined]);
  const nothing = cache.getOrLoadMany(['e', 'f'], (_, ctx) => ctx.notFound({ ttl: '30s' }));
  assert.deepEqual(await read(world, nothing, 0), [undefined, undefined]);
  assert.deepEqual(await Promise.all(['e', 'f'].map(freshMs)), [30_000, 30_000]);
  const some = cache.getOrLoadMany(['g', 'h'], (_, ctx) => {
    ctx.notFound({ ttl: '30s' });
    return { g: 'G' };
  });
  assert.deepEqual(await read(world, some, 0), ['G', undefined]);
  assert.deepEqual(await Promise.all(['g', 'h'].map(freshMs)), [60_000, 30_000]);
  const table = new Table(world);
  assert.deepEqual(await read(world, cache.getOrLoadMany(['e', 'f'], table.load)), [undefined, undefined]);
  assert.equal(table.queries.length, 0, 'the notFound results are cached');
});

test("the loader receives stale values, the caller's async context, and a signal that aborts on timeout", async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ...quiet, ttl: '1s', staleIfError: '1h', hardTimeout: '2s' });
  const request = new AsyncLocalStorage<string>();
  await cache.set('a', 'old');
  await world.pass(1_001);
  let seen: unknown[] = [];
  let signal: AbortSignal | undefined;
  const reading = request.run('ann', () =>
    cache.getOrLoadMany(['a', 'b'], (keys, ctx) => {
      seen = [request.getStore(), ...keys.map((key) => ctx.for(key).stale)];
      signal = ctx.signal;
      return new Promise<never>(() => {});
    }),
  );
  const error = await failure(world, reading, 2_001);
  assert.deepEqual(seen, ['ann', 'old', undefined]);
  assert.equal(signal?.aborted, true);
  assert.deepEqual(error.values, ['old', undefined]);
  assert.equal((error.errors.get('b') as ClientError).code, 'LOAD_TIMEOUT');
});

test('aborting the signal rejects the call, but the load continues', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const table = new Table(world);
  const controller = new AbortController();
  const { signal } = controller;
  const reading = watch(cache.getOrLoadMany(['a', 'b'], table.load, { signal }));
  const other = watch(cache.getOrLoad('a', table.loadOne));
  await world.pass(10);
  const reason = new Error('the client has gone');
  controller.abort(reason);
  await world.pass(0);
  assert.equal(reading.error, reason);
  await world.pass(50);
  assert.equal(other.value, 'A');
  assert.equal(table.queries.length, 1);
  await assert.rejects(cache.getOrLoadMany(['c'], table.load, { signal }), reason);
});

test('a signal that has already aborted rejects the call, even if all values are in the near cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb' } });
  const table = new Table(world);
  await read(world, cache.getOrLoadMany(['a', 'b'], table.load));
  await read(world, cache.getOrLoadMany(['a', 'b'], table.load));
  assert.equal(cache.stats().nearHits, 2);
  const reason = new Error('the client has gone');
  await assert.rejects(
    cache.getOrLoadMany(['a', 'b'], table.load, { signal: AbortSignal.abort(reason) }),
    reason,
  );
});

test('a loader that reads one of its own keys fails with LOAD_CYCLE, but it may read other keys', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const own = await failure(
    world,
    cache.getOrLoadMany(['a', 'b'], async () => ({ a: await cache.getOrLoad('b', () => 1), b: 2 })),
  );
  assert.match(String(own.cause), /LOAD_CYCLE|The loader of 'a and 1 more' reads 'b'/);
  const table = new Table(world);
  const nested = cache.getOrLoadMany(['page:1', 'page:2'], async (pages) => {
    const rows = await cache.getOrLoadMany(['x', 'y'], table.load);
    return new Map(pages.map((page) => [page, rows.join()]));
  });
  assert.deepEqual(await read(world, nested), ['X,Y', 'X,Y']);
});

test('a loader result that is not a Map or object with valid keys is rejected with a helpful error', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ errorTtl: 0 });
  const wrong: readonly [unknown, RegExp][] = [
    [['A', 'B'], /returned an array\. Return a Map or an object that maps keys such as "7" to their values/],
    [undefined, /returned undefined\. Return a Map/],
    [
      new Map([[{ id: 7 }, 'A']]),
      /returned a Map whose keys are neither strings nor integers, such as \{"id":7\}\. /,
    ],
  ];
  for (const [result, message] of wrong) {
    const error = await failure(
      world,
      cache.getOrLoadMany(['7', '8'], () => result as Map<string, string>),
    );
    assert.match(error.message, message);
  }
  const all = cache.getOrLoadMany(['c', 'd'], () => ({ a: 'A', b: 'B' }));
  assert.deepEqual(await read(world, all), [undefined, undefined], 'other keys are ignored');
  const inherited = cache.getOrLoadMany(['toString', '__proto__'], () => ({}));
  assert.deepEqual(await read(world, inherited), [undefined, undefined]);
  await assert.rejects(
    cache.getOrLoadMany('7' as never, () => ({})),
    { code: 'ARGUMENT' },
  );
});

test('the loader of a part receives and returns keys without the prefix of the part', async () => {
  const world = new CacheWorld();
  const users = world.cache().part('user:');
  const table = new Table(world);
  assert.deepEqual(await read(world, users.getOrLoadMany(['a', 'b'], table.load)), ['A', 'B']);
  assert.deepEqual(table.queries, [['a', 'b']]);
});

test('a tag that the loader pushes to ctx.tags applies to all keys, and the tag of one key does not', async () => {
  const world = new CacheWorld();
  const cache = world.cache(quiet);
  const load = cache.getOrLoadMany(['a', 'b'], (_, ctx) => {
    ctx.for('a').tags = ['one'];
    (ctx.tags as string[]).push('all');
    ctx.tags = ['assigned'];
    return { a: 1, b: 2 };
  });
  await read(world, load);
  await read(world, cache.deleteByTag('one'));
  assert.deepEqual(await read(world, cache.getMany(['a', 'b'])), [undefined, 2]);
  await read(world, cache.deleteByTag('all'));
  assert.equal(await read(world, cache.get('b')), undefined);
});
