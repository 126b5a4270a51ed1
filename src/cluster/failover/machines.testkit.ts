/**
 * A cluster on several machines that does what the planner says. Machines are capital letters, and their nodes are
 * named a1, a2, b1 and so on. The nodes of W are witnesses. A shard is written as the machines of its copies, primary
 * first: 'AB'.
 */
import assert from 'node:assert/strict';
import {
  changeTopology,
  chooseVoters,
  isRefusal,
  isSameLife,
  lifeNumber,
  lifeOf,
  type NodeId,
  newIncarnation,
  nextShardId,
  type Shard,
  type Topology,
  type TopologyChange,
  type TopologyNode,
} from '../../topology/index.js';
import { clusterOf } from '../topology.testkit.js';
import { Planner } from './failover-planner.js';
import { choosePrimaries } from './new-shards.js';
import { type ClusterHealth, planDefaults } from './planner-inputs.js';

const MAX_ROUNDS = 200;

/** Placing the slots is slow, so it is done once for each number of shards. */
const placed = new Map<number, Topology>();

export class MachineCluster {
  topology: Topology;
  /** For how long each dead node has been gone, in ms. */
  readonly dead = new Map<NodeId, number>();
  /** What the planner is told about the age of the topology and of the voters, in ms. */
  calmMs = 0;
  /** The changes so far, such as 'add-replica 1 c2'. */
  readonly log: string[] = [];
  readonly #counts = new Map<string, number>();

  /** `shards` are separated by spaces, and `spares` has a letter for each free node. */
  constructor(shards: string, spares = '', replicasPerShard = shards.split(' ')[0].length - 1) {
    const groups = shards.split(' ').map((hosts) => this.#newNodes(hosts));
    const nodes = [...groups.flat(), ...this.#newNodes(spares)].sort(byId);
    const first = placed.get(groups.length) ?? clusterOf(groups.length, 0, groups.length);
    placed.set(groups.length, first);
    const voters = chooseVoters(nodes);
    this.topology = {
      ...first,
      replicasPerShard,
      nodes,
      voters,
      previousVoters: voters,
      shards: groups.map(([primary, ...replicas], i) => ({
        ...first.shards[i],
        primary: lifeOf(primary),
        replicas: replicas.sort(byId).map((node) => ({ ...lifeOf(node), isInSync: true })),
      })),
    };
  }

  readonly isAlive = (node: NodeId): boolean => !this.dead.has(node);

  /** The shards, in the notation of the constructor. */
  get placement(): string {
    return this.topology.shards.map((shard) => this.hostsOf(shard).join('')).join(' ');
  }

  get voterHosts(): string {
    return this.topology.voters.map(hostOf).join('');
  }

  hostsOf({ primary, replicas }: Shard): string[] {
    return [primary ?? [], replicas].flat().map(({ node }) => hostOf(node));
  }

  nodesOn(host: string): NodeId[] {
    return this.topology.nodes.filter((node) => node.host === host).map(({ node }) => node);
  }

  plan(): TopologyChange[] {
    const nodes = new Map(this.topology.nodes.map((node) => [node.node, node]));
    const hasPrimary = ({ primary }: Shard): boolean =>
      primary !== undefined && this.isAlive(primary.node) && isSameLife(nodes.get(primary.node), primary);
    const health: ClusterHealth = {
      hasExpired: (shard) => !hasPrimary(shard),
      hasPrimary,
      lostForMs: () => this.calmMs,
      stateOf: (life) =>
        this.isAlive(life.node) && isSameLife(nodes.get(life.node), life) ? 'alive' : 'dead',
      aliveAs: (node) => (this.isAlive(node) ? nodes.get(node) : undefined),
      alive: () => [...nodes.keys()].filter(this.isAlive),
      goneForMs: (node) => this.dead.get(node) ?? 0,
      isReplaced: () => false,
      votersForMs: () => this.calmMs,
      unchangedForMs: () => this.calmMs,
    };
    return new Planner(this.topology, health, planDefaults).plan();
  }

  apply(...changes: readonly TopologyChange[]): void {
    for (const change of changes) {
      const next = changeTopology(this.topology, change);
      assert.ok(!isRefusal(next), `${change.kind} is refused: ${isRefusal(next) && next.refused}`);
      this.topology = { ...next, version: next.version + 1 };
      if (change.kind === 'add-replica' || change.kind === 'remove-replica')
        this.log.push(`${change.kind} ${change.shard} ${change.replica.node}`);
    }
  }

  /** Returns the changes of the in-sync sets that the primaries would propose: one for each shard at most. */
  syncChanges(): TopologyChange[] {
    return this.topology.shards.flatMap(({ id, epoch, syncVersion, primary, replicas }): TopologyChange[] => {
      const replica = replicas.find((one) => one.isInSync !== this.isAlive(one.node));
      if (replica === undefined || primary === undefined || !this.isAlive(primary.node)) return [];
      const change = { shard: id, epoch, replica: lifeOf(replica), reason: '' };
      return [
        replica.isInSync
          ? { kind: 'replica-out-of-sync', ...change }
          : { kind: 'replica-in-sync', syncVersion, ...change },
      ];
    });
  }

  /** Runs until nothing changes any more. Copying takes longer than planning, as it does in a real cluster. */
  settle(): this {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const planned = this.plan();
      const changes = planned.length > 0 ? planned : this.syncChanges();
      if (changes.length === 0) return this;
      this.apply(...changes);
    }
    assert.fail(`the planner does not come to an end: ${this.log.slice(-8).join(', ')}`);
  }

  kill(nodes: readonly NodeId[], goneForMs = 0): this {
    for (const node of nodes) this.dead.set(node, goneForMs);
    return this;
  }

  restart(id: NodeId): this {
    const former = this.topology.nodes.find(({ node }) => node === id) as TopologyNode;
    const node = { ...former, incarnation: newIncarnation(lifeNumber(former.incarnation) + 1, 0) };
    this.dead.delete(id);
    this.apply({ kind: 'node-returned', former: lifeOf(former), node, reason: '' });
    return this;
  }

  join(hosts: string): this {
    for (const node of this.#newNodes(hosts)) this.apply({ kind: 'node-joined', node, reason: '' });
    return this;
  }

  addShards(count: number): this {
    const primaries = choosePrimaries(this.topology, count, this.isAlive);
    assert.ok(!isRefusal(primaries), isRefusal(primaries) ? primaries.refused : '');
    const firstId = nextShardId(this.topology);
    this.apply({ kind: 'add-shards', firstId, primaries, copiesKeys: true, reason: '' });
    return this;
  }

  #newNodes(hosts: string): TopologyNode[] {
    return [...hosts].map((host) => {
      const port = (this.#counts.get(host) ?? 0) + 1;
      this.#counts.set(host, port);
      const node = `${host.toLowerCase()}${port}`;
      const incarnation = newIncarnation(1, 0);
      return { node, incarnation, host, port, busPort: 100 + port, zone: '', holdsData: host !== 'W' };
    });
  }
}

export function hostOf(node: NodeId): string {
  return node[0].toUpperCase();
}

function byId(a: TopologyNode, b: TopologyNode): number {
  return a.node < b.node ? -1 : 1;
}
