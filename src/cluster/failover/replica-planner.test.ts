import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import type { Shard } from '../../topology/index.js';
import { MachineCluster } from './machines.testkit.js';
import { planDefaults } from './planner-inputs.js';

const { rehomeAfterMs, replaceVoterAfterMs } = planDefaults;

function changeShard(cluster: MachineCluster, id: number, change: Partial<Shard>): void {
  const shards = cluster.topology.shards.map((shard) => (shard.id === id ? { ...shard, ...change } : shard));
  cluster.topology = { ...cluster.topology, shards };
}

test('a spare on another machine is preferred to one in another zone', () => {
  const cluster = new MachineCluster('A', 'AB', 1);
  const nodes = cluster.topology.nodes.map((node) => ({ ...node, zone: node.node === 'a2' ? 'y' : 'x' }));
  cluster.topology = { ...cluster.topology, nodes };
  assert.equal(cluster.settle().placement, 'AB');
});

testRule('any-spare', 'a restarted replica skips a shard whose primary is on its own machine', () => {
  const cluster = new MachineCluster('AB BA', 'W').kill(['b1', 'a2']).settle();
  cluster.restart('a2').settle().restart('b1').settle();
  assert.deepEqual(cluster.log, ['add-replica 2 a2', 'add-replica 1 b1']);
});

test('on a single machine every spare is used at once', () => {
  const cluster = new MachineCluster('AA AA', 'A').kill(['a2']).settle();
  assert.deepEqual(cluster.log, ['remove-replica 1 a2', 'add-replica 1 a5']);
});

test('a shard that has lost all copies starts again on a machine without one', () => {
  const cluster = new MachineCluster('AB', 'ACW').kill(['a1', 'b1'], rehomeAfterMs);
  cluster.calmMs = rehomeAfterMs;
  assert.equal(cluster.settle().placement, 'CA');
});

testRule('no-relocation', 'a shard on a new machine gets the node of a relocated replica', () => {
  const cluster = new MachineCluster('AB BC CA').join('DD').addShards(1).settle();
  assert.deepEqual(cluster.log, ['add-replica 1 d2', 'remove-replica 1 b1', 'add-replica 4 b1']);
  assert.equal(cluster.placement, 'AD BC CA DB');
});

testRule('relocation-drops-early', 'a relocated replica stays until its successor is in sync', () => {
  const cluster = new MachineCluster('AB BC CA').join('DD').addShards(1);
  cluster.apply(...cluster.plan());
  cluster.calmMs = rehomeAfterMs;
  assert.deepEqual(cluster.plan(), []);
  cluster.apply(...cluster.syncChanges());
  assert.deepEqual(cluster.kill(['d2']).plan(), [], 'the successor must also be alive');
});

test('several relocations run at once, but no more than are needed', () => {
  const cluster = new MachineCluster('AB BC CA AC BA CB').join('DDDDDD').addShards(2);
  cluster.apply(...cluster.plan());
  assert.deepEqual(cluster.log, ['add-replica 1 d6', 'add-replica 2 d5']);
  assert.deepEqual(cluster.plan(), []);
});

test('a relocation is abandoned if its new replica dies, or if the waiting shard finds a node', () => {
  const begin = (): MachineCluster => {
    const cluster = new MachineCluster('AB BC CA').join('DD').addShards(1);
    cluster.apply(...cluster.plan());
    return cluster;
  };
  assert.equal(begin().kill(['d2']).settle().placement, 'AB BC CA D');
  assert.equal(begin().join('E').settle().placement, 'AB BC CA DE');
});

test('a relocation keeps the copies of both shards in different zones if it can', () => {
  const cluster = new MachineCluster('AB BC CA', 'D').join('D');
  const zones: Record<string, string> = { A: 'x', B: 'y', C: 'z', D: 'x' };
  const nodes = cluster.topology.nodes.map((node) => ({ ...node, zone: zones[node.host] }));
  cluster.topology = { ...cluster.topology, nodes };
  assert.equal(cluster.addShards(1).settle().placement, 'AB BD CA DC');
});

test('a shard that has given all its slots away gets no replica', () => {
  const cluster = new MachineCluster('AB BC CA').join('DDE').addShards(1);
  changeShard(cluster, 4, { vnodes: [] });
  assert.deepEqual(cluster.plan(), []);
});

test('a shard that is leaving keeps its replicas while it has slots', () => {
  const cluster = new MachineCluster('AB B', 'A');
  changeShard(cluster, 2, { vnodes: [] });
  assert.equal(cluster.settle().placement, 'AB BA');
});

test('a crowded shard moves its replica to a spare on another machine', () => {
  const cluster = new MachineCluster('AA', 'B').settle();
  assert.deepEqual(cluster.log, ['add-replica 1 b1', 'remove-replica 1 a2']);
});

test('a crowded replica that is still copying also waits for its successor', () => {
  const cluster = new MachineCluster('A', 'A', 1);
  cluster.apply(...cluster.plan());
  cluster.apply(...cluster.join('B').plan());
  assert.deepEqual(cluster.log, ['add-replica 1 a2', 'add-replica 1 b1']);
  assert.deepEqual(cluster.plan(), []);
  assert.equal(cluster.settle().placement, 'AB');
});

test('a crowded shard is repaired with a spare on its own machine', () => {
  assert.equal(new MachineCluster('AA BC', 'A').settle().placement, 'AC BA');
});

testRule('crowded-stays', 'without any spare, a crowded shard is repaired once the cluster is calm', () => {
  const cluster = new MachineCluster('AA BC CB');
  cluster.calmMs = rehomeAfterMs - 1;
  assert.deepEqual(cluster.plan(), []);
  cluster.calmMs = rehomeAfterMs;
  assert.equal(cluster.settle().placement, 'AC BA CB');
});

test('a shard that is crowded on two machines gives up the replica that another shard can use', () => {
  const cluster = new MachineCluster('CABD ACDE BBCC');
  cluster.calmMs = rehomeAfterMs;
  assert.equal(cluster.settle().placement, 'CABD ABCD BCCE');
});

test('a crowded shard keeps its replica if no better placement exists', () => {
  const cluster = new MachineCluster('AA AB BA');
  cluster.calmMs = replaceVoterAfterMs;
  assert.deepEqual(cluster.plan(), []);
  assert.equal(cluster.restart('a2').settle().placement, 'AA AB BA');
});

test('three copies on two machines are divided into two and one', () => {
  assert.equal(new MachineCluster('AAA', 'B').settle().placement, 'AAB');
  assert.deepEqual(new MachineCluster('AAB', 'AB').plan(), []);
});

testRule('shares-at-once', 'copies share a machine only after the other machine has been given up', () => {
  const cluster = new MachineCluster('AB', 'AW');
  assert.equal(cluster.kill(['b1'], replaceVoterAfterMs - 1).settle().placement, 'A');
  assert.equal(cluster.kill(['b1'], replaceVoterAfterMs).settle().placement, 'AA');
  assert.equal(cluster.restart('b1').settle().placement, 'AB');
});

test('a replica that is only restarting causes no relocation', () => {
  const cluster = new MachineCluster('AB BC', 'A').kill(['b1'], rehomeAfterMs - 1).settle();
  assert.deepEqual(cluster.log, []);
});

test('a shard gives up only a replica that suits the shard without any', () => {
  const cluster = new MachineCluster('BAC A', '', 2).settle();
  assert.deepEqual(cluster.log, ['remove-replica 1 c1', 'add-replica 2 c1']);
  assert.deepEqual(new MachineCluster('BAA A', '', 2).plan(), []);
});

test('after a shard is removed, any one machine can be retired', () => {
  for (const retired of 'ABCD') {
    const cluster = new MachineCluster('AD BC CA', 'DB');
    cluster.kill(cluster.nodesOn(retired), rehomeAfterMs).settle();
    for (const shard of cluster.placement.split(' '))
      assert.match(shard, new RegExp(`^([^${retired}])(?!\\1)[^${retired}]$`), cluster.placement);
  }
});
