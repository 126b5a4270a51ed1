/** Tests `near: 'hot'`, where the near cache holds only frequently read keys and each reader receives a clone. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Cache } from '../cache.js';
import { CacheWorld, read } from '../cache-world.testkit.js';
import type { HotKeyStats } from '../index.js';
import { structuredSerializer } from '../values/structured-serializer.js';

/** Reads a key `times` times within a second. */
async function readOften(world: CacheWorld, cache: Cache, key: string, times = 200): Promise<void> {
  for (let i = 0; i < 10; i++) {
    for (let reads = 0; reads < times / 10; reads++) await cache.get(key);
    await world.pass(100);
  }
}

function remoteReads(cache: Cache): number {
  const { hits, misses } = cache.stats();
  return hits + misses;
}

test('a frequently read key is soon served from the near cache, and other keys never are', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: 'hot', prefix: 'shop:' });
  const events: unknown[] = [];
  cache.on('hot', (event) => events.push(event));
  cache.on('cooled', (event) => events.push(event));
  for (const key of ['famous', 'other']) await read(world, cache.set(key, { key }), 0);
  await readOften(world, cache, 'famous');
  assert.deepEqual(events, [{ key: 'famous' }]);
  const before = remoteReads(cache);
  for (let second = 0; second < 20; second++) {
    await cache.get('other');
    await readOften(world, cache, 'famous', 1_000);
  }
  assert.deepEqual(await cache.get('famous'), { key: 'famous' });
  assert.ok(remoteReads(cache) - before - 20 <= 5, 'it is read from the server once in 5 s');
  const { hot, near } = cache.stats();
  assert.equal(near?.entries, 1);
  const [{ key, hotMs, nearPerSecond, remotePerSecond }] = hot as [HotKeyStats];
  assert.ok(key === 'famous' && hotMs > 20_000 && hotMs < 22_000);
  assert.ok(nearPerSecond > 900 && nearPerSecond < 1_010 && remotePerSecond < 10);
  await world.pass(30_000);
  assert.deepEqual(cache.stats().hot, []);
  const cooled = events[1] as { key: string; hotMs: number };
  assert.ok(events.length === 2 && cooled.key === 'famous' && cooled.hotMs > hotMs);
});

test('readers may modify the values that they receive', async () => {
  const wide = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`name${i}`, { i }]));
  const values = [{ list: [{ a: 1 }] }, [1, [2]], wide, 'text', 5, null];
  const rich = [new Map([['a', { at: new Date(5) }]]), new Uint8Array([1, 2]), new Set([[1]])];
  for (const [serializer, all] of [
    [undefined, values],
    [structuredSerializer, [...values, ...rich]],
  ] as const) {
    const world = new CacheWorld();
    const cache = world.cache({ near: 'hot', ...(serializer && { serializer }) });
    for (const value of all) {
      await read(world, cache.set('k', value), 0);
      await readOften(world, cache, 'k');
      const { nearHits } = cache.stats();
      for (let i = 0; i < 3; i++) {
        const got = await cache.get('k');
        assert.deepEqual(got, value);
        spoil(got);
      }
      assert.equal(cache.stats().nearHits, nearHits + 3);
    }
  }
});

test('a value that is too large for the near cache is not offered to it again until it is smaller', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: 'hot' });
  const isKept = (): boolean => world.options[0].near?.insistsOn('k') === true;
  await read(world, cache.set('k', 'x'.repeat(2 ** 20)), 0);
  await readOften(world, cache, 'k');
  assert.deepEqual([isKept(), cache.stats().near?.refusedSizes, cache.stats().nearHits], [false, 1, 0]);
  await read(world, cache.set('k', 'small'), 0);
  await readOften(world, cache, 'k');
  assert.ok(isKept() && cache.stats().nearHits > 100);
});

test('a value that changes after every second read soon leaves the near cache', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache({ near: 'hot' }), world.cache()];
  const readBetweenChanges = async (seconds: number): Promise<number> => {
    const { nearHits } = cache.stats();
    for (let i = 0; i < 50 * seconds; i++) {
      await read(world, other.set('k', i), 20);
      for (let reads = 0; reads < 2; reads++) assert.equal(await cache.get('k'), i);
    }
    return cache.stats().nearHits - nearHits;
  };
  assert.ok((await readBetweenChanges(4)) > 0);
  assert.equal(await readBetweenChanges(10), 0);
  assert.equal(cache.stats().hot.length, 1);
});

test('a change by another process is seen at once', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache({ near: 'hot' }), world.cache()];
  await read(world, cache.set('k', 0), 0);
  for (let i = 1; i < 5; i++) {
    await readOften(world, cache, 'k');
    assert.ok(cache.stats().near?.entries === 1);
    await read(world, i % 2 === 0 ? other.set('k', i) : cache.set('k', i), 0);
    assert.equal(await cache.get('k'), i);
  }
});

test('an early refresh replaces the value in the near cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: 'hot', ttl: '10s', jitter: 0 });
  let version = 0;
  const load = (): number => ++version;
  let seen = 0;
  for (let ms = 0; ms < 30_000; ms += 5) {
    const value = await cache.getOrLoad('k', load);
    assert.ok(value >= seen, 'no older value comes back');
    seen = value;
    await world.pass(5);
  }
  assert.ok(version >= 3 && version <= 6, `it was loaded ${version} times in 30 s`);
  assert.equal(cache.stats().misses, 1, 'only the first read had to wait');
});

test('by default, a server that can only push its changes gets no near cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await read(world, cache.set('k', 1), 0);
  world.hosts[0].onTrusted(world.time.now(), 0);
  await readOften(world, cache, 'k');
  const { hot, near, nearHits } = cache.stats();
  assert.deepEqual([hot, near, nearHits], [[], undefined, 0]);
});

/** Changes every part of a value. */
function spoil(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  if (value instanceof Date) value.setTime(0);
  else if (value instanceof Map || value instanceof Set) {
    for (const part of value.values()) spoil(part);
    value.clear();
  } else if (value instanceof Uint8Array) value.fill(9);
  else {
    for (const part of Object.values(value)) spoil(part);
    for (const name of Object.keys(value)) (value as Record<string, unknown>)[name] = 'spoilt';
  }
}
