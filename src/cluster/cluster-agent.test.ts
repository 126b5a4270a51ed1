/** How quickly a shard gets a new writer: after an exit notice, after a release, and with a short write lease. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { graceMs, lifeOf, type NodeId, type TopologyChange } from '../topology/index.js';
import { AgentWorld, TICK_MS } from './agents.testkit.js';
import { registerTiming } from './consensus/options.js';
import { prepareExitNotice } from './lease/exit-notice.js';
import { LEASE } from './topology.testkit.js';

function propose(world: AgentWorld, by: NodeId, change: TopologyChange): void {
  const { agent, outbox } = world.node(by);
  agent.propose([change], world.reading, outbox);
  world.settle();
}

/** Releases the write lease, waits for `pauseMs`, and proposes the hand-over. */
function handOver(world: AgentWorld, to: NodeId, pauseMs = 0): void {
  const { self, agent, outbox } = world.node(world.writer ?? assert.fail());
  const { shard, epoch } = agent.writable ?? assert.fail();
  agent.release(world.reading, outbox);
  world.run(pauseMs);
  const [from, successor] = [lifeOf(self), lifeOf(world.node(to).self)];
  propose(world, self.node, { kind: 'hand-over', shard, epoch, from, to: successor, reason: 'a test' });
}

function addToInSyncSet(world: AgentWorld, node: NodeId): void {
  const { self, agent } = world.node(node);
  const { id: shard, epoch, syncVersion } = agent.committed?.shards[0] ?? assert.fail();
  const replica = lifeOf(self);
  propose(world, node, { kind: 'replica-in-sync', shard, epoch, replica, syncVersion, reason: 'a test' });
}

testRule('reports-wait', 'after an exit notice, a replica takes over without waiting for any timer', () => {
  const world = new AgentWorld();
  handOver(world, 'n03');
  // A notice counts even in the first moments of an epoch.
  world.run(TICK_MS);
  assert.deepEqual([world.writer, world.leader], ['n03', 'n01']);
  world.notify(world.kill('n03'));
  assert.equal(world.writer, 'n02');
});

test('after an exit notice for the leader, the election waits for no timer either', () => {
  const world = new AgentWorld();
  world.notify(world.kill('n01'));
  assert.deepEqual([world.writer, world.leader], ['n02', 'n02']);
});

test('if the first voter does not stand after the leader has exited, the next one has its turn', () => {
  const world = new AgentWorld();
  const prepared = world.kill('n01');
  world.notify({ ...prepared, voters: prepared.voters.slice(1) });
  const { agent } = world.node('n03');
  assert.equal(
    world.msUntil(() => agent.role === 'pre-candidate'),
    registerTiming.successionMs,
  );
});

test('a node that has exited counts as dead at once', () => {
  const world = new AgentWorld();
  world.notify(world.kill('n02'));
  const states = [...world.node('n01').agent.membership.claims()].map(
    ({ node, state }) => `${node} ${state}`,
  );
  assert.deepEqual(states.sort(), ['n01 alive', 'n02 dead', 'n03 alive']);
});

test('a voter that has just restarted waits for the grace period, unless it gets a notice', () => {
  for (const isNotified of [false, true]) {
    const world = new AgentWorld();
    const { disk } = world.node('n03');
    world.kill('n03');
    world.start('n03', 2, disk);
    const prepared = world.kill('n01');
    if (isNotified) world.notify(prepared);
    assert.equal(world.msUntil(() => world.writer !== undefined) < graceMs(LEASE), isNotified);
  }
});

testRule('notice-for-any-life', 'a late notice does not end the write lease of the next incarnation', () => {
  const world = new AgentWorld();
  const { disk } = world.node('n01');
  const prepared = world.kill('n01');
  world.notify(prepared);
  const { self, agent } = world.start('n01', 2, disk);
  world.msUntil(
    () => agent.committed?.shards[0]?.replicas.some((one) => one.incarnation === self.incarnation) === true,
  );
  world.run(graceMs(LEASE));
  addToInSyncSet(world, 'n01');
  handOver(world, 'n01');
  const { writable, term } = agent;
  world.notify(prepared);
  world.run(2 * graceMs(LEASE));
  assert.equal(world.writer, 'n01');
  assert.deepEqual([agent.writable?.epoch, agent.term], [writable?.epoch, term]);
});

test('a notice of another cluster is ignored', () => {
  const world = new AgentWorld();
  world.notify({ ...world.kill('n01'), clusterId: 'another' });
  assert.deepEqual([world.writer, world.leader], [undefined, undefined]);
});

test('a notice goes only to the other voters', () => {
  const { self, agent } = new AgentWorld().node('n01');
  const topology = agent.committed ?? assert.fail();
  const nodes = [...topology.nodes, { ...self, node: 'n04' }];
  const { notice, voters } = prepareExitNotice({ ...topology, nodes }, self);
  assert.deepEqual(notice, { kind: 'lease/exit', ...lifeOf(self), primaryOf: { shard: 1, epoch: 1 } });
  assert.deepEqual(
    voters.map(({ node }) => node),
    ['n02', 'n03'],
  );
});

testRule('reports-wait', 'a hand-over waits for no timer, even if its proposal overtakes the release', () => {
  const world = new AgentWorld();
  const { self, agent, outbox } = world.node('n01');
  const [from, to] = [lifeOf(self), lifeOf(world.node('n03').self)];
  propose(world, 'n01', { kind: 'hand-over', shard: 1, epoch: 1, from, to, reason: 'a test' });
  assert.equal(world.writer, 'n01');
  agent.release(world.reading, outbox);
  world.settle();
  assert.equal(world.writer, 'n03');
});

testRule('failover-overtakes', 'a failover does not overtake the proposal that follows a release', () => {
  const world = new AgentWorld();
  // The planner would choose n02.
  handOver(world, 'n03', 6 * TICK_MS);
  assert.equal(world.writer, 'n03');
});

test('a primary that releases its write lease and proposes nothing is replaced', () => {
  const world = new AgentWorld();
  const { agent, outbox } = world.node('n01');
  agent.release(world.reading, outbox);
  assert.ok(world.msUntil(() => world.writer === 'n02') < LEASE.leaseMs);
});

test('with the shortest write lease, a leading primary that is cut off is replaced soon after its grants expire', () => {
  const leaseMs = 500;
  const world = new AgentWorld(leaseMs);
  world.kill('n01');
  const tookMs = world.msUntil(() => world.writer !== undefined);
  assert.ok(tookMs >= leaseMs && tookMs <= graceMs({ ...LEASE, leaseMs }) + 3 * TICK_MS, `${tookMs} ms`);
});

test('a long write lease is renewed as often as the default one', () => {
  const world = new AgentWorld(5_000);
  const { agent } = world.node('n01');
  const { writableUntilMs } = agent;
  assert.ok(world.msUntil(() => agent.writableUntilMs > writableUntilMs) <= 250);
  const renewedUntilMs = agent.writableUntilMs;
  assert.equal(
    world.msUntil(() => agent.writableUntilMs > renewedUntilMs),
    250,
  );
});
