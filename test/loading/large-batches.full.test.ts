/** Batches of far more keys than a connection can have in flight. */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const keys = Array.from({ length: 150_000 }, (_, i) => `row:${i}`);

for (const [name, start, skip] of [
  ['a node', startNuthatch, false],
  ['Redis', startRedis, missingRedis()],
] as const) {
  test(
    `${name} gets all keys of large batches, and of as many single calls at once`,
    skipFor(skip),
    async (t) => {
      const server = (await start()) as TestServer;
      const cache = createCache({ url: `redis://127.0.0.1:${server.port}`, prefix: 'p:', deadline: '30s' });
      t.onTestFinished(async () => {
        await Promise.all([cache.close(), server.stop()]);
      });
      await cache.set('row:other', 'kept');

      await cache.setMany(new Map(keys.map((key, i) => [key, i])));
      assert.ok((await cache.getMany(keys)).every((value, i) => value === i));
      assert.equal(await cache.deleteMany(keys), keys.length);

      await Promise.all(keys.map((key, i) => cache.set(key, i)));
      assert.ok((await Promise.all(keys.map((key) => cache.get(key)))).every((value, i) => value === i));
      assert.deepEqual([await cache.get('row:other'), cache.stats().cacheErrors], ['kept', 0]);
    },
  );
}
