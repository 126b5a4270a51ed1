/** Tests usage errors that are rejected. Those that only cause a warning are in test/observing/warnings.test.ts. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { freePort } from '#test/harness/ports.js';
import { CacheWorld } from './cache-world.testkit.js';
import { createCache } from './create-cache.js';

test('set rejects a value that cannot be encoded, such as a promise, and deletes the previous value', async () => {
  const cache = new CacheWorld().cache();
  for (const value of [Promise.resolve(1), Symbol()]) {
    await cache.set('k', 'old');
    await assert.rejects(cache.set('k', value), { code: 'VALUE' });
    assert.equal(await cache.get('k'), undefined);
  }
  await assert.rejects(
    cache.setMany(Promise.resolve(new Map()) as never),
    /received a promise instead of entries/,
  );
});

test('a prefix that can run into its keys is refused', () => {
  const world = new CacheWorld();
  const message = /End it with a separator, as in "[^"]+:"/;
  for (const prefix of ['tenant:1', 'shop', 'caf\u00e9', 'cafe\u0301', '\u5e97']) {
    assert.throws(() => world.cache({ prefix }), { code: 'OPTIONS', message });
    assert.throws(() => world.cache().part('a:').part(prefix), { code: 'ARGUMENT', message });
  }
  for (const prefix of ['tenant:1:', 'a/', 'a-', 'a_', 'a.', '{a}'])
    assert.equal(world.cache({ prefix }).part(prefix).prefix, prefix + prefix);
});

test('clear needs a prefix, unless the cache is purely in memory', async () => {
  const url = `redis://127.0.0.1:${await freePort()}`;
  const memory = { maxBytes: '1mb' } as const;
  for (const options of [{ url }, { memory, alsoInvalidate: [url] }]) {
    await using cache = createCache(options);
    await assert.rejects(cache.clear(), { code: 'ARGUMENT', message: /needs a prefix/ });
  }
  await using local = createCache({ memory });
  await local.set('k', 1);
  assert.equal(await local.clear(), 1);
});

test('expire refuses a lifetime, and leaves the value fresh', async () => {
  const cache = new CacheWorld().cache({ tags: ['t'] });
  await cache.set('k', 1);
  for (const lifetime of [3_600, '1h', { ttl: '1h' }] as never[]) {
    await assert.rejects(cache.expire('k', lifetime), { code: 'ARGUMENT', message: /takes no lifetime/ });
    await assert.rejects(cache.expireByTag('t', lifetime), { code: 'ARGUMENT' });
  }
  assert.equal(await cache.get('k'), 1);
  assert.deepEqual(await Promise.all(['k'].map(cache.expire.bind(cache))), [true]);
});

test('a batch loader that returns its keys in another spelling is refused', async () => {
  const cache = new CacheWorld().cache();
  for (const [asked, returned] of [
    ['1', 'user:1'],
    ['shop:user:1', 'user:1'],
    ['Ada', 'ada'],
  ])
    await assert.rejects(
      cache.getOrLoadMany([asked], () => ({ [returned]: 1 })),
      /returned only other keys/,
    );
  assert.deepEqual(await cache.getOrLoadMany(['1'], () => ({ 11: 'Ada' })), [undefined]);
});

test('wrap validates its arguments immediately', () => {
  const cache = new CacheWorld().cache();
  const wrap = cache.wrap.bind(cache) as (...args: unknown[]) => unknown;
  assert.throws(() => wrap('user', () => 1), {
    code: 'ARGUMENT',
    message: /expects a function as its first argument/,
  });
  assert.throws(() => wrap(() => 1), { code: 'ARGUMENT', message: /key option of wrap must be a function/ });
  assert.throws(() => wrap(() => 1, { key: 'user' }), { code: 'ARGUMENT' });
  assert.throws(() => wrap(() => 1, { key: String, tll: '1m' }), { code: 'OPTIONS' });
});

test('error messages escape the control characters in a key', async () => {
  const cache = new CacheWorld().cache();
  const key = 'a\nb\x1b[2J\u202e';
  const escaped = /'a\\nb\\u001b\[2J\\u202e'/;
  await assert.rejects(cache.set(key, Symbol()), escaped);
  await assert.rejects(cache.setMany({ [key]: Symbol() }), escaped);
});

test('an error message shows only the beginning of a large argument', async () => {
  const pairs = Array.from({ length: 1_000 }, (_, id) => [id, { id }]);
  const message = /Received \[\[0,\{"id":0\}\].{0,200}\.\.\.$/;
  await assert.rejects(new CacheWorld().cache().setMany(pairs as never), { code: 'ARGUMENT', message });
});
