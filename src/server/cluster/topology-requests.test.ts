import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Outcome } from '../../cluster/index.js';
import {
  firstTopology,
  isRefusal,
  newIncarnation,
  type Topology,
  type TopologyChange,
  type TopologyNode,
  topologyDefaults,
} from '../../topology/index.js';
import type { AgentStatus } from './agent/thread-messages.js';
import { addShards } from './topology-requests.js';

const nodes = [1, 2, 3].map(
  (i): TopologyNode => ({
    node: `n${i}`,
    incarnation: newIncarnation(1, i),
    host: `10.0.0.${i}`,
    port: 6379,
    busPort: 16_379,
    zone: '',
    holdsData: true,
  }),
);

function topologyOf(members: readonly TopologyNode[]): Topology {
  const plan = { clusterId: 'c', nodes: members, shards: 2, replicasPerShard: 0, ...topologyDefaults };
  const topology = firstTopology(plan);
  return isRefusal(topology) ? assert.fail(topology.refused) : topology;
}

/** A node that sees all of `nodes` alive, and whose proposals have these outcomes. */
function memberOf(topology: Topology, ...outcomes: Outcome[]) {
  const proposed: TopologyChange[] = [];
  const members = nodes.map((node) => ({ ...node, state: 'alive' }));
  const agent = {
    status: async () => ({ members }) as unknown as AgentStatus,
    async propose(changes: readonly TopologyChange[]): Promise<Outcome> {
      proposed.push(...changes);
      return outcomes.shift() ?? { kind: 'done', version: 1 };
    },
  };
  return { topology, agent, proposed, members };
}

test('adding a shard waits for a node that is joining', async () => {
  const member = memberOf(topologyOf(nodes.slice(0, 2)));
  const added = addShards(member, 1, false);
  setImmediate(() => {
    member.topology = topologyOf(nodes);
  });
  assert.equal(await added, undefined);
  const [change] = member.proposed;
  assert.ok(change.kind === 'add-shards');
  assert.deepEqual([change.firstId, change.primaries[0].node, change.copiesKeys], [3, 'n3', false]);
});

test('adding a shard waits for a node of the topology until it is known to be alive or dead', async () => {
  for (const state of ['alive', 'dead']) {
    const member = memberOf(topologyOf(nodes));
    const [last] = member.members.splice(2);
    const added = addShards(member, 1, false);
    setImmediate(() => member.members.push({ ...last, state }));
    assert.equal((await added) === undefined, state === 'alive');
  }
});

test('a proposal whose outcome is unknown is not repeated', async () => {
  const member = memberOf(topologyOf(nodes), { kind: 'unknown', why: 'the leader has failed' });
  assert.match((await addShards(member, 1, true)) ?? '', /^the change may or may not have been made/);
  assert.equal(member.proposed.length, 1);
});
