import assert from 'node:assert/strict';
import { test } from 'vitest';
import { RecentFills, UnusedLeases } from '../../engines/drivers/redis/unused-leases.js';
import { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld } from '../cache-world.testkit.js';

test('a release is retried while the connection is overloaded, but not forever', async () => {
  for (const [failures, expected] of [
    [2, 3],
    [1_000, 51],
  ]) {
    const world = new CacheWorld();
    let attempts = 0;
    const run = async () => {
      if (++attempts <= failures) throw new ClientError('OVERLOADED', 'The connection is full.');
    };
    new UnusedLeases({ run } as never, world.time).release('k', 'token');
    await world.pass(10_000);
    assert.equal(attempts, expected);
  }
});

test('fills are remembered for the duration of a load lease, and are returned only once', () => {
  const fills = new RecentFills(100);
  fills.add('a', 'token a', 0);
  fills.add('b', 'token b', 60);
  fills.add('c', 'token c', 99);
  assert.deepEqual(
    [...fills.take(100)],
    [
      ['token b', 'b'],
      ['token c', 'c'],
    ],
  );
  assert.equal(fills.take(100).size, 0);
});

test('the number of remembered fills is limited', () => {
  const fills = new RecentFills(100);
  for (let i = 0; i < 20_000; i++) fills.add('k', `token ${i}`, 0);
  assert.equal(fills.take(0).size, 10_000);
});
