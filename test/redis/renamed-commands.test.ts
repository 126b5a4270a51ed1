/** Redis can be configured to hide commands, which then fail as unknown instead of as denied. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

test('the cache works on a Redis whose INFO has been removed', skipFor(missingRedis()), async (t) => {
  const server = (await startRedis(['--rename-command', 'INFO', ''])) as TestServer;
  const cache = createCache({ url: `127.0.0.1:${server.port}`, prefix: 'a:', deadline: '30s' });
  t.onTestFinished(async () => {
    await cache.close();
    await server.stop();
  });
  await cache.ready();
  const read = (value: number) => cache.getOrLoad('key', () => value, { tags: ['tag'] });
  assert.deepEqual([await read(1), await read(2)], [1, 1]);
  await cache.deleteByTag('tag');
  assert.equal(await read(3), 3);
  await cache.clear();
  assert.equal(await read(4), 4);
});
