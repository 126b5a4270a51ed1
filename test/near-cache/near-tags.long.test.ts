/** Invalidating a tag drops only the near-cache entries that have it, in every process and on every engine. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { type Cache, type CacheOptions, createCache, type LoadContext } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { clusterEngine, type ModelEngine, memoryEngine, nodeEngine, redisEngine } from '../model/engines.js';

const ENGINES = {
  memory: [memoryEngine, false],
  'a node': [nodeEngine, false],
  'two independent nodes': [() => nodeEngine(2), false],
  'a cluster': [clusterEngine, false],
  Redis: [redisEngine, missingRedis()],
  'a Redis Cluster': [() => redisEngine({ isCluster: true }), missingRedis()],
} as const;

/** The tags of each key. The loader finds nothing for the keys that begin with "absent". */
const TAGS: Record<string, string[]> = {
  plain: [],
  red: ['réd'],
  blue: ['blue'],
  both: ['blue', 'réd'],
  absentRed: ['réd'],
  absentBlue: ['blue'],
};
const KEYS = Object.keys(TAGS);
const NOT_RED = KEYS.filter((key) => !TAGS[key].includes('réd'));

let version = 0;

/** Reads all keys, and returns those that came from the near cache. */
async function nearKeys(cache: Cache): Promise<string[]> {
  const near: string[] = [];
  for (const key of KEYS) {
    const load = (context: LoadContext) => (key.startsWith('absent') ? context.notFound() : { version });
    const onOutcome = (outcome: string) => outcome === 'near' && near.push(key);
    const value = await cache.getOrLoad(key, load, { tags: TAGS[key], onOutcome });
    if (value !== undefined && TAGS[key].includes('réd')) assert.deepEqual(value, { version }, key);
  }
  await cache.settled();
  return near;
}

for (const [name, [start, skip]] of Object.entries(ENGINES)) {
  describe(`tags in near caches on ${name}`, skipFor(skip), () => {
    let engine: ModelEngine;
    beforeAll(async () => {
      engine = await start();
      await engine.reset();
    });
    afterAll(() => engine?.stop());

    async function open(t: TestContext, options: CacheOptions): Promise<Cache> {
      const cache = createCache({
        ...engine.storage(1, false).options,
        deadline: '10s',
        ttl: '1h',
        ...options,
      });
      t.onTestFinished(() => cache.close());
      await cache.ready();
      return cache;
    }

    for (const invalidate of ['deleteByTag', 'expireByTag'] as const) {
      for (const copy of [false, true]) {
        test(`${invalidate} keeps the other values, with copy: ${copy}`, async (t) => {
          const options: CacheOptions = {
            prefix: `${invalidate}-${copy}:`,
            near: { maxBytes: '1mb', ttl: '1h', copy },
          };
          // The first cache gets its entries from its own loads, and the second one from the server.
          const caches = [await open(t, options), await open(t, options)];
          for (const deleter of caches) {
            for (const cache of caches)
              await eventually(
                async () => (await nearKeys(cache)).length === KEYS.length,
                'all values are near',
              );
            version++;
            await deleter[invalidate]('unused');
            await deleter[invalidate]('réd');
            for (const cache of caches) {
              const isDropped = () => cache.stats().near?.entries === NOT_RED.length;
              if (engine.isRedis) await eventually(isDropped, 'the notification arrives');
              else assert.ok(isDropped(), `${cache.stats().near?.entries} entries are left`);
            }
            for (const cache of caches) assert.deepEqual(await nearKeys(cache), NOT_RED);
          }
        });
      }
    }
  });
}
