import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Outages } from './outages.js';

test('an outage starts with the first failed attempt, and ends with the first successful one', () => {
  const outages = new Outages();
  assert.equal(outages.sinceMs(1, 0), undefined);
  outages.failed(1, 100, 1_100);
  outages.failed(1, 2_000, 3_000);
  assert.equal(outages.sinceMs(1, 3_000), 100);
  assert.equal(outages.sinceMs(2, 3_000), undefined);
  outages.acknowledged(1);
  assert.equal(outages.sinceMs(1, 3_000), undefined);
});

test('an outage is forgotten after five seconds without a failure, because the node may have recovered', () => {
  const outages = new Outages();
  outages.failed(1, 0, 1_000);
  assert.equal(outages.sinceMs(1, 6_000), 0);
  assert.equal(outages.sinceMs(1, 6_001), undefined);
  outages.failed(1, 10_000, 10_000);
  assert.equal(outages.sinceMs(1, 10_000), 10_000);
});

test('a failed command for all nodes extends known outages, but does not start new ones', () => {
  const outages = new Outages();
  outages.failed(1, 0, 0);
  outages.allFailed(5_000);
  assert.equal(outages.sinceMs(1, 10_000), 0);
  assert.equal(outages.sinceMs(2, 10_000), undefined);
});
