/** Processes that end or freeze while others load the same keys, over real servers. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { CacheFleet } from '../loading/cache-fleet.js';

const endingProcess = fileURLToPath(new URL('./ending-process.js', import.meta.url));
const PATIENT = { deadline: '10s', earlyRefresh: false } as const;

for (const name of ['nuthatch', 'redis'] as const) {
  const skip = name === 'redis' && missingRedis();

  describe(`loads of ending processes, over ${name}`, skipFor(skip), () => {
    let server: TestServer;
    let url: string;
    let other: Cache;

    beforeAll(async () => {
      server = (await (name === 'redis' ? startRedis() : startNuthatch())) as TestServer;
      url = `redis://127.0.0.1:${server.port}`;
      other = createCache({ url, ...PATIENT });
      await other.ready();
    });
    afterAll(async () => {
      await other?.close();
      await server?.stop();
    });

    const notAgain = (): never => assert.fail('the key is loaded only once');

    test('other processes find the values that were loaded right before the cache was closed', async () => {
      const ending = createCache({ url, ...PATIENT });
      await ending.ready();
      const keys = ['a', 'b', 'c'];
      await Promise.all(keys.map((key) => ending.getOrLoad(key, () => key)));
      const closed = ending.close();
      assert.deepEqual(await Promise.all(keys.map((key) => other.getOrLoad(key, notAgain))), keys);
      await closed;
    });

    test('other processes find the values that were loaded right before process.exit()', async () => {
      await promisify(execFile)(process.execPath, [endingProcess, url, 'exit']);
      assert.equal(await other.getOrLoad('exit', notAgain), 'loaded by a process that has ended');
    });

    test('if a process freezes while it loads a key, one other process loads it and the rest keep waiting', async () => {
      const fleet = await CacheFleet.start(5, { url, ...PATIENT });
      try {
        const [frozen, ...others] = [0, 1, 2, 3, 4];
        void fleet.load(frozen, { key: 'frozen', callers: 1 });
        await fleet.database.asked(1);
        const loads = others.map((place) => fleet.load(place, { key: 'frozen', callers: 10 }));
        await fleet.untilWaiting(others);
        fleet.signal(frozen, 'SIGSTOP');
        fleet.database.answer('new', 500);
        const outcomes = (await Promise.all(loads)).flat();
        assert.deepEqual(new Set(outcomes.map(({ value, code }) => value ?? code)), new Set(['new']));
        assert.equal(fleet.database.queries, 2);
      } finally {
        await fleet.stop();
      }
    });
  });
}
