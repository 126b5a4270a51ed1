/** Tests how a cache recovers after more invalidations have failed than its retry queue can hold. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld } from '../cache-world.testkit.js';
import { retryQueueDefaults } from './retry-queue.pure.js';

test('the scan that replaces pending deletes runs once, however long it takes', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'shop:', allowPending: true, invalidationDeadline: '100ms' });
  world.failure = new ClientError('NOT_CONNECTED', 'no connection');
  await cache.deleteMany(Array.from({ length: retryQueueDefaults.maxKeys + 1 }, (_, i) => `user:${i}`));
  world.failure = undefined;
  world.answerMs = 20_000;
  await world.pass(21_000);
  assert.equal(world.calls.filter((call) => call === 'clear').length, 1);
  assert.equal(cache.stats().pendingInvalidations, 0);
});
