import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { summarize } from './cluster-summary.js';
import { nodeNamed, nodesNamed, topologyOf, type ViewChanges, viewOf } from './fake-cluster.testkit.js';

const nodes = nodesNamed(6);
const topology = topologyOf({ shards: 3, replicas: 1, nodes });

const of = (changes: ViewChanges) => summarize(viewOf(topology, nodes, changes));

describe('the state of a cluster', () => {
  it('is ok when every shard accepts writes and has its replicas in sync', () => {
    const summary = of({});
    assert.deepEqual([summary.state, summary.reasons], ['ok', []]);
    assert.equal(summary.leader, topology.voters[0]);
    assert.equal(
      summary.shards.reduce((sum, { slotCount }) => sum + slotCount, 0),
      16_384,
    );
    assert.deepEqual(
      summary.nodes.map(({ part, shard }) => `${part} ${shard}`),
      ['primary 1', 'primary 2', 'primary 3', 'replica 1', 'replica 2', 'replica 3'],
    );
  });

  it('is degraded while a replica is missing or not in sync', () => {
    const away = of({ away: [4] });
    assert.deepEqual([away.state, away.reasons], ['degraded', ['10.0.0.4:6379 does not answer']]);
    const late = { ...topology, shards: topology.shards.map((shard) => ({ ...shard, replicas: [] })) };
    const { state, reasons } = summarize(viewOf(late, nodes));
    assert.equal(state, 'degraded');
    assert.equal(reasons[0], 'shard 1 has 0 of 1 replica in sync');
  });

  it('is degraded if a primary does not answer, and down if it has exited or other nodes consider it dead', () => {
    const exited = of({ away: [1] });
    assert.deepEqual([exited.state, exited.shards[0].writes], ['down', 'no']);
    const unseen = of({ outOfReach: [1] });
    assert.deepEqual([unseen.state, unseen.shards[0].writes], ['degraded', 'unknown']);
    const members = [{ ...nodes[0], address: '', state: 'dead' as const }];
    const dead = of({ outOfReach: [1], says: { 2: { members } } });
    assert.deepEqual([dead.state, dead.shards[0].writes], ['down', 'no']);
  });

  it('is down when a shard has no primary, or its primary does not hold the write lease of the current epoch', () => {
    const [first, ...others] = topology.shards;
    const { copy } = viewOf(topology, nodes).nodes[0].status as { copy: object };
    for (const says of [{ leaseLeftMs: 0 }, { epoch: 2 }, { role: 'replica' }, { shard: 2 }]) {
      const summary = of({ says: { 1: { copy: { ...copy, ...says } as never } } });
      assert.deepEqual([summary.state, summary.reasons], ['down', ['shard 1 does not accept writes']]);
    }
    const orphan = { ...topology, shards: [{ ...first, primary: undefined }, ...others] };
    const summary = summarize(viewOf(orphan, nodes));
    assert.deepEqual([summary.state, summary.reasons[0]], ['down', 'shard 1 has no primary']);
  });

  it('is degraded when a node answers but no other node can reach it', () => {
    const members = nodes.slice(1).map((node) => ({ ...node, address: '', state: 'alive' as const }));
    const says = Object.fromEntries(nodes.map((_, i) => [i + 1, { members }]));
    const { state, reasons } = of({ says });
    assert.deepEqual([state, reasons], ['degraded', ['no other node can reach 10.0.0.1:6379']]);
  });

  it('lists witnesses, spares, and nodes that are not in the cluster', () => {
    const [witness, stranger] = [nodeNamed(8, { holdsData: false }), nodeNamed(9)];
    const all = [...nodes, nodeNamed(7), witness];
    const summary = summarize(viewOf(topologyOf({ shards: 3, replicas: 1, nodes: all }), [...all, stranger]));
    assert.deepEqual(
      summary.nodes.slice(6).map(({ part }) => part),
      ['spare', 'witness', 'stranger'],
    );
  });
});
