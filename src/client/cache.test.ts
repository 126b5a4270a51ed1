import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { ClientError } from '../engines/errors/errors.js';
import { CacheWorld, read, watch } from './cache-world.testkit.js';

/** A serializer that passes bytes through, so that a decoded value refers to the same memory as the stored one. */
const plainBytes = {
  name: 'bytes',
  reads: 'bytes',
  encode: (value: unknown) => value as Uint8Array,
  decode: (data: string | Uint8Array) => data,
} as const;

test('a loader result of undefined is cached only if the loader calls `notFound`', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  let calls = 0;
  const nothing = (): undefined => {
    calls++;
    return undefined;
  };
  assert.equal(await read(world, cache.getOrLoad('k', nothing)), undefined);
  assert.equal(await read(world, cache.getOrLoad('k', nothing)), undefined);
  assert.equal(calls, 2);
  const kept = watch(
    cache.getOrLoad('k', (ctx) => {
      calls++;
      return ctx.notFound({ ttl: '10s' });
    }),
  );
  await world.pass(10);
  assert.ok(kept.done);
  assert.equal(await read(world, cache.getOrLoad('k', nothing)), undefined);
  assert.equal(calls, 3, 'the cached notFound result is a hit');
  await world.pass(10_000);
  await read(world, cache.getOrLoad('k', nothing));
  assert.equal(calls, 4);
  assert.equal(
    await read(
      world,
      cache.getOrLoad('null', () => null),
    ),
    null,
    'null is a value',
  );
  assert.equal(
    await read(
      world,
      cache.getOrLoad('null', () => 1),
    ),
    null,
  );
});

test('a miss returns the value after serialization, just as a hit does', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const date = new Date(0);
  const loaded = await read(
    world,
    cache.getOrLoad('k', () => ({ date, no: undefined, price: { toJSON: () => '1.50' } })),
  );
  assert.deepEqual(loaded, { date, no: undefined, price: '1.50' });
  assert.deepEqual(
    await read(
      world,
      cache.getOrLoad('k', () => 1),
    ),
    loaded,
  );
});

test('a value that cannot be encoded rejects the call and releases the load lease', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const circle: { self?: unknown } = {};
  circle.self = circle;
  await assert.rejects(
    read(
      world,
      cache.getOrLoad('k', () => circle),
    ),
    { code: 'VALUE' },
  );
  assert.equal(
    await read(
      world,
      cache.getOrLoad('k', () => 1),
      1,
    ),
    1,
  );
});

test('with `near.copy`, each reader receives its own clone of the value', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb', copy: true } });
  const load = () => ({ list: [1] });
  const values = [];
  for (let i = 0; i < 4; i++)
    values.push((await read(world, cache.getOrLoad('k', load), 1)) as { list: number[] });
  (values[0] as { list: number[] }).list.push(2);
  assert.deepEqual(values.slice(1), [load(), load(), load()]);
  assert.ok(cache.stats().nearHits > 0);
});

test('readers never share the bytes that a decoded value refers to', async () => {
  const world = new CacheWorld();
  const load = () => Uint8Array.of(1, 2);
  for (const near of [false, { maxBytes: '1mb' }] as const) {
    const cache = world.cache({ prefix: near === false ? 'far:' : 'near:', near, serializer: plainBytes });
    for (let i = 0; i < 4; i++) {
      const value = (await read(world, cache.getOrLoad('k', load), 1)) as Uint8Array;
      assert.deepEqual([...value], [1, 2]);
      value.fill(7);
    }
    assert.equal(cache.stats().nearHits > 0, near !== false);
  }
});

test('TTL jitter also applies to set and writeThrough', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: 100_000, jitter: 0.5 });
  const lifetimes: number[] = [];
  for (let i = 0; i < 40; i++) {
    const key = `k${i}`;
    if (i % 2 === 0) await read(world, cache.set(key, i), 0);
    else
      await read(
        world,
        cache.writeThrough(key, () => i),
        0,
      );
    lifetimes.push(((await read(world, cache.peek(key), 0)) as { ms: number }).ms);
  }
  assert.ok(Math.min(...lifetimes) >= 50_000 && Math.max(...lifetimes) <= 100_000);
  for (const first of [0, 1]) {
    const some = lifetimes.filter((_, i) => i % 2 === first);
    assert.ok(Math.max(...some) - Math.min(...some) > 20_000);
  }
});

test('a value that wrap has cached can be read with getMany, peek and explain', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'p:' });
  let calls = 0;
  const square = cache.wrap(
    (n: number) => {
      calls++;
      return n * n;
    },
    { key: (n) => `square:${n}`, ttl: '1m' },
  );
  assert.equal(await read(world, square(7)), 49);
  assert.equal(await read(world, square(7)), 49);
  assert.equal(calls, 1);
  assert.deepEqual(await read(world, cache.getMany(['square:7', 'square:8'])), [49, undefined]);
  await assert.rejects(cache.getMany('square:7' as never), /The keys must be an array\. Received "square:7"/);
  const peeked = (await read(world, cache.peek('square:7'), 1)) as {
    value: number;
    state: string;
    ms: number;
  };
  assert.deepEqual([peeked.value, peeked.state], [49, 'fresh']);
  assert.ok(peeked.ms > 50_000 && peeked.ms < 60_000);
  const explained = (await read(world, cache.explain('square:7'), 1)) as { name: string; isNear: boolean };
  assert.deepEqual([explained.name, explained.isNear], ['p:square:7', false]);
});

test('a loader that is not a function is rejected, even if the key is cached', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await read(world, cache.set('k', 1));
  const given = Promise.resolve(2) as never;
  const expected = { code: 'ARGUMENT', message: /^The loader must be a function, .* but is/ };
  await assert.rejects(cache.getOrLoad('k', given), expected);
  await assert.rejects(cache.getOrLoadMany(['k'], given), expected);
});

test('a single error lists all invalid options', async () => {
  const world = new CacheWorld();
  assert.throws(
    () =>
      world.cache({
        ttl: '5x' as '5m',
        jitter: 2,
        near: { maxBytes: 5 },
        groups: { db: { cap: 0 } },
        group: 'no',
      }),
    (error: ClientError & { problems: string[] }) => error.code === 'OPTIONS' && error.problems.length === 5,
  );
  const cache = world.cache();
  await assert.rejects(
    read(
      world,
      cache.getOrLoad('k', () => 1, { ttl: Number.NaN, tttl: 1, group: 'x' } as object),
    ),
    (error: ClientError & { problems: string[] }) => error.problems.length === 3,
  );
});

test('peek returns the remaining TTL and the refresh lead, and rejects if the node does not answer', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '10s', jitter: 0, staleIfError: '1m' });
  assert.equal(await read(world, cache.peek('k'), 0), undefined);
  await read(
    world,
    cache.getOrLoad('k', () => world.after(100, () => 1)),
    100,
  );
  // The lead is the load time plus a fortieth of the TTL.
  assert.deepEqual(await read(world, cache.peek('k'), 0), {
    value: 1,
    state: 'fresh',
    ms: 10_000,
    leadMs: 350,
  });
  await world.pass(11_000);
  assert.deepEqual(await read(world, cache.peek('k'), 0), {
    value: 1,
    state: 'stale',
    ms: 1_000,
    leadMs: 350,
  });
  world.failure = new Error('no answer');
  await assert.rejects(read(world, cache.peek('k'), 0), /no answer/);
  const { atNode } = await cache.explain('k');
  assert.equal(atNode, world.failure);
  assert.equal(await read(world, cache.get('k'), 0), undefined);
});

test('has is true for any value that get would return', async () => {
  const cache = new CacheWorld().cache();
  await cache.setMany({ null: null, false: false, stale: 1 });
  await cache.expire('stale');
  await cache.getOrLoad('not found', (ctx) => ctx.notFound());
  const found = await Promise.all(['null', 'false', 'stale', 'not found', 'missing'].map(cache.has, cache));
  assert.deepEqual(found, [true, true, false, false, false]);
});
