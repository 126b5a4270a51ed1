import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CacheWorld, read } from '../cache-world.testkit.js';

test.for(['getOrLoad', 'getOrLoadMany'])(
  'a queued load of %s goes ahead once a loader waits for it',
  async (method) => {
    const world = new CacheWorld();
    const cache = world.cache({ groups: { default: { cap: 20, maxQueuedMs: 500 } } });
    const user = async (id: string) =>
      method === 'getOrLoad'
        ? cache.getOrLoad(id, () => world.after(10, () => id))
        : (await cache.getOrLoadMany([id], () => world.after(10, () => ({ [id]: id }))))[0];
    const page = (id: string) => cache.getOrLoad(`page:${id}`, () => user(id));
    const ids = Array.from({ length: 200 }, (_, i) => `user:${i}`);
    const values = Promise.all([...ids.map(page), ...ids.map(user)]);
    assert.deepEqual(await read(world, values, 1_000), [...ids, ...ids]);
    assert.deepEqual([cache.stats().loads, cache.stats().groups.default.peakRunning], [400, 20]);
  },
);
