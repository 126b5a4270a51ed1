/**
 * Some time after faults have ended the cluster consists of living nodes: voters that are gone are replaced and nodes
 * that are gone removed, as far as there are others; the right number votes, in as many zones as possible; and no
 * shard lacks a replica while a node is free.
 */
import { type Topology, voterCount } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

/** An election, the longest wait of the planner, and several changes. */
const BOUND_MS = 13_000;
/** After an operator set the voters, until the planner adds some. */
const VOTERS_MS = 8_000;
/** For one change of the replicas. */
const REPLICAS_MS = 2_000;

export class NodesMaintained implements Checker<ClusterFact> {
  readonly name = 'nodes-maintained';
  readonly #forgets: boolean;
  /** The present id, by host. */
  readonly #ids = new Map<string, string>();
  #newest: Topology | undefined;
  #votersMs = 0;
  #changedMs = 0;
  #healMs = Number.POSITIVE_INFINITY;

  constructor(forgets: boolean) {
    this.#forgets = forgets;
  }

  onStart({ node }: Moment): void {
    this.#ids.set(hostOf(node), node);
  }

  onHeal(nowMs: number): void {
    this.#healMs = nowMs;
  }

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    if (fact.kind !== 'committed' || fact.topology.version <= (this.#newest?.version ?? 0)) return;
    if (fact.topology.voterVersion !== this.#newest?.voterVersion) this.#votersMs = nowMs;
    this.#newest = fact.topology;
    this.#changedMs = nowMs;
  }

  onEnd(nowMs: number): void {
    if (this.#newest === undefined || nowMs - this.#healMs < BOUND_MS) return;
    const { voters, nodes, shards, replicasPerShard } = this.#newest;
    const isGone = (id: string): boolean => this.#ids.get(hostOf(id)) !== id;
    const there = nodes.filter(({ node }) => !isGone(node));
    const goneVoter = voters.find(isGone);
    // One of five voters may stay if no node can replace it.
    if (goneVoter !== undefined && there.some(({ node }) => !voters.includes(node)))
      throw new Violation(`${goneVoter} never came back, but still votes`);
    const copies = shards.flatMap(({ primary, replicas }) =>
      [primary, ...replicas].map((copy) => copy?.node),
    );
    const goneNode = nodes.find(
      ({ node }) => isGone(node) && !copies.includes(node) && !voters.includes(node),
    );
    if (goneNode !== undefined && this.#forgets)
      throw new Violation(`${goneNode.node} never came back, but is still in the topology`);
    const free = there.find(({ node, holdsData }) => holdsData && !copies.includes(node));
    const poor = shards.find(
      ({ replicas }) => replicas.length < replicasPerShard || replicas.some(({ node }) => isGone(node)),
    );
    if (free !== undefined && poor !== undefined && nowMs - this.#changedMs >= REPLICAS_MS)
      throw new Violation(`shard ${poor.id} lacks a replica, although ${free.node} is free`);
    if (nowMs - this.#votersMs >= VOTERS_MS && voters.length < voterCount(there.length))
      throw new Violation(`${there.length} nodes are alive, but only ${voters.length} vote`);
    const votersIn = (zone: string): number =>
      there.filter((node) => node.zone === zone && voters.includes(node.node)).length;
    const zones = there.map(({ zone }) => votersIn(zone));
    if (nowMs - this.#votersMs >= VOTERS_MS && Math.max(...zones) - Math.min(...zones) >= 2)
      throw new Violation(`voters are ${voters.join(' ')}, although another zone has two fewer`);
  }
}

/** 'n2' for 'n2-2'. */
function hostOf(id: string): string {
  return id.split('-')[0];
}
