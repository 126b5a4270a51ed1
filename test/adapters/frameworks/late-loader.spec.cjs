// Leaves a refresh running when Jest tears down the globals of this file. test/adapters/fake-timers.full.test.ts starts it.
const { setTimeout: sleep } = require('node:timers/promises');
const { createCache } = require('nuthatch');

const { expect, test } = globalThis;

test('serves a stale value', async () => {
  const cache = createCache({ memory: { maxBytes: '1mb' }, staleWhileRevalidate: '1m' });
  await cache.set('key', 'stale');
  await cache.expire('key');
  expect(await cache.getOrLoad('key', () => sleep(500, 'fresh'))).toBe('stale');
  await cache.close();
});
