import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEWER_AFTER_MS, ProcessCountEstimate } from './process-count-estimate.pure.js';

test('a larger number counts at once, a smaller one after a while; then the largest since counts', () => {
  const fleet = new ProcessCountEstimate(1);
  assert.equal(fleet.heard(8, 0), true);
  assert.equal(fleet.heard(2, 1_000), false);
  assert.equal(fleet.heard(5, 2_000), false);
  assert.equal(fleet.heard(3, 1_000 + FEWER_AFTER_MS - 1), false);
  assert.equal(fleet.size, 8);
  assert.equal(fleet.heard(3, 1_000 + FEWER_AFTER_MS), true);
  assert.equal(fleet.size, 5);
});

test('processes that come back in time are never missing from the size', () => {
  const fleet = new ProcessCountEstimate(8);
  fleet.heard(1, 0);
  assert.equal(fleet.heard(8, FEWER_AFTER_MS - 1), false);
  fleet.heard(1, FEWER_AFTER_MS);
  assert.equal(fleet.heard(1, 2 * FEWER_AFTER_MS - 1), false);
  assert.equal(fleet.size, 8);
});

test('a silence restarts the wait, and the size is never below 1', () => {
  const fleet = new ProcessCountEstimate(4);
  fleet.heard(0, 0);
  fleet.silence();
  assert.equal(fleet.heard(0, FEWER_AFTER_MS), false);
  assert.equal(fleet.heard(0, 2 * FEWER_AFTER_MS), true);
  assert.equal(fleet.size, 1);
});
