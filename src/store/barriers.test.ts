import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Barriers, MAX_BARRIERS, UNCHECKED_MS } from './barriers.js';

test('a barrier applies to the keys of its database and prefix until it is lowered or expires', () => {
  const barriers = new Barriers();
  assert.equal(barriers.set(0, 'app:user', 'a', 100, 0), false);
  assert.equal(barriers.set(0, 'app:', 'b', 100, 10), false);
  const ages = (nowMs: number) =>
    ['app:user:7', 'app:team', 'ap', 'other'].map((key) => barriers.oldestAgeMs(0, key, nowMs));
  assert.deepEqual(ages(50), [50, 40, 50, undefined]);
  assert.equal(barriers.oldestAgeMs(1, 'app:', 50), undefined);
  assert.equal(barriers.set(0, 'app:user', 'a', 100, 90), true);
  assert.deepEqual(ages(150), [150, undefined, 150, undefined]);
  assert.equal(barriers.set(0, 'app:', 'b', 100, 150), false, 'an expired barrier counts as lost');
  assert.equal(barriers.set(0, 'app:', 'a', 0, 150), false, 'the prefix is part of its name');
  assert.equal(barriers.set(0, 'app:user', 'a', 0, 150), true);
  assert.deepEqual(ages(160), [10, 10, 10, undefined]);
});

test('a node that takes over keys assumes a barrier for as long as clients do not check theirs', () => {
  const barriers = new Barriers();
  barriers.set(0, '', 'a', 1_000, 0);
  barriers.takeOver(10);
  barriers.clear();
  assert.equal(barriers.oldestAgeMs(3, 'key', 10 + UNCHECKED_MS), UNCHECKED_MS);
  assert.equal(barriers.oldestAgeMs(0, 'key', 10 + 2 * UNCHECKED_MS), undefined);
  assert.equal(barriers.set(0, '', 'a', 1_000, 200), false);
});

test('beyond the limit, barriers are merged into one for all keys', () => {
  const barriers = new Barriers();
  for (let id = 0; id < MAX_BARRIERS; id++) barriers.set(0, 'a', `${id}`, 100, 0);
  assert.equal(barriers.oldestAgeMs(0, 'c', 1), undefined);
  barriers.set(0, 'b', 'more', 200, 1);
  barriers.set(0, 'b', 'more', 0, 2);
  assert.equal(barriers.oldestAgeMs(0, 'c', 200), 199);
  barriers.set(0, 'b', 'after the others have expired', 200, 201);
  assert.equal(barriers.oldestAgeMs(0, 'c', 201), undefined);
});
