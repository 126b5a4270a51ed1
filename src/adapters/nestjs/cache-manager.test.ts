import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { freePort } from '#test/harness/ports.js';
import { createCache } from '../../client/index.js';
import { CacheManager } from './cache-manager.js';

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
  const error = Object.assign(new Error('no database'), { status: 404 });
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

test('listeners receive results and errors until they are removed', async () => {
  const { manager } = setUp();
  const events: { error?: { code: string } }[] = [];
  const listener = (event: object) => events.push(event);
  for (const name of ['get', 'set']) manager.on(name, listener);
  await manager.set('key', 1);
  await manager.get('key');
  await assert.rejects(manager.set('key', 1n));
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
