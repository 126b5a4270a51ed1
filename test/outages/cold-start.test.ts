/** Several processes find the cache empty, and each has only a small share of the concurrency limit. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { asOwnProcess } from '../harness/own-process.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const PATIENT = { deadline: '30s', waitTimeout: '1m', lease: '30s' } as const;

for (const name of ['nuthatch', 'redis'] as const)
  describe(`a cold start on ${name}`, skipFor(name === 'redis' && missingRedis()), () => {
    let server: TestServer;
    beforeAll(async () => {
      server = (await (name === 'redis' ? startRedis() : startNuthatch())) as TestServer;
    });
    afterAll(() => server?.stop());

    /** Each process may run one load at a time. */
    async function processes(t: TestContext, count: number, maxQueuedMs = 60_000): Promise<Cache[]> {
      const groups = { default: { cap: count, processes: count, maxQueuedMs } };
      const options = { url: `127.0.0.1:${server.port}`, prefix: `${t.task.id}:`, groups, ...PATIENT };
      const caches = Array.from({ length: count }, () => createCache({ ...options, ...asOwnProcess() }));
      t.onTestFinished(async () => void (await Promise.all(caches.map((cache) => cache.close()))));
      await Promise.all(caches.map((cache) => cache.ready()));
      return caches;
    }

    /** Fills the group of a process until the returned function is called. */
    async function occupy(cache: Cache): Promise<() => Promise<unknown>> {
      let finish = (): void => {};
      const load = cache.getOrLoad('slow', () => new Promise<void>((resolve) => (finish = resolve)));
      await eventually(() => cache.stats().loads === 1, 'the slow load runs');
      return () => {
        finish();
        return load;
      };
    }

    const isQueued = (cache: Cache) => () => cache.stats().groups['default'].queued === 1;

    for (const isBatch of [false, true])
      test(`a process without room leaves ${isBatch ? 'a batch' : 'a key'} to one that has room`, async (t) => {
        const [full, free] = await processes(t, 2);
        const read = async (cache: Cache, value: string) =>
          isBatch
            ? cache.getOrLoadMany(['a', 'b'], (keys) => new Map(keys.map((key) => [key, value])))
            : [await cache.getOrLoad('a', () => value)];
        const release = await occupy(full);
        const queued = read(full, 'from the full process');
        await eventually(isQueued(full), 'the load waits for room');
        const values = await read(free, 'from the free process');
        assert.equal(values[0], 'from the free process');
        await release();
        assert.deepEqual(await queued, values);
        assert.equal(full.stats().loads, 1);
        assert.equal(full.stats().groups['default'].running, 0);
      });

    test('a load that nobody has taken over is stored in its turn, and is shed if it gets none', async (t) => {
      const [patient] = await processes(t, 2);
      const release = await occupy(patient);
      const queued = patient.getOrLoadMany(
        ['a', 'b'],
        (keys) => new Map(keys.map((key) => [key, keys.length])),
      );
      await eventually(isQueued(patient), 'the load waits for room');
      await release();
      assert.deepEqual(await queued, [2, 2]);
      assert.deepEqual(await patient.getMany(['a', 'b']), [2, 2]);

      const [hasty, other] = await processes(t, 2, 20);
      const releaseHasty = await occupy(hasty);
      await assert.rejects(
        hasty.getOrLoad('c', () => 'never'),
        { code: 'LOAD_SHED' },
      );
      assert.equal(await other.getOrLoad('c', () => 'loaded'), 'loaded');
      await releaseHasty();
    });

    test('processes that read the same keys load each of them once', async (t) => {
      const keys = Array.from({ length: 30 }, (_, i) => `${i}`);
      const loaded: string[] = [];
      const load = async ({ key }: { key: string }) => {
        loaded.push(key);
        return sleep(5, key);
      };
      const caches = await processes(t, 6);
      const results = await Promise.all(
        caches.map((one) => Promise.all(keys.map((key) => one.getOrLoad(key, load)))),
      );
      assert.deepEqual(results, Array(6).fill(keys));
      assert.deepEqual(loaded.toSorted(), keys.toSorted());
    });
  });
