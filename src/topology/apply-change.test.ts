/** What each change does, and when it is refused, on one small cluster. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import {
  applyChange,
  describeTopologyEvent,
  isRefusal,
  readChange,
  type Topology,
  type TopologyChange,
  topologyEvents,
} from './index.js';
import { cluster, life, node, nodesOf, refused, right } from './topology.testkit.js';

/** Shard 1: n01, n03, n05. Shard 2: n02, n04, n06. n07 and the witness hold nothing. Voters: n01 to n04, w1. */
const base = cluster(2, 2, [...nodesOf(7), node('w1', { holdsData: false })]);
const reason = 'a test';
const describeChanges = (from: Topology, to: Topology) => topologyEvents(from, to).map(describeTopologyEvent);
const of = { shard: 1, epoch: 1, reason };
const at = (id: string, incarnation = '1-a') => ({ node: id, incarnation });
const copy = (id: string, isInSync: boolean) => ({ ...at(id), isInSync });

function after(...changes: TopologyChange[]): Topology {
  return changes.reduce((topology, change) => right(applyChange(topology, change)), base);
}

const outOfSync: TopologyChange = { kind: 'replica-out-of-sync', ...of, replica: at('n03') };
const returned = (id: string): TopologyChange => ({
  kind: 'node-returned',
  former: at(id),
  node: { ...node(id), incarnation: '2-b' },
  reason,
});

test('the topology that these tests begin with', () => {
  assert.deepEqual(
    base.shards.map(({ primary, replicas }) => [primary, ...replicas].map((copy) => copy?.node)),
    [
      ['n01', 'n03', 'n05'],
      ['n02', 'n04', 'n06'],
    ],
  );
});

test('promote: the old primary becomes a replica that is not in sync', () => {
  const [shard, other] = after({ kind: 'promote', ...of, to: at('n05') }).shards;
  assert.deepEqual(shard, {
    ...base.shards[0],
    epoch: 2,
    primary: at('n05'),
    replicas: [copy('n01', false), copy('n03', true)],
  });
  assert.equal(other, base.shards[1]);
});

test('promote: an old primary that has restarted is removed from the shard', () => {
  const [shard] = after(returned('n01'), { kind: 'promote', ...of, to: at('n05') }).shards;
  assert.deepEqual([shard.primary, shard.replicas], [at('n05'), [copy('n03', true)]]);
});

test('hand-over is a promotion proposed by the primary', () => {
  const changed = after({ kind: 'hand-over', ...of, from: at('n01'), to: at('n03') });
  assert.deepEqual(changed, after({ kind: 'promote', ...of, to: at('n03') }));
});

test('renew-epoch: the shard has the same copies in a new epoch', () => {
  const [shard] = after({ kind: 'renew-epoch', ...of, primary: at('n01') }).shards;
  assert.deepEqual(shard, { ...base.shards[0], epoch: 2 });
});

test('replicas are added and removed, and enter and leave the in-sync set', () => {
  const without = after({ kind: 'remove-replica', ...of, replica: at('n03') });
  assert.deepEqual(without.shards[0].replicas, [copy('n05', true)]);
  const other = right(applyChange(without, { kind: 'add-replica', ...of, replica: at('n07') }));
  assert.deepEqual(other.shards[0].replicas, [copy('n05', true), copy('n07', false)]);
  const inSync = right(
    applyChange(other, { kind: 'replica-in-sync', ...of, replica: at('n07'), syncVersion: 2 }),
  );
  assert.deepEqual(inSync.shards[0].replicas, [copy('n05', true), copy('n07', true)]);
  assert.equal(inSync.shards[0].epoch, 1);
});

test('a late proposal about a replica is refused if the replica was removed, even if it was added again', () => {
  const without = after({ kind: 'remove-replica', ...of, replica: at('n03') });
  const back = right(applyChange(without, { kind: 'add-replica', ...of, replica: at('n03') }));
  const late = { kind: 'replica-in-sync', ...of, replica: at('n03'), syncVersion: 1 } as const;
  assert.match(refused(applyChange(back, late)), /meant for version 1/);
});

test('a repeated replica-out-of-sync cancels earlier proposals', () => {
  const out: TopologyChange = { kind: 'replica-out-of-sync', ...of, replica: at('n03') };
  const before = base.shards[0].syncVersion;
  const twice = after(out, out);
  assert.deepEqual(twice.shards[0].replicas, [copy('n03', false), copy('n05', true)]);
  assert.equal(twice.shards[0].syncVersion, before + 2);
  const late: TopologyChange = {
    kind: 'replica-in-sync',
    ...of,
    replica: at('n03'),
    syncVersion: before + 1,
  };
  assert.ok(isRefusal(applyChange(twice, late)));
});

test('a restarted node is no longer a replica, but remains the primary by name until another is promoted', () => {
  const replica = after(returned('n03'));
  assert.deepEqual(replica.shards[0].replicas, [copy('n05', true)]);
  assert.deepEqual(life(replica, 'n03'), at('n03', '2-b'));
  assert.deepEqual(after(returned('n01')).shards, base.shards);
});

test('rehome: the shard starts empty in a new epoch, and live copies become replicas that are not in sync', () => {
  const [shard] = after(returned('n03'), returned('n05'), { kind: 'rehome', ...of, to: at('n07') }).shards;
  assert.deepEqual([shard.epoch, shard.primary, shard.replicas], [2, at('n07'), [copy('n01', false)]]);
  assert.deepEqual([shard.beganEpoch, base.shards[0].beganEpoch], [2, 1]);
  const stale = after(outOfSync, { kind: 'rehome', ...of, to: at('n03') }).shards[0];
  assert.deepEqual([stale.primary, stale.replicas], [at('n03'), [copy('n01', false), copy('n05', false)]]);
  const alone = after(returned('n01'), { kind: 'rehome', ...of, to: at('n01', '2-b') }).shards[0];
  assert.deepEqual(alone.primary, at('n01', '2-b'));
});

test('voters change in two steps, each with a new version', () => {
  const set: TopologyChange = { kind: 'set-voters', voterVersion: 1, voters: ['n03', 'n01', 'n02'], reason };
  const joint = after(set);
  assert.deepEqual(
    [joint.voters, joint.previousVoters, joint.voterVersion],
    [['n01', 'n02', 'n03'], base.voters, 2],
  );
  const settle: TopologyChange = { kind: 'settle-voters', voterVersion: 2, reason };
  const settled = right(applyChange(joint, settle));
  assert.deepEqual(
    [settled.voters, settled.previousVoters, settled.voterVersion],
    [joint.voters, joint.voters, 3],
  );
  assert.match(
    refused(applyChange(joint, { ...set, voterVersion: 2, voters: ['n04'] })),
    /is in progress: settle it first/,
  );
  assert.match(
    refused(applyChange(joint, set)),
    /the voters have version 2, and the change was meant for version 1/,
  );
  assert.match(
    refused(applyChange(settled, { ...settle, voterVersion: 3 })),
    /no change of voters is in progress/,
  );
});

const lease = { ...base.lease, leaseMs: 3000 };
const refusals: [name: string, change: TopologyChange, says: RegExp, before?: TopologyChange][] = [
  ['no such shard', { kind: 'promote', ...of, shard: 3, to: at('n03') }, /there is no shard 3/],
  [
    'an epoch that is over',
    { kind: 'promote', ...of, epoch: 2, to: at('n03') },
    /is in epoch 1, .* meant for epoch 2/,
  ],
  [
    'promote, not in sync',
    { kind: 'promote', ...of, to: at('n03') },
    /n03 \(incarnation 1-a\) is not in sync/,
    outOfSync,
  ],
  ['promote, not a replica', { kind: 'promote', ...of, to: at('n07') }, /n07 .* is not a replica of shard 1/],
  ['promote, the primary', { kind: 'promote', ...of, to: at('n01') }, /n01 .* is not a replica of shard 1/],
  [
    'promote, a former life',
    { kind: 'promote', ...of, to: at('n03') },
    /n03 \(incarnation 1-a\) is not a replica/,
    returned('n03'),
  ],
  [
    'hand-over by another',
    { kind: 'hand-over', ...of, from: at('n05'), to: at('n03') },
    /n05 .* is not the primary of shard 1/,
  ],
  [
    'hand-over, not in sync',
    { kind: 'hand-over', ...of, from: at('n01'), to: at('n03') },
    /is not in sync/,
    outOfSync,
  ],
  ['renew by another', { kind: 'renew-epoch', ...of, primary: at('n03') }, /is not the primary/],
  ['renew, another life', { kind: 'renew-epoch', ...of, primary: at('n01', '2-b') }, /is not the primary/],
  [
    'in sync already',
    { kind: 'replica-in-sync', ...of, replica: at('n03'), syncVersion: 1 },
    /is in sync already/,
  ],
  [
    'in sync, who is so has changed',
    { kind: 'replica-in-sync', ...of, replica: at('n03'), syncVersion: 0 },
    /has version 1, and the change was meant for version 0/,
  ],
  [
    'in sync, another life',
    { kind: 'replica-in-sync', ...of, replica: at('n03', '1-b'), syncVersion: 1 },
    /n03 \(incarnation 1-b\) is gone/,
  ],
  ['add a node that serves', { kind: 'add-replica', ...of, replica: at('n04') }, /n04 serves shard 2/],
  ['add a witness', { kind: 'add-replica', ...of, replica: at('w1') }, /node w1 is a witness/],
  ['add a stranger', { kind: 'add-replica', ...of, replica: at('n99') }, /there is no node n99/],
  [
    'add a life that is over',
    { kind: 'add-replica', ...of, replica: at('n07') },
    /n07 \(incarnation 1-a\) is gone: the node has incarnation 2-b/,
    returned('n07'),
  ],
  ['remove a stranger', { kind: 'remove-replica', ...of, replica: at('n07') }, /is not a replica/],
  [
    'rehome to the primary',
    { kind: 'rehome', ...of, to: at('n01') },
    /is the primary of shard 1: renew its epoch/,
  ],
  ['rehome to an in-sync replica', { kind: 'rehome', ...of, to: at('n03') }, /is in sync: promote it/],
  ['rehome to a node that serves', { kind: 'rehome', ...of, to: at('n06') }, /n06 serves shard 2/],
  ['rehome to a witness', { kind: 'rehome', ...of, to: at('w1') }, /node w1 is a witness/],
  [
    'join again',
    { kind: 'node-joined', node: node('n07'), reason },
    /node n07 exists already, with incarnation 1-a/,
  ],
  [
    'join with a wrong port',
    { kind: 'node-joined', node: { ...node('n08'), port: 0 }, reason },
    /node "n08" has the ports 0/,
  ],
  ['return of a stranger', returned('n99'), /there is no node n99/],
  [
    'return, not later',
    { kind: 'node-returned', former: at('n03'), node: { ...node('n03'), incarnation: '1-b' }, reason },
    /incarnation 1-b of node n03 is not later than 1-a/,
  ],
  ['return twice', returned('n03'), /has incarnation 2-b, and the change was meant for 1-a/, returned('n03')],
  [
    'move in a former life',
    { kind: 'node-moved', node: node('n03'), reason },
    /has incarnation 2-b, .* meant for 1-a/,
    returned('n03'),
  ],
  [
    'move to a witness',
    { kind: 'node-moved', node: node('n03', { holdsData: false }), reason },
    /node n03 serves shard 1: it cannot become a witness/,
  ],
  ['to forget a stranger', { kind: 'node-left', life: at('n99'), reason }, /there is no node n99/],
  [
    'to forget another life',
    { kind: 'node-left', life: at('n07'), reason },
    /has incarnation 2-b, and the change was meant for 1-a/,
    returned('n07'),
  ],
  ['to forget a voter', { kind: 'node-left', life: at('w1'), reason }, /node w1 votes/],
  [
    'to forget a voter of before the change that is under way',
    { kind: 'node-left', life: at('w1'), reason },
    /node w1 votes/,
    { kind: 'set-voters', voterVersion: 1, voters: ['n01'], reason },
  ],
  ['to forget a primary', { kind: 'node-left', life: at('n01'), reason }, /node n01 (votes|serves shard 1)/],
  ['to forget a replica', { kind: 'node-left', life: at('n05'), reason }, /node n05 serves shard 1/],
  [
    'the same voters',
    { kind: 'set-voters', voterVersion: 1, voters: base.voters, reason },
    /the voters are n01, n02, n03, n04, w1 already/,
  ],
  [
    'two voters',
    { kind: 'set-voters', voterVersion: 1, voters: ['n01', 'n02'], reason },
    /they are 1, 3 or 5/,
  ],
  [
    'lease terms, outdated',
    { kind: 'set-lease-terms', former: lease, lease, reason },
    /have been changed meanwhile/,
  ],
  [
    'lease terms, the same',
    { kind: 'set-lease-terms', former: base.lease, lease: base.lease, reason },
    /are these already/,
  ],
  [
    'lease terms, too short',
    { kind: 'set-lease-terms', former: base.lease, lease: { ...lease, leaseMs: 1 }, reason },
    /a lease of 1 ms .* can only be made longer/,
  ],
  [
    'a shorter lease',
    {
      kind: 'set-lease-terms',
      former: base.lease,
      lease: { ...base.lease, leaseMs: 1499, driftPermille: 100 },
      reason,
    },
    /a lease of 1499 ms .* is shorter than 1500 ms .* it can only be made longer/,
  ],
  [
    'a shorter promise',
    { kind: 'set-lease-terms', former: base.lease, lease: { ...base.lease, slackMs: 19 }, reason },
    /with a grace period of 1677 ms is shorter than 1500 ms with 1678 ms/,
  ],
  [
    'lease terms, too long',
    { kind: 'set-lease-terms', former: base.lease, lease: { ...lease, leaseMs: 60_001 }, reason },
    /leaseMs is 60001/,
  ],
];

for (const [name, change, says, before] of refusals) {
  test(`a change is refused with the reason: ${name}`, () => {
    const topology = before === undefined ? base : after(before);
    assert.match(refused(applyChange(topology, change)), says);
  });
}

test('node-left: a dead node without a role is removed, and can join again as a new node', () => {
  const without = after({ kind: 'node-left', life: at('n07'), reason });
  assert.deepEqual(without, { ...base, nodes: base.nodes.filter((one) => one.node !== 'n07') });
  assert.deepEqual(describeChanges(base, without), ['node n07: gone']);
  const again = { ...node('n07'), incarnation: '2-b' };
  assert.ok(right(applyChange(without, { kind: 'node-joined', node: again, reason })).nodes.includes(again));
});

test('a change with an unknown kind or field is refused with the reason', () => {
  const change = { kind: 'promote', ...of, to: at('n03') };
  assert.deepEqual(readChange(change), change);
  const wrong: [value: unknown, says: RegExp][] = [
    [null, /has the unknown kind undefined/],
    [{ ...change, kind: 'split-shard' }, /has the unknown kind "split-shard"/],
    [{ ...change, kind: 'constructor' }, /has the unknown kind "constructor"/],
    [{ ...change, epoch: '1' }, /change.epoch must be a number, but is "1"/],
    [{ ...change, to: { node: 'n03' } }, /change.to.incarnation must be a string, but is undefined/],
    [{ ...change, force: true }, /change has the unknown field "force"/],
    [{ ...change, reason: 'x'.repeat(1001) }, /change.reason may have at most 1000 characters, but has 1001/],
  ];
  for (const [value, says] of wrong) assert.match(refused(readChange(value)), says);
  const unknown = { ...change, kind: 'split' } as unknown as TopologyChange;
  assert.match(refused(applyChange(base, unknown)), /the kind "split" is not known here/);
});

test('changes have a readable description', () => {
  const told = (...changes: TopologyChange[]) => describeChanges(base, after(...changes));
  assert.deepEqual(told({ kind: 'promote', ...of, to: at('n05') }), [
    'shard 1: primary n01 -> n05 (epoch 2), replica n01 (not in sync)',
  ]);
  assert.deepEqual(told({ kind: 'renew-epoch', ...of, primary: at('n01') }), ['shard 1: epoch 1 -> 2']);
  assert.deepEqual(told(outOfSync), ['shard 1: replica n03 is not in sync']);
  assert.deepEqual(told(returned('n03')), ['node n03: restarted as 2-b', 'shard 1: replica n03 is gone']);
  assert.deepEqual(told({ kind: 'node-joined', node: node('n08'), reason }), [
    'node n08: joined at host-n08:6379',
  ]);
  assert.deepEqual(told({ kind: 'node-moved', node: { ...node('n07'), port: 7000, zone: 'b' }, reason }), [
    'node n07: address host-n07:6379 -> host-n07:7000, zone none -> b',
  ]);
  const set: TopologyChange = { kind: 'set-voters', voterVersion: 1, voters: ['n01'], reason };
  assert.deepEqual(told(set), ['voters: n01, n02, n03, n04, w1 -> n01 (version 2)']);
  const joint = after(set);
  const settled = right(applyChange(joint, { kind: 'settle-voters', voterVersion: 2, reason }));
  assert.deepEqual(describeChanges(joint, settled), ['voters: n01 are settled (version 3)']);
  assert.deepEqual(told({ kind: 'set-lease-terms', former: base.lease, lease, reason }), [
    'lease: 1500 ms, clocks within 5 %, 20 ms on top -> 3000 ms, clocks within 5 %, 20 ms on top',
  ]);
  const slots = [{ first: 0, last: 16383, shard: 2 }];
  const [first] = describeChanges(base, { ...base, slots });
  assert.match(first, /^slots \d+-\d+: now of shard 2$/);
  assert.deepEqual(describeChanges(base, base), []);
});
