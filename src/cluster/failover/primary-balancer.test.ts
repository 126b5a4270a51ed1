import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { lifeOf, type NodeId, type Shard } from '../../topology/index.js';
import { countByHost } from './machines.js';
import { MachineCluster } from './machines.testkit.js';
import { nextHandOver, PrimaryBalancer } from './primary-balancer.js';

const HOUR_MS = 3_600_000;
const TICK_MS = 1_000;

function handOver(cluster: MachineCluster, to: NodeId): void {
  const isTarget = ({ node }: { node: NodeId }): boolean => node === to;
  const { id, epoch, primary, replicas } = cluster.topology.shards.find((one) =>
    one.replicas.some(isTarget),
  ) as Shard;
  const [from, successor] = [primary!, lifeOf(replicas.find(isTarget)!)];
  cluster.apply({ kind: 'hand-over', shard: id, epoch, from, to: successor, reason: '' });
}

/** A balancer on each node of the cluster. */
class Balancers {
  /** Whether hand-overs fail. */
  isFailing = false;
  readonly #cluster: MachineCluster;
  readonly #balancers = new Map<string, PrimaryBalancer>();
  #nowMs = 0;

  constructor(cluster: MachineCluster) {
    this.#cluster = cluster;
    this.run(TICK_MS);
  }

  /** Returns the hand-overs that were attempted, each with its time in seconds: 'a1 to b1 at 10'. */
  run(forMs: number, tickMs = TICK_MS): string[] {
    const attempts: string[] = [];
    for (const endMs = this.#nowMs + forMs; this.#nowMs < endMs; this.#nowMs += tickMs) {
      const { topology } = this.#cluster;
      this.#cluster.apply(...this.#cluster.syncChanges());
      for (const node of topology.nodes) {
        const life = `${node.node} ${node.incarnation}`;
        const balancer = this.#balancers.get(life) ?? new PrimaryBalancer(node);
        this.#balancers.set(life, balancer);
        const to = balancer.tick(topology, { monotonicMs: this.#nowMs });
        if (to === undefined) continue;
        attempts.push(`${node.node} to ${to} at ${this.#nowMs / 1000}`);
        if (!this.isFailing) handOver(this.#cluster, to);
      }
    }
    return attempts;
  }
}

test('primaries are handed over one at a time, each after 10 s of calm', () => {
  const cluster = new MachineCluster('AB AB AB AB');
  assert.deepEqual(new Balancers(cluster).run(100_000), ['a1 to b1 at 10', 'a2 to b2 at 22']);
});

test('a chain of hand-overs is used where a single one does not help', () => {
  const cluster = new MachineCluster('AB AB BC');
  assert.deepEqual(new Balancers(cluster).run(100_000), ['b3 to c1 at 10', 'a1 to b1 at 22']);
  assert.equal(cluster.placement, 'BA AB CB');
});

test('a restarted machine gets its primaries back', () => {
  const cluster = new MachineCluster('AB BC CA');
  const balancers = new Balancers(cluster);
  cluster.kill(['c1', 'c2']).settle();
  assert.deepEqual(balancers.run(60_000), []);
  cluster.restart('c1').restart('c2').settle();
  balancers.run(60_000);
  assert.deepEqual(cluster.topology.shards.map((shard) => cluster.hostsOf(shard)[0]).sort(), [...'ABC']);
});

testRule(
  'balancer-undoes-operator',
  "an operator's hand-over stays until the node restarts, or for an hour",
  () => {
    for (const restarts of [false, true]) {
      const cluster = new MachineCluster('AB BA');
      const balancers = new Balancers(cluster);
      handOver(cluster, 'b1');
      assert.deepEqual(balancers.run(restarts ? HOUR_MS / 2 : HOUR_MS, 60_000), []);
      if (restarts) cluster.restart('a1').settle();
      assert.equal(balancers.run(60_000).length, 1);
    }
  },
);

test('a hand-over that keeps failing is tried less and less often', () => {
  const balancers = new Balancers(new MachineCluster('AB AB'));
  balancers.isFailing = true;
  assert.deepEqual(
    balancers.run(200_000),
    [10, 30, 70, 150].map((seconds) => `a1 to b1 at ${seconds}`),
  );
});

test('nothing is handed over during a resize or a copy, or on a single machine', () => {
  const uneven = (): MachineCluster => new MachineCluster('AB AB AC', 'BC');
  assert.notEqual(nextHandOver(uneven().topology), undefined);
  assert.equal(nextHandOver(uneven().addShards(1).settle().topology), undefined);

  const copying = uneven().restart('c1');
  copying.apply(...copying.plan());
  assert.equal(nextHandOver(copying.topology), undefined);

  assert.equal(nextHandOver(new MachineCluster('AA AA').topology), undefined);
});

test('the hand-overs end with the most even spread that the copies allow', () => {
  const unevenness = (hosts: readonly string[]): number =>
    [...countByHost(hosts).values()].reduce((sum, count) => sum + count ** 2, 0);
  const copies = fc.shuffledSubarray([...'ABCDE'], { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(fc.array(copies, { minLength: 1, maxLength: 6 }), (shards) => {
      const cluster = new MachineCluster(shards.map((hosts) => hosts.join('')).join(' '), '', 2);
      let steps = 0;
      for (
        let next = nextHandOver(cluster.topology);
        next !== undefined;
        next = nextHandOver(cluster.topology)
      ) {
        assert.ok(++steps <= 2 * shards.length, 'the hand-overs come to an end');
        handOver(cluster, next.to.node);
        cluster.apply(...cluster.syncChanges());
      }
      const choices = shards.reduce<string[][]>(
        (lists, hosts) => lists.flatMap((list) => hosts.map((host) => [...list, host])),
        [[]],
      );
      const primaries = cluster.topology.shards.map((shard) => cluster.hostsOf(shard)[0]);
      assert.equal(unevenness(primaries), Math.min(...choices.map(unevenness)));
    }),
    { numRuns: 50 },
  );
});
