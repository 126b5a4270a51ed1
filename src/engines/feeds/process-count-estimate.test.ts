import assert from 'node:assert/strict';
import { test } from 'vitest';
import { DECREASE_DELAY_MS, ProcessCountEstimate } from './process-count-estimate.pure.js';

test('a higher count applies immediately, and after a delay the estimate drops to the highest count since then', () => {
  const estimate = new ProcessCountEstimate(1);
  assert.equal(estimate.recordCount(8, 0), true);
  assert.equal(estimate.recordCount(2, 1_000), false);
  assert.equal(estimate.recordCount(5, 2_000), false);
  assert.equal(estimate.recordCount(3, 1_000 + DECREASE_DELAY_MS - 1), false);
  assert.equal(estimate.size, 8);
  assert.equal(estimate.recordCount(3, 1_000 + DECREASE_DELAY_MS), true);
  assert.equal(estimate.size, 5);
});

test('the estimate does not drop if the processes reconnect within the delay', () => {
  const estimate = new ProcessCountEstimate(8);
  estimate.recordCount(1, 0);
  assert.equal(estimate.recordCount(8, DECREASE_DELAY_MS - 1), false);
  estimate.recordCount(1, DECREASE_DELAY_MS);
  assert.equal(estimate.recordCount(1, 2 * DECREASE_DELAY_MS - 1), false);
  assert.equal(estimate.size, 8);
});

test('the delay starts over when no server responds, and the estimate is never below 1', () => {
  const estimate = new ProcessCountEstimate(4);
  estimate.recordCount(0, 0);
  estimate.recordOutage();
  assert.equal(estimate.recordCount(0, DECREASE_DELAY_MS), false);
  assert.equal(estimate.recordCount(0, 2 * DECREASE_DELAY_MS), true);
  assert.equal(estimate.size, 1);
});
