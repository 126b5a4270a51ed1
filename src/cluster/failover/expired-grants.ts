/**
 * Which primaries can be deposed: those for which a quorum of voters reports no grant. Otherwise voters would hold the
 * change back, and all others with it.
 *
 * A report counts for the time of a lease. A new epoch starts without grants; if a voter reports that and is then cut
 * off from the leader alone, its report must not count for as long as the cut lasts.
 */
import { isQuorum, type NodeId, type Topology } from '../../topology/index.js';

/** The shards and epochs whose primaries have no grant from a voter. */
export interface ExpiryReport {
  readonly lapsed: readonly { readonly shard: number; readonly epoch: number }[];
}

export interface TimedReport {
  readonly report: ExpiryReport;
  readonly atMs: number;
}

export class ExpiredGrants {
  readonly #voterSets: readonly (readonly NodeId[])[];
  /** By shard: the voters that reported it, and the epoch. */
  readonly #reports = new Map<number, [voter: NodeId, epoch: number][]>();

  /** `own`: the report of this node. */
  constructor(
    { voters, previousVoters, lease }: Topology,
    self: NodeId,
    own: ExpiryReport,
    others: ReadonlyMap<NodeId, TimedReport>,
    nowMs: number,
  ) {
    this.#voterSets = [voters, previousVoters];
    this.#add(self, own);
    for (const [voter, { report, atMs }] of others) {
      if (voter !== self && nowMs - atMs <= lease.leaseMs) this.#add(voter, report);
    }
  }

  has(shard: number, epoch: number): boolean {
    const reports = this.#reports.get(shard);
    if (reports === undefined) return false;
    return isQuorum(
      new Set(reports.flatMap(([voter, of]) => (of === epoch ? [voter] : []))),
      this.#voterSets,
    );
  }

  #add(voter: NodeId, { lapsed }: ExpiryReport): void {
    for (const { shard, epoch } of lapsed) {
      const reports = this.#reports.get(shard);
      if (reports === undefined) this.#reports.set(shard, [[voter, epoch]]);
      else reports.push([voter, epoch]);
    }
  }
}
