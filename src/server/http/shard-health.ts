/** What one node can tell about the copies of all shards, from its topology and from the nodes that it considers dead. */
import { isSameLife, type TopologyNode } from '../../topology/index.js';
import type { ShardRoute, TopologyView } from '../cluster/serving/topology-view.js';

/** Returns the shards that have slots. The others are being added or removed, and have no keys to lose. */
export function shardsWithSlots({ routes }: TopologyView): ShardRoute[] {
  return routes.filter(({ ranges }) => ranges.length > 0);
}

/** A primary that has restarted is still listed until it has been replaced, but under its former incarnation. */
export function hasPrimary({ shard, primary }: ShardRoute, { deadNodes }: TopologyView): boolean {
  return primary !== undefined && isSameLife(primary, shard.primary) && !deadNodes.has(primary.node);
}

export function inSyncReplicaCount({ shard }: ShardRoute, { deadNodes }: TopologyView): number {
  return shard.replicas.filter(({ node, isInSync }) => isInSync && !deadNodes.has(node)).length;
}

/**
 * Says why stopping a machine could lose keys now, or returns undefined. A shortage that no spare could repair does not
 * count, because waiting would not end it.
 */
export function replicationProblem(view: TopologyView): string | undefined {
  const wanted = view.topology.replicasPerShard;
  const spares = sparesOf(view);
  for (const route of shardsWithSlots(view)) {
    const { shard, listed, replicas } = route;
    if (!hasPrimary(route, view)) return `shard ${shard.id} has no primary`;
    const inSync = inSyncReplicaCount(route, view);
    if (inSync < shard.replicas.length || (inSync < wanted && spares.length > 0))
      return `shard ${shard.id} has ${inSync} of ${Math.max(wanted, shard.replicas.length)} replicas in sync`;
    const isOnOneMachine = replicas.length > 0 && replicas.every(({ host }) => host === listed.host);
    if (isOnOneMachine && spares.some(({ host }) => host !== listed.host))
      return `all copies of shard ${shard.id} are still on one machine`;
  }
  return undefined;
}

function sparesOf({ topology }: TopologyView): TopologyNode[] {
  const copies = topology.shards.flatMap(({ primary, replicas }) => [primary, ...replicas]);
  const used = new Set(copies.map((copy) => copy?.node));
  return topology.nodes.filter(({ node, holdsData }) => holdsData && !used.has(node));
}
