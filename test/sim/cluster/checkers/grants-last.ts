/**
 * A voter keeps its grants: it accepts no topology that deposes a primary before the grant has expired on the slowest
 * clock, also after restarts and changes of voters, unless the primary released its epoch. It grants nothing against a
 * topology that it is about to accept.
 */
import { deposals, isQuorum, type NodeId, type Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

interface Voter {
  accepted: Topology | undefined;
  /** False after a failed write. */
  isSure: boolean;
  /** The next topology is the one from its disk. */
  hasStarted: boolean;
  /** True if `accepted` did not reach its disk. */
  wasLost: boolean;
  /** By shard and epoch: the last grant. */
  readonly promisedMs: Map<string, number>;
}

type Promises = Extract<ClusterFact, { kind: 'promises' }>;

export class GrantsLast implements Checker<ClusterFact> {
  readonly name = 'grants-last';
  readonly #voters = new Map<string, Voter>();
  readonly #released = new Set<string>();
  /** By version: the nodes that have it on disk. */
  readonly #kept = new Map<number, Set<NodeId>>();

  onFact(fact: ClusterFact, { nowMs, node }: Moment): void {
    switch (fact.kind) {
      case 'kept':
        this.#kept.set(fact.version, (this.#kept.get(fact.version) ?? new Set()).add(node));
        break;
      case 'accepts':
        this.#accept(fact.topology, this.#voterOf(node), node, nowMs);
        break;
      case 'not-kept':
        this.#voterOf(node).isSure = false;
        break;
      case 'promises':
        this.#promise(fact, this.#voterOf(node), node, nowMs);
        break;
      case 'released':
        this.#released.add(`${fact.shard} ${fact.epoch}`);
        break;
    }
  }

  onStart({ node }: Moment): void {
    const voter = this.#voterOf(node);
    voter.isSure = false;
    voter.hasStarted = true;
  }

  #voterOf(node: string): Voter {
    let voter = this.#voters.get(node);
    if (voter === undefined) {
      voter = {
        accepted: undefined,
        isSure: false,
        hasStarted: false,
        wasLost: false,
        promisedMs: new Map(),
      };
      this.#voters.set(node, voter);
    }
    return voter;
  }

  #accept(topology: Topology, voter: Voter, node: string, nowMs: number): void {
    const before = voter.accepted;
    const { version, voters, previousVoters } = topology;
    // A committed topology deposes nobody any more. Until it is on disk the voter follows the last one.
    const wasOnDisk = voter.hasStarted;
    voter.hasStarted = false;
    // The newer topology did not reach its disk.
    const { wasLost } = voter;
    voter.wasLost = wasOnDisk && version < (before?.version ?? 0);
    if (voter.wasLost) return;
    const isCommitted = isQuorum(this.#kept.get(version) ?? new Set(), [voters, previousVoters]);
    voter.accepted = topology;
    voter.isSure = !isCommitted;
    if (before === undefined || isCommitted) return;
    const { leaseMs, driftPermille } = before.lease;
    const lastsMs = leaseMs / (1 - driftPermille / 1000);
    for (const { shard, epoch, life } of deposals(before, topology)) {
      // A lost topology may have given this shard slots. If the move was never committed, the shard loses nothing.
      if (wasLost && topology.shards.some((one) => one.id === shard && one.epoch === epoch)) continue;
      const name = `${shard} ${epoch}`;
      const agoMs = nowMs - (voter.promisedMs.get(name) ?? Number.NEGATIVE_INFINITY);
      if (agoMs >= lastsMs || this.#released.has(name)) continue;
      throw new Violation(
        `${node} accepts the deposal of ${life.node}, to which it granted shard ${shard} at epoch ${epoch} ${Math.round(agoMs)} ms ago`,
      );
    }
  }

  #promise({ shard, epoch, voterVersion }: Promises, voter: Voter, node: string, nowMs: number): void {
    voter.promisedMs.set(`${shard} ${epoch}`, nowMs);
    if (!voter.isSure || voter.accepted === undefined) return;
    if (voterVersion !== voter.accepted.voterVersion)
      throw new Violation(`${node} grants a lease under other voters than it has accepted`);
    const known = voter.accepted.shards.find(({ id }) => id === shard)?.epoch;
    if (known !== epoch)
      throw new Violation(`${node} grants epoch ${epoch} of shard ${shard}, but has accepted ${known}`);
  }
}
