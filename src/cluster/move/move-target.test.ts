import assert from 'node:assert/strict';
import { test } from 'vitest';
import { newIncarnation, nextMove, type Topology } from '../../topology/index.js';
import { agreed } from '../failover/failover-planner.testkit.js';
import type { Outbox } from '../step.js';
import { clusterOf } from '../topology.testkit.js';
import type { MoveMessage } from './messages.js';
import { type MoveParts, moveDefaults } from './move-parts.js';
import { MoveTarget } from './move-target.js';
import { UncheckedTags } from './moving-tags.js';

const clocks = { monotonicMs: 0, holderMs: 0 };
const conditions = { isActive: true, hasHeldReplies: false };
const outbox = { send: () => {} } as unknown as Outbox<MoveMessage<string>>;

const two: Topology = JSON.parse(JSON.stringify(clusterOf(2, 0, 3)).replaceAll('1-a', newIncarnation(1, 0)));
const source = two.shards[1].primary ?? assert.fail();

const draining = (topology: Topology, copiesKeys: boolean): Topology =>
  agreed(topology, [
    { kind: 'drain-shards', version: topology.version, shards: [2], copiesKeys, reason: 'test' },
  ]);

/** Returns the target in shard 1, after it has received one key from shard 2, and the keys that it has not swept. */
function targetWithCopy(topology: Topology) {
  const copied = new Set<string>();
  const store = {
    beginImport: () => ({ apply: ([key]: string[]) => copied.add(key), end: () => {} }),
    beginSweep: () => ({ next: () => copied.clear() }),
  };
  const parts = {
    store,
    copy: { isFull: () => false },
    options: moveDefaults,
  } as unknown as MoveParts<string>;
  const target = new MoveTarget(parts, topology.shards[0], topology, new UncheckedTags(0, 0));
  target.sweep(conditions, clocks);
  const { ranges } = nextMove(topology) ?? assert.fail();
  const attempt = { shard: 2, epoch: 1, attempt: 1 };
  const messages = [
    { kind: 'move/offer', ...attempt, targetEpoch: 1, ranges, batches: 0, isPaused: false },
    { kind: 'move/batch', ...attempt, number: 0, writes: ['key'] },
  ] as const;
  for (const message of messages) target.receive(source, message, conditions, clocks, outbox);
  const learn = (next: Topology): void => {
    target.learn(next);
    target.sweep(conditions, clocks);
  };
  return { learn, copied };
}

test('the target keeps a copy while the plan changes, because the proposal of that step may still be applied', () => {
  const warm = draining(two, true);
  const cold = draining(warm, false);
  const warmAgain = draining(cold, true);
  assert.notDeepEqual(nextMove(cold), nextMove(warm));
  assert.deepEqual(nextMove(warmAgain), nextMove(warm));
  const { learn, copied } = targetWithCopy(warm);
  learn(cold);
  learn(warmAgain);
  assert.deepEqual([...copied], ['key']);
});

test('the target sweeps a copy when the source starts a new epoch without having moved the slots', () => {
  const warm = draining(two, true);
  const { learn, copied } = targetWithCopy(warm);
  learn(agreed(warm, [{ kind: 'renew-epoch', shard: 2, epoch: 1, primary: source, reason: 'test' }]));
  assert.deepEqual([...copied], []);
});

test('a new primary accepts no keys while a change of a tag may have reached only its predecessor', () => {
  const topology = draining(two, true);
  const parts = {
    store: { beginSweep: () => ({ next: () => false }) },
    copy: { isFull: () => false, confirmed: 0 },
    options: moveDefaults,
  } as unknown as MoveParts<string>;
  const target = new MoveTarget(parts, topology.shards[0], topology, new UncheckedTags(0, 0));
  const { ranges } = nextMove(topology) ?? assert.fail();
  const offer = { shard: 2, epoch: 1, attempt: 1, targetEpoch: 1, ranges, batches: 0, isPaused: false };
  target.sweep(conditions, clocks);
  target.receive(source, { kind: 'move/offer', ...offer }, conditions, clocks, outbox);
  const confirmedAtMs: number[] = [];
  for (const monotonicMs of [moveDefaults.newShardMs - 1, moveDefaults.newShardMs])
    target.tick(
      conditions,
      { ...clocks, monotonicMs },
      { ...outbox, send: () => confirmedAtMs.push(monotonicMs) },
    );
  assert.deepEqual(confirmedAtMs, [moveDefaults.newShardMs]);
});

test('after a copy that did not fit, the target waits longer each time, unless its memory limit is raised', () => {
  const topology = draining(two, true);
  const store = {
    maxBytes: 1,
    beginImport: () => ({ apply: () => false, end: () => {} }),
    beginSweep: () => ({ next: () => false }),
  };
  const parts = { store, copy: { isFull: () => false, confirmed: 0 }, options: moveDefaults };
  const unchecked = new UncheckedTags(Number.NEGATIVE_INFINITY, 0);
  const target = new MoveTarget(
    parts as unknown as MoveParts<string>,
    topology.shards[0],
    topology,
    unchecked,
  );
  const { ranges } = nextMove(topology) ?? assert.fail();
  let [attempt, monotonicMs] = [0, 0];
  /** Offers the slots, and sends a batch as soon as the target is ready. Returns how long that took. */
  const tryToCopy = (): number => {
    const id = { shard: 2, epoch: 1, attempt: ++attempt };
    const offer = { kind: 'move/offer', ...id, targetEpoch: 1, ranges, batches: 0, isPaused: false } as const;
    const fromMs = monotonicMs;
    target.sweep(conditions, clocks);
    target.receive(source, offer, conditions, clocks, outbox);
    for (let isReady = false; ; monotonicMs += 1_000) {
      target.tick(conditions, { ...clocks, monotonicMs }, { ...outbox, send: () => (isReady = true) });
      if (isReady) break;
    }
    const batch = { kind: 'move/batch', ...id, number: 0, writes: ['key'] } as const;
    target.receive(source, batch, conditions, { ...clocks, monotonicMs }, outbox);
    return monotonicMs - fromMs;
  };
  assert.deepEqual([tryToCopy(), tryToCopy(), tryToCopy(), target.lacksRoom], [0, 5_000, 10_000, true]);
  store.maxBytes++;
  assert.deepEqual([target.lacksRoom, tryToCopy()], [false, 0]);
});
