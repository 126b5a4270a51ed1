/** Looks at a topology by machine. A machine is a distinct `host` among the nodes. */
import type { NodeId, NodeLife, Shard, Topology, TopologyNode } from '../../topology/index.js';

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

export class Machines {
  readonly #nodes: ReadonlyMap<NodeId, TopologyNode>;
  /** The number of machines that have a node for data. */
  readonly #count: number;

  constructor(nodes: ReadonlyMap<NodeId, TopologyNode>) {
    this.#nodes = nodes;
    const hosts = new Set<string>();
    for (const { host, holdsData } of nodes.values()) if (holdsData) hosts.add(host);
    this.#count = hosts.size;
  }

  /** A valid topology lists the node of every copy. */
  nodeOf({ node }: NodeLife): TopologyNode {
    return this.#nodes.get(node) as TopologyNode;
  }

  /** Returns the spread of the shard's primary together with these replicas. */
  spreadOf(shard: Shard, replicas: readonly NodeLife[] = shard.replicas): Spread {
    const copies = replicas.map((replica) => this.nodeOf(replica));
    if (shard.primary !== undefined) copies.push(this.nodeOf(shard.primary));
    return new Spread(copies, this.#count);
  }
}

/**
 * How the copies of one shard are spread over the machines. The aim is that two copies share a machine only if the shard
 * is on all machines already. If there is only one machine, every node suits every shard, and no shard is crowded.
 */
export class Spread {
  /** Whether two copies share a machine although another machine has none. */
  readonly isCrowded: boolean;
  readonly #copies: readonly TopologyNode[];
  readonly #isOnAllMachines: boolean;

  constructor(copies: readonly TopologyNode[], machines: number) {
    const used = new Set(copies.map(({ host }) => host)).size;
    this.#copies = copies;
    this.#isOnAllMachines = used === machines;
    this.isCrowded = used < Math.min(copies.length, machines);
  }

  /** Returns whether this node is a good place for another copy. */
  suits(node: TopologyNode): boolean {
    return this.#isOnAllMachines || this.onMachineOf(node) === 0;
  }

  onMachineOf({ host }: TopologyNode): number {
    return this.#copies.reduce((count, copy) => count + (copy.host === host ? 1 : 0), 0);
  }

  inZoneOf({ zone }: TopologyNode): number {
    return this.#copies.reduce((count, copy) => count + (copy.zone === zone ? 1 : 0), 0);
  }
}

/** Returns the first item with the lowest rank. Ranks are compared like words in a dictionary. */
export function lowest<T>(items: Iterable<T>, rankOf: (item: T) => readonly number[]): T | undefined {
  let best: T | undefined;
  let bestRank: readonly number[] | undefined;
  for (const item of items) {
    const rank = rankOf(item);
    const at = rank.findIndex((value, i) => value !== bestRank?.[i]);
    if (bestRank === undefined || (at !== -1 && rank[at] < bestRank[at])) [best, bestRank] = [item, rank];
  }
  return best;
}
