import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld, read, settle, watch } from '../cache-world.testkit.js';
import type { Cache, IncrementOptions, Serializer } from '../index.js';

test('a counter starts at 0 and expires after the TTL of its first increment', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'shop:', ttl: '10s' });
  const users = cache.part('user:', { ttl: '2s' });
  assert.equal(await cache.increment('user:7'), 1);
  assert.equal(await users.increment('7', 5), 6);
  assert.equal(await cache.increment('user:7', -2, { ttl: '1h' }), 4);
  assert.equal(await cache.get('user:7'), 4);
  await world.pass(9_900);
  assert.equal(await users.increment('7'), 5);
  await world.pass(200);
  assert.equal(await users.increment('7'), 1);
  await world.pass(2_100);
  assert.equal(await cache.get('user:7'), undefined);
  await read(world, cache.set('stock', 9), 0);
  assert.equal(await cache.increment('stock'), 10);
  await read(world, cache.set('stock', { a: 1 }), 0);
  await assert.rejects(cache.increment('stock'), { code: 'REPLY', message: /not an integer/ });
});

test('combined increments are sent as one command, and each resolves as if it had been sent alone', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const sent = (): number => world.calls.filter((call) => call === 'increment').length;
  await cache.increment('k', 100);
  const options: IncrementOptions = { combineWithin: '5ms' };
  const calls = [1, 2, -1, 4].map((by) => watch(cache.increment('k', by, options)));
  const other = watch(cache.increment('other', 1, options));
  await world.pass(4);
  assert.equal(sent(), 1);
  assert.ok(calls.every(({ done }) => !done));
  await world.pass(1);
  assert.equal(sent(), 3);
  assert.deepEqual(
    [...calls, other].map(({ value }) => value),
    [101, 103, 102, 106, 1],
  );
  assert.equal(
    await read(world, cache.increment('k', 1, options), 5),
    107,
    'a later increment waits for its own combineWithin',
  );
});

test('a failure rejects all combined increments, and none of them is retried', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const events: string[] = [];
  cache.on('cacheError', ({ operation, key }) => events.push(`${operation} ${key}`));
  world.failure = new ClientError('CONNECTION_LOST', 'it broke', { mayHaveRun: true });
  const calls = [1, 2, 3].map((by) => watch(cache.increment('k', by, { combineWithin: 5 })));
  await world.pass(5);
  for (const { error } of calls) assert.equal(error, world.failure);
  assert.deepEqual(events, ['increment k']);
  world.failure = undefined;
  await world.pass(10_000);
  assert.equal(await cache.get('k'), undefined);
});

test('combined increments are sent early if there are too many, or if their sum would not be a safe integer', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const add = (by: number) => watch(cache.increment('k', by, { combineWithin: '1s' }));
  const many = Array.from({ length: 10_001 }, () => add(1));
  await settle();
  assert.deepEqual([many[0].value, many[9_999].value, many[10_000].done], [1, 10_000, false]);
  const most = add(Number.MAX_SAFE_INTEGER);
  await settle();
  assert.ok(many[10_000].value === 10_001 && !most.done);
  await world.pass(1_000);
  assert.equal((most.error as ClientError).code, 'REPLY');
});

test('a later write to the key does not overtake combined increments', async () => {
  const changes: [change: (cache: Cache) => Promise<unknown>, left: unknown][] = [
    [(cache) => cache.delete('k'), undefined],
    [(cache) => cache.set('k', 100), 100],
    [(cache) => cache.writeThrough('k', () => 100), 100],
    [(cache) => cache.clear(), undefined],
    [(cache) => cache.deleteByPrefix('k'), undefined],
    [(cache) => cache.increment('k', 10), 11],
    [(cache) => cache.increment('k', 10, { combineWithin: '5ms' }), 11],
  ];
  for (const [change, left] of changes) {
    const world = new CacheWorld();
    const cache = world.cache({ prefix: 'p:' });
    const first = watch(cache.increment('k', 1, { combineWithin: '1s' }));
    await read(world, change(cache), 5);
    assert.equal(first.value, 1, String(change));
    await world.pass(1_000);
    assert.equal(await cache.get('k'), left, String(change));
  }
});

test('`settled` and `close` wait for combined increments', async () => {
  for (const end of ['settled', 'close'] as const) {
    const world = new CacheWorld();
    const [cache, other] = [world.cache(), world.cache()];
    void cache.increment('k', 3, { combineWithin: '1s' });
    await read(world, cache[end](), 2_000);
    assert.equal(await other.get('k'), 3);
  }
});

test('an increment removes the counter from all near caches', async () => {
  const world = new CacheWorld();
  const [cache, other] = [1, 2].map(() => world.cache({ near: { maxBytes: '1mb' } }));
  for (let count = 1; count < 5; count++) {
    assert.equal(await (count % 2 === 0 ? cache : other).increment('k'), count);
    await settle();
    for (const each of [cache, other, cache, other]) assert.equal(await each.get('k'), count);
  }
});

test('increment rejects invalid arguments with an error that says what is allowed', async () => {
  const cache = new CacheWorld().cache();
  for (const by of [1.5, Number.NaN, 2 ** 53, '1'] as number[])
    await assert.rejects(cache.increment('k', by), { code: 'ARGUMENT', message: /must be a safe integer/ });
  for (const [options, problem] of [
    [{ ttl: 0 }, /ttl must be .* but is 0/],
    [{ combineWithin: '2s' }, /combineWithin must be .* to 1000 ms, but is "2s"/],
    [{ combine: 5 }, /combine is not a counter option\. The options are ttl, combineWithin/],
    ['1m', /must be an object such as/],
  ] as const) {
    const given = options as IncrementOptions;
    await assert.rejects(cache.increment('k', 1, given), { code: 'OPTIONS', message: problem });
  }
});

test('counters work with a serializer that does not store digits, even if its bytes look like digits', async () => {
  // As in MessagePack, a small integer is one byte: 53 is stored as "5".
  const serializer: Serializer = {
    name: 'bytes',
    reads: 'bytes',
    encode: (value) => Uint8Array.of(typeof value === 'number' ? value : 255),
    decode: (data) => (data[0] === 255 ? 'text' : data[0]),
  };
  for (const near of [false, { maxBytes: '1mb' }] as const) {
    const cache = new CacheWorld().cache({ serializer, near });
    await cache.increment('counted', 3);
    await cache.set('set', 53, { tags: ['t'] });
    for (const _times of [1, 2]) assert.deepEqual(await cache.getMany(['counted', 'set']), [3, 53]);
    assert.deepEqual([await cache.increment('set'), await cache.increment('set')], [54, 55]);
    assert.equal(await cache.get('set'), 55);
    await cache.deleteByTag('t');
    assert.equal(await cache.get('set'), undefined, 'the counter has kept its tag');
    await cache.set('text', 'text');
    await assert.rejects(cache.increment('text'), { code: 'REPLY' });
  }
});

test('a new counter gets the tags of the cache, the part and the call', async () => {
  for (const tag of ['cache', 'part', 'call']) {
    const part = new CacheWorld().cache({ tags: ['cache'] }).part('p:', { tags: ['part'] });
    await part.increment('k', 5, { tags: ['call'] });
    await part.deleteByTag(tag);
    assert.equal(await part.increment('k'), 1, tag);
  }
});

test('a serializer that passes strings through returns digits as a string', async () => {
  const serializer = {
    name: 'text',
    reads: 'text',
    encode: String,
    decode: (text: unknown) => text,
  } as const;
  const cache = new CacheWorld().cache({ serializer });
  await cache.set('n', 5);
  assert.deepEqual([await cache.increment('n'), await cache.get('n')], [6, '6']);
});
