/** Tests usage errors that are rejected. Those that only cause a warning are in test/observing/warnings.test.ts. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CacheWorld } from './cache-world.testkit.js';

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
