import assert from 'node:assert/strict';
import { test } from 'vitest';
import { estimateMean, median, ratioSpread, spread } from './statistics.js';

test('median of odd and even counts, in any order', () => {
  assert.equal(median([5, 1, 3]), 3);
  assert.equal(median([4, 1, 3, 2]), 2.5);
  assert.ok(Number.isNaN(median([])));
});

test('spread has the extremes beside the median', () => {
  assert.deepEqual(spread([2, 9, 4]), { min: 2, median: 4, max: 9 });
  assert.deepEqual(spread([2, 99, 4, 5, 0], 0.25), { min: 2, median: 4, max: 5 });
});

test('ratios are taken round by round: a slow round for both does not move them', () => {
  assert.deepEqual(ratioSpread([1, 10, 1], [2, 20, 2]), { min: 0.5, median: 0.5, max: 0.5 });
  assert.throws(() => ratioSpread([1], [1, 2]), /1 rounds against 2/);
});

test('the margin of a mean is its 95 % confidence interval', () => {
  const { mean, margin } = estimateMean([1, 2, 3, 4, 5]);
  assert.equal(mean, 3);
  // The quantile for four degrees of freedom is 2.776, and the standard error is the square root of 0.5.
  assert.ok(Math.abs(margin - 1.963) < 0.02, String(margin));
});
