/**
 * The first topology of a cluster, computed from a list of nodes and its order. Primaries are spread over zones and
 * hosts, and replicas are placed as far from their primary as possible. Other nodes hold nothing. 1,000 nodes: 100 ms.
 */

import { type Refusal, refusal } from './refusal.js';
import { placeFirst } from './slot-placement.js';
import type { LeaseTerms, Replica, Shard, Topology, TopologyNode } from './topology.js';
import { MAX_REPLICAS, MAX_SHARDS, topologyProblems } from './topology-validation.js';
import { chooseVoters } from './voter-choice.js';

/** docs/internals/cluster.md explains the lease terms. */
export const topologyDefaults = Object.freeze({
  lease: Object.freeze({ leaseMs: 1_500, driftPermille: 50, slackMs: 20 }),
  maxUnreplicatedMs: 1_000,
});

export interface ClusterPlan {
  readonly clusterId: string;
  readonly nodes: readonly TopologyNode[];
  readonly shards: number;
  readonly replicasPerShard: number;
  readonly lease: LeaseTerms;
  readonly maxUnreplicatedMs: number;
}

/** Returns version 1, or why it is impossible. All replicas are in sync, since all copies are empty. */
export function firstTopology(plan: ClusterPlan): Topology | Refusal {
  const problem = planProblem(plan);
  if (problem !== undefined) return { refused: problem };
  const nodes = [...plan.nodes].sort((a, b) => (a.node < b.node ? -1 : 1));
  const placed = placeFirst(Array.from({ length: plan.shards }, (_, i) => ({ id: i + 1, weight: 1 })));
  const groups = groupsOf(plan);
  const voters = chooseVoters(plan.nodes);
  const topology: Topology = {
    clusterId: plan.clusterId,
    version: 1,
    lease: plan.lease,
    maxUnreplicatedMs: plan.maxUnreplicatedMs,
    replicasPerShard: plan.replicasPerShard,
    voters,
    previousVoters: voters,
    voterVersion: 1,
    nodes,
    shards: placed.shards.map(({ id, weight, vnodes }, i): Shard => {
      const [primary, ...replicas] = groups[i];
      return {
        id,
        weight,
        epoch: 1,
        beganEpoch: 1,
        syncVersion: 1,
        primary: { node: primary.node, incarnation: primary.incarnation },
        replicas: replicas
          .map(({ node, incarnation }): Replica => ({ node, incarnation, isInSync: true }))
          .sort((a, b) => (a.node < b.node ? -1 : 1)),
        vnodes,
      };
    }),
    slots: placed.slots,
  };
  const wrong = topologyProblems(topology);
  return wrong.length > 0 ? refusal(wrong) : topology;
}

function planProblem({ nodes, shards, replicasPerShard }: ClusterPlan): string | undefined {
  const isCount = (value: number, from: number, to: number) =>
    Number.isInteger(value) && value >= from && value <= to;
  if (!isCount(shards, 1, MAX_SHARDS)) return `${shards} shards: there are 1 to ${MAX_SHARDS}`;
  if (!isCount(replicasPerShard, 0, MAX_REPLICAS))
    return `${replicasPerShard} replicas of each shard: there are 0 to ${MAX_REPLICAS}`;
  const needed = shards * (1 + replicasPerShard);
  const holding = nodes.filter(({ holdsData }) => holdsData).length;
  if (holding >= needed) return undefined;
  return `${shards} shards with ${replicasPerShard} replicas each need ${needed} nodes that hold data, and there are ${holding}: give more nodes, or ask for fewer shards or replicas`;
}

/** The nodes of each shard, primary first. */
function groupsOf({ nodes, shards, replicasPerShard }: ClusterPlan): TopologyNode[][] {
  const holding = nodes.filter(({ holdsData }) => holdsData);
  const byHost = alternating(holding, ({ zone, host }) => `${zone} ${host}`);
  const left = alternating(byHost, ({ zone }) => zone);
  const groups = left.splice(0, shards).map((primary) => [primary]);
  for (let round = 0; round < replicasPerShard; round++) {
    for (const group of groups) {
      let best = 0;
      for (let i = 1; i < left.length; i++)
        if (nearness(group, left[i]) < nearness(group, left[best])) best = i;
      group.push(...left.splice(best, 1));
    }
  }
  separate(groups);
  return groups;
}

/** One node of each kind, then a second one of each, and so on. */
function alternating(nodes: readonly TopologyNode[], kindOf: (node: TopologyNode) => string): TopologyNode[] {
  const kinds = new Map<string, TopologyNode[]>(nodes.map((node) => [kindOf(node), []]));
  for (const node of nodes) kinds.get(kindOf(node))?.push(node);
  const lists = [...kinds.values()];
  const rounds = Math.max(0, ...lists.map(({ length }) => length));
  return Array.from({ length: rounds }, (_, i) => lists.flatMap((list) => list.slice(i, i + 1))).flat();
}

/** Swaps replicas of different shards while that separates copies. Each swap improves the sum, so it ends. */
function separate(groups: readonly TopologyNode[][]): void {
  for (const group of groups) {
    for (let at = 1; at < group.length; at++) {
      if (nearness(group, group[at], at) === 0) continue;
      for (const other of groups) if (other !== group) swapFor(group, at, other);
    }
  }
}

function swapFor(group: TopologyNode[], at: number, other: TopologyNode[]): void {
  for (let i = 1; i < other.length; i++) {
    const now = nearness(group, group[at], at) + nearness(other, other[i], i);
    const then = nearness(group, other[i], at) + nearness(other, group[at], i);
    if (then < now) [group[at], other[i]] = [other[i], group[at]];
  }
}

/** With how many of the group, but the one at `replaced`, the node would fail together. Hosts count more than zones. */
function nearness(group: readonly TopologyNode[], node: TopologyNode, replaced = -1): number {
  let sum = 0;
  group.forEach(({ zone, host }, i) => {
    if (i === replaced) return;
    if (host === node.host) sum += MAX_REPLICAS + 1;
    if (zone === node.zone && zone !== '') sum += 1;
  });
  return sum;
}
