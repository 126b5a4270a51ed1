import assert from 'node:assert/strict';
import { test } from 'vitest';
import { isRefusal, type NodeId } from '../../topology/index.js';
import { forgetNode } from './forget-node.js';
import { MachineCluster } from './machines.testkit.js';
import { mayPublish } from './may-publish.js';

/** Does what the command does. Returns the reason if it is refused. */
function forget(cluster: MachineCluster, id: NodeId): string | undefined {
  const { isAlive } = cluster;
  for (let round = 0; round < 3; round++) {
    const changes = forgetNode(cluster.topology, id, isAlive);
    if (isRefusal(changes)) return changes.refused;
    for (const change of changes)
      assert.equal(mayPublish(cluster.topology, change, { isAlive, hasExpired: () => false }), 'publish');
    cluster.apply(...changes);
    if (!cluster.settle().topology.nodes.some(({ node }) => node === id)) return undefined;
  }
  assert.fail(`${id} is still in the topology`);
}

test('the nodes of a dead machine are forgotten in any order, with or without a new machine', () => {
  for (const order of [
    ['b1', 'b2'],
    ['b2', 'b1'],
  ]) {
    const replaced = new MachineCluster('AB BC CA').kill(order).join('DD');
    for (const id of order) assert.equal(forget(replaced, id), undefined);
    assert.equal(replaced.placement, 'AD CD CA');
    assert.match(replaced.voterHosts, /^AA(CCD|CDD)$/);

    const shrunk = new MachineCluster('AB BC CA').kill(order);
    for (const id of order) assert.equal(forget(shrunk, id), undefined);
    assert.equal(shrunk.placement, 'A C CA');
    assert.equal(shrunk.voterHosts, 'AAC');
  }
});

test('a node that does not vote is forgotten in one proposal', () => {
  const { topology, isAlive } = new MachineCluster('AB CD', '').kill(['d1']);
  const changes = forgetNode(topology, 'd1', isAlive);
  assert.deepEqual(!isRefusal(changes) && changes.map(({ kind }) => kind), ['remove-replica', 'node-left']);
});

test('a dead primary is forgotten only after its failover', () => {
  const { topology, isAlive } = new MachineCluster('AB CD').kill(['a1']);
  assert.deepEqual(forgetNode(topology, 'a1', isAlive), []);
});

test('a live node, an unknown node and the last in-sync copy are refused', () => {
  const cluster = new MachineCluster('AB C', 'WWW', 0);
  assert.match(forget(cluster, 'a1') ?? '', /^A:1 is alive/);
  assert.equal(forget(cluster, 'x\n'), 'the cluster has no node "x\\n"');
  assert.match(forget(cluster.kill(['c1']), 'c1') ?? '', /^C:1 is the last in-sync copy of shard 2: /);
  const both = new MachineCluster('AB', 'CDE').kill(['a1', 'b1']);
  assert.match(
    forget(both, 'b1') ?? '',
    /^B:1 is an in-sync copy of shard 1, and none of the others is alive/,
  );
});

test('an impossible change of voters is refused before anything has changed', () => {
  const cluster = new MachineCluster('AB', 'W').kill(['b1']);
  assert.match(
    forget(cluster, 'b1') ?? '',
    /^B:1 is one of 3 voters, and no other node can vote in its place/,
  );
  assert.equal(cluster.placement, 'AB');
  assert.match(forget(cluster.kill(['w1']), 'b1') ?? '', /^only 1 of the 3 voters are alive/);
});
