import assert from 'node:assert/strict';
import { test } from 'vitest';
import { newIncarnation, type Shard, type Topology } from '../../topology/index.js';
import { clusterOf, nodeOf } from '../topology.testkit.js';
import { successorOf } from './failover-planner.js';
import {
  agreed,
  type Case,
  lifeOf,
  testPlans,
  withReplica,
  withSpares,
  withZones,
} from './failover-planner.testkit.js';

const two = clusterOf(2, 1, 4);
const spare = clusterOf(1, 1, 4);
const three = clusterOf(2, 2, 6);
const back = (id: string) => nodeOf(id, '2-b');
const mode = { copiesKeys: true, reason: 'an operator asked' };
/** Adds shard 2 to a cluster of one shard. The last node is its primary, and it has no slots yet. */
function growing(replicas: number, nodes: number): Topology {
  const incarnation = newIncarnation(1, 0);
  const first = JSON.stringify(clusterOf(1, replicas, nodes)).replaceAll('1-a', incarnation);
  return agreed(JSON.parse(first), [
    { kind: 'add-shards', firstId: 2, primaries: [{ node: `n0${nodes}`, incarnation }], ...mode },
  ]);
}
const canceled = agreed(growing(0, 3), [{ kind: 'drain-shards', version: 2, shards: [2], ...mode }]);

/** n01 and n02 are primaries of the shards 1 and 2, n03 and n04 their replicas; in `spare` n03 and n04 are free. */
const cases: readonly Case[] = [
  { what: 'all is well', topology: two, plan: [] },
  { what: 'a drained shard is about to remove itself', topology: canceled, plan: [] },
  { what: 'a drained shard has lost its primary', topology: canceled, lapsed: [2], plan: ['remove-shard 2'] },
  {
    what: 'a new shard without any copy does not take the replica of a shard with keys',
    topology: growing(1, 3),
    lapsed: [2],
    lostForMs: 60_000,
    states: { n03: 'dead' },
    plan: [],
  },
  { what: 'a new shard does not take one of two replicas either', topology: growing(2, 4), plan: [] },

  { what: 'the grants of a primary have expired', topology: two, lapsed: [1], plan: ['promote 1 n03'] },
  {
    what: 'those of two primaries have',
    topology: two,
    lapsed: [1, 2],
    plan: ['promote 1 n03', 'promote 2 n04'],
  },
  {
    what: 'a dead primary with grants is not replaced yet',
    topology: two,
    states: { n01: 'dead' },
    plan: [],
  },
  {
    what: 'a suspected replica is promoted if there is no other',
    topology: two,
    lapsed: [1],
    states: { n01: 'suspect', n03: 'suspect' },
    plan: ['promote 1 n03'],
  },
  {
    what: 'but not instead of a primary that is alive, which gets another epoch',
    topology: two,
    lapsed: [1],
    states: { n03: 'suspect' },
    plan: [],
  },
  {
    what: 'a replica that is alive is preferred to a suspected one',
    topology: clusterOf(1, 2, 3),
    lapsed: [1],
    states: { n02: 'suspect' },
    plan: ['promote 1 n03'],
  },
  {
    what: 'a replica that is not in sync is never promoted',
    topology: withReplica(two, 'n03', { isInSync: false }),
    lapsed: [1],
    plan: [],
  },
  {
    what: 'nor is one of an earlier life',
    topology: withReplica(two, 'n03', { incarnation: '0-a' }),
    lapsed: [1],
    plan: [],
  },

  {
    what: 'the planner waits for a copy that is out of reach',
    topology: two,
    lapsed: [1],
    lostForMs: 29_999,
    states: { n01: 'dead', n03: 'dead' },
    plan: [],
  },
  {
    what: 'then gives it up; no node is free, so another shard gives up a replica',
    topology: two,
    lapsed: [1],
    lostForMs: 30_000,
    states: { n01: 'dead', n03: 'dead' },
    plan: ['remove-replica 2 n04'],
  },
  {
    what: 'but not a shard whose primary may have died, which needs that replica',
    topology: two,
    lapsed: [1],
    lostForMs: 30_000,
    silent: [2],
    states: { n01: 'dead', n03: 'dead' },
    plan: [],
  },
  {
    what: 'changes of voters wait for that',
    topology: two,
    lapsed: [1],
    lostForMs: 30_000,
    states: { n01: 'dead', n03: 'dead' },
    goneForMs: { n01: 300_000, n03: 300_000 },
    plan: ['remove-replica 2 n04'],
  },
  {
    what: 'nor a shard with a single copy',
    topology: two,
    lapsed: [1],
    lostForMs: 30_000,
    states: { n01: 'dead', n03: 'dead', n04: 'dead' },
    plan: [],
  },
  {
    what: 'a shard that lacks all replicas for long gets one of another shard with two',
    rule: 'replicas-stay',
    topology: three,
    states: { n03: 'dead', n05: 'dead' },
    goneForMs: { n03: 30_000, n05: 30_000 },
    plan: ['remove-replica 2 n06'],
  },
  {
    what: 'but not its last replica in sync',
    topology: withReplica(three, 'n06', { isInSync: false }),
    states: { n03: 'dead', n05: 'dead', n06: 'suspect' },
    goneForMs: { n03: 30_000, n05: 30_000 },
    plan: [],
  },
  {
    what: 'nor earlier, since the replicas may return',
    topology: three,
    states: { n03: 'dead', n05: 'dead' },
    goneForMs: { n03: 30_000, n05: 29_999 },
    plan: [],
  },
  {
    what: 'nor while a node is free',
    topology: withSpares(withReplica(three, 'n03', { isInSync: false }), 1),
    states: { n03: 'dead', n05: 'dead' },
    goneForMs: { n03: 30_000, n05: 30_000 },
    plan: ['remove-replica 1 n03'],
  },
  {
    what: 'nor from a shard with just one more',
    topology: three,
    states: { n03: 'dead' },
    goneForMs: { n03: 30_000 },
    plan: [],
  },
  {
    what: 'a copy out of reach is given up after a while',
    topology: spare,
    lapsed: [1],
    lostForMs: 30_000,
    states: { n01: 'dead', n02: 'dead' },
    plan: ['rehome 1 n03'],
  },
  {
    what: 'a shard starts empty on a replica that is not in sync rather than on a free node',
    topology: withReplica(spare, 'n02', { isInSync: false }),
    lapsed: [1],
    lostForMs: 30_000,
    states: { n01: 'dead' },
    plan: ['rehome 1 n02'],
  },
  {
    what: 'the planner does not wait for a node that has left',
    topology: spare,
    lapsed: [1],
    states: { n01: 'left', n02: 'left' },
    plan: ['rehome 1 n03'],
  },
  {
    what: 'the node of the primary has restarted without data, and no other copy was in sync',
    topology: agreed(withReplica(two, 'n03', { isInSync: false }), [
      { kind: 'node-returned', former: lifeOf('n01'), node: back('n01'), reason: '' },
      { kind: 'remove-replica', shard: 1, epoch: 1, replica: lifeOf('n03'), reason: '' },
    ]),
    lapsed: [1],
    now: [back('n01')],
    states: { n03: 'dead' },
    plan: ['rehome 1 n01'],
  },
  {
    what: 'two shards do not get the same node',
    topology: clusterOf(2, 1, 5),
    lapsed: [1, 2],
    lostForMs: 30_000,
    states: { n01: 'dead', n02: 'dead', n03: 'dead', n04: 'dead' },
    plan: ['rehome 1 n05'],
  },

  { what: 'a node has restarted', topology: two, now: [back('n03')], plan: ['node-returned n03'] },
  {
    what: 'a node moved',
    topology: two,
    now: [{ ...nodeOf('n03'), port: 9 }],
    plan: ['node-moved n03'],
  },
  { what: 'a node is new', topology: two, now: [nodeOf('n05')], plan: ['node-joined n05'] },

  {
    what: 'a dead replica is removed for a free node',
    topology: withReplica(spare, 'n02', { isInSync: false }),
    states: { n02: 'dead' },
    plan: ['remove-replica 1 n02'],
  },
  {
    what: 'which is then added',
    topology: agreed(spare, [
      { kind: 'remove-replica', shard: 1, epoch: 1, replica: lifeOf('n02'), reason: '' },
    ]),
    states: { n02: 'dead' },
    plan: ['add-replica 1 n03'],
  },
  {
    what: 'a dead replica stays while it is in sync',
    topology: spare,
    states: { n02: 'dead' },
    plan: [],
  },
  {
    what: 'and while no node is free',
    topology: withReplica(two, 'n03', { isInSync: false }),
    states: { n03: 'dead' },
    plan: [],
  },
  {
    what: 'a suspected one stays',
    topology: withReplica(spare, 'n02', { isInSync: false }),
    states: { n02: 'suspect' },
    plan: [],
  },
  {
    what: 'a node that was never heard of may still start',
    topology: withReplica(spare, 'n02', { isInSync: false }),
    unheard: ['n02'],
    goneForMs: { n02: 4_999 },
    plan: [],
  },
  {
    what: 'after a while it is removed',
    rule: 'unheard-stays',
    topology: withReplica(spare, 'n02', { isInSync: false }),
    unheard: ['n02'],
    goneForMs: { n02: 5_000 },
    plan: ['remove-replica 1 n02'],
  },
  {
    what: 'at once if another node has its address',
    topology: withReplica(spare, 'n02', { isInSync: false }),
    unheard: ['n02'],
    replaced: ['n02'],
    plan: ['set-voters n01 n03 n04', 'remove-replica 1 n02'],
  },
  {
    what: 'the shard with the fewest replicas comes first',
    topology: agreed(withSpares(clusterOf(2, 2, 6), 1), [
      { kind: 'remove-replica', shard: 1, epoch: 1, replica: lifeOf('n03'), reason: '' },
      { kind: 'remove-replica', shard: 2, epoch: 1, replica: lifeOf('n04'), reason: '' },
      { kind: 'remove-replica', shard: 2, epoch: 1, replica: lifeOf('n06'), reason: '' },
    ]),
    states: { n03: 'dead', n04: 'dead', n06: 'dead' },
    plan: ['add-replica 2 n07'],
  },
  {
    what: 'a copy goes to a zone without one',
    topology: agreed(withZones(spare, { n03: '', n04: 'b' }), [
      { kind: 'remove-replica', shard: 1, epoch: 1, replica: lifeOf('n02'), reason: '' },
    ]),
    states: { n02: 'dead' },
    plan: ['add-replica 1 n04'],
  },
  {
    what: 'a surplus replica is removed, preferably one that is not in sync',
    topology: agreed(spare, [
      { kind: 'add-replica', shard: 1, epoch: 1, replica: lifeOf('n04'), reason: '' },
    ]),
    plan: ['remove-replica 1 n04'],
  },
  {
    what: 'a witness gets no copy',
    topology: agreed(
      { ...spare, nodes: spare.nodes.map((node) => ({ ...node, holdsData: node.node < 'n03' })) },
      [{ kind: 'remove-replica', shard: 1, epoch: 1, replica: lifeOf('n02'), reason: '' }],
    ),
    states: { n02: 'dead' },
    plan: [],
  },
];

testPlans(cases);

test('only a replica that is in sync, present and not dead is promoted', () => {
  const shard: Shard = two.shards[0];
  const nodes = new Map(two.nodes.map((node) => [node.node, node]));
  for (const state of ['alive', 'suspect', 'dead', 'left', undefined] as const) {
    const successor = successorOf(nodes, shard, { stateOf: () => state });
    assert.equal(successor?.node, state === 'alive' || state === 'suspect' ? 'n03' : undefined);
  }
});
