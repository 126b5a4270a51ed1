/** When a primary may be deposed. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { Random } from '../../base/index.js';
import { deposals, type Topology, type TopologyChange } from '../../topology/index.js';
import { StepCallbacks } from '../consensus-callbacks.js';
import { LeaseGrants } from '../lease/lease-grants.js';
import { Membership } from '../membership/membership.js';
import { clusterOf, nodeOf } from '../topology.testkit.js';
import { ExpiredGrants, type TimedReport } from './expired-grants.js';
import { mayPublish } from './may-publish.js';
import { ShardWatch } from './shard-watch.js';

const topology = clusterOf(2, 1, 4);
const at = (ms: number) => ({ monotonicMs: ms, holderMs: ms });
const { leaseMs } = topology.lease;
const lapsedOne = { lapsed: [{ shard: 1, epoch: 1 }] };
const nothing = { lapsed: [] };

function has(own: boolean, others: Readonly<Record<string, number>>, nowMs: number, of = topology): boolean {
  const reports = new Map<string, TimedReport>(
    Object.entries(others).map(([voter, atMs]) => [voter, { report: lapsedOne, atMs }]),
  );
  return new ExpiredGrants(of, 'n01', own ? lapsedOne : nothing, reports, nowMs).has(1, 1);
}

test('a primary can be deposed when a majority of every voter set reports no grant', () => {
  assert.ok(!has(true, {}, 0), 'one of three voters is no majority');
  assert.ok(has(true, { n02: 0 }, 0));
  assert.ok(has(false, { n02: 0, n03: 0 }, 0));
  assert.ok(!has(true, { n04: 0 }, 0), 'n04 is no voter');
  const joint: Topology = { ...topology, voters: ['n04'], previousVoters: topology.voters };
  assert.ok(!has(true, { n02: 0 }, 0, joint));
  assert.ok(has(true, { n02: 0, n04: 0 }, 0, joint));
});

test('reports for another epoch do not count', () => {
  const lapses = new ExpiredGrants(
    topology,
    'n01',
    lapsedOne,
    new Map([['n02', { report: lapsedOne, atMs: 0 }]]),
    0,
  );
  assert.ok(!lapses.has(1, 2) && !lapses.has(2, 1));
});

test('a report older than a lease does not count', () => {
  assert.ok(has(true, { n02: 0 }, leaseMs));
  assert.ok(!has(true, { n02: 0 }, leaseMs + 1));
});

testRule('depose-on-own-word', 'the report of the leader alone is not enough', () => {
  const [clocks, accepted] = [at(1e6), { next: topology, baseVoterVersion: 1 }];
  const grants = new LeaseGrants({ deposals, accepted }, at(0));
  const membership = new Membership({ self: nodeOf('n01'), random: new Random(1) });
  const sources = { self: 'n01', grants, membership, reports: () => new Map(), committed: () => topology };
  const callbacks = new StepCallbacks(sources, clocks, {
    send() {},
    persist() {},
    sendAfterPersist() {},
    note() {},
  });
  assert.equal(callbacks.report.lapsed.length, topology.shards.length);
  assert.ok(!callbacks.hasExpired(topology, 1, 1));
});

const of = { shard: 1, epoch: 1, reason: 'a test' };
const to = { node: 'n03', incarnation: '1-a' };
const deposing: readonly TopologyChange[] = [
  { kind: 'promote', ...of, to },
  { kind: 'hand-over', ...of, from: { node: 'n01', incarnation: '1-a' }, to },
  { kind: 'renew-epoch', ...of, primary: { node: 'n01', incarnation: '1-a' } },
  { kind: 'rehome', ...of, to },
];

for (const change of deposing) {
  test(`${change.kind} waits until the grants of the old primary have expired`, () => {
    const verdict = (lapsed: boolean) =>
      mayPublish(topology, change, { hasExpired: () => lapsed, isAlive: () => true });
    assert.equal(verdict(false), 'wait');
    assert.equal(verdict(true), 'publish');
  });
}

test('a promotion that becomes possible only through another change of the same batch waits, too', () => {
  const [shard, other] = topology.shards;
  const replicas = shard.replicas.map((replica) => ({ ...replica, isInSync: false }));
  const before: Topology = { ...topology, shards: [{ ...shard, replicas }, other] };
  const facts = { hasExpired: () => false, isAlive: () => true };
  assert.equal(mayPublish(before, { kind: 'promote', ...of, to }, facts), 'wait');
});

test('voters change one step at a time, and only to nodes that are alive', () => {
  const facts = { hasExpired: () => false, isAlive: (node: string) => node !== 'n04' };
  const set = (voters: string[]): TopologyChange => ({
    kind: 'set-voters',
    voterVersion: 1,
    voters,
    reason: '',
  });
  const settle = { kind: 'settle-voters', voterVersion: 2, reason: '' } as const;
  const joint: Topology = { ...topology, voters: ['n01'] };
  assert.equal(mayPublish(topology, set(['n01']), facts), 'publish');
  assert.match(JSON.stringify(mayPublish(topology, set(['n04']), facts)), /n04 is not alive/);
  assert.equal(mayPublish(joint, set(['n02']), facts), 'wait');
  assert.equal(mayPublish(topology, settle, facts), 'wait');
  assert.equal(mayPublish(joint, settle, facts), 'publish');
});

test('a change of voters needs the new voter and a majority of the next voters to be alive', () => {
  const verdict = (voters: string[], ...away: string[]) => {
    const change = { kind: 'set-voters', voterVersion: 1, voters, reason: '' } as const;
    return mayPublish(topology, change, { hasExpired: () => false, isAlive: (node) => !away.includes(node) });
  };
  assert.equal(verdict(['n01', 'n02', 'n04'], 'n02'), 'publish');
  assert.match(JSON.stringify(verdict(['n01', 'n02', 'n04'], 'n04')), /n04 is not alive/);
  assert.match(JSON.stringify(verdict(['n01', 'n02', 'n04'], 'n01', 'n02')), /the others are not a majority/);
});

test('a node that is alive is not removed', () => {
  const change = { kind: 'node-left', life: { node: 'n04', incarnation: '1-a' }, reason: '' } as const;
  const verdict = (isAlive: boolean) =>
    mayPublish(topology, change, { hasExpired: () => false, isAlive: () => isAlive });
  assert.match(JSON.stringify(verdict(true)), /n04 is alive/);
  assert.equal(verdict(false), 'publish');
});

test('changes that depose no primary do not wait', () => {
  const facts = { hasExpired: () => false, isAlive: () => false };
  const change = { kind: 'node-joined', node: nodeOf('n05'), reason: '' } as const;
  assert.equal(mayPublish(topology, change, facts), 'publish');
});

const [shard] = topology.shards;
const yes = () => true;
const no = () => false;

test('a new epoch gets the time of a lease, also if this node became the leader later', () => {
  const watch = new ShardWatch();
  watch.learn(topology, 1000);
  watch.update(topology, 1000 + leaseMs - 1, yes, yes);
  assert.ok(!watch.hasExpired(shard, leaseMs, 1000 + leaseMs - 1));
  assert.ok(watch.hasExpired(shard, leaseMs, 1000 + leaseMs));
  const renewed = { ...topology, shards: topology.shards.map((one) => ({ ...one, epoch: 2 })) };
  watch.learn(renewed, 5000);
  watch.update(renewed, 5000, yes, yes);
  assert.ok(!watch.hasExpired(renewed.shards[0], leaseMs, 5000));
});

test('a shard counts as lost while no node can be its primary; the time under another leader does not count', () => {
  const watch = new ShardWatch();
  watch.learn(topology, 0);
  for (let nowMs = 0; nowMs <= 10_000; nowMs += 100) watch.update(topology, nowMs, yes, yes);
  assert.equal(watch.lostForMs(shard, 10_000), 0, 'a replica could be promoted all the time');
  for (let nowMs = 10_000; nowMs <= 20_000; nowMs += 100) watch.update(topology, nowMs, yes, no);
  assert.equal(watch.lostForMs(shard, 20_000), 10_000);
  // Another node leads for a minute.
  watch.update(topology, 80_000, yes, no);
  assert.equal(watch.lostForMs(shard, 80_000), 0);
});

test('a new epoch of the same primary does not reset that time, but a new primary does', () => {
  const watch = new ShardWatch();
  const epochs = (epoch: number, node: string): Topology => {
    const primary = { node, incarnation: '1-a' };
    return { ...topology, shards: topology.shards.map((one) => ({ ...one, epoch, primary })) };
  };
  const lost = (of: Topology, fromMs: number): void => {
    watch.learn(of, fromMs);
    // Voters report on a new epoch a little later.
    watch.update(of, fromMs, fromMs === 1000 ? no : yes, no);
    for (let nowMs = fromMs + 100; nowMs <= fromMs + 1000; nowMs += 100) watch.update(of, nowMs, yes, no);
  };
  lost(epochs(1, 'n01'), 0);
  lost(epochs(2, 'n01'), 1000);
  assert.equal(watch.lostForMs(shard, 2000), 2000);
  lost(epochs(3, 'n02'), 2000);
  assert.equal(watch.lostForMs(shard, 3000), 1000);
});

test('a shard without a primary counts as lost, too', () => {
  const homeless = { ...shard, primary: undefined };
  const watch = new ShardWatch();
  const alone = { ...topology, shards: [homeless] };
  watch.learn(alone, 0);
  watch.update(alone, 0, no, no);
  watch.update(alone, 1000, no, no);
  assert.equal(watch.lostForMs(homeless, 1000), 1000);
});
