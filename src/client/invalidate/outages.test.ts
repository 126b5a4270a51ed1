import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Outages } from './outages.js';

test('an outage begins with the first attempt that fails, and ends with one that succeeds', () => {
  const outages = new Outages();
  assert.equal(outages.sinceMs(1, 0), undefined);
  outages.failed(1, 100, 1_100);
  outages.failed(1, 2_000, 3_000);
  assert.equal(outages.sinceMs(1, 3_000), 100);
  assert.equal(outages.sinceMs(2, 3_000), undefined);
  outages.acknowledged(1);
  assert.equal(outages.sinceMs(1, 3_000), undefined);
});

test('an outage without a failed call for five seconds is forgotten, since the node may have recovered', () => {
  const outages = new Outages();
  outages.failed(1, 0, 1_000);
  assert.equal(outages.sinceMs(1, 6_000), 0);
  assert.equal(outages.sinceMs(1, 6_001), undefined);
  outages.failed(1, 10_000, 10_000);
  assert.equal(outages.sinceMs(1, 10_000), 10_000);
});

test('failed calls to all nodes extend outages, but begin none', () => {
  const outages = new Outages();
  outages.failed(1, 0, 0);
  outages.allFailed(5_000);
  assert.equal(outages.sinceMs(1, 10_000), 0);
  assert.equal(outages.sinceMs(2, 10_000), undefined);
});
