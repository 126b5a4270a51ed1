import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { firstTopology, isRefusal, type Shard, type TopologyChange } from '../../topology/index.js';
import { hostOf, MachineCluster } from './machines.testkit.js';
import { planDefaults } from './planner-inputs.js';

const MAX_STEPS = 1_000;

/** Clusters whose nodes are on random machines, so that the machines differ in size and the placement is often bad. */
const clusters = fc
  .record({
    machines: fc.integer({ min: 1, max: 5 }),
    shards: fc.integer({ min: 1, max: 6 }),
    copies: fc.integer({ min: 2, max: 4 }),
    spares: fc.integer({ min: 0, max: 3 }),
    seed: fc.nat(),
  })
  .map(({ machines, shards, copies, spares, seed }) => {
    const random = new Random(seed);
    const hosts = (length: number) => Array.from({ length }, () => 'ABCDE'[random.below(machines)]).join('');
    return {
      shards: Array.from({ length: shards }, () => hosts(copies)).join(' '),
      spares: hosts(spares),
      seed,
    };
  });

/** Asserts that all shards have their replicas, on as many different machines as the nodes allow. */
function assertBestPlacement(cluster: MachineCluster): void {
  const { nodes, shards, replicasPerShard } = cluster.topology;
  const hosts = new Set(nodes.map(({ host }) => host));
  const room = [...hosts].reduce(
    (sum, host) => sum + Math.min(cluster.nodesOn(host).length, shards.length),
    0,
  );
  const used = shards.reduce((sum, shard) => sum + new Set(cluster.hostsOf(shard)).size, 0);
  for (const { replicas } of shards) assert.equal(replicas.length, replicasPerShard, cluster.placement);
  assert.equal(used, Math.min(room, shards.length * (1 + replicasPerShard)), cluster.placement);
}

/** Like `settle`, but changes are lost and copies finish in any order. `check` sees each shard before and after. */
function settleInAnyOrder(
  cluster: MachineCluster,
  random: Random,
  check?: (a: Shard, b: Shard) => void,
): void {
  for (let step = 0; step < MAX_STEPS; step++) {
    const planned = cluster.plan();
    const changes: TopologyChange[] =
      planned.length > 0 && random.below(3) > 0 ? planned : cluster.syncChanges();
    if (planned.length + changes.length === 0) return;
    const before = cluster.topology.shards;
    cluster.apply(...changes.filter(() => random.below(3) > 0));
    for (const [i, shard] of before.entries()) check?.(shard, cluster.topology.shards[i]);
  }
  assert.fail(`the planner does not come to an end: ${cluster.log.slice(-8).join(', ')}`);
}

function inSyncHosts({ primary, replicas }: Shard): string[] {
  return [primary ?? [], replicas.filter(({ isInSync }) => isInSync)].flat().map(({ node }) => hostOf(node));
}

test('any placement is repaired, and no shard is ever in sync on fewer machines than before', () => {
  fc.assert(
    fc.property(clusters, ({ shards, spares, seed }) => {
      const cluster = new MachineCluster(shards, spares);
      const copies = 1 + cluster.topology.replicasPerShard;
      const machines = cluster.topology.shards.map((shard) => new Set(inSyncHosts(shard)).size);
      const isOnAsManyMachines = (_: Shard, shard: Shard): void =>
        assert.ok(new Set(inSyncHosts(shard)).size >= machines[shard.id - 1], cluster.placement);
      settleInAnyOrder(cluster, new Random(seed), (before, shard) => {
        assert.ok(inSyncHosts(shard).length >= copies, `a relocation has cost a copy: ${cluster.placement}`);
        isOnAsManyMachines(before, shard);
      });
      cluster.calmMs = planDefaults.rehomeAfterMs;
      settleInAnyOrder(cluster, new Random(seed), isOnAsManyMachines);
      assertBestPlacement(cluster);
    }),
  );
});

test('nodes that restart in any order never crowd a shard that was well placed', () => {
  fc.assert(
    fc.property(clusters, ({ shards, spares, seed }) => {
      const cluster = new MachineCluster(shards, spares);
      cluster.calmMs = planDefaults.rehomeAfterMs;
      const isSpread = (shard: Shard): boolean =>
        new Set(cluster.hostsOf(shard)).size > shard.replicas.length;
      const wasSpread = cluster.settle().topology.shards.every(isSpread);
      const random = new Random(seed);
      const replicas = cluster.topology.shards.flatMap((shard) => shard.replicas.map(({ node }) => node));
      const down = replicas.filter(() => random.below(2) === 0);
      cluster.kill(down, random.below(2) * planDefaults.rehomeAfterMs);
      const staysSpread = (_: Shard, shard: Shard): void => {
        const living = { ...shard, replicas: shard.replicas.filter(({ node }) => cluster.isAlive(node)) };
        assert.ok(!wasSpread || isSpread(living), cluster.placement);
      };
      settleInAnyOrder(cluster, random, staysSpread);
      while (down.length > 0)
        settleInAnyOrder(cluster.restart(down.splice(random.below(down.length), 1)[0]), random, staysSpread);
      assertBestPlacement(cluster);
    }),
  );
});

test('on machines of equal size, the first topology has the best placement, and the planner leaves it alone', () => {
  for (const machines of ['A', 'AB', 'ABC', 'ABCD', 'ABCDE'])
    for (const copies of [2, 3, 4])
      for (let nodesEach = Math.ceil(copies / machines.length); nodesEach <= 5; nodesEach++) {
        const hosts = [...machines].map((host) => host.repeat(nodesEach)).join('');
        const groups = hosts.match(new RegExp(`.{${copies}}`, 'g')) ?? [];
        const cluster = new MachineCluster(groups.join(' '), hosts.slice(groups.length * copies));
        const first = firstTopology({ ...cluster.topology, shards: groups.length });
        assert.ok(!isRefusal(first));
        cluster.topology = first;
        assertBestPlacement(cluster);
        cluster.calmMs = planDefaults.replaceVoterAfterMs;
        assert.deepEqual(cluster.plan(), [], cluster.placement);
      }
});
