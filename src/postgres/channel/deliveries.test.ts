import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Deliveries } from './deliveries.pure.js';

test('holders that have gone are forgotten, even while an older one keeps renewing its lease', () => {
  const deliveries = new Deliveries();
  for (let nowMs = 0; nowMs < 10_000; nowMs += 100) {
    deliveries.onLease('steady', nowMs);
    deliveries.onLease(`short-lived ${nowMs}`, nowMs);
  }
  assert.ok(deliveries.holderCount <= 5);
});
