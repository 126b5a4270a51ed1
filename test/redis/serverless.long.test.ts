/** Caches over a service that refuses scripts without keys, and TIME within scripts. The model test uses it, too. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { ioredisLibrary } from '../conformance/existing-clients.js';
import { RawConnection } from '../harness/connection.js';
import { startServerlessProxy } from '../harness/serverless-proxy.js';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const HOUR_MS = 3_600_000;

test('a cache works where scripts need a key and cannot call TIME', skipFor(missingRedis()), async (t) => {
  const server = (await startRedis()) as TestServer;
  const proxy = await startServerlessProxy(server.port);
  const { client, end } = await ioredisLibrary().one(proxy.port);
  const admin = await RawConnection.open(proxy.port);
  t.onTestFinished(async () => {
    admin.close();
    end();
    await proxy.stop();
    await server.stop();
  });
  assert.match(String(await admin.call('EVAL', 'return 1', '0')), /without any input keys/);
  assert.match(
    String(await admin.call('EVAL', "return redis.call('TIME')", '1', 'k')),
    /not allowed from script/,
  );

  for (const storage of [{ url: `redis://127.0.0.1:${proxy.port}` }, { redis: client }]) {
    const cache = createCache({ ...storage, deadline: '10s', ttl: HOUR_MS, jitter: 0, tags: ['t'] });
    await cache.ready();
    assert.deepEqual([await cache.getOrLoad('k', () => 1), await cache.getOrLoad('k', () => 2)], [1, 1]);
    const leftMs = Number(await admin.call('PTTL', 'k'));
    assert.ok(leftMs > HOUR_MS / 2 && leftMs <= HOUR_MS, `${leftMs} ms are left`);
    await cache.deleteByTag('t');
    assert.deepEqual(await cache.getMany(['k', 'missing']), [undefined, undefined]);
    await admin.call('SET', 'plain', 'text');
    assert.equal(await cache.get('plain'), 'text');
    assert.deepEqual([await admin.call('PTTL', 'plain'), await admin.call('EXISTS', 'missing')], ['-1', '0']);
    assert.equal(cache.stats().cacheErrors, 0);
    await cache.close();
  }
});
