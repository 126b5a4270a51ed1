/** Tests batches that have more keys than may be in flight at once. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CacheWorld, read, settle } from '../cache-world.testkit.js';

const KEYS = Array.from({ length: 2_500 }, (_, i) => `k${i}`);
const LAST = KEYS[KEYS.length - 1];
const entries = (value: unknown, keys = KEYS) => new Map(keys.map((key) => [key, value]));
const count = (world: CacheWorld, name: string): number => world.calls.filter((call) => call === name).length;

test('at most 1,000 keys of a batch are in flight', async () => {
  const world = new CacheWorld();
  world.answerMs = 10;
  const cache = world.cache();
  const steps = [
    ['put', () => cache.setMany(entries(1)), undefined],
    ['read', () => cache.getMany(KEYS), KEYS.map(() => 1)],
    ['remove', () => cache.deleteMany(KEYS), KEYS.length],
  ] as const;
  for (const [name, batch, result] of steps) {
    const running: Promise<unknown> = batch();
    await settle();
    assert.equal(count(world, name), 1_000, name);
    world.answerMs = 0;
    assert.deepEqual(await read(world, running), result);
    world.answerMs = 10;
  }
});

test('fewer keys are in flight at once if the values are large', async () => {
  const world = new CacheWorld();
  world.answerMs = 10;
  const stored = world.cache().setMany(entries('x'.repeat(100_000), KEYS.slice(0, 60)));
  await settle();
  assert.equal(count(world, 'put'), 21);
  await read(world, stored);
});

test('calls that are made after a batch run after it, even for keys that the batch has not reached yet', async () => {
  const cache = new CacheWorld().cache({ near: { maxBytes: '1mb' } });
  await cache.getOrLoad(LAST, () => 'before');
  const given = entries(1);
  const batches = [cache.setMany(given), cache.setMany(entries(2))];
  given.clear();
  const later = [
    cache.get(LAST),
    cache.increment('k2400'),
    cache.delete('k2401'),
    cache.deleteMany(['k2402']),
  ];
  assert.deepEqual(await Promise.all(later), [2, 3, true, 1]);
  await Promise.all(batches);
  const expected = { k0: 2, k1500: 2, k2400: 3, k2401: undefined, k2402: undefined };
  assert.deepEqual(await cache.getMany(Object.keys(expected)), Object.values(expected));
});

test('a setMany that is called during a writeThrough does not store its stale value afterwards', async () => {
  const world = new CacheWorld();
  world.answerMs = 10;
  const cache = world.cache();
  const written = cache.writeThrough(LAST, () => world.after(1, () => 'new'));
  await read(world, Promise.all([written, cache.setMany(entries('stale'))]));
  assert.equal(await read(world, cache.get(LAST)), undefined);
});

test('later calls do not overtake getMany', async () => {
  const cache = new CacheWorld().cache();
  await cache.setMany(entries({ n: 1 }));
  const [values] = await Promise.all([
    cache.getMany([...KEYS, LAST]),
    cache.set(LAST, 2),
    cache.deleteMany(KEYS),
  ]);
  assert.deepEqual(values, Array(KEYS.length + 1).fill({ n: 1 }));
  assert.notEqual(values.at(-1), values.at(-2));
  assert.equal(await cache.get(LAST), undefined);
});

test('setMany stores the values as they were when it was called', async () => {
  const cache = new CacheWorld().cache();
  const row = { n: 1 };
  const stored = cache.setMany(entries(row));
  row.n = 2;
  await stored;
  assert.deepEqual(await cache.get(LAST), { n: 1 });
});

test('a batch does not wait for an earlier batch with different keys', async () => {
  const world = new CacheWorld();
  world.answerMs = 10;
  const cache = world.cache();
  void cache.part('other:').setMany(entries(1));
  void cache.deleteMany(KEYS);
  assert.equal(count(world, 'remove'), 1_000);
});

test('deleteByTag, clear, settled and close wait for an earlier batch', async () => {
  for (const method of ['deleteByTag', 'clear', 'settled', 'close'] as const) {
    const world = new CacheWorld();
    const cache = world.cache({ prefix: 'app:', tags: ['t'] });
    void cache.setMany(entries(1));
    await cache[method]('t');
    assert.equal(
      await world.cache({ prefix: 'app:' }).get(LAST),
      method === 'settled' || method === 'close' ? 1 : undefined,
      method,
    );
  }
});
