/**
 * Answers the questions that the consensus protocol asks its owner during one step. Each answer is computed only when
 * it is needed, because most of them take a pass over all shards or nodes.
 */
import type { NodeId, Topology, TopologyChange } from '../topology/index.js';
import type { VoterReport } from './consensus/leader.js';
import type { Base } from './consensus/messages.js';
import type { RegisterCallbacks, Verdict } from './consensus/value-kind.js';
import { ExpiredGrants, type ExpiryReport } from './failover/expired-grants.js';
import { mayPublish } from './failover/may-publish.js';
import type { LeaseGrants } from './lease/lease-grants.js';
import type { Membership } from './membership/membership.js';
import type { Clocks, Outbox } from './step.js';
import { voterVersionOfBase } from './topology-kind.js';

export interface CallbackSources {
  readonly self: NodeId;
  readonly grants: LeaseGrants;
  readonly membership: Membership;
  /** On the leader, returns the latest report of each other voter. */
  reports(): ReadonlyMap<NodeId, VoterReport<ExpiryReport>>;
  committed(): Topology | undefined;
}

export class StepCallbacks implements RegisterCallbacks<Topology, TopologyChange, ExpiryReport> {
  readonly #sources: CallbackSources;
  readonly #clocks: Clocks;
  readonly #outbox: Outbox<never>;
  #expired: { readonly of: Topology; readonly found: ExpiredGrants } | undefined;

  constructor(sources: CallbackSources, clocks: Clocks, outbox: Outbox<never>) {
    this.#sources = sources;
    this.#clocks = clocks;
    this.#outbox = outbox;
  }

  gate(current: Topology | undefined, next: Topology, base: Base): boolean {
    if (current === undefined) return true;
    const baseVoterVersion = voterVersionOfBase(next, base);
    return this.#sources.grants.beginAccept({ current, next, baseVoterVersion }, this.#clocks, this.#outbox);
  }

  mayPublish(change: TopologyChange): Verdict {
    const committed = this.#sources.committed();
    if (committed === undefined) return 'wait';
    return mayPublish(committed, change, {
      hasExpired: (shard, epoch) => this.hasExpired(committed, shard, epoch),
      isAlive: (node) => this.#sources.membership.aliveAs(node) !== undefined,
    });
  }

  get report(): ExpiryReport {
    const lapsed = this.#sources.grants.report(this.#clocks.monotonicMs);
    return { lapsed: lapsed.map(({ shard, epoch }) => ({ shard, epoch })) };
  }

  /** These are not only the voters, because all voters may have been replaced while this node was cut off. */
  get contacts(): readonly NodeId[] {
    const { self, membership } = this.#sources;
    return [...membership.claims()].flatMap(({ node, state }) =>
      state === 'alive' && node !== self ? [node] : [],
    );
  }

  /** Returns whether a quorum of voters reports that its write lease grants for this epoch's primary have expired. */
  hasExpired(committed: Topology, shard: number, epoch: number): boolean {
    const { self, reports } = this.#sources;
    if (this.#expired?.of !== committed) {
      const { monotonicMs } = this.#clocks;
      this.#expired = {
        of: committed,
        found: new ExpiredGrants(committed, self, this.report, reports(), monotonicMs),
      };
    }
    return this.#expired.found.has(shard, epoch);
  }
}
