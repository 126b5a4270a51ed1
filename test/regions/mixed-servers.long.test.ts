/** A cache over one kind of server invalidates the keys of caches over others. */

import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { ioredisLibrary } from '../conformance/existing-clients.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

describe('caches over Nuthatch and Redis that invalidate each other', skipFor(missingRedis()), () => {
  const servers: TestServer[] = [];
  const caches: Cache[] = [];

  beforeAll(async () => {
    servers.push(await startNuthatch(), (await startRedis()) as TestServer);
    const urls = servers.map(({ port }) => `redis://127.0.0.1:${port}`);
    for (const url of urls) {
      const others = urls.filter((other) => other !== url);
      const alsoInvalidate = others.map((other) => ({ url: other, databaseLag: 0 }));
      caches.push(createCache({ url, prefix: 'shop:', deadline: '10s', alsoInvalidate }));
    }
    await Promise.all(caches.map((cache) => cache.ready()));
  });

  afterAll(async () => {
    await Promise.all(caches.map((cache) => cache.close()));
    await Promise.all(servers.map((server) => server.stop()));
  });

  test('the keyPrefix of an existing client is part of the keys in the other region', async (t) => {
    const { client, end } = await ioredisLibrary().one(servers[1].port, 'shop:');
    const alsoInvalidate = [{ url: `redis://127.0.0.1:${servers[0].port}`, databaseLag: 0 }];
    const here = createCache({ redis: client, deadline: '10s', alsoInvalidate });
    t.onTestFinished(() => here.close().then(end));
    const [there] = caches;
    await there.setMany({ key: 'old', 'prefix:1': 'old' });
    await there.set('tagged', 'old', { tags: ['tag'] });
    await here.ready();
    await Promise.all([here.delete('key'), here.deleteByPrefix('prefix:'), here.deleteByTag('tag')]);
    await here.settled();
    assert.deepEqual(await there.getMany(['key', 'prefix:1', 'tagged']), [undefined, undefined, undefined]);
  });

  for (const [at, name] of ['nuthatch', 'redis'].entries()) {
    test(`from ${name} to the other one`, async () => {
      const [here, there] = [caches[at], caches[1 - at]] as [Cache, Cache];
      const keys = ['deleted', 'expired', 'set', 'cleared:1', 'cleared:2', 'kept'];
      for (const key of keys) await there.set(key, 'old', { staleWhileRevalidate: '1h' });
      await there.settled();
      await here.delete('deleted');
      await here.expire('expired');
      await here.set('set', 'new');
      await here.deleteByPrefix('cleared:');
      await here.settled();
      const left = (await there.getMany(keys)).filter((value) => value !== undefined);
      assert.deepEqual(left, ['old']);
      const stale = await there.getOrLoad('expired', () => 'loaded', { staleWhileRevalidate: '1h' });
      assert.equal(stale, 'old', 'an expired value can still be served as stale');
    });
  }
});
