/**
 * What the leader changes in the topology, given the health of the nodes; docs/internals.md lists the cases. It asks
 * for the same change until it has happened; a repeated one is refused. Membership only helps to choose between nodes,
 * so a wrong guess costs time but no acknowledged write. A replica that is not in sync is never promoted with its data:
 * an empty shard is better than a stale one.
 */
import { addressText } from '../../base/index.js';
import {
  isLaterLife,
  isSameLife,
  lifeOf,
  type NodeId,
  type NodeLife,
  type Replica,
  type Shard,
  type Topology,
  type TopologyChange,
  type TopologyNode,
} from '../../topology/index.js';
import { type ClusterHealth, type PlanOptions, whyGivenUp, whyGone } from './planner-inputs.js';
import { VoterPlanner } from './voter-planner.js';

/**
 * After a restart of all nodes nobody reports one that did not come back, so it counts as dead after this time.
 */
const UNHEARD_MS = 5_000;

/** A shard, and how many of its replicas are not dead. */
interface ShardReplicas {
  readonly shard: Shard;
  readonly reachable: number;
}

export class Planner {
  readonly #topology: Topology;
  readonly #options: PlanOptions;
  protected readonly health: ClusterHealth;
  readonly #nodes: ReadonlyMap<NodeId, TopologyNode>;
  /** Nodes with a copy of some shard. */
  readonly #serving: ReadonlySet<NodeId | undefined>;
  /** Nodes that are alive and have no copy; this plan takes from them. */
  readonly #free: TopologyNode[];
  readonly #wasAnyFree: boolean;

  constructor(topology: Topology, health: ClusterHealth, options: PlanOptions) {
    this.#topology = topology;
    this.#options = options;
    this.health = health;
    this.#nodes = new Map(topology.nodes.map((node) => [node.node, node]));
    const serving = new Set<NodeId | undefined>();
    for (const { primary, replicas } of topology.shards) {
      serving.add(primary?.node);
      for (const { node } of replicas) serving.add(node);
    }
    this.#serving = serving;
    this.#free = topology.nodes.filter(
      (node) => node.holdsData && !serving.has(node.node) && health.stateOf(node) === 'alive',
    );
    this.#wasAnyFree = this.#free.length > 0;
  }

  plan(): TopologyChange[] {
    const { nodes, shards } = this.#topology;
    const { health } = this;
    const isOrphan = (shard: Shard) => shard.primary === undefined || health.hasExpired(shard);
    const orphans = shards.filter(isOrphan);
    // Free nodes go first to shards without a primary, then to those with the fewest replicas.
    const others = shards
      .filter((shard) => !isOrphan(shard))
      .map((shard) => ({ shard, reachable: this.#reachable(shard) }))
      .sort((a, b) => a.reachable - b.reachable || a.shard.id - b.shard.id);
    const takeovers = orphans.map((shard) => this.#planPrimary(shard));
    const stranded = orphans.find((_, i) => takeovers[i]?.length === 0);
    const release = this.planRelease(stranded, others);
    // Voters that learn of a change of voters depose no primary for a while, so such changes wait for failovers.
    const isFailingOver =
      release.length > 0 ||
      orphans.some(
        (shard, i) =>
          (takeovers[i] as TopologyChange[]).length > 0 ||
          health.lostForMs(shard) < this.#options.rehomeAfterMs,
      );
    const voters = new VoterPlanner(this.#topology, health, this.#options);
    return [
      ...voters.settle(),
      ...(isFailingOver ? [] : voters.plan()),
      ...this.#planNewNodes(),
      ...nodes.flatMap((node) => this.#planNode(node)),
      ...this.planRemovals(),
      ...takeovers.flat(),
      ...others.flatMap(({ shard }) => this.#planReplicas(shard)),
      ...release,
    ];
  }

  #reachable({ replicas }: Shard): number {
    return replicas.reduce((count, replica) => count + (this.isDead(replica) ? 0 : 1), 0);
  }

  protected isDead(copy: NodeLife): boolean {
    const state = this.health.stateOf(copy);
    if (state === undefined) return whyGone(copy.node, this.health, UNHEARD_MS) !== undefined;
    return state === 'dead' || state === 'left';
  }

  #isPresent(life: NodeLife): boolean {
    return isSameLife(this.#nodes.get(life.node), life);
  }

  /** Takes a free node for a copy of the shard, if possible from a zone without one. */
  #takeFree({ primary, replicas }: Shard): TopologyNode | undefined {
    if (this.#free.length === 0) return undefined;
    const zones = new Set([primary, ...replicas].map((copy) => copy && this.#nodes.get(copy.node)?.zone));
    const elsewhere = this.#free.findIndex(({ zone }) => !zones.has(zone));
    return this.#free.splice(Math.max(0, elsewhere), 1)[0];
  }

  #planNewNodes(): TopologyChange[] {
    return this.health.alive().flatMap((id) => {
      const node = this.#nodes.has(id) ? undefined : this.health.aliveAs(id);
      return node === undefined
        ? []
        : [{ kind: 'node-joined', node, reason: `${id} is not in the topology yet` } as const];
    });
  }

  /** Records a later incarnation or another address of a node. */
  #planNode(known: TopologyNode): TopologyChange[] {
    const now = this.health.aliveAs(known.node);
    if (now === undefined) return [];
    if (!isSameLife(now, known)) {
      if (this.health.stateOf(known) !== 'dead' || !isLaterLife(now.incarnation, known.incarnation))
        return [];
      const reason = `${known.node} has restarted as incarnation ${now.incarnation} and lost its data`;
      return [{ kind: 'node-returned', former: lifeOf(known), node: now, reason }];
    }
    const isElsewhere = now.host !== known.host || now.port !== known.port || now.busPort !== known.busPort;
    return isElsewhere
      ? [
          {
            kind: 'node-moved',
            node: now,
            reason: `${known.node} has moved to ${addressText(now.host, now.port)}`,
          },
        ]
      : [];
  }

  /** Removes nodes that are gone for long, have no copy and do not vote. */
  protected planRemovals(): TopologyChange[] {
    const { nodes, voters, previousVoters } = this.#topology;
    const isNeeded = (id: NodeId): boolean =>
      this.#serving.has(id) || voters.includes(id) || previousVoters.includes(id);
    return nodes.flatMap((node) => {
      const why = whyGivenUp(node, this.health, this.#options.forgetAfterMs, this.#options);
      if (why === undefined || isNeeded(node.node)) return [];
      return [{ kind: 'node-left', life: lifeOf(node), reason: `${node.node} ${why}` } as const];
    });
  }

  /** Gives a shard a primary that can write. */
  #planPrimary(shard: Shard): TopologyChange[] {
    const { id, epoch, primary } = shard;
    const { health } = this;
    const why =
      primary === undefined
        ? `shard ${id} has no primary`
        : `a majority of the voters has lost contact with ${primary.node}, the primary of shard ${id}`;
    const successor = successorOf(this.#nodes, shard, health);
    // A primary that is alive goes on under a new epoch rather than give way to a replica that may be dead.
    const isDoubtful = successor !== undefined && health.stateOf(successor) !== 'alive';
    if (isDoubtful && primary !== undefined && health.stateOf(primary) === 'alive') return [];
    if (successor !== undefined) {
      const reason = `${why}, and ${successor.node} has all acknowledged writes`;
      return [{ kind: 'promote', shard: id, epoch, to: lifeOf(successor), reason }];
    }
    const copies = [
      ...(primary === undefined ? [] : [primary]),
      ...shard.replicas.filter(({ isInSync }) => isInSync),
    ];
    const areGone = copies.every((copy) => this.#isGone(copy));
    const { rehomeAfterMs } = this.#options;
    if (!areGone && health.lostForMs(shard) < rehomeAfterMs) return [];
    const home = this.#emptyHome(shard);
    if (home === undefined) return [];
    const reason = areGone
      ? 'all of its in-sync copies are lost'
      : `none of its copies has been reachable for ${rehomeAfterMs} ms`;
    return [{ kind: 'rehome', shard: id, epoch, to: lifeOf(home), reason }];
  }

  /**
   * Adds a free node to a shard that lacks a replica. A dead replica that is not in sync makes room for it; if it comes
   * back, it can be added again.
   */
  #planReplicas(shard: Shard): TopologyChange[] {
    const { id, epoch, replicas } = shard;
    const wanted = this.#topology.replicasPerShard;
    const without = (replica: Replica, reason: string): TopologyChange[] => [
      { kind: 'remove-replica', shard: id, epoch, replica: lifeOf(replica), reason },
    ];
    const dead = replicas.find((replica) => !replica.isInSync && this.isDead(replica));
    if (replicas.length > wanted) {
      const spare = dead ?? replicas.find(({ isInSync }) => !isInSync) ?? (replicas.at(-1) as Replica);
      return without(spare, `shard ${id} has ${replicaCount(replicas.length)}, but needs only ${wanted}`);
    }
    if (replicas.length === wanted && dead === undefined) return [];
    const free = this.#takeFree(shard);
    if (free === undefined) return [];
    // One change at a time: if the removal is refused, the addition would make one replica too many.
    if (replicas.length === wanted)
      return without(dead as Replica, `${dead?.node} is dead, and ${free.node} is free to replace it`);
    const reason = `shard ${id} has ${replicas.length} of ${wanted} replicas, and ${free.node} is free`;
    return [{ kind: 'add-replica', shard: id, epoch, replica: lifeOf(free), reason }];
  }

  /**
   * Frees a node for the shard that has the fewest replicas, or for `stranded`, which has no copy at all: removes a
   * replica from the shard with the most, if that one has at least two more. Its primary must be alive, since otherwise
   * the replica may have to take its place. `others` are ordered by their number of replicas.
   */
  protected planRelease(stranded: Shard | undefined, others: readonly ShardReplicas[]): TopologyChange[] {
    const { health } = this;
    const { rehomeAfterMs } = this.#options;
    const least = stranded === undefined ? others[0] : { shard: stranded, reachable: -1 };
    if (least === undefined || this.#wasAnyFree) return [];
    const most = others.findLast(
      ({ shard, reachable }) => reachable - least.reachable >= 2 && health.hasPrimary(shard),
    );
    if (most === undefined) return [];
    const isLongGone = ({ node }: Replica): boolean => health.goneForMs(node) >= rehomeAfterMs;
    const lacksForLong =
      stranded === undefined
        ? least.shard.replicas.every((one) => !this.isDead(one) || isLongGone(one))
        : health.lostForMs(stranded) >= rehomeAfterMs;
    if (!lacksForLong) return [];
    const { id, epoch, replicas } = most.shard;
    const alive = replicas.filter((one) => health.stateOf(one) === 'alive');
    const inSync = alive.filter(({ isInSync }) => isInSync);
    // The last in-sync replica is taken only for a shard that has no copy at all.
    const replica =
      alive.find(({ isInSync }) => !isInSync) ??
      (inSync.length > 1 || stranded !== undefined ? inSync.at(-1) : undefined);
    if (replica === undefined) return [];
    const has = stranded === undefined ? replicaCount(least.reachable) : 'no copy';
    const reason = `shard ${least.shard.id} has ${has} while shard ${id} has ${replicaCount(most.reachable)}, and no other node is free`;
    return [{ kind: 'remove-replica', shard: id, epoch, replica: lifeOf(replica), reason }];
  }

  /**
   * Where a shard can begin empty: a replica that is not in sync, its last primary's node in a later incarnation, or a
   * free node.
   */
  #emptyHome(shard: Shard): NodeLife | undefined {
    const isUsable = (life: NodeLife): boolean =>
      this.health.stateOf(life) === 'alive' && this.#isPresent(life);
    const replica = shard.replicas.find((one) => !one.isInSync && isUsable(one));
    if (replica !== undefined || shard.primary === undefined) return replica ?? this.#takeFree(shard);
    const later = this.#nodes.get(shard.primary.node);
    const isLater = later?.holdsData === true && !isSameLife(later, shard.primary) && isUsable(later);
    return isLater ? later : this.#takeFree(shard);
  }

  /**
   * Whether a copy is known to be lost: its node is in a later incarnation, was replaced, has left or is not in the
   * topology.
   */
  #isGone(copy: NodeLife): boolean {
    return (
      !this.#isPresent(copy) || this.health.stateOf(copy) === 'left' || this.health.isReplaced(copy.node)
    );
  }
}

/** The in-sync replica to promote: one that is alive, else a suspected one. */
export function successorOf(
  nodes: ReadonlyMap<NodeId, TopologyNode>,
  { replicas }: Shard,
  health: Pick<ClusterHealth, 'stateOf'>,
): Replica | undefined {
  let suspected: Replica | undefined;
  for (const replica of replicas) {
    if (!replica.isInSync || !isSameLife(nodes.get(replica.node), replica)) continue;
    const state = health.stateOf(replica);
    if (state === 'alive') return replica;
    if (state === 'suspect') suspected ??= replica;
  }
  return suspected;
}

function replicaCount(count: number): string {
  return count === 1 ? '1 replica' : `${count} replicas`;
}
