import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type TestContext, test } from 'vitest';
import { AdapterApi } from '../adapter-api.js';
import { CacheMemory, type CacheOptions, createCache } from '../index.js';

function open(t: TestContext, options: CacheOptions = {}) {
  const cache = createCache({ memory: { maxBytes: '4mb' }, near: { maxBytes: '1mb' }, ...options });
  t.onTestFinished(() => cache.close());
  return cache;
}

test('a cache that is switched off runs its loaders, and its deletes make it safe to switch on again', async (t) => {
  const memory = new CacheMemory({ maxBytes: '4mb' });
  const [cache, other] = [open(t, { memory }), open(t, { memory })];
  let row = 1;
  const read = (key: string) => cache.getOrLoad(key, () => row);
  for (const key of ['a', 'a', 'b', 'b']) await read(key);
  cache.enabled = false;
  row = 2;
  assert.deepEqual([await read('a'), await read('c'), await cache.get('b')], [2, 2, undefined]);
  await cache.delete('a');
  assert.deepEqual(await other.getMany(['a', 'b', 'c']), [undefined, 1, undefined]);
  cache.enabled = true;
  row = 3;
  assert.deepEqual([await read('a'), await read('b')], [3, 1]);
});

test('a part is switched off by its prefix, whichever object reads its keys', async (t) => {
  const cache = open(t, { prefix: 'app:' });
  await cache.setMany({ 'user:1': 1, 'user:admin:1': 1, 'users:1': 1 });
  const users = cache.define('user:', { load: (_id: number) => 2, enabled: false });
  const admins = cache.part('user:').part('admin:', { enabled: true });
  assert.deepEqual([cache.enabled, users.enabled, admins.enabled], [true, false, false]);
  assert.deepEqual(await cache.getMany(['user:1', 'user:admin:1', 'users:1']), [undefined, undefined, 1]);
  assert.deepEqual(await users.getMany([1]), [2]);
  users.enabled = true;
  assert.deepEqual([await users.get(1), await admins.get(1)], [1, 1]);
});

test('a cache that starts switched off keeps to its limit, and to the records of its adapters', async (t) => {
  const cache = open(t, { enabled: false, groups: { default: { cap: 2 } } });
  const keys = ['a', 'b', 'c', 'd', 'e'];
  await Promise.all(keys.map((key) => cache.getOrLoad(key, () => nextTurn(1))));
  const { around, groups } = cache.stats();
  assert.deepEqual([around, groups['default'].peakRunning], [5, 2]);
  const records = new AdapterApi(cache).partForRecords('records:');
  await records.set('a', 1);
  assert.equal(await records.get('a'), 1);
});

test('a string from the environment is not taken for a boolean', (t) => {
  const message = /enabled must be a boolean, but is "false"/;
  const enabled = 'false' as never;
  assert.throws(() => open(t, { enabled }), message);
  assert.throws(() => open(t).part('a:', { enabled }), message);
  assert.throws(() => Object.assign(open(t), { enabled }), message);
});
