import assert from 'node:assert/strict';
import { test } from 'vitest';
import { READ_LEASE_MS, ReadLease } from './read-lease.js';

test('a lease lasts from when its newest answered heartbeat was sent', () => {
  const lease = new ReadLease();
  assert.equal(lease.holds(0), false, 'nothing was answered yet');
  assert.ok(lease.answered(1000, 0));
  assert.ok(lease.holds(1000 + READ_LEASE_MS - 1));
  assert.equal(lease.holds(1000 + READ_LEASE_MS), false);
  lease.answered(1200, 0);
  lease.answered(1100, 0);
  assert.equal(lease.untilMs, 1200 + READ_LEASE_MS, 'an older answer does not shorten it');
});

test('an answer without a count extends nothing, and ends nothing', () => {
  const lease = new ReadLease();
  lease.answered(1000, 0);
  assert.ok(lease.answered(1400, undefined));
  assert.equal(lease.untilMs, 1000 + READ_LEASE_MS);
});

test('an invalidation that was lost ends the lease', () => {
  const lease = new ReadLease();
  lease.pushed();
  assert.ok(lease.answered(1000, 1));
  assert.equal(lease.answered(1100, 3), false);
  assert.equal(lease.holds(1100), false);
  lease.pushed();
  assert.equal(lease.answered(1200, 3), false, 'later ones do not make up for it');
});

test('a closed connection has no lease', () => {
  const lease = new ReadLease();
  lease.answered(1000, 0);
  lease.end();
  assert.equal(lease.holds(1001), false);
});
