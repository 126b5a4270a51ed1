/** How long a read waits for the loads of other processes. Redis wakes it at each renewal of a load lease, and a node does not. */
import assert from 'node:assert/strict';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, type CacheOptions, createCache, type Outcome } from '#layers/client';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { type ModelEngine, nodeEngine, redisEngine } from '../model/engines.js';

/** The default load lease is renewed every second, so this takes more renewals than a read tolerates finished loads. */
const SLOW_MS = 4_500;
const patient = { deadline: '30s', waitTimeout: '1m' } as const;

const engines = [
  ['a node', nodeEngine, false],
  ['Redis', redisEngine, missingRedis()],
  ['a Redis Cluster', () => redisEngine({ isCluster: true }), missingRedis()],
] as const;

for (const [name, start, skip] of engines) {
  describe(`waiting for other processes on ${name}`, { ...skipFor(skip), concurrent: true }, () => {
    let engine: ModelEngine;
    const caches: Cache[] = [];
    beforeAll(async () => {
      engine = await start();
    });
    afterAll(async () => {
      await Promise.all(caches.map((cache) => cache.close()));
      await engine.stop();
    });
    async function open(options: CacheOptions = {}): Promise<Cache> {
      const cache = createCache({ ...engine.storage(1, false).options, ...patient, ...options });
      caches.push(cache);
      await cache.ready();
      return cache;
    }

    async function checkOneLoad(key: string, reader: Cache): Promise<void> {
      const loader = await open();
      const log: string[] = [];
      const startMs = performance.now();
      const note = (text: string) => log.push(`${Math.round(performance.now() - startMs)} ms: ${text}`);
      for (const [role, cache] of Object.entries({ loader, reader }))
        for (const event of ['cacheError', 'reachable', 'refused', 'invalidate', 'load'] as const)
          cache.on(event, (details) => note(`${role}: ${event} ${inspect(details)}`));
      const stalls = monitorEventLoopDelay();
      stalls.enable();
      // The reader stands for another process. Inside the loader's async context, its read would outlast that loader, and
      // the loaders of the concurrent tests would then depend on its key (rule 5 of nested-reads.ts).
      let onStart = (): void => {};
      const waiting = new Promise<void>((resolve) => (onStart = resolve)).then(() =>
        reader.getOrLoad(key, () => 'a second load', { onOutcome: note }),
      );
      await loader.getOrLoad(key, () => {
        onStart();
        return sleep(SLOW_MS, 'the first load');
      });
      const value = await waiting;
      stalls.disable();
      note(`the longest stall took ${stalls.max / 1e6} ms`);
      note(JSON.stringify({ loader: loader.stats(), reader: reader.stats() }));
      assert.equal(value, 'the first load', log.join('\n'));
    }

    test('a slow load runs once', async () => checkOneLoad('missing', await open()));

    test('a slow load runs once, with a near cache', async () =>
      checkOneLoad('near', await open({ near: { maxBytes: '1mb' } })));

    test('a slow reload of a stale value runs once', async () => {
      const reader = await open({ staleIfError: '1h' });
      await reader.set('stale', 'the stale value');
      await reader.expire('stale');
      await checkOneLoad('stale', reader);
    });

    test('readers stop waiting for each other if their loads store nothing', async () => {
      const readers = await Promise.all(Array.from({ length: 10 }, () => open()));
      const outcomes: Outcome[] = [];
      const onOutcome = (outcome: Outcome) => outcomes.push(outcome);
      await Promise.all(readers.map((one) => one.getOrLoad('nothing', () => sleep(300), { onOutcome })));
      assert.ok(outcomes.includes('bypass'), outcomes.join());
    });
  });
}
