import assert from 'node:assert/strict';
import { test } from 'vitest';
import { StaleReads } from './stale-reads.js';

const ID = 7;

/** Version 1 is acknowledged at the time 100, and then this read is judged. */
function isStale(id: number, version: number, beganNs: number): boolean {
  const staleReads = new StaleReads();
  staleReads.acknowledge(ID, staleReads.change(ID), 100);
  staleReads.read(id, version, beganNs);
  return staleReads.take() === 1;
}

test('a read is stale only if it began after the acknowledgement, and returned an older version', () => {
  assert.equal(isStale(ID, 0, 101), true);
  assert.equal(isStale(ID, 0, 99), false);
  assert.equal(isStale(ID, 1, 101), false);
  assert.equal(isStale(ID + 1, 0, 101), false);
});

test('the reads of the request that invalidated have the time of its acknowledgement, and can be stale', () => {
  assert.equal(isStale(ID, 0, 100), true);
});

test('a stale read counts once, even if its response arrives before that of the invalidation', () => {
  const staleReads = new StaleReads();
  const version = staleReads.change(ID);
  staleReads.read(ID, 0, 101);
  staleReads.acknowledge(ID, version, 100);
  assert.deepEqual([staleReads.take(), staleReads.take()], [1, 0]);
});

test('an invalidation that overtakes an earlier one makes all older versions stale', () => {
  const staleReads = new StaleReads();
  const [first, second] = [staleReads.change(ID), staleReads.change(ID)];
  staleReads.acknowledge(ID, second, 100);
  staleReads.acknowledge(ID, first, 200);
  for (const version of [0, first, second]) staleReads.read(ID, version, 150);
  assert.equal(staleReads.take(), 2);
});
