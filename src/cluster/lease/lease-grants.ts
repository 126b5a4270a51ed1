/**
 * The grants of a voter: "I accept no topology that deposes this primary for the grace time G from now". A write lease
 * is a majority of them. The rules and their reasons are in docs/internals/cluster.md.
 *
 *   none ── heartbeat of the accepted primary ──> granted ── none for G ──> expired
 *                                                    └── release or exit notice ──> released, for good
 *
 * Time is the monotonic clock's: if it stands still, grants only last longer. Nothing is kept on disk.
 */
import { graceMs, type LeaseTerms, type NodeId, type Shard, type Topology } from '../../topology/index.js';
import type { Clocks, Outbox } from '../step.js';
import type { ExitNotice, LeaseAnswer, LeaseHeartbeat, LeaseRelease } from './messages.js';
import { type Deposal, epochOf, type FindDeposals, namesPrimary } from './shard-lookup.js';

export interface LeaseGrantsOptions {
  readonly deposals: FindDeposals;
  /** From the disk; left out at the first start. */
  readonly accepted?: Pick<Acceptance, 'next' | 'baseVoterVersion'>;
}

export interface Acceptance {
  /** What this voter accepted last. */
  readonly current: Topology;
  readonly next: Topology;
  /** The voterVersion of the committed topology from which `next` was derived. */
  readonly baseVoterVersion: number;
}

interface Grant extends Deposal {
  readonly grantedMs: number;
  readonly untilMs: number;
}

/** A deposal that has to wait: its primaries get no further grants. */
interface Withheld {
  readonly from: readonly Deposal[];
  /** The leader repeats its request. After G without one, the primaries get grants again. */
  readonly untilMs: number;
}

export class LeaseGrants {
  readonly #deposals: FindDeposals;
  #accepted: Topology | undefined;
  /** On its way to disk: from `beginAccept` to `accepted`. */
  #accepting: Topology | undefined;
  #withheld: Withheld | undefined;
  /** By shard. */
  readonly #granted = new Map<number, Grant>();
  /** By shard: the last epoch that its primary has released, and when this voter was first notified of that. */
  readonly #released = new Map<number, { readonly epoch: number; readonly atMs: number }>();
  protected readonly startedMs: number;
  protected votersKnownMs = Number.NEGATIVE_INFINITY;
  #voterVersion = 0;
  /** The terms with the longest grace time in any topology so far. */
  protected longestTerms: LeaseTerms = { leaseMs: 0, driftPermille: 0, slackMs: 0 };
  #committedTerm = 0;
  #committedVersion = 0;

  constructor({ deposals, accepted }: LeaseGrantsOptions, clocks: Clocks) {
    this.#deposals = deposals;
    this.startedMs = this.now(clocks);
    if (accepted === undefined) return;
    this.#accepted = accepted.next;
    this.#noteTerms(accepted.next.lease);
    // It was known before the start, so the wait after the start is enough.
    this.#voterVersion = accepted.baseVoterVersion;
  }

  receive(
    from: NodeId,
    message: LeaseHeartbeat | LeaseRelease,
    clocks: Clocks,
    outbox: Outbox<LeaseAnswer>,
  ): void {
    const { shard, epoch, incarnation } = message;
    const primary = { shard, epoch, life: { node: from, incarnation } };
    if (message.kind === 'lease/heartbeat') this.#answerHeartbeat(from, primary, message, clocks, outbox);
    else if (this.#release(primary, clocks))
      outbox.note(`${from} has released the write lease of shard ${shard} at epoch ${epoch}.`);
  }

  /** Ends the grant to a primary whose process has exited. */
  exited(notice: ExitNotice, clocks: Clocks, outbox: Outbox<never>): void {
    const primary = this.primaryNamedBy(notice, this.#accepted);
    if (primary === undefined || !this.#release(primary, clocks)) return;
    outbox.note(
      `The write lease of shard ${primary.shard} at epoch ${primary.epoch} has ended, because the supervisor of ${notice.node} has seen it exit.`,
    );
  }

  /** A notice can arrive after the node has restarted and become primary again, so the node alone does not count. */
  protected primaryNamedBy(
    { node, incarnation, primaryOf }: ExitNotice,
    accepted: Topology | undefined,
  ): Deposal | undefined {
    const primary = primaryOf && { ...primaryOf, life: { node, incarnation } };
    return primary && accepted && namesPrimary(accepted, primary) ? primary : undefined;
  }

  /**
   * Whether the register may persist `next` now. If so it calls `accepted` afterwards, else it asks again at the next
   * tick. False while another topology is being persisted.
   */
  beginAccept(
    { current, next, baseVoterVersion }: Acceptance,
    clocks: Clocks,
    outbox: Outbox<never>,
  ): boolean {
    const nowMs = this.now(clocks);
    this.#noteTerms(next.lease);
    this.#noteVoters(baseVoterVersion, nowMs);
    if (this.#accepting !== undefined) return this.#accepting === next;
    const deposed = this.#deposals(current, next);
    const obstacle = deposed.length > 0 ? this.obstacle(deposed, next, nowMs) : undefined;
    if (obstacle !== undefined) {
      if (this.#withheld === undefined)
        outbox.note(`Topology ${next.version} must wait because ${obstacle}.`);
      this.#withheld = { from: deposed, untilMs: nowMs + this.graceMs(this.longestTerms) };
      return false;
    }
    this.#withheld = undefined;
    this.#accepting = next;
    return true;
  }

  /** This topology was accepted: it is on disk or known to be committed. `accepting` is on its way to disk. */
  accepted(topology: Topology, accepting: Topology | undefined, clocks: Clocks): void {
    this.#accepted = topology;
    this.#accepting = accepting;
    this.#noteTerms(topology.lease);
    for (const [shard, { untilMs }] of this.#granted) {
      if (untilMs <= this.now(clocks)) this.#granted.delete(shard);
    }
  }

  committed(term: number, topology: Topology, clocks: Clocks): void {
    this.#noteTerms(topology.lease);
    this.#noteVoters(topology.voterVersion, this.now(clocks));
    if (topology.version <= this.#committedVersion) return;
    this.#committedTerm = term;
    this.#committedVersion = topology.version;
    for (const [shard, { epoch }] of this.#released) {
      if (epochOf(topology, shard) !== epoch) this.#released.delete(shard);
    }
  }

  /**
   * The primaries without a grant here. The leader publishes a deposal only when a majority of every voter set reported
   * it, since one that has to wait holds up all other changes.
   */
  report(nowMs: number): readonly Deposal[] {
    if (this.#accepted === undefined) return [];
    const knowsAllGrants = this.noDeposalUntilMs() <= nowMs;
    const lapsed: Deposal[] = [];
    for (const { id, epoch, primary } of this.#accepted.shards) {
      if (primary === undefined || this.#grantedUntilMs(id) > nowMs) continue;
      const deposal = { shard: id, epoch, life: { node: primary.node, incarnation: primary.incarnation } };
      if (knowsAllGrants || this.hasReleased(deposal)) lapsed.push(deposal);
    }
    return lapsed;
  }

  /** Time since the last grant here to the primary of this epoch. */
  silentMs({ id, epoch }: Shard, clocks: Clocks): number {
    const grant = this.#granted.get(id);
    return grant !== undefined && grant.epoch === epoch
      ? this.now(clocks) - grant.grantedMs
      : Number.POSITIVE_INFINITY;
  }

  /** Time since the primary of this epoch released its write lease, or Infinity if it has not. */
  releasedForMs({ id, epoch }: Shard, clocks: Clocks): number {
    const released = this.#released.get(id);
    return released?.epoch === epoch ? this.now(clocks) - released.atMs : Number.POSITIVE_INFINITY;
  }

  #answerHeartbeat(
    from: NodeId,
    primary: Deposal,
    heartbeat: LeaseHeartbeat,
    clocks: Clocks,
    outbox: Outbox<LeaseAnswer>,
  ): void {
    const isGranted = heartbeat.asksPromise && this.#mayGrant(primary, heartbeat, this.now(clocks));
    if (isGranted) this.#grant(primary, heartbeat.leaseMs, this.now(clocks));
    outbox.send(from, {
      kind: 'lease/answer',
      shard: primary.shard,
      epoch: primary.epoch,
      incarnation: primary.life.incarnation,
      voterVersion: heartbeat.voterVersion,
      leaseMs: heartbeat.leaseMs,
      sentAtMs: heartbeat.sentAtMs,
      isGranted,
      committedTerm: this.#committedTerm,
      committedVersion: this.#committedVersion,
      voterClockMs: clocks.monotonicMs,
    });
  }

  #mayGrant(primary: Deposal, { voterVersion, leaseMs }: LeaseHeartbeat, nowMs: number): boolean {
    // A primary could otherwise keep its shard for as long as it likes.
    if (this.#accepted === undefined || leaseMs > this.#accepted.lease.leaseMs) return false;
    return !(
      this.#isLeftOut(this.#accepted, primary, voterVersion) ||
      this.isLeftOutSoon(primary, voterVersion) ||
      this.#isWithheld(primary, nowMs) ||
      this.hasReleased(primary)
    );
  }

  /** Whether the topology has another primary, or other voters than the primary knows. */
  #isLeftOut(topology: Topology, primary: Deposal, voterVersion: number): boolean {
    return !namesPrimary(topology, primary) || !this.hasSameVoters(topology, voterVersion);
  }

  protected isLeftOutSoon(primary: Deposal, voterVersion: number): boolean {
    return this.#accepting !== undefined && this.#isLeftOut(this.#accepting, primary, voterVersion);
  }

  /** Whether the primary knows the voters of this topology. */
  protected hasSameVoters(topology: Topology, voterVersion: number): boolean {
    return topology.voterVersion === voterVersion;
  }

  protected hasReleased({ shard, epoch }: Deposal): boolean {
    return epoch <= (this.#released.get(shard)?.epoch ?? 0);
  }

  #isWithheld({ shard, epoch }: Deposal, nowMs: number): boolean {
    if (this.#withheld === undefined || this.#withheld.untilMs <= nowMs) return false;
    return this.#withheld.from.some((deposed) => deposed.shard === shard && deposed.epoch >= epoch);
  }

  #grant(primary: Deposal, leaseMs: number, nowMs: number): void {
    const { driftPermille, slackMs } = this.longestTerms;
    const untilMs = nowMs + this.graceMs({ leaseMs, driftPermille, slackMs });
    // Heartbeats of a longer and a shorter lease can arrive in any order.
    this.#granted.set(primary.shard, {
      ...primary,
      grantedMs: nowMs,
      untilMs: Math.max(untilMs, this.#grantedUntilMs(primary.shard)),
    });
  }

  /** Returns whether this is the first release of the accepted primary's epoch. */
  #release(primary: Deposal, clocks: Clocks): boolean {
    const grant = this.#granted.get(primary.shard);
    const isGranted = grant?.epoch === primary.epoch && grant.life.incarnation === primary.life.incarnation;
    if (isGranted) this.#granted.delete(primary.shard);
    if (this.#accepted === undefined || !namesPrimary(this.#accepted, primary)) return false;
    if (this.#released.get(primary.shard)?.epoch === primary.epoch) return false;
    this.#released.set(primary.shard, { epoch: primary.epoch, atMs: this.now(clocks) });
    return true;
  }

  /** Why these primaries cannot be deposed yet. */
  protected obstacle(deposed: readonly Deposal[], next: Topology, nowMs: number): string | undefined {
    const waitMs = this.noDeposalUntilMs() - nowMs;
    if (waitMs > 0 && !deposed.every((primary) => this.#followsRelease(primary, next)))
      return `this voter may not agree to replace a primary for another ${Math.ceil(waitMs)} ms`;
    const alive = deposed.find(({ shard }) => this.#grantedUntilMs(shard) > nowMs);
    return (
      alive &&
      `the write lease granted to ${alive.life.node} for shard ${alive.shard} at epoch ${alive.epoch} has not expired`
    );
  }

  /**
   * Returns true if `next` begins the epoch after one that its primary has released. That primary relies on no grant, so
   * it does not matter which grants this voter has forgotten. A later epoch may also depose a primary in between.
   */
  #followsRelease(primary: Deposal, next: Topology): boolean {
    return this.hasReleased(primary) && epochOf(next, primary.shard) === primary.epoch + 1;
  }

  #grantedUntilMs(shard: number): number {
    return this.#granted.get(shard)?.untilMs ?? Number.NEGATIVE_INFINITY;
  }

  protected noDeposalUntilMs(): number {
    return Math.max(this.startedMs, this.votersKnownMs) + this.graceMs(this.longestTerms);
  }

  #noteVoters(voterVersion: number, nowMs: number): void {
    if (voterVersion <= this.#voterVersion) return;
    this.#voterVersion = voterVersion;
    this.votersKnownMs = nowMs;
  }

  #noteTerms(terms: LeaseTerms): void {
    if (this.graceMs(terms) > this.graceMs(this.longestTerms)) this.longestTerms = terms;
  }

  protected graceMs(terms: LeaseTerms): number {
    return graceMs(terms);
  }

  protected now(clocks: Clocks): number {
    return clocks.monotonicMs;
  }
}
