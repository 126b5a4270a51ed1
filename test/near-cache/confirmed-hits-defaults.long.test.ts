/** The other tests of confirmed hits make the working set want every value. These leave that decision to the cache. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { confirmedHitsOf } from '#src/client/near/working-set.testkit.js';
import { eventually } from '../harness/eventually.js';
import { describeOn, urlOf } from './confirmed-hits.testkit.js';

const KEYS = Array.from({ length: 1_000 }, (_, i) => `user:${i}`);

const reads: Record<string, (cache: Cache) => Promise<unknown[]>> = {
  getMany: (cache) => cache.getMany(KEYS),
  getOrLoad: (cache) => Promise.all(KEYS.map((key) => cache.getOrLoad(key, () => assert.fail('loaded')))),
};

describeOn(['nuthatch', 'redis-server'], (port) => {
  test('with default options, all values that are read repeatedly are kept, also after they have changed', async () => {
    const run = async (name: string): Promise<void> => {
      const options = { url: urlOf(port()), prefix: `${name}:`, deadline: '20s' } as const;
      const [cache, other] = [createCache(options), createCache(options)];
      try {
        for (const version of [1, 2, 3]) {
          await other.setMany(new Map(KEYS.map((key) => [key, { version }])), { tags: ['users'] });
          const areAllKept = async (): Promise<boolean> => {
            const before = confirmedHitsOf(cache);
            assert.deepEqual(await reads[name](cache), Array(KEYS.length).fill({ version }));
            return confirmedHitsOf(cache) - before === KEYS.length;
          };
          await eventually(areAllKept, `${name} has only confirmed hits`, {
            intervalMs: 50,
            timeoutMs: 60_000,
          });
        }
      } finally {
        await Promise.all([cache.close(), other.close()]);
      }
    };
    await Promise.all(Object.keys(reads).map(run));
  });
});
