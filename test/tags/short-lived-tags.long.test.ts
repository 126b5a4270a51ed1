/**
 * Short-lived tags on real servers. A test skips time by advancing the clock that the caches use for tags, and by
 * shortening the TTLs of the tags' keys.
 */
import assert from 'node:assert/strict';
import { afterAll, afterEach, beforeAll, describe, test } from 'vitest';
import { Cache } from '#src/client/cache.js';
import { CacheCore } from '#src/client/cache-core.js';
import { createCache } from '#src/client/create-cache.js';
import { resolveBehavior } from '#src/client/options/cache-options.js';
import { createRedisDriver } from '#src/engines/drivers/redis/connect-redis.js';
import { shortLivedTag, tagName } from '#src/engines/keys/tag-names.pure.js';
import { fixedSource } from '#src/engines/routing/engine-source.js';
import { hostTime, type TimeSource } from '#src/engines/time/time-source.js';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { missing, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const ROW = shortLivedTag('row');
const TAGGED = { tags: [ROW] };

for (const program of ['redis-server', 'valkey-server']) {
  describe(`short-lived tags on ${program}`, skipFor(missing(program)), () => {
    let server: TestServer;
    let admin: RawConnection;
    let skippedMs = 0;
    const time: TimeSource = { ...hostTime, leaseNow: () => hostTime.now() + skippedMs };
    const caches: Cache[] = [];

    beforeAll(async () => {
      server = (await startRedis([], program)) as TestServer;
      admin = await RawConnection.open(server.port);
    });
    afterEach(async () => {
      await Promise.all(caches.splice(0).map((cache) => cache.close()));
      await admin.call('FLUSHALL');
    });
    afterAll(() => Promise.all([admin.close(), server.stop()]));

    async function newCache(): Promise<Cache> {
      const behavior = resolveBehavior({ prefix: 'p:', ttl: '1d', deadline: '10s', lease: '1m' }, []);
      const found = { kind: 'redis', version: '7.0.0', mode: 'standalone', isDirect: true } as const;
      const core = new CacheCore(
        behavior,
        (listener, options) =>
          fixedSource(createRedisDriver({ port: server.port, time }, options, listener, found)),
        time,
        caches.length + 1,
      );
      const cache = new Cache(core);
      caches.push(cache);
      await cache.ready();
      return cache;
    }

    test('they cause no invalidate event, unlike ordinary tags', async () => {
      const cache = createCache({ url: `redis://127.0.0.1:${server.port}`, deadline: '10s' });
      caches.push(cache);
      const keys: (string | undefined)[] = [];
      cache.on('invalidate', ({ key }) => keys.push(key));
      await eventually(() => keys.length === 1, 'it is connected');
      await cache.deleteByTag(ROW);
      await cache.deleteByTag('team');
      // The changes of tags are reported in order, but a key can overtake them.
      await eventually(() => keys.length > 1, 'a tag is reported');
      await cache.set('last', 1);
      await eventually(() => keys.includes('last'));
      assert.deepEqual(keys, [undefined, undefined, 'last']);
    });

    const ttlOf = async (tag: string): Promise<number> =>
      Number(await admin.call('PTTL', tagName('p:', tag)));

    async function skip(ms: number): Promise<void> {
      skippedMs += ms;
      await admin.call('PEXPIRE', tagName('p:', ROW), String((await ttlOf(ROW)) - ms));
    }

    /** Loads a key while `meanwhile` runs, and resolves to whether the value was stored. */
    async function isStored(cache: Cache, key: string, meanwhile: () => Promise<unknown>): Promise<boolean> {
      await cache.getOrLoad(key, () => meanwhile().then(() => 1), TAGGED);
      await cache.settled();
      return cache.has(key);
    }

    test('an unused one leaves its key for a minute, and is not the ordinary tag with the same text', async () => {
      const cache = await newCache();
      await cache.set('k', 1, { tags: ['row'] });
      for (const method of ['expireByTag', 'deleteByTag'] as const) {
        await cache[method](ROW);
        const ttlMs = await ttlOf(ROW);
        assert.ok(ttlMs > 0 && ttlMs <= MINUTE_MS, `${ttlMs} ms`);
      }
      assert.equal(await cache.get('k'), 1);
      await cache.deleteByTag('row');
      assert.ok((await ttlOf('row')) > HOUR_MS / 2);
    });

    test('its key lives as long as a value or a counter needs it', async () => {
      const cache = await newCache();
      for (const store of [
        () => cache.getOrLoad('k', () => 1, TAGGED),
        () => cache.set('k', 1, TAGGED),
        () => cache.increment('k', 1, TAGGED),
      ]) {
        await cache.deleteByTag(ROW);
        await store();
        await cache.settled();
        await skip(12 * HOUR_MS);
        assert.equal(await cache.get('k'), 1);
        await cache.expireByTag(ROW);
        assert.ok((await ttlOf(ROW)) > 12 * HOUR_MS);
        await cache.deleteByTag(ROW);
        await skip(MINUTE_MS);
        assert.deepEqual([await ttlOf(ROW), await cache.get('k')], [-2, undefined]);
      }
    });

    for (const elapsedMs of [0, MINUTE_MS, 2 * HOUR_MS]) {
      test(`nothing is kept of a load that ends ${elapsedMs} ms after its tag was deleted`, async () => {
        const other = await newCache();
        const overtake = () => other.deleteByTag(ROW).then(() => skip(elapsedMs));
        const cache = await newCache();
        assert.equal(await isStored(cache, 'unknown tag', overtake), false);
        assert.equal(await isStored(cache, 'known tag', overtake), false);

        const { ticket } = await (await newCache()).getOrTicket('ticket');
        await overtake();
        assert.equal(await ticket?.set(1, TAGGED), false);

        const failing = await newCache();
        const fail = () => overtake().then(() => assert.fail('the database is down'));
        await assert.rejects(failing.getOrLoad('error', fail, { ...TAGGED, errorTtl: '1m' }));
        await failing.settled();
        assert.equal(await other.getOrLoad('error', () => 2), 2);
      });
    }

    test('a load of more than a minute is stored only if the state of its tag proves that it is unchanged', async () => {
      assert.equal(await isStored(await newCache(), 'quick', () => skip(MINUTE_MS / 2)), true);
      await admin.call('FLUSHALL');
      const cache = await newCache();
      assert.equal(await isStored(cache, 'slow', () => skip(2 * MINUTE_MS)), false);
      assert.equal(await isStored(cache, 'slow', () => skip(2 * MINUTE_MS)), true, 'the tag is known now');
    });
  });
}
