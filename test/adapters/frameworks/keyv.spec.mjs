// Runs the Keyv store under Keyv's own test suite, cache-manager, and Keyv 4, 5 and 6. test/adapters/adapters.long.test.ts starts it.
import { createRequire } from 'node:module';
import keyvTestSuite from '@keyv/test-suite';
import { CacheMemory, createCache } from 'nuthatch';
import { createKeyvStore } from 'nuthatch/keyv';
import * as vitest from 'vitest';

// The ES module of Keyv 5.0.0 cannot be imported.
const require = createRequire(import.meta.url);
const [Keyv4, Keyv, Keyv6] = ['keyv4', 'keyv', 'keyv6'].map(require).map((keyv) => keyv.default ?? keyv);
const { createCache: createManager } = require('cache-manager');
const { afterAll, describe, expect, test } = vitest;
// Keyv 4.0.0 has neither `has` nor batches. Keyv 5.0.0 has no `setMany`, always serializes, and passes on the errors of its
// store but not the result of `set`.
const isOldest = process.env.WORKSPACE === 'oldest';
const engines = {
  memory: { memory: new CacheMemory({ maxBytes: '8mb' }) },
  ...JSON.parse(process.env.ENGINES),
};

for (const [engine, storage] of Object.entries(engines)) {
  describe(engine, () => {
    // The second cache stands for another process.
    const [cache, other] = [0, 1].map(() => createCache({ ...storage, deadline: '10s' }));
    afterAll(() => Promise.all([cache.close(), other.close()]));

    // The suite takes seconds with readThrough, because repeated misses wait for each other's tickets.
    for (const readThrough of engine === 'memory' ? [false, true] : [false]) {
      describe(`@keyv/test-suite with readThrough ${readThrough}`, () =>
        keyvTestSuite(vitest, Keyv, () => createKeyvStore(cache, { readThrough })));
    }

    for (const [version, AnyKeyv] of Object.entries({ 4: Keyv4, 5: Keyv, 6: Keyv6 })) {
      const hasOnlyBasics = isOldest && version === '4';
      const isEarly5 = isOldest && version === '5';
      const keyvOf = (owner, namespace, options) =>
        new AnyKeyv({ store: createKeyvStore(owner, options), namespace: `${namespace}-${version}` });

      test(`Keyv ${version} stores, finds, deletes and clears within its namespace`, async () => {
        const [first, second] = [keyvOf(cache, 'first'), keyvOf(cache, 'second')];
        const value = { bytes: Buffer.from('abc'), text: '"é😀\\' };
        for (const keyv of [first, second]) await keyv.set('a', value);
        await first.set('b', 2, 1_000_000);
        const keys = ['a', 'b', 'c'];
        expect(await Promise.all(keys.map((key) => first.get(key)))).toEqual([value, 2, undefined]);
        if (!hasOnlyBasics) expect(await first.get(keys)).toEqual([value, 2, undefined]);
        const { ms } = await cache.peek(`keyv:first-${version}:${version < 6 ? `first-${version}:` : ''}b`);
        expect(ms > 500_000 && ms <= 1_000_000).toBe(true);
        expect([await first.delete('b'), await first.get('b')]).toEqual([true, undefined]);
        if (!hasOnlyBasics) expect([await first.has('b'), await first.has('a')]).toEqual([false, true]);
        await first.clear();
        expect([await first.get('a'), await second.get('a')]).toEqual([undefined, value]);
      });

      test(`Keyv ${version} with readThrough refuses a deleted value after has, and after storing undefined`, async () => {
        const keyv = keyvOf(cache, 'looks', { readThrough: true });
        const findNothing = async (key) => {
          await keyv.get(key);
          await keyv.set(key, undefined, 1_000_000);
          await keyv.get(key);
        };
        for (const key of hasOnlyBasics ? ['undefined'] : ['undefined', 'has']) {
          await (key === 'has' ? keyv.has(key) : findNothing(key));
          await keyvOf(other, 'looks').delete(key);
          await keyv.set(key, 'stale');
          expect(await keyvOf(other, 'looks').get(key)).toBe(undefined);
        }
      });

      test.skipIf(version === '6')(`Keyv ${version} accepts a ttl that is a string of digits`, async () => {
        await keyvOf(cache, 'digits').set('key', 'x', '1000000');
        const { ms } = await cache.peek(`keyv:digits-${version}:digits-${version}:key`);
        expect(ms > 500_000 && ms <= 1_000_000).toBe(true);
      });

      if (version === '4') continue;

      test.skipIf(isEarly5)(`Keyv ${version} writes and deletes in batches`, async () => {
        const keyv = keyvOf(cache, 'batches');
        const entries = [
          { key: 'a', value: 1 },
          { key: 'b', value: 2, ttl: 1_000_000 },
        ];
        expect(await keyv.setMany(entries)).toEqual([true, true]);
        await keyv.deleteMany(['a']);
        expect(await keyv.hasMany(['a', 'b'])).toEqual([false, true]);
      });

      test.skipIf(isEarly5)(`Keyv ${version} works without its own serialization`, async () => {
        const off =
          version === '5' ? { serialize: undefined, deserialize: undefined } : { serialization: false };
        const keyv = new AnyKeyv({ store: createKeyvStore(cache), namespace: `objects-${version}`, ...off });
        await keyv.set('a', { id: 7 }, 1_000_000);
        expect([await keyv.get('a'), await keyv.get(['a'])]).toEqual([{ id: 7 }, [{ id: 7 }]]);
      });

      test(`Keyv ${version} with readThrough refuses a value that another process deleted while it loaded`, async () => {
        const keyv = keyvOf(cache, 'race', { readThrough: true });
        await keyv.get('key');
        await keyvOf(other, 'race').delete('key');
        expect([await keyv.set('key', 'stale'), await keyv.get('key')]).toEqual([isEarly5, undefined]);
        expect([await keyv.set('key', 'fresh'), await keyv.get('key')]).toEqual([true, 'fresh']);
      });
    }

    describe("cache-manager's wrap with readThrough", () => {
      const [manager, otherManager] = [cache, other].map((owner) =>
        createManager({
          stores: [new Keyv(createKeyvStore(owner, { readThrough: true }), { namespace: 'wrap' })],
        }),
      );

      test('does not store a value that was deleted while it loaded', async () => {
        expect(await manager.wrap('deleted', () => otherManager.del('deleted').then(() => 'stale'))).toBe(
          'stale',
        );
        expect(await manager.wrap('deleted', () => 'fresh')).toBe('fresh');
        expect(await otherManager.wrap('deleted', () => 'loaded again')).toBe('fresh');
      });

      test('does not store a deleted value after a load has found nothing', async () => {
        await manager.wrap('new', () => undefined, 1_000_000);
        await manager.wrap('new', () => otherManager.del('new').then(() => 'stale'), 1_000_000);
        expect(await otherManager.wrap('new', () => 'fresh')).toBe('fresh');
      });

      test('stores a key again that was deleted after a failed load', async () => {
        await expect(manager.wrap('busy', () => Promise.reject(new Error('no database')))).rejects.toThrow();
        await otherManager.del('busy');
        for (let i = 0; i < 2; i++) await manager.wrap('busy', () => 'fresh', 1_000_000);
        expect(await otherManager.get('busy')).toBe('fresh');
      });

      test('stores the first value after a failed load', async () => {
        await expect(
          manager.wrap('failed', () => Promise.reject(new Error('no database'))),
        ).rejects.toThrow();
        await manager.wrap('failed', () => 'first');
        expect(await otherManager.get('failed')).toBe('first');
      });
    });
  });
}

for (const readThrough of [false, true]) {
  test.concurrent(`wrap with readThrough ${readThrough} returns while the server hangs, and del reports an error`, async () => {
    const cache = createCache({ url: process.env.SILENT_SERVER, invalidationDeadline: '300ms' });
    cache.on('cacheError', () => {});
    const keyv = new Keyv(createKeyvStore(cache, { readThrough }));
    const errors = [];
    keyv.on('error', (error) => errors.push(error.code));
    const manager = createManager({ stores: [keyv] });
    // cache-manager 6.0.0 shares the loads of a key among all its caches.
    const wrapped = await manager.wrap(`key ${readThrough}`, () => 'loaded').catch((error) => error.code);
    expect(wrapped).toBe(isOldest && !readThrough ? 'INVALIDATION_PENDING' : 'loaded');
    errors.length = 0;
    const deleted = manager.del('key');
    await (isOldest ? deleted.catch((error) => errors.push(error.code)) : deleted);
    expect(errors).toEqual(['INVALIDATION_PENDING']);
    await cache.close();
  });
}
