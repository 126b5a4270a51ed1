/**
 * Where in a cluster a key is read and written, by the newest topology that this client has.
 *
 *   key ──slot──> shard ──primary──> writes, leases
 *                   └────readers───> its copies, in the order in which a read tries them
 *
 *   reads      order
 *   primary    the primary, then replicas in sync
 *   any        the primary and the replicas in sync, starting with a random one
 *   nearest    the same, by round trip
 *
 * Unreachable copies come last in each order, since only a call can show that they are back. Replicas out of sync are
 * left out, because deletes are acknowledged without them.
 *
 * Nodes have numbers, which the near cache needs. A node keeps its number while its id and address stay the same;
 * numbers of nodes that left are used again. What was read from a number belongs to one (shard, epoch), until `learn`
 * reports it as moved. Topologies of a cluster are only replaced by newer versions.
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

/** What routes need of a topology. Those of Redis Cluster have no more. */
export interface ClusterTopology extends Pick<Topology, 'clusterId' | 'version'> {
  readonly nodes: readonly RoutedNode[];
  readonly shards: readonly RoutedShard[];
  /** In Redis Cluster there can be gaps. */
  readonly slots: readonly SlotRange[];
}

export interface ClusterNode {
  readonly number: number;
  readonly host: string;
  readonly port: number;
}

export interface LearntTopology {
  /** Nodes whose near entries are void: they left, or have another shard, epoch or role. */
  readonly moved: readonly number[];
  /** Numbers that are free again. */
  readonly gone: readonly number[];
}

export interface ShardRoute {
  readonly shard: RoutedShard;
  /** Undefined while the shard has no primary. */
  readonly primary: number | undefined;
  readonly copies: readonly number[];
}

interface Route extends ShardRoute {
  /** One order, or one for each copy that may be drawn as the first. */
  readonly orders: readonly (readonly number[])[];
}

const NO_NODES: readonly number[] = Object.freeze([]);
const NEWEST_SHARE = 0.2;
/** Where a topology has gaps. Its shards are numbered by their first slot. */
const NO_SHARD = 2 ** 16 - 1;

export class ClusterRoutes {
  readonly #reads: ReadsFrom;
  readonly #nodes = new Map<number, ClusterNode>();
  readonly #numbers = new Map<string, number>();
  readonly #away = new Set<number>();
  readonly #roundTripsMs = new Map<number, number>();
  readonly #shardAt = new Uint16Array(SLOT_COUNT);
  readonly #routes = new Map<number, Route>();
  #replicas: ReadonlySet<number> = new Set();
  #topology: ClusterTopology | undefined;

  constructor(reads: ReadsFrom) {
    this.#reads = reads;
  }

  get topology(): ClusterTopology | undefined {
    return this.#topology;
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

  nodeAt(host: string, port: number): ClusterNode | undefined {
    for (const node of this.#nodes.values()) if (node.host === host && node.port === port) return node;
    return undefined;
  }

  /**
   * The number of the node at this address, which a redirection has named. A node that is not in the topology yet is
   * added until the next one. Only for nodes that are called by their address.
   */
  numberAt(host: string, port: number): number {
    return this.nodeAt(host, port)?.number ?? this.#numberOf({ node: serverName(host, port), host, port });
  }

  shardOf(slot: number): ShardRoute | undefined {
    return this.#routes.get(this.#shardAt[slot]);
  }

  primaryOf(slot: number): number | undefined {
    return this.shardOf(slot)?.primary;
  }

  /** The copies in the order in which a read tries them. `drawn`: from 0 to 1, exclusive. */
  readersOf(slot: number, drawn: number): readonly number[] {
    const orders = this.#routes.get(this.#shardAt[slot])?.orders;
    return orders === undefined ? NO_NODES : orders[Math.floor(drawn * orders.length)];
  }

  /** False for nodes without a shard. */
  isReplica(number: number): boolean {
    return this.#replicas.has(number);
  }

  /** The slots of which the node is the primary, such as "0-5460 5462-5462". */
  slotsOf(number: number): string {
    const { slots = [] } = this.#topology ?? {};
    const owned = slots.filter(({ shard }) => this.#routes.get(shard)?.primary === number);
    return owned.map(({ first, last }) => `${first}-${last}`).join(' ');
  }

  isAway(number: number): boolean {
    return this.#away.has(number);
  }

  setAway(number: number, isAway: boolean): void {
    if (this.#away.has(number) === isAway) return;
    if (isAway) this.#away.add(number);
    else this.#away.delete(number);
    this.#orderAnew(number);
  }

  tookMs(number: number, ms: number): void {
    const before = this.#roundTripsMs.get(number) ?? ms;
    this.#roundTripsMs.set(number, before + (ms - before) * NEWEST_SHARE);
    if (this.#reads === 'nearest') this.#orderAnew(number);
  }

  roundTripMs(number: number): number | undefined {
    return this.#roundTripsMs.get(number);
  }

  /** Returns undefined if the topology is no newer. `acceptsAny`: it may be of another cluster. */
  learn(topology: ClusterTopology, acceptsAny = false): LearntTopology | undefined {
    const before = this.#topology;
    if (before !== undefined) {
      const isSame = before.clusterId === topology.clusterId;
      if (isSame ? topology.version <= before.version : !acceptsAny) return undefined;
    }
    this.#topology = topology;
    const moved = before === undefined ? new Set<number>() : this.#movedBetween(before, topology);
    const gone = this.#forgetNodes(topology);
    for (const number of gone) moved.add(number);
    for (const node of topology.nodes) if (node.holdsData) this.#numberOf(node);
    if (before !== undefined) for (const number of this.#movedBetween(topology, before)) moved.add(number);
    this.#routes.clear();
    for (const shard of topology.shards) this.#routes.set(shard.id, this.#routeOf(shard, topology));
    const routes = [...this.#routes.values()];
    this.#replicas = new Set(
      routes.flatMap(({ primary, copies }) => copies.filter((copy) => copy !== primary)),
    );
    this.#shardAt.fill(NO_SHARD);
    for (const { first, last, shard } of topology.slots) this.#shardAt.fill(shard, first, last + 1);
    return { moved: [...moved], gone };
  }

  /** Primaries of one topology whose node, epoch or slots differ in the other one. */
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
      this.#away.delete(number);
      this.#roundTripsMs.delete(number);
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
    const equals = primary === undefined ? inSync : [primary, ...inSync];
    return { shard, primary, copies: [...equals, ...others], orders: this.#ordersOf(equals) };
  }

  /** `equals`: the copies that have every acknowledged write. */
  #ordersOf(equals: readonly number[]): (readonly number[])[] {
    const isHere = (number: number): boolean => !this.#away.has(number);
    const first = equals.filter(isHere);
    const rest = equals.filter((number) => !isHere(number));
    if (this.#reads === 'nearest') {
      const far = (number: number): number => this.#roundTripsMs.get(number) ?? Number.MAX_VALUE;
      first.sort((a, b) => far(a) - far(b));
    }
    if (this.#reads !== 'any' || first.length < 2) return [[...first, ...rest]];
    return first.map((_, at) => [...first.slice(at), ...first.slice(0, at), ...rest]);
  }

  #orderAnew(number: number): void {
    const topology = this.#topology;
    for (const [id, { shard, copies }] of this.#routes) {
      if (topology !== undefined && copies.includes(number))
        this.#routes.set(id, this.#routeOf(shard, topology));
    }
  }
}

/** The id of a node in clusters that call nodes by their address. */
export function serverName(host: string, port: number): string {
  return `${host}:${port}`;
}

function nameOf({ node, host, port }: Pick<RoutedNode, 'node' | 'host' | 'port'>): string {
  return `${node} ${host} ${port}`;
}

function nodeOf(topology: ClusterTopology, life: NodeLife): RoutedNode {
  const found = topology.nodes.find(({ node }) => node === life.node);
  assert(found !== undefined, 'a copy is on a node of the topology');
  return found;
}

function slotsOfShards({ slots }: ClusterTopology): Map<number, string> {
  const texts = new Map<number, string>();
  for (const { first, last, shard } of slots) {
    texts.set(shard, `${texts.get(shard) ?? ''}${first}-${last},`);
  }
  return texts;
}
