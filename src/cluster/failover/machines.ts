/** Looks at a topology by machine. A machine is a distinct `host` among the nodes. */
import type { NodeId, Topology, TopologyNode } from '../../topology/index.js';

/** A number for each machine, which is 0 until something is added. */
export class HostCounts extends Map<string, number> {
  of(host: string): number {
    return this.get(host) ?? 0;
  }

  add(host: string, amount: number): void {
    this.set(host, this.of(host) + amount);
  }
}

export function countByHost(hosts: Iterable<string>): HostCounts {
  const counts = new HostCounts();
  for (const host of hosts) counts.add(host, 1);
  return counts;
}

/** Returns the host of each node. */
export function hostsOf({ nodes }: Topology): ReadonlyMap<NodeId | undefined, string> {
  return new Map(nodes.map(({ node, host }) => [node, host]));
}

/** Returns the nodes that could hold a copy of a shard and have none, whether or not they are alive. */
export function freeNodes({ nodes, shards }: Topology): TopologyNode[] {
  const serving = new Set<NodeId | undefined>();
  for (const { primary, replicas } of shards) {
    serving.add(primary?.node);
    for (const { node } of replicas) serving.add(node);
  }
  return nodes.filter(({ node, holdsData }) => holdsData && !serving.has(node));
}
