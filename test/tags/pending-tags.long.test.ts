/** While the invalidation of a tag is pending, only the values that may have the tag bypass the cache. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const urlOf = ({ port }: TestServer): string => `redis://127.0.0.1:${port}`;

test('a failed node does not turn off the others', async (t) => {
  const servers = [await startNuthatch(), await startNuthatch()];
  const cache = createCache({ nodes: servers.map(urlOf), prefix: 'p:', deadline: '10s', allowPending: true });
  cache.on('cacheError', () => {});
  t.onTestFinished(async () => {
    await Promise.all([cache.close(), ...servers.map((server) => server.stop())]);
  });
  const keys = Array.from({ length: 40 }, (_, i) => `k${i}`);
  await eventually(async () => {
    await cache.setMany(new Map(keys.map((key) => [key, 1])));
    return !(await cache.getMany(keys)).includes(undefined);
  }, 'both nodes store values');
  await servers[0].stop();
  const readable = await cache.getMany(keys);
  assert.ok(readable.includes(1));
  await cache.deleteByTag('t');
  assert.equal(cache.stats().pendingInvalidations, 1);
  assert.deepEqual(await cache.getMany(keys), readable);
});

test('a node that has not confirmed the tag is not read', async (t) => {
  const server = await startNuthatch();
  const cache = createCache({ url: urlOf(server), deadline: '100ms', allowPending: true, near: false });
  cache.on('cacheError', () => {});
  const admin = await RawConnection.open(server.port);
  t.onTestFinished(async () => {
    await Promise.all([admin.close(), cache.close(), server.stop()]);
  });
  await cache.ready();
  await admin.call('CLIENT', 'PAUSE', '60000', 'WRITE');
  await cache.deleteByTag('t');
  await assert.rejects(cache.peek('k'), { code: 'INVALIDATION_PENDING' });
  await admin.call('CLIENT', 'UNPAUSE');
});

test('on Redis, only the values with the tag bypass the cache', skipFor(missingRedis()), async (t) => {
  const server = (await startRedis()) as TestServer;
  const cache = createCache({ url: urlOf(server), deadline: '10s', allowPending: true });
  const admin = await RawConnection.open(server.port);
  t.onTestFinished(async () => {
    await Promise.all([admin.close(), cache.close(), server.stop()]);
  });
  await cache.set('plain', 1);
  await cache.set('other', 2, { tags: ['other'] });
  await cache.set('tagged', 3, { tags: ['t'] });
  const readAll = () => cache.getMany(['plain', 'other', 'tagged']);
  for (const _times of [1, 2]) assert.deepEqual(await readAll(), [1, 2, 3]);
  // Reads go on, and writes are refused.
  await admin.call('CONFIG', 'SET', 'min-replicas-to-write', '1');
  await cache.deleteByTag('t');
  assert.deepEqual([await readAll(), cache.stats().pendingInvalidations], [[1, 2, undefined], 1]);
});

test('a Redis that is full acknowledges the tag', skipFor(missingRedis()), async (t) => {
  const server = (await startRedis(['--maxmemory-policy', 'noeviction'])) as TestServer;
  const cache = createCache({ url: urlOf(server), deadline: '10s' });
  const admin = await RawConnection.open(server.port);
  t.onTestFinished(async () => {
    await Promise.all([admin.close(), cache.close(), server.stop()]);
  });
  await cache.set('plain', 1);
  await cache.set('tagged', 2, { tags: ['t'] });
  await admin.call('CONFIG', 'SET', 'maxmemory', '1');
  await cache.deleteByTag('t');
  assert.deepEqual(await cache.getMany(['plain', 'tagged']), [1, undefined]);
});
