/**
 * The routing table of a cluster. It says which nodes serve the reads and writes of a key, according to the newest
 * topology that this client has received.
 *
 *   key ──slot──> shard ──primary──> receives writes and grants leases
 *                   └────readers───> the copies of the shard, in the order in which a read tries them
 *
 *   `reads` option   order of the copies
 *   primary          the primary, then the replicas that are in sync
 *   any              the same copies, starting with a random one
 *   nearest          the same copies, sorted by round-trip time
 *
 * Unreachable copies are tried last. They are not skipped, because only a call can show that a copy has recovered.
 * Replicas that are out of sync are left out, because deletes are acknowledged without waiting for them.
 *
 * Each node gets a small number, which the near cache uses to record where an entry came from. A node keeps its number
 * as long as its id and address stay the same. When a node leaves, its number can be reused. When the shard or epoch of
 * a node changes, `learn` lists the node's number in `moved`. Until then, all values from that node belong to the same
 * shard and epoch. The topology of a cluster is only ever replaced by a newer version.
 */
import { assert, SLOT_COUNT } from '../../../base/index.js';
import {
  isSameLife,
  type NodeLife,
  type Shard,
  type SlotRange,
  type Topology,
  type TopologyNode,
} from '../../../topology/index.js';

export const READS_FROM = ['primary', 'any', 'nearest'] as const;
export type ReadsFrom = (typeof READS_FROM)[number];

export type RoutedNode = Pick<TopologyNode, 'node' | 'incarnation' | 'host' | 'port' | 'holdsData'>;
export type RoutedShard = Pick<Shard, 'id' | 'epoch' | 'primary' | 'replicas'>;

/** The parts of a topology that routing needs. A topology of a Redis Cluster consists of only these parts. */
export interface ClusterTopology extends Pick<Topology, 'clusterId' | 'version'> {
  readonly nodes: readonly RoutedNode[];
  readonly shards: readonly RoutedShard[];
  /** The slot ranges and their shards. In a Redis Cluster, some slots may be unassigned. */
  readonly slots: readonly SlotRange[];
}

export interface ClusterNode {
  readonly number: number;
  readonly host: string;
  readonly port: number;
}

export interface TopologyChanges {
  /**
   * The nodes that have left, or whose shard, epoch or role has changed. Their near-cache entries must be discarded.
   */
  readonly moved: readonly number[];
  /** The numbers of the nodes that have left. These numbers can be reused. */
  readonly gone: readonly number[];
}

export interface ShardRoute {
  readonly shard: RoutedShard;
  /** The number of the primary, or undefined while the shard has no primary. */
  readonly primary: number | undefined;
  readonly copies: readonly number[];
}

interface Route extends ShardRoute {
  /**
   * The orders in which a read can try the copies. With `reads: 'any'`, there is one order for each reachable copy.
   * Otherwise, there is a single order.
   */
  readonly orders: readonly (readonly number[])[];
}

const NO_NODES: readonly number[] = Object.freeze([]);
/** The weight of the latest measurement in the moving average of round-trip times. */
const LATEST_SAMPLE_WEIGHT = 0.2;
/**
 * Marks an unassigned slot. Redis Cluster shards are numbered by their first slot, so no shard can have this number.
 */
const NO_SHARD = 2 ** 16 - 1;

export class ClusterRoutes {
  readonly #reads: ReadsFrom;
  readonly #nodes = new Map<number, ClusterNode>();
  readonly #numbers = new Map<string, number>();
  readonly #unreachable = new Set<number>();
  protected readonly roundTripsMs = new Map<number, number>();
  readonly #shardAt = new Uint16Array(SLOT_COUNT);
  readonly #routes = new Map<number, Route>();
  readonly #listed = new Map<number, RoutedNode>();
  #replicas: ReadonlySet<number> = new Set();
  readonly #leftOver = new Set<number>();
  #topology: ClusterTopology | undefined;
  #slotsVersion = 0;

  constructor(reads: ReadsFrom) {
    this.#reads = reads;
  }

  get topology(): ClusterTopology | undefined {
    return this.#topology;
  }

  /** The version of the first topology in which this client has seen the current assignment of slots to shards. */
  get slotsVersion(): number {
    return this.#slotsVersion;
  }

  get hasUnassignedSlots(): boolean {
    return this.#shardAt.includes(NO_SHARD);
  }

  get nodes(): Iterable<ClusterNode> {
    return this.#nodes.values();
  }

  get shards(): Iterable<ShardRoute> {
    return this.#routes.values();
  }

  node(number: number): ClusterNode | undefined {
    return this.#nodes.get(number);
  }

  /** Returns the node's entry in the topology, or undefined for a node that only a redirection has named. */
  listedNode(number: number): RoutedNode | undefined {
    return this.#listed.get(number);
  }

  /** Prefers a primary, because the topology may still list a dead node at the address of its replacement. */
  nodeAt(host: string, port: number): ClusterNode | undefined {
    const found = [...this.#nodes.values()].filter((node) => node.host === host && node.port === port);
    if (found.length < 2) return found[0];
    const primaries = [...this.#routes.values()].map(({ primary }) => primary);
    return found.find(({ number }) => primaries.includes(number)) ?? found[0];
  }

  /**
   * Returns the node number for the target address of a redirection. If the node is not in the topology yet, it is
   * added temporarily, until the next topology arrives. Use this only for clusters whose node ids are addresses.
   *
   * @param incarnation The node's own id, if another node has reported it. It replaces the id from an earlier report,
   *   but not the id in the topology.
   */
  numberAt(host: string, port: number, incarnation?: string): number {
    const named = { node: serverName(host, port), host, port };
    const number = this.nodeAt(host, port)?.number ?? this.#numberOf(named);
    const isInTopology = this.#topology?.nodes.some((node) => node === this.#listed.get(number)) === true;
    if (incarnation !== undefined && !isInTopology)
      this.#listed.set(number, { ...named, incarnation, holdsData: true });
    return number;
  }

  shard(id: number): ShardRoute | undefined {
    return this.#routes.get(id);
  }

  shardOf(slot: number): ShardRoute | undefined {
    return this.#routes.get(this.#shardAt[slot]);
  }

  primaryOf(slot: number): number | undefined {
    return this.shardOf(slot)?.primary;
  }

  /**
   * Returns the copies of a slot's shard, in the order in which a read should try them.
   *
   * @param drawn A random number that is at least 0 and less than 1. It selects the first copy for `reads: 'any'`.
   */
  readersOf(slot: number, drawn: number): readonly number[] {
    const orders = this.#routes.get(this.#shardAt[slot])?.orders;
    return orders === undefined ? NO_NODES : orders[Math.floor(drawn * orders.length)];
  }

  /** Returns true if the node is a replica of some shard. */
  isReplica(number: number): boolean {
    return this.#replicas.has(number);
  }

  /** Returns true if the node's shard has been removed, and the node has not joined another shard since. */
  isLeftOver(number: number): boolean {
    return this.#leftOver.has(number);
  }

  /** Returns the slot ranges for which the node is the primary, as a string such as "0-5460 5462-5462". */
  slotsOf(number: number): string {
    const { slots = [] } = this.#topology ?? {};
    const owned = slots.filter(({ shard }) => this.#routes.get(shard)?.primary === number);
    return owned.map(({ first, last }) => `${first}-${last}`).join(' ');
  }

  isUnreachable(number: number): boolean {
    return this.#unreachable.has(number);
  }

  setUnreachable(number: number, isUnreachable: boolean): void {
    if (this.#unreachable.has(number) === isUnreachable) return;
    if (isUnreachable) this.#unreachable.add(number);
    else this.#unreachable.delete(number);
    this.#reorder(number);
  }

  recordRoundTrip(number: number, ms: number): void {
    const before = this.roundTripsMs.get(number) ?? ms;
    this.roundTripsMs.set(number, before + (ms - before) * LATEST_SAMPLE_WEIGHT);
    if (this.#reads === 'nearest') this.#reorder(number);
  }

  /**
   * Applies a topology and returns what has changed. Returns undefined if the topology is ignored, because it is not
   * newer than the current one or belongs to a different cluster.
   *
   * @param acceptsAny Pass true to accept the topology of a different cluster too.
   */
  learn(topology: ClusterTopology, acceptsAny = false): TopologyChanges | undefined {
    const before = this.#topology;
    if (before !== undefined) {
      const isSame = before.clusterId === topology.clusterId;
      if (isSame ? topology.version <= before.version : !acceptsAny) return undefined;
    }
    this.#topology = topology;
    if (before === undefined || !hasSameSlots(before, topology)) this.#slotsVersion = topology.version;
    const ids = new Set(topology.shards.map(({ id }) => id));
    for (const [id, { copies }] of this.#routes)
      if (!ids.has(id)) for (const copy of copies) this.#leftOver.add(copy);
    const moved = before === undefined ? new Set<number>() : this.#movedBetween(before, topology);
    const gone = this.#forgetNodes(topology);
    for (const number of gone) moved.add(number);
    this.#listed.clear();
    for (const node of topology.nodes) if (node.holdsData) this.#listed.set(this.#numberOf(node), node);
    if (before !== undefined) for (const number of this.#movedBetween(topology, before)) moved.add(number);
    this.#routes.clear();
    for (const shard of topology.shards) this.#routes.set(shard.id, this.#routeOf(shard, topology));
    const routes = [...this.#routes.values()];
    for (const { copies } of routes) for (const copy of copies) this.#leftOver.delete(copy);
    this.#replicas = new Set(
      routes.flatMap(({ primary, copies }) => copies.filter((copy) => copy !== primary)),
    );
    this.#shardAt.fill(NO_SHARD);
    for (const { first, last, shard } of topology.slots) this.#shardAt.fill(shard, first, last + 1);
    return { moved: [...moved], gone };
  }

  /**
   * Compares two topologies. Finds the shards whose primary, epoch or slots differ, and returns their primaries
   * according to the topology `of`.
   */
  #movedBetween(of: ClusterTopology, other: ClusterTopology): Set<number> {
    const isSameCluster = of.clusterId === other.clusterId;
    const others = new Map(isSameCluster ? other.shards.map((shard) => [shard.id, shard]) : []);
    const slots = slotsOfShards(of);
    const otherSlots = slotsOfShards(other);
    const moved = new Set<number>();
    for (const { id, epoch, primary } of of.shards) {
      const next = others.get(id);
      const isSame = next?.epoch === epoch && isSameLife(next.primary, primary);
      if (isSame && slots.get(id) === otherSlots.get(id)) continue;
      const number = primary && this.#numbers.get(nameOf(nodeOf(of, primary)));
      if (number !== undefined) moved.add(number);
    }
    return moved;
  }

  #forgetNodes(topology: ClusterTopology): number[] {
    const names = new Set(topology.nodes.filter(({ holdsData }) => holdsData).map(nameOf));
    const gone: number[] = [];
    for (const [name, number] of this.#numbers) {
      if (names.has(name)) continue;
      this.#numbers.delete(name);
      this.#nodes.delete(number);
      this.#unreachable.delete(number);
      this.#leftOver.delete(number);
      this.roundTripsMs.delete(number);
      gone.push(number);
    }
    return gone;
  }

  #numberOf(node: Pick<RoutedNode, 'node' | 'host' | 'port'>): number {
    const name = nameOf(node);
    const known = this.#numbers.get(name);
    if (known !== undefined) return known;
    let number = 0;
    while (this.#nodes.has(number)) number++;
    const { host, port } = node;
    this.#numbers.set(name, number);
    this.#nodes.set(number, { number, host, port });
    return number;
  }

  #routeOf(shard: RoutedShard, topology: ClusterTopology): Route {
    const numberOf = (life: NodeLife): number => this.#numberOf(nodeOf(topology, life));
    const primary = shard.primary && numberOf(shard.primary);
    const inSync = shard.replicas.filter(({ isInSync }) => isInSync).map(numberOf);
    const others = shard.replicas.filter(({ isInSync }) => !isInSync).map(numberOf);
    const upToDate = primary === undefined ? inSync : [primary, ...inSync];
    return { shard, primary, copies: [...upToDate, ...others], orders: this.#ordersOf(upToDate) };
  }

  /** @param upToDate The copies that have every acknowledged write. */
  #ordersOf(upToDate: readonly number[]): (readonly number[])[] {
    const isReachable = (number: number): boolean => !this.#unreachable.has(number);
    const first = upToDate.filter(isReachable);
    const rest = upToDate.filter((number) => !isReachable(number));
    if (this.#reads === 'nearest') {
      const roundTripOf = (number: number): number => this.roundTripsMs.get(number) ?? Number.MAX_VALUE;
      first.sort((a, b) => roundTripOf(a) - roundTripOf(b));
    }
    if (this.#reads !== 'any' || first.length < 2) return [[...first, ...rest]];
    return first.map((_, at) => [...first.slice(at), ...first.slice(0, at), ...rest]);
  }

  #reorder(number: number): void {
    const topology = this.#topology;
    for (const [id, { shard, copies }] of this.#routes) {
      if (topology !== undefined && copies.includes(number))
        this.#routes.set(id, this.#routeOf(shard, topology));
    }
  }
}

/** Returns the id of a node in a cluster that identifies its nodes by their addresses. */
export function serverName(host: string, port: number): string {
  return `${host}:${port}`;
}

function nameOf({ node, host, port }: Pick<RoutedNode, 'node' | 'host' | 'port'>): string {
  return `${node} ${host} ${port}`;
}

function nodeOf(topology: ClusterTopology, life: NodeLife): RoutedNode {
  const found = topology.nodes.find(({ node }) => node === life.node);
  assert(found !== undefined, 'A shard refers to a node that is not in the topology.');
  return found;
}

function hasSameSlots(a: ClusterTopology, b: ClusterTopology): boolean {
  const isSame = ({ first, last, shard }: SlotRange, i: number): boolean =>
    first === b.slots[i].first && last === b.slots[i].last && shard === b.slots[i].shard;
  return a.clusterId === b.clusterId && a.slots.length === b.slots.length && a.slots.every(isSame);
}

function slotsOfShards({ slots }: ClusterTopology): Map<number, string> {
  const ranges = new Map<number, string>();
  for (const { first, last, shard } of slots) {
    ranges.set(shard, `${ranges.get(shard) ?? ''}${first}-${last},`);
  }
  return ranges;
}
