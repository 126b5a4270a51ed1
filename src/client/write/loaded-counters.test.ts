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

test('a counter is loaded and kept while the cache is switched off, and inside a transaction', async (t) => {
  const cache = open(t);
  const view = (key: string) => cache.increment(key, 1, { ifMissing: () => 100 });
  const viewTwice = async (key: string) => [await view(key), await view(key)];
  assert.deepEqual(await cache.transaction(() => viewTwice('a')), [101, 102]);
  cache.enabled = false;
  assert.deepEqual(await viewTwice('b'), [101, 102]);
  assert.equal(await cache.get('b'), undefined);
  cache.enabled = true;
  assert.deepEqual([await cache.getMany(['a', 'b']), cache.stats().loads], [[102, 102], 2]);
});

test('an increment that may be skipped deletes a copy that is no integer, or whose write is not committed yet', async (t) => {
  const cache = open(t);
  const like = (key: string) => cache.increment(key, 1, { ifMissing: 'skip' });
  await cache.setMany({ text: '12', number: 12 });
  assert.equal(await like('text'), undefined);
  let commit = (): void => {};
  const committed = cache.transaction(async () => {
    await Promise.all([like('number'), like('missing'), new Promise<void>((resolve) => (commit = resolve))]);
  });
  assert.deepEqual([await cache.get('number'), await cache.getOrLoad('missing', () => 12)], [12, 12]);
  commit();
  await committed;
  assert.deepEqual(await cache.getMany(['text', 'number', 'missing']), [undefined, undefined, undefined]);
});

test('an increment rejects if its counter cannot be stored, or is no integer', async (t) => {
  const cache = open(t);
  await assert.rejects(cache.increment('a', 1, { ifMissing: () => '7' as never }), /is "7"\. Convert it/);
  await assert.rejects(cache.increment('a', 1, { ifMissing: 'load' as never }), { code: 'OPTIONS' });
  const ifMissing = () => cache.delete('b').then(() => 7);
  await assert.rejects(cache.increment('b', 1, { ifMissing }), { retryable: true, mayHaveRun: false });
});
