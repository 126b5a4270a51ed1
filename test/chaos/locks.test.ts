import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Fault } from './faults.js';
import { LOCK_MS, locksHeldTwice, type TakenLock } from './locks.js';

const taken = (atMs: number, name = 'a'): TakenLock => ({
  shard: 0,
  name,
  node: 1,
  startNs: atMs * 1e6,
  endNs: (atMs + 1) * 1e6,
});
const kill: Fault = {
  name: 'kill',
  shard: 0,
  affected: [0],
  node: 1,
  fromNs: 10e6,
  toNs: 11e6,
  healedNs: 3e9,
  hadHeir: true,
  beganAnew: false,
};

test('a lock may be granted again only after its lifetime, or after all copies of its shard were lost', () => {
  assert.deepEqual(locksHeldTwice([taken(5), taken(6, 'b'), taken(5 + LOCK_MS)], []), []);
  assert.equal(locksHeldTwice([taken(2000), taken(5)], [kill]).length, 1);
  assert.deepEqual(
    locksHeldTwice([taken(5), taken(2000)], [{ ...kill, hadHeir: false, beganAnew: true }]),
    [],
  );
});
