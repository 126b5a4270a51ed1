import assert from 'node:assert/strict';
import { test } from 'vitest';
import { waitExceededBy } from './stall-sampler.js';

test('the wait of a random arrival follows from the lengths of the stalls', () => {
  // 1 % of the time is 10 ms. Arrivals in the first 10 ms of a stall of 25 ms wait for more than 15 ms.
  assert.equal(waitExceededBy(0.01, [1, 25], 1000), 15);
  assert.equal(waitExceededBy(0.01, [8, 1, 12], 1000), 5);
  assert.equal(waitExceededBy(0.01, [4, 5], 1000), 0);
});
