import assert from 'node:assert/strict';
import { once } from 'node:events';
import { deserialize, serialize } from 'node:v8';
import { test, vi } from 'vitest';
import { freePort } from '#test/harness/ports.js';
import { createCache, jsonSerializer, structuredSerializer } from '../../client/index.js';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
import { CacheManager, createCacheManager } from './cache-manager.js';

const DAY_MS = 86_400_000;

function setUp() {
  const cache = createCache({ memory: { maxBytes: '1mb' }, ttl: '20d', jitter: 0.9 });
  const manager = new CacheManager(cache);
  const daysLeft = async (key: string) =>
    Math.round((((await manager.ttl(key)) ?? Number.NaN) - Date.now()) / DAY_MS);
  return { cache, manager, daysLeft };
}

test('the methods return what those of cache-manager return', async () => {
  const { manager } = setUp();
  const list = [
    { key: 'b', value: null },
    { key: 'c', value: 0 },
  ];
  assert.deepEqual([await manager.set('a', 'x'), await manager.mset(list)], ['x', list]);
  assert.deepEqual(await manager.mget(['a', 'b', 'c', 'd']), ['x', null, 0, undefined]);
  assert.deepEqual(
    [await manager.del('d'), await manager.del('a'), await manager.mdel(['b'])],
    [true, true, true],
  );
  assert.deepEqual(
    [await manager.get('a'), await manager.ttl('b'), await manager.get('c')],
    [undefined, undefined, 0],
  );
});

test('an expiry time is a whole number of milliseconds', async () => {
  const { cache, manager } = setUp();
  await manager.set('key', 'x');
  vi.spyOn(Object.getPrototypeOf(cache), 'peek').mockImplementation(async () => ({
    state: 'fresh',
    ms: 1_000.25,
  }));
  const { expires } = await manager.wrap('key', () => 'x', { raw: true });
  for (const time of [await manager.ttl('key'), expires]) assert.ok(Number.isInteger(time), String(time));
});

test('setting undefined deletes the key', async () => {
  const { manager } = setUp();
  for (const key of ['a', 'b']) await manager.set(key, 'old');
  await manager.set('a', undefined);
  await manager.mset([{ key: 'b', value: undefined }]);
  assert.deepEqual(await manager.mget(['a', 'b']), [undefined, undefined]);
});

test('a ttl is exact, 0 means no expiry, and the default is that of the cache', async () => {
  const { manager, daysLeft } = setUp();
  for (const [ttl, days] of [
    [100 * DAY_MS, 100],
    [0, 366],
    [undefined, 20],
  ] as const) {
    await manager.clear();
    await manager.set('set', 1, ttl);
    await manager.mset([{ key: 'mset', value: 1, ...(ttl === undefined ? {} : { ttl }) }]);
    await manager.wrap('number', () => 1, ttl);
    await manager.wrap('options', () => 1, { ttl });
    await manager.wrap(
      'function',
      () => ({ ttl }),
      (value) => value.ttl as number,
    );
    for (const key of ['set', 'mset', 'number', 'options', 'function'])
      assert.equal(await daysLeft(key), days, key);
  }
});

test('clear keeps the other keys of the cache, and disconnect keeps it open', async () => {
  const { cache, manager } = setUp();
  await cache.set('key', 'of the application');
  await manager.set('key', 'of the manager');
  await manager.clear();
  await manager.disconnect();
  assert.deepEqual([await manager.get('key'), await cache.get('key')], [undefined, 'of the application']);
});

test('wrap does not store a value that was deleted while it loaded', async () => {
  const { manager } = setUp();
  assert.equal(await manager.wrap('key', () => manager.del('key').then(() => 'stale')), 'stale');
  assert.equal(await manager.wrap('key', () => 'fresh'), 'fresh');
});

test('wrap returns the expiry time with raw, and rejects a promise in place of a function', async () => {
  const { manager } = setUp();
  const { value, expires = 0 } = await manager.wrap('key', () => 'x', { ttl: 3 * DAY_MS, raw: true });
  assert.deepEqual([value, Math.round((expires - Date.now()) / DAY_MS)], ['x', 3]);
  await assert.rejects(manager.wrap('key', Promise.resolve() as never), /The loader must be a function/);
});

test('wrap refreshes a value once in the background, and only below refreshThreshold', async () => {
  const { manager } = setUp();
  let loads = 0;
  const wrap = (thresholdMs: number) =>
    manager.wrap(
      'key',
      () => ++loads,
      10 * DAY_MS,
      () => thresholdMs,
    );
  await manager.set('key', 0, 2 * DAY_MS);
  assert.equal(await wrap(DAY_MS), 0);
  await new Promise(setImmediate);
  assert.equal(loads, 0);
  const refreshed = once(
    manager.on('refresh', () => {}),
    'refresh',
  );
  assert.deepEqual(await Promise.all([wrap(3 * DAY_MS), wrap(3 * DAY_MS)]), [0, 0]);
  assert.deepEqual(await refreshed, [{ key: 'key', value: 1 }]);
  assert.deepEqual([await wrap(3 * DAY_MS), loads], [1, 1]);
});

test('wrap does not return a value that has been stale for longer than refreshThreshold', async () => {
  const cache = createCache({ memory: { maxBytes: '1mb' }, staleIfError: '1h' });
  const manager = new CacheManager(cache);
  await manager.set('key', 'old', 1);
  await new Promise((resolve) => setTimeout(resolve, 20));
  assert.equal(await manager.wrap('key', () => 'new', DAY_MS, 5), 'new');
});

test('wrap returns the previous value during and after a failed refresh, but not after a delete', async () => {
  const { manager } = setUp();
  const wrap = (load: () => Promise<string>) => manager.wrap('key', load, 10 * DAY_MS, 3 * DAY_MS);
  const refreshed = () =>
    once(
      manager.on('refresh', () => {}),
      'refresh',
    );
  await manager.set('key', 'old', DAY_MS);
  const error = Object.assign(new Error('no database'), { status: 503 });
  const failed = refreshed();
  let during: string | undefined;
  await wrap(async () => {
    during = await wrap(async () => 'loaded by another caller');
    throw error;
  });
  assert.deepEqual([await failed, during], [[{ key: 'key', value: 'old', error }], 'old']);
  await new Promise(setImmediate);
  const overtaken = refreshed();
  assert.equal(await wrap(() => manager.del('key').then(() => 'stale')), 'old');
  await overtaken;
  assert.equal(await wrap(async () => 'fresh'), 'fresh');
});

test('wrap no longer returns the previous value once a refresh has been denied', async () => {
  const { manager } = setUp();
  const denial = Object.assign(new Error('Forbidden'), { status: 403 });
  const wrap = () => manager.wrap('key', () => Promise.reject(denial), 10 * DAY_MS, 3 * DAY_MS);
  await manager.set('key', 'old', DAY_MS);
  const refreshed = once(
    manager.on('refresh', () => {}),
    'refresh',
  );
  assert.equal(await wrap(), 'old');
  await refreshed;
  await assert.rejects(wrap(), denial);
});

test('listeners receive results and errors until they are removed', async () => {
  const { manager } = setUp();
  const events: { error?: { code: string } }[] = [];
  const listener = (event: object) => events.push(event);
  for (const name of ['get', 'set']) manager.on(name, listener);
  await manager.set('key', 1);
  await manager.get('key');
  await assert.rejects(manager.set('key', Symbol()));
  manager.off('get', listener);
  await manager.get('key');
  assert.equal(events.pop()?.error?.code, 'VALUE');
  assert.deepEqual(events, [
    { key: 'key', value: 1 },
    { key: 'key', value: 1 },
  ]);
});

test('while the server is down, only deletes reject, and they need not be awaited', async () => {
  const cache = createCache({ url: `127.0.0.1:${await freePort()}`, invalidationDeadline: '50ms' });
  cache.on('cacheError', () => {});
  const manager = new CacheManager(cache);
  void manager.del('unawaited');
  const results = [manager.get('a'), manager.ttl('a'), manager.set('b', 1), manager.wrap('c', () => 2)];
  assert.deepEqual(await Promise.all(results), [undefined, undefined, 1, 2]);
  await assert.rejects(manager.del('a'), { code: 'INVALIDATION_PENDING' });
  await cache.close();
});

test('a failed write that nobody awaits causes a warning', async () => {
  const { manager } = setUp();
  const warnings = await warningsOf('UNAWAITED_REJECTION', async () => {
    void manager.set('key', { id: Symbol() });
    await new Promise(setImmediate);
    await new Promise((resolve) => setTimeout(resolve, 5));
  });
  assert.match(warnings.join(), /no rejection handler.*symbol/is);
});

test('createCacheManager checks its arguments', () => {
  const { cache } = setUp();
  assert.throws(() => createCacheManager('redis://host' as never), /createCacheManager expects a cache/);
  assert.throws(() => createCacheManager(cache, { errorTTL: 1 } as never), /Did you mean errorTtl\?/);
  assert.throws(() => createCacheManager(cache, { errorTtl: '1h' }), /errorTtl must be a duration/);
});

test("the manager's refreshThreshold applies unless a call passes its own", async () => {
  const { cache } = setUp();
  const manager = createCacheManager(cache, { refreshThreshold: 3 * DAY_MS });
  for (const [own, expected] of [
    [0, 'old'],
    [undefined, 'new'],
  ] as const) {
    await manager.set('key', 'old', DAY_MS);
    assert.equal(await manager.wrap('key', () => 'new', DAY_MS, own), 'old');
    await new Promise(setImmediate);
    await cache.settled();
    assert.equal(await manager.get('key'), expected);
  }
  assert.throws(() => createCacheManager(cache, { refreshThreshold: Number.NaN }), /number of milliseconds/);
});

test('a ttl and a refreshThreshold can be strings of digits', async () => {
  const { manager, daysLeft } = setUp();
  const days = (count: number) => String(count * DAY_MS) as unknown as number;
  await manager.set('set', 1, days(3));
  await manager.mset([{ key: 'mset', value: 1, ttl: days(3) }]);
  await manager.wrap('wrap', () => 1, days(3));
  for (const key of ['set', 'mset', 'wrap']) assert.equal(await daysLeft(key), 3, key);
  const refreshed = once(
    manager.on('refresh', () => {}),
    'refresh',
  );
  await manager.wrap('wrap', () => 2, days(9), days(4));
  assert.deepEqual(await refreshed, [{ key: 'wrap', value: 2 }]);
});

test("wrap returns the loader's own result on a miss, and the stored value on a hit", async () => {
  for (const near of [false, { maxBytes: '1mb' }] as const) {
    const cache = createCache({ memory: { maxBytes: '1mb' }, near });
    const manager = createCacheManager(cache);
    for (const refreshThreshold of [undefined, 1]) {
      const own = { at: new Date(7) };
      const wrap = () => manager.wrap(`key ${refreshThreshold}`, () => own, DAY_MS, refreshThreshold);
      assert.equal(await wrap(), own);
      assert.equal(Object.isFrozen(own), false);
      assert.notEqual(await wrap(), own);
      assert.deepEqual(await wrap(), own);
    }
  }
});

test('set, mset and wrap keep the class of an instance', async () => {
  const { manager } = setUp();
  class Visit {
    readonly at = new Date(7);
  }
  await manager.set('set', new Visit());
  await manager.mset([{ key: 'mset', value: new Visit() }]);
  await manager.wrap('wrap', () => new Visit());
  assert.deepEqual(await manager.mget(['set', 'mset', 'wrap']), Array(3).fill(new Visit()));
});

test("wrap rejects with the loader's own error, unless errorTtl is set", async () => {
  const { cache, manager } = setUp();
  const error = new Error('no database');
  const fail = () => Promise.reject(error);
  const sharing = createCacheManager(cache, { errorTtl: '1m' });
  for (const one of [manager, manager, sharing])
    await assert.rejects(one.wrap('key', fail), (got) => got === error);
  await assert.rejects(sharing.wrap('key', fail), { code: 'LOAD_FAILED' });
  await assert.rejects(manager.wrap('key', fail), (got) => got === error);
});

test('Buffers come back as Buffers', async () => {
  const lookalikes = [
    { type: 'Buffer', data: [256] },
    { type: 'Buffer', data: [1], name: 'x' },
  ];
  for (const serializer of [jsonSerializer, structuredSerializer]) {
    for (const near of [false, { maxBytes: '1mb' }] as const) {
      const cache = createCache({ memory: { maxBytes: '1mb' }, serializer, near });
      const manager = createCacheManager(cache);
      for (const value of [
        Buffer.from([0, 255]),
        { files: [null, { bytes: Buffer.alloc(0) }], lookalikes },
      ]) {
        await manager.set('key', value);
        const wrap = (threshold?: number) => manager.wrap('key', () => assert.fail(), DAY_MS, threshold);
        const reads = [
          await manager.get('key'),
          ...(await manager.mget(['key'])),
          await wrap(),
          await wrap(1),
        ];
        assert.deepEqual(reads, Array(4).fill(value));
      }
    }
  }
});

test('a circular value of a custom serializer is returned unchanged', async () => {
  const decode = (data: string | Uint8Array): unknown => deserialize(data as Uint8Array);
  const serializer = { name: 'v8', reads: 'bytes', encode: serialize, decode } as const;
  const manager = createCacheManager(createCache({ memory: { maxBytes: '1mb' }, serializer }));
  const value: unknown[] = [Buffer.from('a')];
  value.push(value);
  await manager.set('key', value);
  assert.deepEqual(await manager.get('key'), value);
});

test('the methods work without their object, as those of cache-manager do', async () => {
  const { manager } = setUp();
  const { set, wrap } = manager;
  await set('key', 1);
  assert.equal(await wrap('key', () => 2, {}), 1);
  assert.equal(await new Proxy(manager, {}).get('key'), 1);
  const methods = Object.getOwnPropertyNames(CacheManager.prototype).filter((name) => name !== 'constructor');
  assert.deepEqual(Object.keys({ ...manager }).sort(), [...methods, 'stores'].sort());
});

test('the last entry of a key counts in mset, even if another one is undefined', async () => {
  const { manager } = setUp();
  await manager.mset([
    { key: 'a', value: undefined },
    { key: 'a', value: 1 },
    { key: 'b', value: 1 },
    { key: 'b', value: undefined },
  ]);
  assert.deepEqual(await manager.mget(['a', 'b']), [1, undefined]);
});

test('concurrent calls share a load that fails with the LOAD_FAILED of another key', async () => {
  const { cache, manager } = setUp();
  const readInner = () =>
    cache.getOrLoad('inner', () => Promise.reject(new Error('no db')), { errorTtl: '1m' });
  await assert.rejects(readInner());
  let loads = 0;
  const load = () => {
    loads++;
    return readInner();
  };
  await Promise.all(
    [1, 2, 3].map(() => assert.rejects(manager.wrap('outer', load), { code: 'LOAD_FAILED' })),
  );
  assert.equal(loads, 1);
});

test('concurrent calls share a load while another manager remembers an error', async () => {
  const { cache, manager } = setUp();
  const sharing = createCacheManager(cache, { errorTtl: '1m' });
  await assert.rejects(sharing.wrap('key', () => Promise.reject(new Error('no database'))));
  let loads = 0;
  const wrap = () => manager.wrap('key', () => ++loads);
  assert.deepEqual([...(await Promise.all([wrap(), wrap(), wrap()])), await wrap()], [1, 1, 1, 2]);
});

test('each outer value inherits the tags of a load that replaces a remembered error', async () => {
  const { cache, manager } = setUp();
  const sharing = createCacheManager(cache, { errorTtl: '1m' });
  await assert.rejects(sharing.wrap('key', () => Promise.reject(new Error('no database'))));
  const wrap = () => manager.wrap('key', () => cache.getOrLoad('theme', () => 'red', { tags: ['settings'] }));
  const pages = ['a', 'b', 'c'];
  await Promise.all(pages.map((page) => cache.getOrLoad(page, wrap)));
  assert.deepEqual(await cache.getMany(pages), ['red', 'red', 'red']);
  await cache.deleteByTag('settings');
  assert.deepEqual(await cache.getMany(pages), [undefined, undefined, undefined]);
});

test('a miss of wrap with refreshThreshold counts as one read', async () => {
  const cache = createCache({ memory: { maxBytes: '1mb' } });
  await createCacheManager(cache).wrap('key', () => 1, DAY_MS, 1);
  assert.equal(cache.stats().misses, 1);
});

test('a wrap that a loader does not await is not part of a cycle', async () => {
  const { manager } = setUp();
  for (const options of [{}, { refreshThreshold: 1 }, { raw: true }]) {
    const key = JSON.stringify(options);
    let prefetch: Promise<unknown> | undefined;
    await manager.wrap(key, () => {
      prefetch = manager.wrap(key, () => assert.fail(), options);
      return new Promise((resolve) => setImmediate(resolve, 'loaded'));
    });
    await assert.doesNotReject(prefetch as Promise<unknown>, key);
  }
});
