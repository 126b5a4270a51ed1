/**
 * A topology prepared for look-ups: which shard has a slot, and the addresses of its nodes.
 *
 * Every slot is listed, since clients refuse a cluster with gaps. A shard without a primary is listed under its first
 * replica, or else under the first node that holds data. That node answers CLUSTERDOWN.
 */
import { createHash } from 'node:crypto';
import { assert, SLOT_COUNT } from '../../../base/index.js';
import {
  isSameLife,
  type NodeId,
  type NodeLife,
  type Shard,
  SlotSet,
  SlotTable,
  type Topology,
  type TopologyNode,
} from '../../../topology/index.js';

/** A shard and the nodes that serve it. */
export interface ShardRoute {
  readonly shard: Shard;
  /** Undefined: the shard cannot be written at present. */
  readonly primary: TopologyNode | undefined;
  /** The node that CLUSTER SLOTS lists as the primary. */
  readonly listed: TopologyNode;
  readonly replicas: readonly TopologyNode[];
  /** Its slots, in order. */
  readonly ranges: readonly (readonly [first: number, last: number])[];
}

export class TopologyView {
  readonly topology: Topology;
  readonly self: TopologyNode;
  readonly deadNodes: ReadonlySet<NodeId>;
  /** In the order of the topology. */
  readonly routes: readonly ShardRoute[];
  /** The shard of which this node, in its current incarnation, has a copy. */
  readonly own: ShardRoute | undefined;
  readonly #routeOf = new Uint16Array(SLOT_COUNT);
  /** The slots of `own`. Unlike the table above, this set stays in the CPU's cache. */
  readonly #ownSlots: SlotSet;

  constructor(topology: Topology, self: TopologyNode, deadNodes: ReadonlySet<NodeId>) {
    this.topology = topology;
    this.self = self;
    this.deadNodes = deadNodes;
    const nodes = new Map(topology.nodes.map((node) => [node.node, node]));
    const table = new SlotTable(topology.slots);
    this.routes = topology.shards.map((shard) => routeOf(shard, nodes, table));
    this.own = this.routes.find(({ shard: { primary, replicas } }) =>
      [primary, ...replicas].some((life) => isSameLife(life, self)),
    );
    this.routes.forEach(({ ranges }, i) => {
      for (const [first, last] of ranges) this.#routeOf.fill(i, first, last + 1);
    });
    this.#ownSlots = new SlotSet(this.own === undefined ? [] : table.rangesOf(this.own.shard.id));
  }

  routeOf(slot: number): ShardRoute {
    if (this.own !== undefined && this.#ownSlots.has(slot)) return this.own;
    return this.routes[this.#routeOf[slot]];
  }

  /** Returns whether this node has a copy of the shard that owns the slot. */
  hasSlot(slot: number): boolean {
    return this.#ownSlots.has(slot);
  }

  /** Slots whose primary is alive. */
  get servedSlots(): number {
    let count = 0;
    for (const { primary, ranges } of this.routes) {
      if (primary === undefined || this.deadNodes.has(primary.node)) continue;
      for (const [first, last] of ranges) count += last - first + 1;
    }
    return count;
  }

  /** Whether this node loses a slot in the later view. */
  losesSlotsTo({ own }: TopologyView): boolean {
    if (this.own === undefined) return false;
    const kept = own?.ranges ?? [];
    return this.own.ranges.some(
      ([first, last]) => !kept.some(([keptFirst, keptLast]) => keptFirst <= first && last <= keptLast),
    );
  }
}

export function nodeIdOf(node: NodeId): string {
  return createHash('sha1').update(`node:${node}`).digest('hex');
}

export function shardIdOf(clusterId: string, shard: number): string {
  return createHash('sha1').update(`shard:${clusterId}:${shard}`).digest('hex');
}

function routeOf(shard: Shard, nodes: ReadonlyMap<NodeId, TopologyNode>, table: SlotTable): ShardRoute {
  const nodeOf = ({ node }: NodeLife): TopologyNode => {
    const found = nodes.get(node);
    assert(found !== undefined, 'a copy is on a node of the topology');
    return found;
  };
  const primary = shard.primary === undefined ? undefined : nodeOf(shard.primary);
  const replicas = shard.replicas.map(nodeOf);
  const listed = primary ?? replicas[0] ?? [...nodes.values()].find(({ holdsData }) => holdsData);
  assert(listed !== undefined, 'some node holds data');
  return {
    shard,
    primary,
    listed,
    replicas: replicas.filter((replica) => replica !== listed),
    ranges: table.rangesOf(shard.id).map(({ first, last }) => [first, last] as const),
  };
}
