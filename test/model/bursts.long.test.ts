/**
 * Makes bursts of calls that take several deadlines to get through their connections. The other model tests cannot notice a call
 * that gives up too early, because their deadline is longer than any of their bursts.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { ioredisLibrary, nodeRedisLibrary } from '../conformance/existing-clients.js';
import { asOwnProcess } from '../harness/own-process.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { type ModelEngine, nodeEngine, redisEngine } from './engines.js';
import { SMALL_LIMITS } from './options.js';

/** These leave room for a busy machine. */
const PATIENCE = {
  deadline: '1s',
  invalidationDeadline: '1m',
  lease: '30s',
  waitTimeout: '1m',
  ttl: '1h',
  // A loader keeps its place in the group while the mark of its nested read waits behind the burst.
  groups: { default: { maxQueuedMs: 60_000 } },
} as const;

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const tagsOf = (i: number): string[] => [`own ${i}`, `shared ${i % 7}`];
const shortQueue = nodeRedisLibrary(undefined, { commandsQueueMaxLength: 20 }).one;

function open(engine: ModelEngine, errors: Set<string>, limits = {}, more = {}): Cache {
  const connection = { maxSilenceMs: 30_000, ...limits };
  const cache = createCache({ ...engine.storage(1, false).options, ...PATIENCE, connection, ...more });
  cache.on('cacheError', ({ operation, error }) => errors.add(`${operation}: ${error}`));
  return cache;
}

for (const [name, start, skip] of [
  ['a node', nodeEngine, false],
  ['Redis', redisEngine, missingRedis()],
  ['a Redis Cluster', () => redisEngine({ isCluster: true }), missingRedis()],
  ['node-redis with a short queue', () => redisEngine({ makeClient: shortQueue }), missingRedis()],
  ['ioredis', () => redisEngine({ makeClient: ioredisLibrary().one }), missingRedis()],
] as const) {
  if (name === 'ioredis' && !isFullRun) continue;
  test(`bursts on ${name} load each key once, and never bypass the cache`, skipFor(skip), async (t) => {
    const engine = await start();
    const errors = new Set<string>();
    const small = [
      open(engine, errors, SMALL_LIMITS),
      open(engine, errors, { maxPendingCalls: 1, maxPendingBytes: 1_024 }),
    ];
    const usual = open(engine, errors);
    // Most loads of these find their group full, and have to ask again in their turn.
    const groups = { default: { cap: 9, processes: 3, maxQueuedMs: 60_000 } };
    const crowded = numbers(3).map(() => open(engine, errors, {}, { groups, ...asOwnProcess() }));
    const all = [...small, usual, ...crowded];
    t.onTestFinished(async () => {
      await Promise.all(all.map((cache) => cache.close()));
      await engine.stop();
    });
    await Promise.all(all.map((cache) => cache.ready()));

    let loads = 0;
    const read = (cache: Cache, i: number): Promise<number> => {
      const load = async () => {
        loads++;
        return i % 2 === 0 ? i : (await read(cache, i - 1)) + 1;
      };
      return cache.getOrLoad(`k${i}`, load, { tags: tagsOf(i) });
    };
    const cold = numbers(1_300);
    for (const [caches, keys] of [
      [small, cold.slice(0, 1_000)],
      [crowded, cold.slice(1_000)],
    ] as const) {
      const results = await Promise.all(caches.map((cache) => Promise.all(keys.map((i) => read(cache, i)))));
      for (const result of results) assert.deepEqual(result, keys);
    }
    assert.deepEqual([loads, ...errors], [cold.length]);

    let countLoads = 0;
    const ifMissing = (): number => 100 + countLoads++;
    crowded[0].enabled = false;
    const counts = await Promise.all(
      all.flatMap((cache) => numbers(5).map(() => cache.increment('views', 1, { ifMissing }))),
    );
    assert.deepEqual([countLoads, counts.sort()], [1, counts.map((_, i) => 101 + i)]);

    // Each tag needs a command of its own on Redis, so these are more than the connection has room for.
    const tags = numbers(30).map(String);
    await small[0].set('many tags', 1, { tags });
    assert.equal(await small[1].get('many tags'), 1);

    // A burst must end well within MAX_BACKLOG_WAIT_MS. Through the short queue, 40,000 reads take nearly that long on an idle machine.
    const warm = numbers(sized({ usual: 6_000, full: name.endsWith('short queue') ? 6_000 : 40_000 }));
    await Promise.all(warm.map((i) => usual.set(`k${i}`, i, { tags: tagsOf(i) })));
    assert.deepEqual(await Promise.all(warm.map((i) => read(usual, i))), warm);
    assert.deepEqual([loads, ...errors], [cold.length]);

    const longKeys = numbers(300).map((i) => `long:${i}`.padEnd(100));
    await usual.setMany(new Map(longKeys.map((key) => [key, 1])));
    assert.equal(await small[1].deleteByPrefix('long:'), longKeys.length);
  });
}
