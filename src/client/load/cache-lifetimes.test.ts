/** Tests the unusual TTLs that a computation can produce: negative, zero, infinite and invalid ones. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld, Database, read } from '../cache-world.testkit.js';
import type { LoadContext } from './load-request.js';

const WEEK_MS = 7 * 86_400_000;

test('if a loader sets a TTL below 1 ms, its callers receive the value but it is not cached', async () => {
  for (const ttl of [0, -250, 0.4, Number.NEGATIVE_INFINITY, '0s', '-5m'] as const) {
    const world = new CacheWorld();
    const [cache, other] = [world.cache({ near: { maxBytes: '1mb' } }), world.cache()];
    const database = new Database(world);
    const token = () =>
      cache.getOrLoad('token', (ctx) => {
        ctx.ttl = ttl;
        return database.load();
      });
    const both = await read(world, Promise.all([token(), token()]), 60);
    assert.deepEqual(both, [1, 1], `ctx.ttl = ${ttl}`);
    assert.equal(database.queries, 1, 'concurrent callers share the load');
    assert.equal(await read(world, other.get('token')), undefined);
    assert.equal(await read(world, token()), 1);
    assert.equal(database.queries, 2);
  }
});

test('a TTL of 0 or less also prevents caching as a call option, in `notFound` and in a background refresh', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ jitter: 0, staleWhileRevalidate: '1h' });
  let loads = 0;
  const load = () => ++loads;
  for (const expected of [1, 2]) {
    assert.equal(await read(world, cache.getOrLoad('option', load, { ttl: -1 })), expected);
    await read(
      world,
      cache.getOrLoad('absent', (ctx) => {
        loads += 10;
        return ctx.notFound({ ttl: 0 });
      }),
    );
    loads -= 10;
  }
  await read(world, cache.set('stale', 'old', { ttl: '10s' }));
  await world.pass(11_000);
  assert.equal(await read(world, cache.getOrLoad('stale', load, { ttl: -1 })), 'old');
  assert.equal(await read(world, cache.get('stale')), undefined, 'the stale value is removed too');
});

test('a loader may destructure `notFound` from its context', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await read(
    world,
    cache.getOrLoad('one', ({ notFound }) => notFound()),
  );
  await read(
    world,
    cache.getOrLoadMany(['many'], (_keys, { notFound }) => notFound() ?? new Map()),
  );
  for (const key of ['one', 'many'])
    assert.equal(
      await read(
        world,
        cache.getOrLoad(key, () => 'loaded again'),
      ),
      undefined,
    );
});

test('with a ttl of 0 and staleIfError, every read loads, and falls back to the last value', async () => {
  const [zero, grace] = [{ ttl: 0 }, { staleIfError: '1h' }] as const;
  for (const [ofCache, ofCall] of [
    [{}, { ...zero, ...grace }],
    [{ ...zero, ...grace }, {}],
    [zero, grace],
    [{ ...grace, staleWhileRevalidate: '1h', near: { maxBytes: '1mb' } }, { ttl: '0s' }],
  ] as const) {
    const cache = new CacheWorld().cache(ofCache);
    for (const value of [1, 2, 3]) assert.equal(await cache.getOrLoad('k', () => value, ofCall), value);
    assert.equal(await cache.getOrLoad('k', () => Promise.reject(new Error('down')), ofCall), 3);
  }
});

test('a load with a ttl of 0 marks no value as stale that was written while it ran', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  const writes = {
    own: (key: string) => cache.set(key, 7),
    other: (key: string) => other.set(key, 7),
    combined: (key: string) => void cache.increment(key, 7, { combineWithin: 5 }),
  };
  for (const [key, write] of Object.entries(writes)) {
    const load = async (): Promise<number> => {
      await write(key);
      return 0;
    };
    await read(world, cache.getOrLoad(key, load, { ttl: 0, staleIfError: '1h' }), 10);
    assert.equal(await read(world, other.get(key)), 7, key);
  }
});

test('a ttl of 0 works with its own staleWhileRevalidate, but turns off an inherited one', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ staleWhileRevalidate: '1h' });
  const readThrice = async (key: string, options: object) => [
    await read(
      world,
      cache.getOrLoad(key, () => 1, options),
      0,
    ),
    await read(
      world,
      cache.getOrLoad(key, () => 2, options),
      0,
    ),
    await read(
      world,
      cache.getOrLoad(key, () => 3, options),
      0,
    ),
  ];
  assert.deepEqual(await readThrice('own', { ttl: 0, staleWhileRevalidate: '1m' }), [1, 1, 2]);
  assert.deepEqual(await readThrice('inherited', { ttl: 0 }), [1, 2, 3]);
  assert.equal(await cache.peek('inherited'), undefined);
});

test('storing a value with a TTL of 0 or less deletes the key', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  for (const store of [
    () => cache.set('k', 'new', { ttl: 0 }),
    () => cache.writeThrough('k', () => 'new', { ttl: -1_000 }),
  ]) {
    await read(world, cache.set('k', 'old'));
    await read(world, store());
    assert.equal(await read(world, cache.get('k')), undefined);
  }
});

test('a TTL that is longer than a year is shortened to a year', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ jitter: 0 });
  for (const ttl of [Number.POSITIVE_INFINITY, '4000d'] as const) {
    await read(world, cache.set('k', 1, { ttl }));
    assert.ok(((await cache.peek('k'))?.ms ?? 0) > 52 * WEEK_MS);
    await read(world, cache.delete('k'));
  }
});

test('if a loader sets an invalid TTL, cacheError is emitted and the callers still receive the value', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const errors: Error[] = [];
  cache.on('cacheError', ({ error }) => errors.push(error));
  const load = () =>
    cache.getOrLoad('k', (ctx) => {
      ctx.ttl = Number.parseInt('no max-age', 10);
      return 'value';
    });
  assert.equal(await read(world, load()), 'value');
  assert.equal(await read(world, cache.get('k')), undefined);
  assert.match(
    errors.map(({ message }) => message).join(),
    /ctx\.ttl must be a duration, but is NaN\. Pass milliseconds/,
  );
  assert.equal((errors[0] as ClientError).code, 'OPTIONS');
});

test('callers receive the value even if the loader sets the TTL to something of the wrong type', async () => {
  const circle: Record<string, unknown> = {};
  circle.again = circle;
  for (const [ttl, shown] of [
    [3_600n, '3600n'],
    [circle, 'an object that refers to itself'],
    [null, 'null'],
    ['3600', '"3600"'],
  ] as const) {
    const world = new CacheWorld();
    const cache = world.cache();
    const problems: string[] = [];
    cache.on('cacheError', ({ error }) => problems.push(error.message));
    const load = async (ctx: LoadContext) => {
      ctx.ttl = ttl as never;
      return 1;
    };
    assert.equal(await read(world, cache.getOrLoad('k', load)), 1);
    assert.equal(problems.length, 1);
    assert.ok(
      problems[0]?.includes(`ctx.ttl must be a duration, but is ${shown}. Pass milliseconds`),
      problems[0],
    );
    await assert.rejects(cache.getOrLoad('k', load, { ttl: ttl as never }), { code: 'OPTIONS' });
  }
});
