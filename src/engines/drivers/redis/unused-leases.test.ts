import assert from 'node:assert/strict';
import { test } from 'vitest';
import { RecentFills } from './unused-leases.js';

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
