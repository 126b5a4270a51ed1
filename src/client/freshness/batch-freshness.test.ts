import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { CacheWorld, read } from '../cache-world.testkit.js';
import { BatchFreshness } from './batch-freshness.pure.js';

const KEYS = Array.from({ length: 50 }, (_, i) => `${i}`);

for (const [name, options] of Object.entries({
  'default options': {},
  'a near cache': { near: { maxBytes: '1mb' } },
  'no early refresh': { earlyRefresh: false },
} as const))
  test(`the keys of one query are reloaded by one query, with ${name}`, async () => {
    const world = new CacheWorld();
    const cache = world.cache({ ttl: '10s', ...options });
    const sizes: number[] = [];
    const load = (keys: readonly string[]) => {
      sizes.push(keys.length);
      return new Map(keys.map((key) => [key, key]));
    };
    for (let ms = 0; ms < 32_000; ms += 100) {
      assert.deepEqual(await read(world, cache.getOrLoadMany(KEYS, load), 100), KEYS);
    }
    assert.deepEqual(sizes, Array(4).fill(KEYS.length));
  });

test('the queries of a large batch get different lifetimes', () => {
  const [freshness, random] = [new BatchFreshness(2), new Random(1)];
  const [a, b, c] = [1, 2, 3].map(() => freshness.jitter(random).uint32());
  assert.equal(a, b);
  assert.notEqual(b, c);
});
