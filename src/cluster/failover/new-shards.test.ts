import assert from 'node:assert/strict';
import { test } from 'vitest';
import { isRefusal } from '../../topology/index.js';
import { MachineCluster } from './machines.testkit.js';
import { choosePrimaries, mostShards } from './new-shards.js';

function chosen({ topology, isAlive }: MachineCluster, count: number): string {
  const primaries = choosePrimaries(topology, count, isAlive);
  return isRefusal(primaries) ? primaries.refused : primaries.map(({ node }) => node).join(' ');
}

test('new primaries go to the machines that have the fewest', () => {
  assert.equal(chosen(new MachineCluster('AB BC AC', 'ABC'), 1), 'c3');
  assert.equal(chosen(new MachineCluster('AB BC CA', 'DDEE'), 2), 'd1 e1');
  assert.equal(chosen(new MachineCluster('AA', 'AAAA'), 2), 'a3 a4');
});

test('too few free nodes are refused, and dead nodes and witnesses do not count', () => {
  assert.equal(
    chosen(new MachineCluster('AB', 'ABW').kill(['b2']), 1),
    '1 new shard with 1 replica needs 2 free nodes, but the cluster has 1: start 1 more node with --join',
  );
  assert.equal(
    chosen(new MachineCluster('ABC'), 2),
    '2 new shards with 2 replicas each need 6 free nodes, but the cluster has 0: start 6 more nodes with --join',
  );
  for (const count of [0, 1.5, Number.NaN])
    assert.match(
      chosen(new MachineCluster('A', 'AA'), count),
      /must be a whole number of at least 1, but is/,
    );
});

test('a shard whose copies could only share a machine is refused', () => {
  assert.equal(
    chosen(new MachineCluster('AB BA', 'AA'), 1),
    'with 3 shards, two copies of a shard would share a machine, because A runs 4 of the 6 nodes: start 1 more node on other machines',
  );
  assert.equal(chosen(new MachineCluster('AB BA', 'AAB'), 1), 'a3');
});

test('the most shards are those whose copies can be kept apart', () => {
  const most = (hosts: string, replicas: number): number =>
    mostShards(new MachineCluster('A', hosts.slice(1)).topology.nodes, replicas);
  assert.equal(most('AABBCC', 1), 3);
  assert.equal(most('AAAABBW', 1), 2);
  assert.equal(most('AAAAAA', 1), 3);
  assert.equal(most('AAABBB', 2), 2);
  assert.equal(most('AAAABB', 0), 6);
});
