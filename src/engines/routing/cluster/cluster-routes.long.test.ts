import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Random } from '../../../base/index.js';
import type { Topology } from '../../../topology/index.js';
import { ClusterRoutes, READS_FROM } from './cluster-routes.pure.js';
import { changed, cluster } from './cluster-routes.testkit.js';

const SLOTS = [0, 1, 5000, 8191, 8192, 12_000, 16_383];

/** Finds the shard of a slot, with its epoch and primary, by a naive search. */
function holderOf(topology: Topology, slot: number): string {
  const shard = topology.slots.findLast(({ first, last }) => first <= slot && slot <= last)?.shard;
  const { epoch, primary } = topology.shards.find(({ id }) => id === shard)!;
  const at = topology.nodes.find(({ node }) => node === primary?.node);
  return JSON.stringify([shard, epoch, primary, at?.host, at?.port]);
}

function addressOf(routes: ClusterRoutes, number: number): string {
  const { host, port } = routes.node(number)!;
  return `${host}:${port}`;
}

test('after any sequence of changes, the routes follow the newest topology and every moved node is reported', () => {
  const world = fc.record({
    seed: fc.nat(),
    shards: fc.integer({ min: 1, max: 3 }),
    replicas: fc.integer({ min: 0, max: 2 }),
    reads: fc.constantFrom(...READS_FROM),
    steps: fc.array(fc.nat({ max: 9 }), { maxLength: 25 }),
  });
  fc.assert(
    fc.property(world, ({ seed, shards, replicas, reads, steps }) => {
      const random = new Random(seed);
      const routes = new ClusterRoutes(reads);
      const history = [cluster(shards, replicas)];
      assert.ok(routes.learn(history[0]));
      for (const step of steps) {
        const before = routes.topology!;
        if (step === 0) {
          // A lagging node reports the current version or an older one.
          assert.equal(routes.learn(history[random.below(history.length)]), undefined);
          assert.equal(routes.topology, before);
        } else if (step <= 3) {
          const [...nodes] = routes.nodes;
          const { number } = nodes[random.below(nodes.length)];
          if (step === 1) routes.recordRoundTrip(number, random.below(100));
          else routes.setUnreachable(number, random.below(2) === 0);
        } else {
          applyNextTopology(routes, history, random);
        }
        checkRoutes(routes, reads, random.below(1000) / 1000);
      }
    }),
  );
});

function applyNextTopology(routes: ClusterRoutes, history: Topology[], random: Random): void {
  const before = routes.topology as Topology;
  let next = before;
  for (let more = random.below(3); more >= 0; more--) next = changed(next, random);
  const held = SLOTS.map((slot) => ({
    slot,
    holder: holderOf(before, slot),
    number: routes.primaryOf(slot),
  }));
  const addresses = new Map([...routes.nodes].map(({ number }) => [number, addressOf(routes, number)]));
  const changes = routes.learn(next);
  history.push(next);
  assert.ok(changes);
  for (const { slot, holder, number } of held) {
    if (holder === holderOf(next, slot)) continue;
    if (number !== undefined) assert.ok(changes.moved.includes(number), `${number} has lost slot ${slot}`);
    const successor = routes.primaryOf(slot);
    if (successor !== undefined)
      assert.ok(changes.moved.includes(successor), `${successor} has taken over slot ${slot}`);
  }
  for (const [number, address] of addresses) {
    const isGone = changes.gone.includes(number);
    if (isGone) assert.ok(changes.moved.includes(number), 'a node that has left is also reported as moved');
    else assert.equal(addressOf(routes, number), address, 'a node that stays keeps its number');
  }
}

function checkRoutes(routes: ClusterRoutes, reads: string, drawn: number): void {
  const topology = routes.topology as Topology;
  for (const slot of SLOTS) {
    const route = routes.shardOf(slot)!;
    const { shard, primary, copies } = route;
    const isAway = (number: number): boolean => routes.isUnreachable(number);
    const order = routes.readersOf(slot, drawn);
    const inSync = shard.replicas.filter(({ isInSync }) => isInSync).length + (primary === undefined ? 0 : 1);
    assert.deepEqual(
      [...order].sort(),
      copies.slice(0, inSync).sort(),
      'each copy that is in sync is asked once',
    );
    assert.equal(copies.length, shard.replicas.length + (primary === undefined ? 0 : 1));
    const firstUnreachable = order.findIndex(isAway);
    if (firstUnreachable >= 0)
      assert.ok(order.slice(firstUnreachable).every(isAway), 'unreachable nodes come last');
    const laggards = new Set(shard.replicas.filter(({ isInSync }) => !isInSync).map(({ node }) => node));
    const isLaggard = (number: number): boolean => {
      const { host, port } = routes.node(number)!;
      return topology.nodes.some((one) => one.host === host && one.port === port && laggards.has(one.node));
    };
    const reachable = order.filter((number) => !isAway(number));
    const firstLaggard = reachable.findIndex(isLaggard);
    if (firstLaggard >= 0)
      assert.ok(reachable.slice(firstLaggard).every(isLaggard), 'nodes that lag come last');
    if (primary === undefined) continue;
    assert.equal(routes.primaryOf(slot), primary);
    const { host, port } = routes.node(primary)!;
    assert.match(holderOf(topology, slot), new RegExp(`"${host}",${port}]$`));
    if (reads === 'primary' && !isAway(primary)) assert.equal(order[0], primary);
    if (reads === 'nearest') {
      const equals = reachable.filter((number) => !isLaggard(number));
      const trips = equals.map((number) => routes['roundTripsMs'].get(number) ?? Number.MAX_VALUE);
      assert.deepEqual(
        trips,
        [...trips].sort((a, b) => a - b),
        'the nearest is first',
      );
    }
  }
  const numbers = [...routes.nodes].map(({ number }) => number);
  assert.equal(new Set(numbers).size, numbers.length);
  assert.equal(numbers.length, topology.nodes.length);
}
