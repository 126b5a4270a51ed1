import assert from 'node:assert/strict';
import { test } from 'vitest';
import { hasChangedBefore } from './lease-times.js';

const SERVER_MS = 1_764_041_158_000;
const LEASE = { serverUs: SERVER_MS * 1_000 + 500, receivedMs: 100 };

/** Checks a tag at the end of a load that took one second in this process. */
function check(generation: string, changedMs: number, expiries = 0, nowMs = SERVER_MS + 1_000): boolean {
  return hasChangedBefore(LEASE, { state: { generation, changedMs, expiries, expiredMs: [] }, nowMs }, 1_100);
}

test('a delete is ordered against a load lease to the microsecond', () => {
  assert.deepEqual(
    ['g~7', 'g~499', 'g~500', 'g~501'].map((generation) => check(generation, SERVER_MS)),
    [true, true, false, false],
  );
  assert.equal(check('g~7', SERVER_MS + 1), false);
});

test("an expiry, and a released library's delete, must come in an earlier millisecond", () => {
  assert.deepEqual([check('g~7', SERVER_MS, 1), check('g', SERVER_MS)], [false, false]);
  assert.deepEqual([check('g~7', SERVER_MS - 1, 1), check('g', SERVER_MS - 1)], [true, true]);
});

test('nothing is proved by a new key, or by a clock that was set back', () => {
  assert.equal(check('g', 0), false);
  assert.equal(check('g~7', SERVER_MS - 5, 0, SERVER_MS + 990), false);
});
