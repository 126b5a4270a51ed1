/** Tests the store by itself. test/adapters/adapters.long.test.ts runs it under Keyv, on every engine. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually } from '#test/harness/eventually.js';
import { freePort } from '#test/harness/ports.js';
import { CacheWorld } from '../../client/cache-world.testkit.js';
import { type Cache, type CacheBehavior, createCache } from '../../client/index.js';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
import { createKeyvStore } from './index.js';

const DAY_MS = 86_400_000;
const newCache = (options: CacheBehavior = {}) => createCache({ memory: { maxBytes: '8mb' }, ...options });
const lifetimeOf = async (cache: Cache, key: string) => (await cache.peek(`keyv::${key}`))?.ms ?? Number.NaN;

test('rejects a URL instead of a cache without repeating it, and an unknown option', () => {
  assert.throws(() => createKeyvStore('redis://:secret@host' as never), {
    code: 'ARGUMENT',
    message:
      'createKeyvStore expects a cache, but received a string. Call it as createKeyvStore(createCache(url)).',
  });
  assert.throws(
    () => createKeyvStore(newCache(), { readthrough: true } as never),
    /Did you mean readThrough\?/,
  );
});

for (const readThrough of [false, true]) {
  test(`with readThrough ${readThrough}, the ttl, jitter and stale periods of the cache do not apply`, async () => {
    const cache = newCache({ ttl: '1m', jitter: 0.9, staleWhileRevalidate: '1h' });
    const store = createKeyvStore(cache, { readThrough });
    await store.getMany(['none', 'a']);
    await store.set('none', 'x');
    await store.set('zero', 'x', 0);
    const entries = [...'abcdefgh'].map((key) => ({ key, value: key, ttl: 10 * DAY_MS }));
    assert.deepEqual(await store.setMany(entries), Array(8).fill(true));
    for (const key of ['none', 'zero']) assert.ok((await lifetimeOf(cache, key)) > 365 * DAY_MS);
    for (const { key } of entries) assert.equal(Math.round((await lifetimeOf(cache, key)) / DAY_MS), 10);
    await cache.expire('keyv::a');
    assert.deepEqual([await store.has('a'), await store.get('a')], [false, undefined]);
  });

  test(`with readThrough ${readThrough}, batches keep their order, and the last entry of a key counts`, async () => {
    const store = createKeyvStore(newCache(), { readThrough });
    const keys = Array.from({ length: 600 }, (_, i) => `k${i}`);
    const entries = keys.map((key, i) => ({ key, value: key, ttl: DAY_MS + (i % 3) }));
    await store.setMany([
      { key: 'k1', value: 'first', ttl: DAY_MS + 1 },
      { key: 'k1', value: 'second' },
      ...entries,
    ]);
    assert.deepEqual(await store.getMany([...keys, 'other']), [...keys, undefined]);
    assert.deepEqual(
      [await store.deleteMany(['k0', 'other']), await store.deleteMany(['k0'])],
      [true, false],
    );
    assert.deepEqual(await store.hasMany(['k0', 'k1']), [false, true]);
  });
}

test('clear deletes only the keys of its own namespace', async () => {
  const cache = newCache();
  await cache.set('a:key', 'of the application');
  const stores = [undefined, 'a', 'a:b', 'a%3Ab', 'ab', '*'].map((namespace) =>
    Object.assign(createKeyvStore(cache), { namespace }),
  );
  for (const cleared of stores) {
    for (const store of stores) await store.set('b:key', String(store.namespace));
    await cleared.clear();
    for (const store of stores)
      assert.equal(await store.get('b:key'), store === cleared ? undefined : String(store.namespace));
  }
  assert.equal(await cache.get('a:key'), 'of the application');
});

test('disconnect leaves the cache open', async () => {
  const cache = newCache();
  await createKeyvStore(cache).disconnect();
  assert.equal(cache.isClosed, false);
});

test('a set is a plain write after many misses, after its value has expired, and after an earlier delete', async () => {
  const cache = newCache();
  const store = createKeyvStore(cache);
  const keys = Array.from({ length: 20_000 }, (_, i) => String(i));
  await store.getMany(keys);
  await store.delete('19999');
  const results: boolean[] = await store.setMany(keys.map((key) => ({ key, value: key })));
  assert.deepEqual(
    keys.filter((_, at) => !results[at]),
    ['19999'],
  );

  await store.delete('key');
  for (const _miss of [1, 2, 3]) await store.get('key');
  assert.deepEqual([await store.set('key', 1), await store.set('key', 2, 5)], [true, true]);
  await eventually(async () => (await cache.peek('keyv::key')) === undefined, 'the value has expired');
  assert.deepEqual([await store.set('key', 3), await store.get('key')], [true, 3]);
});

test('a set that takes several steps does not overtake a later call', async () => {
  const cache = newCache();
  const [store, other] = [createKeyvStore(cache), createKeyvStore(cache)];
  await store.get('key');
  await other.set('key', 'other');
  await Promise.all([store.set('key', 'first'), store.set('key', 'second')]);
  assert.equal(await store.get('key'), 'second');
});

test('a set after a miss still deletes the key in other regions', async () => {
  const far = new CacheWorld();
  const farStore = createKeyvStore(far.cache());
  const store = createKeyvStore(new CacheWorld(far.time).cache({}, far.time, [far.asRegion()]));
  await farStore.set('key', 'old');
  await store.get('key');
  await store.set('key', 'new');
  await far.pass(10);
  assert.equal(await farStore.get('key'), undefined);
});

test('a set after a miss and a delete is refused, unless readThrough is false', async () => {
  for (const readThrough of [undefined, false, true]) {
    const store = createKeyvStore(newCache(), readThrough === undefined ? {} : { readThrough });
    await store.get('key');
    await store.delete('key');
    assert.equal(await store.set('key', 'stale'), readThrough === false);
    assert.equal(await store.has('key'), readThrough === false);
    assert.equal(await store.set('key', 'deliberate'), true);
  }
});

test('with readThrough, a slow load is not stored under the ticket of a later miss', async () => {
  const store = createKeyvStore(newCache(), { readThrough: true });
  await store.get('key');
  await store.delete('key');
  await store.get('key');
  assert.deepEqual([await store.set('key', 'stale'), await store.set('key', 'fresh')], [false, false]);
  assert.equal(await store.get('key'), undefined);
  assert.equal(await store.set('key', 'fresh'), true);
});

test('with readThrough, an expired envelope is a miss with a ticket', async () => {
  const store = createKeyvStore(newCache(), { readThrough: true });
  for (const offsetMs of [-1, -0.25, DAY_MS]) {
    const envelope = { value: { expires: 1 }, expires: Date.now() + offsetMs };
    for (const value of [envelope, JSON.stringify(envelope)]) {
      await store.set('key', value);
      assert.deepEqual(await store.get('key'), offsetMs < 0 ? undefined : value);
      await store.delete('key');
      assert.equal(await store.set('key', 'stale'), offsetMs > 0);
    }
  }
});

test('with readThrough, the expires property of a value is not mistaken for that of its envelope', async () => {
  const store = createKeyvStore(newCache(), { readThrough: true });
  const envelope = JSON.stringify({ value: { expires: 1 } });
  await store.set('key', envelope);
  assert.equal(await store.get('key'), envelope);
});

test('with readThrough, an empty envelope is not stored, and one of another store is a miss with a ticket', async () => {
  const cache = newCache();
  const [store, plain] = [createKeyvStore(cache, { readThrough: true }), createKeyvStore(cache)];
  const expires = Date.now() + DAY_MS;
  for (const empty of ['{}', '{"expires":null}', `{"expires":${expires}}`, { value: undefined, expires }]) {
    await store.get('key');
    assert.deepEqual([await store.set('key', empty), await plain.has('key')], [true, false]);
    await plain.set('key', empty);
    assert.equal(await store.get('key'), undefined);
    await plain.delete('key');
    assert.equal(await store.set('key', 'stale'), false);
    await store.set('key', 'old');
    assert.deepEqual([await store.set('key', empty), await plain.has('key')], [true, false]);
  }
});

test('with readThrough, a miss that has or hasMany found gets a ticket', async () => {
  const store = createKeyvStore(newCache(), { readThrough: true });
  for (const look of [() => store.has('key'), () => store.hasMany(['key'])]) {
    await look();
    await store.delete('key');
    assert.equal(await store.set('key', 'stale'), false);
  }
});

test('with readThrough, a key is stored again after a failed load, however often it is deleted', async () => {
  for (const encode of [JSON.stringify, (envelope: object) => envelope]) {
    const store = createKeyvStore(newCache(), { readThrough: true });
    let loads = 0;
    const read = async (value: number): Promise<void> => {
      if ((await store.get('key')) !== undefined) return;
      await store.set('key', encode({ value, expires: Date.now() + DAY_MS + ++loads }), DAY_MS);
    };
    await store.get('key');
    for (let version = 0; version < 3; version++) {
      await store.delete('key');
      for (let i = 0; i < 5; i++) await read(version);
    }
    assert.equal(loads, 6);
  }
});

test('with readThrough, too many misses without a set cause a warning, and only their keys are not stored', async () => {
  const store = createKeyvStore(newCache(), { readThrough: true });
  const keys = Array.from({ length: 50_001 }, (_, i) => String(i));
  assert.equal((await warningsOf('TOO_MANY_MISSES', () => store.getMany(keys))).length, 1);
  assert.deepEqual([await store.set('7', 'x'), await store.set('other', 'x')], [false, true]);
});

test('a ttl can be a string of digits', async () => {
  for (const readThrough of [false, true]) {
    const cache = newCache();
    const store = createKeyvStore(cache, { readThrough });
    const ttl = String(10 * DAY_MS) as never;
    await store.get('missed');
    for (const key of ['missed', 'written']) await store.set(key, 'x', ttl);
    await store.setMany([{ key: 'batch', value: 'x', ttl }]);
    await store.set('zero', 'x', '0' as never);
    const days = ['missed', 'written', 'batch', 'zero'].map(async (key) =>
      Math.round((await lifetimeOf(cache, key)) / DAY_MS),
    );
    assert.deepEqual(await Promise.all(days), [10, 10, 10, 366]);
  }
});

test('an invalid ttl causes a warning, because Keyv drops the error', async () => {
  const set = () => assert.rejects(createKeyvStore(newCache()).set('key', 'x', 'soon' as never));
  assert.match(String(await warningsOf('KEYV_SET_FAILED', set)), /ttl must be a duration, but is "soon"/);
});

test('a failed delete causes a warning unless the cache retries it, because Keyv drops the error', async () => {
  const cache = createCache({ url: `127.0.0.1:${await freePort()}`, invalidationDeadline: '50ms' });
  cache.on('cacheError', () => {});
  const store = createKeyvStore(cache);
  const deleteAll = async (): Promise<void> => {
    await assert.rejects(store.delete('key'));
    await assert.rejects(store.deleteMany(['key']));
    await assert.rejects(store.clear());
  };
  const whileDown = await warningsOf('KEYV_DELETE_FAILED', deleteAll);
  await cache.close();
  const afterClose = await warningsOf('KEYV_DELETE_FAILED', deleteAll);
  const methodOf = (message: string) => /^A call of (\w+) /.exec(message)?.[1];
  assert.deepEqual(whileDown, []);
  assert.deepEqual(afterClose.map(methodOf), ['delete', 'deleteMany', 'clear']);
  for (const message of afterClose) assert.match(message, /closed/);
});
