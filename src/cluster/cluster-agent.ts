/**
 * The agent of a node: it tracks the other nodes, agrees on the topology, and knows whether this node may write. It
 * composes the state machines of this layer except replication. They never call each other; this class passes on what
 * one of them needs from another:
 *
 *   holder clock ── jumped ──> write lease
 *   membership ── states of nodes ──> planner (on the leader) ── changes ──> register
 *   register ── may this be accepted? ──> lease grants
 *   register ── accepted, committed topology ──> lease grants, write lease, membership
 *   write lease ── needs a new epoch ──> register
 *   lease grants ── expired here ──> answers to the leader ──> planner
 *   exit notice ──> lease grants, membership, register
 */
import { addressText, HolderClock } from '../base/index.js';
import {
  deposals,
  graceMs,
  isAfterRecovery,
  isRefusal,
  type NodeId,
  type NodeLife,
  type Refusal,
  recoveredTopology,
  type Shard,
  shown,
  type Topology,
  type TopologyChange,
  type TopologyDiff,
  type TopologyNode,
} from '../topology/index.js';
import { noteProposal } from './agent-events.js';
import type { AgentMessage, AgentOptions, AgentOutbox, ClockReading } from './agent-options.js';
import { EmbeddedRegister, type RegisterRole } from './consensus/consensus.js';
import type { PositionedValue, ProposalOutcome } from './consensus/messages.js';
import { contactTiming } from './consensus/options.js';
import { type CallbackSources, StepCallbacks } from './consensus-callbacks.js';
import { DuplicateNodeDetector, describeDuplicate } from './duplicate-nodes.js';
import type { ExpiryReport } from './failover/expired-grants.js';
import { Planner, successorOf } from './failover/failover-planner.js';
import { LostVoters } from './failover/lost-voters.js';
import { NodeWatch } from './failover/node-watch.js';
import { type ClusterHealth, type PlanOptions, planDefaults } from './failover/planner-inputs.js';
import { ShardWatch } from './failover/shard-watch.js';
import { type PreparedExitNotice, prepareExitNotice } from './lease/exit-notice.js';
import { LeaseGrants } from './lease/lease-grants.js';
import type { ExitNotice } from './lease/messages.js';
import { WriteLease } from './lease/write-lease.js';
import { Membership } from './membership/membership.js';
import { isSwimMessage } from './membership/messages.js';
import type { Clocks } from './step.js';
import { topologyKind, voterVersionOfBase } from './topology-kind.js';

/** How often the leader plans. It also plans as soon as a voter reports another expired grant. */
const PLAN_MS = 100;
const AT_ONCE = Number.NEGATIVE_INFINITY;
const ASK_AGAIN_MS = 500;

export class ClusterAgent {
  readonly #self: TopologyNode;
  readonly #clock = new HolderClock();
  readonly #membership: Membership;
  readonly #register: EmbeddedRegister<Topology, TopologyChange, TopologyDiff, ExpiryReport>;
  readonly #grants: LeaseGrants;
  readonly #lease: WriteLease;
  readonly #duplicates: DuplicateNodeDetector;
  readonly #watch = new ShardWatch();
  readonly #nodeWatch = new NodeWatch();
  readonly #lostVoters: LostVoters;
  readonly #sources: CallbackSources;
  readonly #planOptions: PlanOptions;
  readonly #seeds: readonly string[];
  #committed: Topology | undefined;
  /** See `EmbeddedRegister.binding`. */
  #binding: PositionedValue<Topology> | undefined;
  #planAtMs = 0;
  #askAtMs = 0;
  /** This voter's report of expired grants as JSON, when it was last passed on. */
  #report = '';
  readonly #outcomes: ProposalOutcome[] = [];
  /** The agent's own open proposals, by id, and what they ask for. */
  readonly #own = new Map<number, string>();

  constructor(options: AgentOptions, reading: ClockReading) {
    const { self, saved, random, seeds } = options;
    this.#self = self;
    this.#planOptions = { ...planDefaults, ...options.plan };
    const clocks = this.#read(reading).clocks;
    this.#membership = new Membership({ self, random });
    this.#membership.seek(seeds);
    this.#seeds = seeds;
    this.#register = new EmbeddedRegister({
      self: self.node,
      kind: topologyKind,
      random,
      saved,
    });
    const accepted = saved?.accepted && {
      next: saved.accepted.value,
      baseVoterVersion: voterVersionOfBase(saved.accepted.value, saved.accepted.base),
    };
    this.#grants = new LeaseGrants({ deposals, ...(accepted && { accepted }) }, clocks);
    this.#lease = new WriteLease({ self });
    this.#duplicates = new DuplicateNodeDetector(self);
    this.#lostVoters = new LostVoters(clocks.monotonicMs);
    this.#sources = {
      self: self.node,
      grants: this.#grants,
      membership: this.#membership,
      reports: () => this.#register.reports,
      committed: () => this.#committed,
    };
  }

  // -- state

  /** The newest committed topology that this node knows. */
  get committed(): Topology | undefined {
    return this.#committed;
  }

  get committedTerm(): number {
    return this.#register.committedTerm;
  }

  /** The id of the cluster, which is sent with every message. It never changes once it is set. */
  get clusterId(): string | undefined {
    return this.#register.accepted?.clusterId;
  }

  /** The version of the newest accepted topology, or 0 if there is none. */
  get acceptedVersion(): number {
    return this.#register.accepted?.version ?? 0;
  }

  /** When the write lease ends on the holder's clock, or -Infinity if there is none. */
  get writableUntilMs(): number {
    return this.hasEnded ? Number.NEGATIVE_INFINITY : this.#lease.untilMs;
  }

  /**
   * True if another process runs as this node. This agent then does nothing, and must be stopped. See
   * duplicate-nodes.ts.
   */
  get hasEnded(): boolean {
    return this.#duplicates.other !== undefined;
  }

  /** Explains why the agent has ended. It is undefined until then. */
  get endReason(): string | undefined {
    const { other } = this.#duplicates;
    return other === undefined ? undefined : describeDuplicate(this.#self, other);
  }

  /**
   * The shard and epoch of the write lease. It is undefined if this node is not a primary or has released its epoch.
   */
  get writable(): { readonly shard: number; readonly epoch: number } | undefined {
    return this.hasEnded ? undefined : this.#lease.shard;
  }

  /** Returns `writableUntilMs` on the monotonic clock, for use by another thread. See holder-clock.ts. */
  writableDeadlineMs(reading: ClockReading, outbox: AgentOutbox): number {
    const { clocks, jumped } = this.#read(reading);
    if (jumped) this.#lease.drop('the clocks jumped', clocks, outbox);
    return this.#lease.untilMs - (clocks.holderMs - clocks.monotonicMs);
  }

  /** Whether a write may be executed or acknowledged now. */
  mayWrite(shard: number, epoch: number, reading: ClockReading, outbox: AgentOutbox): boolean {
    const { clocks, jumped } = this.#read(reading);
    if (jumped) this.#lease.drop('the clocks jumped', clocks, outbox);
    const of = this.#lease.shard;
    return !this.hasEnded && of?.shard === shard && of.epoch === epoch && this.#lease.mayWrite(clocks);
  }

  get role(): RegisterRole {
    return this.#register.role;
  }

  get term(): number {
    return this.#register.term;
  }

  get membership(): Membership {
    return this.#membership;
  }

  /** What the supervisor of this node should send if the node exits now. */
  get exitNotice(): PreparedExitNotice | undefined {
    return this.#committed && prepareExitNotice(this.#committed, this.#self);
  }

  /** The outcomes of proposals that were decided since the last call. */
  takeOutcomes(): readonly ProposalOutcome[] {
    return this.#outcomes.splice(0);
  }

  // -- events

  tick(reading: ClockReading, outbox: AgentOutbox): void {
    if (this.hasEnded) return;
    const step = this.#begin(reading, outbox);
    this.#membership.tick(step.clocks, outbox);
    this.#register.tick(step);
    this.#lease.tick(step.clocks, outbox);
    this.passOnReport(step);
    this.#end(step);
    this.#requestEpoch(step);
    this.#plan(step);
  }

  /** Handles a message, unless its sender belongs to another cluster. */
  receive(
    from: NodeLife,
    cluster: string | undefined,
    message: AgentMessage,
    reading: ClockReading,
    outbox: AgentOutbox,
  ): void {
    if (this.isOfOtherCluster(cluster) || !this.admits(from, message, outbox)) return;
    const step = this.#begin(reading, outbox);
    const { clocks } = step;
    this.#lostVoters.heard(from.node, this.#register.accepted, step.nowMs);
    if (isSwimMessage(message)) {
      const isStranger = cluster === undefined && this.clusterId !== undefined;
      this.#membership.receive(from, message, outbox, isStranger);
      if (this.announcesRecovery(message)) this.#register.announce(from.node, step);
    } else if (message.kind === 'lease/answer') {
      this.#lease.receive(from.node, message, clocks, outbox);
    } else if (message.kind === 'lease/heartbeat') {
      this.#grants.receive(from.node, message, clocks, outbox);
    } else if (message.kind === 'lease/release') {
      this.#grants.receive(from.node, message, clocks, outbox);
      this.passOnReport(step);
    } else if (message.kind === 'lease/exit') {
      this.#exited(message, step);
    } else {
      if (message.kind === 'register/check-answer') this.#noteReport(from, message.report);
      this.#register.receive(from.node, message, step);
    }
    this.#end(step);
    if (this.#planAtMs === AT_ONCE) this.#plan(step);
  }

  persisted(number: number, reading: ClockReading, outbox: AgentOutbox): void {
    if (this.hasEnded) return;
    const step = this.#begin(reading, outbox);
    this.#register.persisted(number, step);
    this.#end(step);
  }

  persistFailed(number: number, reading: ClockReading, outbox: AgentOutbox): void {
    const step = this.#begin(reading, outbox);
    this.#register.persistFailed(number, step);
    this.#end(step);
  }

  /**
   * Creates a cluster. Must run on a voter of its first topology. Returns false if this node already belongs to a
   * cluster.
   */
  begin(first: Topology, reading: ClockReading, outbox: AgentOutbox): boolean {
    const step = this.#begin(reading, outbox);
    const isBegun = this.#register.begin(first, step);
    this.#end(step);
    return isBegun;
  }

  /**
   * Starts the cluster over, empty, on this node and the other survivors, or returns why not. The remaining nodes must
   * have stopped. Only the operator can know that, because a majority that is merely cut off looks the same from here.
   */
  recover(survivors: readonly NodeId[], reading: ClockReading, outbox: AgentOutbox): Refusal | undefined {
    const lost = this.#register.accepted;
    if (lost === undefined) return { refused: 'this node belongs to no cluster' };
    const step = this.#begin(reading, outbox);
    const self = this.#self.node;
    const ids = [...new Set([self, ...survivors])];
    const refusal = this.#lostVoters.whyNotLost(ids, lost, this.term, step.nowMs);
    if (refusal !== undefined) return refusal;
    const nodes = ids.flatMap((id) => this.#membership.aliveAs(id) ?? []);
    const missing = ids.find((id) => !nodes.some(({ node }) => node === id));
    if (missing !== undefined)
      return {
        refused: `this node cannot reach ${shown(missing)}. Connect or stop that node, and try again`,
      };
    const next = recoveredTopology({ lost, nodes, self, term: this.term, wallMs: reading.wallMs });
    if (isRefusal(next)) return next;
    // A surviving primary may write until the grants of the lost voters have expired.
    if (!this.#register.recover(next, graceMs(lost.lease), step))
      return { refused: 'this node cannot write to its data directory' };
    // Otherwise, the planner could give shards and votes to lost nodes that have not been probed yet.
    for (const claim of [...this.#membership.claims()])
      if (!ids.includes(claim.node)) this.#membership.exited(claim, outbox);
    outbox.note(
      'An operator has asked this node to recover the cluster. All shards start over without their keys.',
    );
    this.#end(step);
    return undefined;
  }

  /**
   * Proposes changes, which are committed either all together or not at all. Returns the id under which `takeOutcomes`
   * reports the outcome.
   */
  propose(changes: readonly TopologyChange[], reading: ClockReading, outbox: AgentOutbox): number {
    const step = this.#begin(reading, outbox);
    const id = this.#register.propose(changes, step);
    this.#end(step);
    return id;
  }

  /** Voids all grants, because the clocks of the thread that writes under the write lease have jumped. */
  drop(why: string, reading: ClockReading, outbox: AgentOutbox): void {
    this.#lease.drop(why, this.#begin(reading, outbox).clocks, outbox);
  }

  /**
   * Reports whether the main thread hangs. While it does, this node lets its write lease expire, so that another node
   * can become the primary.
   */
  setHung(isHung: boolean): void {
    this.#lease.isHung = isHung;
    this.#membership.setHung(isHung);
  }

  /** Begins a planned hand-over: this node never writes at its current epoch again. */
  release(reading: ClockReading, outbox: AgentOutbox): void {
    const step = this.#begin(reading, outbox);
    this.#lease.release(step.clocks, outbox);
  }

  /** Hands over the leadership, and notifies the other nodes that this one is about to stop. */
  leave(reading: ClockReading, outbox: AgentOutbox): void {
    const step = this.#begin(reading, outbox);
    this.#register.resign(step);
    this.#membership.leave(outbox);
  }

  /**
   * Lost voters that return together can elect a leader among themselves, and then ask nobody for a newer topology. A
   * recovered node therefore answers each first contact and each ping with its version.
   */
  protected announcesRecovery({ kind }: AgentMessage): boolean {
    return (
      (kind === 'swim/exchange' || kind === 'swim/ping') && isAfterRecovery(this.#committed?.version ?? 0, 0)
    );
  }

  protected isOfOtherCluster(cluster: string | undefined): boolean {
    return cluster !== undefined && this.clusterId !== undefined && cluster !== this.clusterId;
  }

  /** Returns false if the message must be ignored because its sender or this node has a duplicate. */
  protected admits(from: NodeLife, message: AgentMessage, outbox: AgentOutbox): boolean {
    if (this.hasEnded) return false;
    // The sender of a notice is not a node.
    if (message.kind === 'lease/exit') return true;
    const isSwim = isSwimMessage(message);
    this.#duplicates.observe(isSwim ? [from, ...message.news] : [from], outbox);
    if (this.hasEnded) this.#membership.leave(outbox);
    return !this.hasEnded && (isSwim || this.#duplicates.isTrusted(from));
  }

  // -- between the state machines

  #begin(reading: ClockReading, outbox: AgentOutbox): Step {
    const { clocks, jumped } = this.#read(reading);
    if (jumped) this.#lease.drop('the clocks jumped', clocks, outbox);
    const callbacks = new StepCallbacks(this.#sources, clocks, outbox);
    return { clocks, nowMs: clocks.monotonicMs, callbacks, outbox };
  }

  /** Passes the changes of a step on to the other state machines. */
  #end(step: Step): void {
    const { clocks, outbox } = step;
    const { binding, committed, committedTerm } = this.#register;
    if (binding !== undefined && binding !== this.#binding) {
      if (this.#binding === undefined)
        this.#membership.setClusterNodes(binding.value.nodes.map(({ node }) => node));
      this.#binding = binding;
      this.#grants.accepted(binding.value, this.#register.accepting, clocks);
    }
    if (committed !== undefined && committed !== this.#committed) {
      this.#committed = committed;
      this.#register.contactTiming = contactTiming(committed.lease.leaseMs);
      this.#watch.learn(committed, clocks.monotonicMs);
      this.#grants.committed(committedTerm, committed, clocks);
      this.#lease.learn(committed, clocks, outbox);
      this.#membership.setClusterNodes(committed.nodes.map(({ node }) => node));
      this.#membership.seek([
        ...this.#seeds,
        ...committed.nodes.map(({ host, busPort }) => addressText(host, busPort)),
      ]);
    }
    const newer = this.#lease.newerTopology;
    if (newer !== undefined) {
      this.#register.noteCommitted(newer.from, { term: newer.term, version: newer.version }, step);
    }
    for (const outcome of this.#register.takeOutcomes()) {
      if (!this.#own.delete(outcome.id)) this.#outcomes.push(outcome);
    }
  }

  /** A failover or a hand-over may be waiting for this voter's report, so the register acts on a change at once. */
  protected passOnReport(step: Step): void {
    const { voters = [], previousVoters = [] } = this.#committed ?? {};
    if (!voters.includes(this.#self.node) && !previousVoters.includes(this.#self.node)) return;
    const report = JSON.stringify(step.callbacks.report);
    if (report === this.#report) return;
    this.#report = report;
    this.#planAtMs = AT_ONCE;
    this.#register.reconsider(step);
  }

  #noteReport({ node }: NodeLife, { lapsed }: ExpiryReport): void {
    const before = this.#register.reports.get(node)?.report.lapsed ?? [];
    if (lapsed.length > before.length) this.#planAtMs = AT_ONCE;
  }

  #exited(notice: ExitNotice, step: Step): void {
    const membership = this.#membership;
    this.#grants.exited(notice, step.clocks, step.outbox);
    if (membership.exited(notice, step.outbox)) {
      const { nodes = [], voters = [] } = this.#committed ?? {};
      const successors = nodes
        .map(({ node }) => node)
        .filter((node) => voters.includes(node) && !membership.isGone(node));
      this.#register.exited(notice.node, successors, step);
    }
    this.passOnReport(step);
  }

  /** Asks for a new epoch if this primary needs one. */
  #requestEpoch(step: Step): void {
    const { clocks } = step;
    const wish = this.#lease.wantsNewEpoch(clocks);
    if (wish === undefined || this.#lease.isHung || clocks.monotonicMs < this.#askAtMs) return;
    this.#askAtMs = clocks.monotonicMs + ASK_AGAIN_MS;
    const { shard, epoch } = wish;
    const { node, incarnation } = this.#self;
    const reason = `${node} has lost its write lease`;
    this.#proposeOnce({ kind: 'renew-epoch', shard, epoch, primary: { node, incarnation }, reason }, step);
  }

  /**
   * Proposes a change unless the same one is open. For the replicas of a shard, only one change may be open at all: the
   * planner does not see open changes, so it could remove two different replicas when the shard has one too many.
   */
  #proposeOnce(change: TopologyChange, step: Step): void {
    const { reason: _, ...what } = change;
    const isOfReplicas = change.kind === 'add-replica' || change.kind === 'remove-replica';
    const text = isOfReplicas ? `replicas of ${change.shard}` : JSON.stringify(what);
    for (const other of this.#own.values()) if (other === text) return;
    noteProposal(step.outbox, change, this.#self.node);
    this.#own.set(this.#register.propose([change], step), text);
  }

  /** Runs the planner if this node is the leader and a run is due. */
  #plan(step: Step): void {
    const { clocks, nowMs } = step;
    if (this.#register.role !== 'leader' || nowMs < this.#planAtMs) return;
    this.#planAtMs = nowMs + PLAN_MS;
    const topology = this.#committed;
    if (topology === undefined) return;
    const nodes = new Map(topology.nodes.map((node) => [node.node, node]));
    const health: ClusterHealth = {
      hasExpired: (shard) => this.#needsPrimary(shard, topology.lease.leaseMs, clocks),
      hasPrimary: (shard) => this.#grants.silentMs(shard, clocks) < topology.lease.leaseMs / 3,
      lostForMs: (shard) => this.#watch.lostForMs(shard, nowMs),
      // A shard must not depend on a node whose main thread hangs.
      stateOf: (life) => (this.#membership.isHung(life) ? 'suspect' : this.#membership.stateOf(life)),
      aliveAs: (node) => this.#membership.aliveAs(node),
      alive: () =>
        [...this.#membership.claims()].filter(({ state }) => state === 'alive').map(({ node }) => node),
      goneForMs: (node) => this.#nodeWatch.goneForMs(node, nowMs),
      isReplaced: (node) => this.#membership.isReplaced(nodes.get(node)),
      votersForMs: () => this.#nodeWatch.votersForMs(nowMs),
      unchangedForMs: () => this.#nodeWatch.unchangedForMs(nowMs),
    };
    this.#watch.update(
      topology,
      nowMs,
      ({ id, epoch }) => step.callbacks.hasExpired(topology, id, epoch),
      (shard) => successorOf(nodes, shard, health) !== undefined,
    );
    this.#nodeWatch.update(topology, nowMs, (node) => this.#membership.isGone(node));
    for (const change of new Planner(topology, health, this.#planOptions).plan())
      this.#proposeOnce(change, step);
  }

  /** Whether a quorum reports no grant to the shard's primary, and the primary is not about to act by itself. */
  #needsPrimary(shard: Shard, leaseMs: number, clocks: Clocks): boolean {
    const isDead = shard.primary !== undefined && this.#membership.stateOf(shard.primary) === 'dead';
    if (isDead) return this.#watch.hasExpired(shard, 0, clocks.monotonicMs);
    return (
      this.#watch.hasExpired(shard, leaseMs, clocks.monotonicMs) &&
      !this.awaitsProposal(this.#grants.releasedForMs(shard, clocks), leaseMs)
    );
  }

  /** A primary proposes a hand-over or a slot move right after its release. A failover must not overtake that. */
  protected awaitsProposal(releasedForMs: number, leaseMs: number): boolean {
    return releasedForMs < leaseMs / 3;
  }

  #read({ monotonicMs, wallMs }: ClockReading): { clocks: Clocks; jumped: boolean } {
    const { holderMs, jumped } = this.#clock.read(monotonicMs, wallMs);
    return { clocks: { monotonicMs, holderMs }, jumped };
  }
}

/** The context of one call, as the register expects it, with both clocks. */
interface Step {
  readonly clocks: Clocks;
  readonly nowMs: number;
  readonly callbacks: StepCallbacks;
  readonly outbox: AgentOutbox;
}
