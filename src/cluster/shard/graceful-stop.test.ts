import assert from 'node:assert/strict';
import { test } from 'vitest';
import { clusterOf } from '../topology.testkit.js';
import { DEFAULT_STOP_MS, GracefulStop, type StoppingNode } from './graceful-stop.js';

const at = (monotonicMs: number) => ({ monotonicMs, holderMs: 0 });
const follower = (isInSync: boolean, lagMs = 0) => [{ node: 'n02', isInSync, offset: 7, lagMs }];
const topology = clusterOf(1, 1, 2);

function node(more: Partial<StoppingNode>): StoppingNode {
  const health = { isDead: () => false, hasFailed: () => false };
  return { self: 'n01', role: 'primary', followers: [], topology, holdsLease: true, ...health, ...more };
}

test('a stopping primary hands over once a replica is up to date and the lease is held, and ends when it is no longer the primary', () => {
  const leaving = new GracefulStop(at(0));
  assert.equal(
    leaving.next(node({ followers: follower(false) }), at(1)),
    'wait',
    'the replica is being filled',
  );
  assert.equal(
    leaving.next(node({ followers: follower(true, 1_000) }), at(2)),
    'wait',
    'the replica is far behind',
  );
  assert.equal(leaving.next(node({ followers: follower(true), holdsLease: false }), at(3)), 'wait');
  assert.equal(leaving.next(node({ followers: follower(true) }), at(4)), 'hand over');
  assert.equal(leaving.next(node({ followers: follower(false), role: 'replica' }), at(4)), 'end');
});

test('a stopping primary waits 2 s for a replica that restarts, and not at all if the shard has none', () => {
  assert.equal(new GracefulStop(at(0)).next(node({ topology: clusterOf(1, 0, 1) }), at(1)), 'end');
  const dead = node({ followers: follower(true), isDead: () => true });
  assert.equal(new GracefulStop(at(0)).next(dead, at(1)), 'wait', 'the replica may be restarting');
  const leaving = new GracefulStop(at(0));
  assert.deepEqual(
    [1_999, 2_000].map((ms) => leaving.next(node({}), at(ms))),
    ['wait', 'end'],
  );
  const followed = [1_500, 3_499, 3_500].map((ms) =>
    leaving.next(node({ followers: ms === 1_500 ? follower(false) : [] }), at(ms)),
  );
  assert.deepEqual(followed, ['wait', 'wait', 'end']);
  const filled = node({ followers: follower(false) });
  assert.deepEqual(
    [DEFAULT_STOP_MS - 1, DEFAULT_STOP_MS].map((ms) => leaving.next(filled, at(ms))),
    ['wait', 'end'],
  );
  const hurried = new GracefulStop(at(100), 500);
  assert.deepEqual(
    [599, 600].map((ms) => hurried.next(filled, at(ms))),
    ['wait', 'end'],
  );
});

test('a stopping primary ends if its hand-over is refused for long', () => {
  for (const holdsLease of [true, false]) {
    const leaving = new GracefulStop(at(0));
    const asked = [0, 3_999, 4_000].map((ms) =>
      leaving.next(node({ followers: follower(true), holdsLease }), at(ms)),
    );
    assert.deepEqual(asked, holdsLease ? ['hand over', 'hand over', 'end'] : ['wait', 'wait', 'end']);
  }
});

test('a stopping primary hands over to a replica that has dropped out and caught up again', () => {
  const leaving = new GracefulStop(at(0));
  assert.equal(leaving.next(node({ followers: follower(true) }), at(0)), 'hand over');
  assert.equal(leaving.next(node({ followers: follower(false) }), at(1_000)), 'wait');
  assert.equal(leaving.next(node({ followers: follower(true) }), at(9_000)), 'hand over');
});

test('a stopping primary waits until its timeout only for a replica that fails during the shutdown', () => {
  const running = node({ followers: follower(true) });
  const failed = node({ isDead: () => true, hasFailed: () => true });
  const left = node({ isDead: () => true });
  for (const [first, later, expected] of [
    [running, failed, 'wait'],
    [running, left, 'end'],
    [{ ...failed, followers: follower(false) }, failed, 'end'],
  ] as const) {
    const leaving = new GracefulStop(at(0));
    leaving.next(first, at(0));
    assert.equal(leaving.next(later, at(DEFAULT_STOP_MS - 1)), expected);
    assert.equal(leaving.next(later, at(DEFAULT_STOP_MS)), 'end');
  }
});
