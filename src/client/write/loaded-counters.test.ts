import assert from 'node:assert/strict';
import { expectTypeOf, type TestContext, test } from 'vitest';
import { createCache } from '../index.js';

function open(t: TestContext) {
  const cache = createCache({ memory: { maxBytes: '4mb' } });
  t.onTestFinished(() => cache.close());
  return cache;
}

test('a skipped increment starts no counter, and keeps a running load from storing the earlier count', async (t) => {
  const cache = open(t);
  const like = () => cache.increment('likes', 1, { ifMissing: 'skip' });
  expectTypeOf(like).returns.resolves.toEqualTypeOf<number | undefined>();
  const overtaken = await cache.getOrLoad('likes', async () => {
    await new Promise((resolve) => setImmediate(resolve));
    return (await like()) ?? 1_000;
  });
  await cache.settled();
  assert.deepEqual([overtaken, await cache.get('likes')], [1_000, undefined]);
  await cache.getOrLoad('likes', () => 1_001);
  assert.deepEqual([await like(), await cache.get('likes')], [1_002, 1_002]);
});

test('concurrent increments of a missing counter share one load, and none is lost', async (t) => {
  const cache = open(t);
  let loads = 0;
  const view = () => cache.increment('views', 1, { ifMissing: async () => 1_000 + loads++ });
  expectTypeOf(view).returns.resolves.toEqualTypeOf<number>();
  assert.deepEqual((await Promise.all([view(), view(), view()])).sort(), [1_001, 1_002, 1_003]);
  assert.deepEqual([await view(), loads], [1_004, 1]);
});

test('a counter that cannot be stored is loaded once, and one that is no integer is refused', async (t) => {
  const cache = open(t);
  await assert.rejects(cache.increment('a', 1, { ifMissing: () => '7' as never }), /is "7"\. Convert it/);
  await assert.rejects(cache.increment('a', 1, { ifMissing: 'load' as never }), { code: 'OPTIONS' });
  cache.enabled = false;
  assert.equal(await cache.increment('b', 1, { ifMissing: () => 7 }), 8);
  assert.equal(cache.stats().loads, 2);
});
