/** Callers that share a read or a load must not share a mutable value. */
import assert from 'node:assert/strict';
import { deserialize, serialize } from 'node:v8';
import { test } from 'vitest';
import { CacheWorld, read } from '../cache-world.testkit.js';
import type { CacheBehavior } from '../options/cache-options.js';
import { structuredSerializer } from './structured-serializer.js';

interface Menu {
  items: string[];
}

/** There are so many of them that the last ones get their clones from a template. */
const EARLY_USERS = [...'abcdefg'];

const behaviors: Record<string, CacheBehavior> = {
  JSON: {},
  'JSON without a near cache': { near: false },
  structuredSerializer: { serializer: structuredSerializer, near: false },
  'a binary serializer': {
    serializer: {
      name: 'v8',
      reads: 'bytes',
      encode: serialize,
      decode: (data) => deserialize(data as Buffer),
    },
  },
  'near copies': { near: { maxBytes: '1mb', copy: true } },
};

for (const [name, behavior] of Object.entries(behaviors)) {
  test(`with ${name}, each caller of a load, a hit and a stale hit gets its own value`, async () => {
    const world = new CacheWorld();
    const cache = world.cache({ ...behavior, staleWhileRevalidate: '1h' });
    const request = async (user: string): Promise<string[]> => {
      const menu = await cache.getOrLoad<Menu>('menu', ({ stale }) => {
        stale?.items.push('the loader');
        return world.after(10, () => ({ items: ['home'] }));
      });
      menu.items.push(user);
      return menu.items;
    };
    for (const round of ['load', 'hit', 'stale hit']) {
      if (round === 'stale hit') await cache.expire('menu');
      const early = EARLY_USERS.map(request);
      await world.pass(1);
      const menus = await read(world, Promise.all([...early, request('late')]));
      assert.deepEqual(
        menus,
        [...EARLY_USERS, 'late'].map((user) => ['home', user]),
        round,
      );
    }
  });
}

test('callers share one object if the near cache has frozen it', async () => {
  const cache = new CacheWorld().cache({ near: { maxBytes: '1mb', copy: false } });
  const [a, b] = await Promise.all([1, 2].map(() => cache.getOrLoad('menu', () => ({ items: ['home'] }))));
  assert.ok(a === b && Object.isFrozen(a.items));
});
