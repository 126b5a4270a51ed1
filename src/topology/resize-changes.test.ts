import assert from 'node:assert/strict';
import { test } from 'vitest';
import { SLOT_COUNT } from '../base/index.js';
import {
  applyChange,
  type Change,
  copiesKeys,
  decodeTopology,
  deposals,
  encodeTopology,
  isLeaving,
  isResizing,
  type NodeLife,
  newIncarnation,
  nextMove,
  nextShardId,
  pendingMoves,
  readChange,
  type Shard,
  type SlotMove,
  slotCount,
  slotsOf,
  type Topology,
  type TopologyChange,
} from './index.js';
import { slotOwners } from './slots.js';
import { cluster, life, nodesOf, refused, right } from './topology.testkit.js';

const reason = 'of a test';

/** A cluster of this release without replicas, and with four free nodes. */
function clusterOf(shards: number): Topology {
  const nodes = nodesOf(shards + 4).map((node, i) => ({ ...node, incarnation: newIncarnation(1, i) }));
  return cluster(shards, 0, nodes);
}

/** Commits a change, which has travelled to the leader as JSON. */
function commit(topology: Topology, change: TopologyChange): Topology {
  const received = right(readChange(JSON.parse(JSON.stringify(change))));
  return { ...right(applyChange(topology, received)), version: topology.version + 1 };
}

const shardOf = (topology: Topology, id: number) => topology.shards.find((one) => one.id === id) as Shard;

function adding(topology: Topology, count = 1, copies = true): Change<'add-shards'> {
  const free = topology.nodes.filter(
    ({ node }) => !topology.shards.some((one) => one.primary?.node === node),
  );
  const primaries = free.slice(0, count).map(({ node }) => life(topology, node));
  return { kind: 'add-shards', firstId: nextShardId(topology), primaries, copiesKeys: copies, reason };
}

function draining({ version }: Topology, ...shards: number[]): Change<'drain-shards'> {
  return { kind: 'drain-shards', version, shards, copiesKeys: true, reason };
}

function ofPrimary(topology: Topology, shard: number) {
  const { epoch, primary } = shardOf(topology, shard);
  return { shard, epoch, from: primary as NodeLife, reason };
}

function moving(topology: Topology): Change<'move-slots'> {
  const { source, target, ranges } = nextMove(topology) as SlotMove;
  const targetEpoch = shardOf(topology, target).epoch;
  return { kind: 'move-slots', ...ofPrimary(topology, source), target, targetEpoch, ranges };
}

/** Takes the steps that the primaries would take. */
function completed(start: Topology, steps: Change<'move-slots'>[] = []): Topology {
  let topology = start;
  while (nextMove(topology) !== undefined) {
    steps.push(moving(topology));
    topology = commit(topology, moving(topology));
  }
  for (const { id } of topology.shards.filter(isLeaving))
    topology = commit(topology, { kind: 'remove-shard', ...ofPrimary(topology, id) });
  assert.equal(isResizing(topology), false);
  return topology;
}

/** The old and new owner of each slot that has moved. */
function movedSlots(before: Topology, after: Topology): [from: number, to: number][] {
  const owners = slotOwners(after.slots);
  return [...slotOwners(before.slots)].flatMap((from, slot) =>
    from === owners[slot] ? [] : [[from, owners[slot]]],
  );
}

function assertEven(topology: Topology): void {
  const mean = SLOT_COUNT / topology.shards.length;
  for (const { id } of topology.shards) {
    const share = slotCount(slotsOf(topology, id)) / mean;
    assert.ok(
      share > 0.9 && share < 1.07,
      `shard ${id} of ${topology.shards.length} has ${share} of the mean`,
    );
  }
}

test('a new cluster has nothing to move', () => {
  for (const shards of [1, 3, 16]) assert.equal(isResizing(clusterOf(shards)), false);
});

test('new shards take their share from the old ones, and give it back when they are removed', () => {
  for (const [shards, added] of [
    [1, 1],
    [3, 1],
    [3, 3],
    [10, 2],
  ]) {
    const before = clusterOf(shards);
    const grown = completed(commit(before, adding(before, added)));
    const moved = movedSlots(before, grown);
    assert.ok(
      moved.every(([, to]) => to > shards),
      'no slot moves between old shards',
    );
    assert.ok(moved.length <= (1.05 * SLOT_COUNT * added) / (shards + added), `${moved.length} slots moved`);
    assertEven(grown);
    const ids = grown.shards.slice(shards).map(({ id }) => id);
    const shrunk = completed(commit(grown, draining(grown, ...ids)));
    assert.equal(shrunk.shards.length, shards);
    assert.ok(
      movedSlots(grown, shrunk).every(([from]) => from > shards),
      'the other shards keep their slots',
    );
    assertEven(shrunk);
  }
});

test('planning deposes nobody, and a step deposes only the primary of its source', () => {
  const before = clusterOf(3);
  const planned = commit(before, adding(before));
  assert.deepEqual(deposals(before, planned), []);
  const step = moving(planned);
  const after = commit(planned, step);
  assert.deepEqual(
    deposals(planned, after).map(({ shard }) => shard),
    [step.shard],
  );
  assert.equal(shardOf(after, step.shard).epoch, step.epoch + 1);
  assert.equal(shardOf(after, step.target).epoch, step.targetEpoch);
});

test('a plan without copying reaches the same owners in small steps, and survives the disk', () => {
  const before = clusterOf(3);
  const cold = right(decodeTopology(encodeTopology(commit(before, adding(before, 1, false)))));
  const warm = commit(before, adding(before));
  assert.deepEqual([copiesKeys(cold), copiesKeys(warm)], [false, true]);
  const steps: Change<'move-slots'>[] = [];
  const after = completed(cold, steps);
  assert.deepEqual(after.slots, completed(warm).slots);
  assert.ok(steps.length > pendingMoves(warm).length);
  assert.ok(steps.every(({ ranges }) => slotCount(ranges) <= 1024));
  assert.equal(copiesKeys(commit(after, draining(after, 4))), true, 'the next plan decides anew');
});

test('removing a shard that is being added moves only the slots that it has received', () => {
  const before = clusterOf(3);
  const planned = commit(before, adding(before));
  assert.deepEqual(completed(commit(planned, draining(planned, 4))).slots, before.slots);
  const begun = commit(planned, moving(planned));
  const after = completed(commit(begun, draining(begun, 4)));
  assert.ok(movedSlots(begun, after).every(([from]) => from === 4));
  assertEven(after);
});

test('a shard that gets the id of a removed one starts in a later epoch', () => {
  const before = clusterOf(2);
  const grown = completed(commit(before, adding(before)));
  const drain = draining(grown, 3);
  let drained = commit(grown, drain);
  while (nextMove(drained) !== undefined) drained = commit(drained, moving(drained));
  const shrunk = completed(drained);
  const again = commit(shrunk, adding(shrunk));
  assert.ok(shardOf(again, 3).beganEpoch > shardOf(drained, 3).epoch);
  assert.match(refused(applyChange(again, drain)), /shard 3 has been created again/);
});

test('changes of the plan that do not fit are refused with the reason', () => {
  const before = clusterOf(2);
  const add = adding(before, 2);
  const planned = commit(before, add);
  const refusal = (topology: Topology, change: TopologyChange) => refused(applyChange(topology, change));
  assert.match(refusal(planned, adding(planned)), /slots are still moving/);
  assert.match(refusal(completed(planned), add), /added or removed in the meantime/);
  assert.match(refusal(before, { ...add, primaries: [] }), /no new shard/);
  assert.match(refusal(before, { ...add, primaries: [life(before, 'n01')] }), /n01 serves shard 1/);
  assert.match(
    refusal(before, { ...add, primaries: [add.primaries[0], add.primaries[0]] }),
    /serves shard 3/,
  );
  assert.match(refusal(before, draining(before, 7)), /there is no shard 7/);
  assert.match(refusal(before, draining(before, 1, 2)), /no shard would be left/);
  assert.match(refusal(planned, draining(planned, 3)), /still moving to a new shard/);
  const oneLeaving = commit(before, draining(before, 1));
  assert.match(refusal(oneLeaving, draining(oneLeaving, 2)), /no shard would be left/);
});

test('a step is refused if it is late, or is not part of the plan', () => {
  const before = clusterOf(2);
  const planned = commit(before, adding(before));
  const step = moving(planned);
  const refusal = (topology: Topology, change: TopologyChange) => refused(applyChange(topology, change));
  assert.match(refusal(commit(planned, step), step), /was meant for epoch/);
  const { shard, epoch, from } = ofPrimary(planned, 3);
  const renewed = commit(planned, { kind: 'renew-epoch', shard, epoch, primary: from, reason });
  assert.match(refusal(renewed, step), /was prepared for the slots in epoch/);
  assert.match(refusal(commit(planned, draining(planned, 3)), step), /is not the next step of the plan/);
  const { first } = step.ranges[0];
  for (const range of [
    { first: 0, last: SLOT_COUNT },
    { first, last: first },
    { first, last: first + 0.5 },
  ])
    assert.match(refusal(planned, { ...step, ranges: [range] }), /is not the next step of the plan/);
  for (const id of [1, 3])
    assert.match(
      refusal(planned, { kind: 'remove-shard', ...ofPrimary(planned, id) }),
      /has slots, or is planned/,
    );
});
