import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CacheWorld, read, settle, watch } from '../cache-world.testkit.js';

const KEYS = Array.from({ length: 200 }, (_, i) => `k${i}`);

/** The cache has a batch window of 10 keys. */
function slowCache(answerMs: number) {
  const world = new CacheWorld();
  world.answerMs = answerMs;
  const cache = world.cache({ connection: { maxPendingCalls: 40 } });
  return { world, cache, sentReads: () => world.calls.filter((call) => call === 'read').length };
}

test('a burst of reads is sent bit by bit, even if none is answered', async () => {
  const { world, cache, sentReads } = slowCache(100);
  const values = Promise.all(KEYS.map((key) => cache.getOrLoad(key, () => key)));
  await settle();
  assert.equal(sentReads(), 40);
  await world.pass(20);
  assert.equal(sentReads(), 60);
  assert.deepEqual(await read(world, values, 1_000), KEYS);
  for (const key of KEYS) void cache.get(`other ${key}`);
  assert.equal(sentReads(), 240, 'the finished reads no longer count');
});

test('a write does not overtake a read that waits for its turn', async () => {
  const { world, cache } = slowCache(5);
  await read(world, Promise.all(KEYS.map((key) => cache.set(key, key))));
  const values = Promise.all(KEYS.map((key) => cache.get(key)));
  for (const key of KEYS) void cache.delete(key);
  assert.deepEqual(await read(world, values, 1_000), KEYS);
});

test('the read of a loader does not wait behind a burst', async () => {
  const { world, cache } = slowCache(50);
  const outer = watch(cache.getOrLoad('outer', async () => [await cache.get('inner')]));
  await world.pass(40);
  for (let i = 0; i < 500; i++) void cache.get(`k${i}`);
  await world.pass(200);
  assert.equal(outer.done, true);
});

test('a read waits beyond its deadline for an earlier write only if that is part of a burst', async () => {
  for (const [writes, length, isHit] of [
    [200, 1, true],
    [5, 500_000, true],
    [5, 1, false],
  ] as const) {
    const { world, cache } = slowCache(500);
    cache.on('cacheError', () => {});
    for (const key of KEYS.slice(0, writes)) void cache.set(key, 'x'.repeat(length));
    assert.equal(await read(world, cache.has('k0'), 2_000), isHit);
  }
});
