import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClusterRoutes } from './cluster-routes.pure.js';
import { cluster, node, promoted, withShard } from './cluster-routes.testkit.js';

/** Returns the ports of the nodes that a read of slot 0 tries, in order. */
function ports(routes: ClusterRoutes, drawn = 0): number[] {
  return routes.readersOf(0, drawn).map((number) => routes.node(number)!.port);
}

function numberAt(routes: ClusterRoutes, port: number): number {
  return routes.nodeAt('127.0.0.1', port)!.number;
}

/** Returns the ports of the shard that owns slot 0. */
function portsOfShard(routes: ClusterRoutes): { primary: number; replicas: number[] } {
  const { shard, primary, copies } = routes.shardOf(0)!;
  const [first, ...replicas] = copies.map((number) => routes.node(number)!.port);
  assert.equal(routes.node(primary!)!.port, first);
  assert.equal(replicas.length, shard.replicas.length);
  return { primary: first, replicas };
}

test('a read tries the primary first, unless it is unreachable', () => {
  const routes = new ClusterRoutes('primary');
  assert.deepEqual(routes.readersOf(0, 0), []);
  assert.equal(routes.primaryOf(0), undefined);
  routes.learn(cluster(2, 2));
  const { primary, replicas } = portsOfShard(routes);
  assert.deepEqual(ports(routes), [primary, ...replicas]);
  routes.setUnreachable(numberAt(routes, primary), true);
  assert.deepEqual(ports(routes), [...replicas, primary]);
  routes.setUnreachable(numberAt(routes, primary), false);
  assert.deepEqual(ports(routes), [primary, ...replicas]);
});

test('with `any`, each reachable copy is equally likely to be tried first', () => {
  const routes = new ClusterRoutes('any');
  routes.learn(cluster(1, 2));
  const { primary, replicas } = portsOfShard(routes);
  assert.deepEqual(ports(routes, 0), [primary, ...replicas]);
  assert.deepEqual(ports(routes, 0.34), [replicas[0], replicas[1], primary]);
  assert.deepEqual(ports(routes, 0.99), [replicas[1], primary, replicas[0]]);
  routes.setUnreachable(numberAt(routes, replicas[0]), true);
  assert.deepEqual(ports(routes, 0), [primary, replicas[1], replicas[0]]);
  assert.deepEqual(ports(routes, 0.99), [replicas[1], primary, replicas[0]]);
});

test('with `nearest`, the copy with the lowest average round-trip time is tried first', () => {
  const routes = new ClusterRoutes('nearest');
  routes.learn(cluster(1, 1));
  const { primary, replicas } = portsOfShard(routes);
  assert.deepEqual(ports(routes), [primary, ...replicas]);
  routes.recordRoundTrip(numberAt(routes, primary), 5);
  routes.recordRoundTrip(numberAt(routes, replicas[0]), 1);
  assert.deepEqual(ports(routes), [...replicas, primary]);
  for (let i = 0; i < 10; i++) routes.recordRoundTrip(numberAt(routes, replicas[0]), 9);
  assert.deepEqual(ports(routes), [primary, ...replicas]);
});

test('a failover reports only the old and the new primary as moved', () => {
  const routes = new ClusterRoutes('primary');
  const first = cluster(2, 1);
  assert.deepEqual(routes.learn(first), { moved: [], gone: [] });
  const before = portsOfShard(routes);
  const next = withShard(first, routes.shardOf(0)!.shard.id, promoted);
  const learnt = routes.learn(next);
  assert.equal(portsOfShard(routes).primary, before.replicas[0]);
  const expected = [before.primary, before.replicas[0]].map((port) => numberAt(routes, port));
  assert.deepEqual([...learnt!.moved].sort(), expected.sort());
  assert.equal(routes.learn(first), undefined);
  assert.equal(routes.topology, next);
});

test('the topology of a different cluster is accepted only on request, and then replaces the current one', () => {
  const routes = new ClusterRoutes('primary');
  routes.learn({ ...cluster(1, 1), version: 9 });
  const other = cluster(1, 1, 'other');
  assert.equal(routes.learn(other), undefined);
  const [{ number }] = [...routes.shards].map(({ primary }) => ({ number: primary! }));
  assert.ok(routes.learn(other, true)!.moved.includes(number));
  assert.equal(routes.topology, other);
});

test('a redirection leads to the primary at an address, and not to a dead node that had the same address', () => {
  const routes = new ClusterRoutes('primary');
  const topology = cluster(1, 0);
  const [{ host, port }] = topology.nodes;
  routes.learn({ ...topology, nodes: [node(9, port), ...topology.nodes] });
  assert.equal(routes.nodeAt(host, port)?.number, routes.primaryOf(0));
});
