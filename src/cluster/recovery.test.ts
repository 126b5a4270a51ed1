import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { graceMs, isAfterRecovery, type NodeId, newIncarnation } from '../topology/index.js';
import type { AgentMessage } from './agent-options.js';
import { AgentWorld } from './agents.testkit.js';
import { Pair } from './shard/pair.testkit.js';
import { LEASE } from './topology.testkit.js';

const RECOVERED = 1_700_000_000_000_000;

function recover(world: AgentWorld, survivors: NodeId[]): string | undefined {
  const { agent, outbox } = world.node(survivors[0]);
  return agent.recover(survivors, world.reading, outbox)?.refused;
}

/** Returns a world in which only n03 is left, and has heard nothing for long enough. */
function withOneSurvivor(): AgentWorld {
  const world = new AgentWorld();
  for (const id of ['n01', 'n02']) world.kill(id);
  world.run(5_000);
  return world;
}

test('a node refuses a recovery while it has a majority, or hears a voter that is said to be lost', () => {
  const world = new AgentWorld();
  world.run(10_000);
  assert.match(recover(world, ['n03', 'n02']) ?? '', /needs no recovery/);
  assert.match(recover(world, ['n03']) ?? '', /n01:1 has not been silent/);
  assert.match(recover(withOneSurvivor(), ['n03', 'n09']) ?? '', /cannot reach .?n09/);
});

test('the recovered cluster writes only when all earlier write leases have expired, and is not recovered twice', () => {
  const world = withOneSurvivor();
  assert.equal(recover(world, ['n03']), undefined);
  assert.match(recover(world, ['n03']) ?? '', /needs no recovery/);
  assert.ok(world.msUntil(() => world.writer === 'n03') >= graceMs(LEASE));
});

testRule(
  'leads-after-missed-recovery',
  'voters that know only the term of a recovery elect no leader',
  () => {
    const world = new AgentWorld();
    const outdated = { kind: 'register/outdated', committed: undefined, term: RECOVERED } as const;
    for (const { agent, outbox } of world.nodes.values())
      agent.receive(
        { node: 'n09', incarnation: newIncarnation(1, 0) },
        'c1',
        outdated,
        world.reading,
        outbox,
      );
    world.run(10_000);
    assert.equal(world.leader, undefined);
    assert.equal(recover(world, ['n01', 'n02', 'n03']), undefined);
    world.msUntil(() => world.leader !== undefined);
  },
);

testRule('recovery-unannounced', 'a recovered node tells its version to a node that contacts it', () => {
  const world = withOneSurvivor();
  recover(world, ['n03']);
  world.msUntil(() => world.writer === 'n03');
  const { agent, outbox } = world.node('n03');
  const sent: AgentMessage[] = [];
  const exchange = { kind: 'swim/exchange', isAnswer: false, news: [] } as const;
  const listening = { ...outbox, send: (_to: NodeId, message: AgentMessage) => void sent.push(message) };
  agent.receive({ node: 'n01', incarnation: newIncarnation(9, 0) }, 'c1', exchange, world.reading, listening);
  assert.ok(
    sent.some((one) => one.kind === 'register/committed' && isAfterRecovery(one.committed?.version ?? 0, 0)),
  );
});

testRule('data-outlives-recovery', 'a replica drops its keys as soon as it learns of a recovery', () => {
  const pair = new Pair();
  pair.primary.write('k1', 1);
  pair.run(10);
  assert.equal(pair.replica.store.entries.size, 1);
  const shards = pair.topology.shards.map((shard) => ({ ...shard, epoch: RECOVERED, beganEpoch: RECOVERED }));
  pair.replica.copy.learn({ ...pair.topology, version: RECOVERED, shards }, pair.clocks);
  assert.equal(pair.replica.store.entries.size, 0);
});
