/**
 * The consensus protocol by which the nodes agree on the topology. It implements a replicated register, which is a
 * single value instead of a log. The value itself names the voters that must agree on it. Terms, votes and quorums work
 * as in Raft, and docs/internals/cluster.md draws the roles and lists the rules.
 *
 * This class contains all control flow, and its parts never call back into it. A node that is not a voter is a follower
 * that never asks for votes.
 *
 * Source: D. Ongaro, Consensus: Bridging Theory and Practice (2014), chapters 3, 4, 6 and 9.
 */

import { assert } from '../../base/index.js';
import { isAfterRecovery, type NodeId } from '../../topology/index.js';
import { noteEvent } from '../agent-events.js';
import { Acceptor } from './acceptor.js';
import { CommitTracker } from './commit-tracker.js';
import { RegisterContext, type RegisterParts, type Step } from './consensus-context.js';
import { Candidate, PreCandidate } from './election-candidate.js';
import { answerPreVote, answerVote } from './election-votes.js';
import { Leader, type LeaderParts, type VoterReport } from './leader.js';
import {
  type PositionedValue,
  type ProposalOutcome,
  type Propose,
  type RegisterMessage,
  termOf,
} from './messages.js';
import { type ContactTiming, registerTiming } from './options.js';
import { OwnProposals } from './own-proposals.js';
import { isLater, type Position } from './position.js';
import type { Electorate } from './quorum.js';

const RETRY_MS = 1_000;

interface Follower {
  readonly kind: 'follower';
  electionAtMs: number | undefined;
}

type Role<V, C, D, R> = Follower | PreCandidate<V, C, D, R> | Candidate<V, C, D, R> | Leader<V, C, D, R>;

export type RegisterRole = Role<never, never, never, never>['kind'];

export class EmbeddedRegister<V, C, D, R> {
  readonly #context: RegisterContext<V, C, D>;
  readonly #parts: LeaderParts<V, C, D, R>;
  readonly #acceptor: Acceptor<V, C, D, R>;
  readonly #commits: CommitTracker<V, C, D, R>;
  readonly #proposals: OwnProposals<V, C, D, R>;
  #role: Role<V, C, D, R> = { kind: 'follower', electionAtMs: undefined };
  #heardLeaderMs = Number.NEGATIVE_INFINITY;
  #rounds = 0;
  #retryAtMs = 0;

  constructor(parts: RegisterParts<V, C, D>) {
    this.#context = new RegisterContext(parts);
    this.#acceptor = new Acceptor(this.#context);
    this.#commits = new CommitTracker(this.#context);
    this.#proposals = new OwnProposals(this.#context);
    this.#parts = {
      context: this.#context,
      acceptor: this.#acceptor,
      commits: this.#commits,
      proposals: this.#proposals,
    };
  }

  get committed(): V | undefined {
    return this.#context.committed?.value;
  }

  /** The last accepted value, whether or not it is committed. It may not be on disk yet. */
  get accepted(): V | undefined {
    return this.#context.voterState.accepted?.value;
  }

  /** The value to which this voter is bound, which is the last accepted one that is on disk or committed. */
  get binding(): PositionedValue<V> | undefined {
    const { voterState, adopted } = this.#context;
    const { valueOnDisk } = voterState;
    return isLater(valueOnDisk?.position, adopted?.position) ? valueOnDisk : adopted;
  }

  /** A value that is newer than `binding` and is still being written to disk. */
  get accepting(): V | undefined {
    const { accepted } = this.#context.voterState;
    return isLater(accepted?.position, this.binding?.position) ? accepted?.value : undefined;
  }

  /** The term of the newest value that is known to be committed, or -1 if there is none. */
  get committedTerm(): number {
    return this.#context.position?.term ?? -1;
  }

  /** A published value that this node may not accept yet. */
  get pending(): V | undefined {
    return this.#context.voterState.pending?.value;
  }

  get term(): number {
    return this.#context.voterState.term;
  }

  get role(): RegisterRole {
    return this.#role.kind;
  }

  /** The latest report of each other voter in this term. It is empty unless this node is the leader. */
  get reports(): ReadonlyMap<NodeId, VoterReport<R>> {
    return this.#role.kind === 'leader' ? this.#role.reports : NO_REPORTS;
  }

  set contactTiming(timing: ContactTiming) {
    this.#context.contactTiming = timing;
  }

  tick(step: Step<V, C, D, R>): void {
    this.#proposals.tick(step);
    if (this.#context.voterState.isBroken && step.nowMs >= this.#retryAtMs)
      this.#context.voterState.retry(step.outbox);
    this.#commits.adopt(step.outbox);
    if (this.#context.voterState.pending !== undefined) this.#acceptor.tryAccept(step);
    const role = this.#role;
    if (role.kind === 'leader') {
      if (!role.tick(step)) this.#stepDown('it has lost contact with a majority of the voters', step);
    } else {
      if (role.kind === 'follower') role.electionAtMs ??= step.nowMs + this.#context.electionMs();
      const untilMs = role.kind === 'follower' ? role.electionAtMs! : role.untilMs;
      if (step.nowMs >= untilMs) this.#onTimeout(role, step);
      if (step.nowMs >= this.#heardLeaderMs + registerTiming.pollMs) this.#commits.poll(step);
    }
    this.#updateRole(step);
  }

  receive(from: NodeId, message: RegisterMessage<V, C, D, R>, step: Step<V, C, D, R>): void {
    if (message.kind === 'register/committed') {
      this.#commits.receive(from, message, step);
    } else {
      this.#enter(termOf(message), step);
      this.#dispatch(from, message, step);
      // This comes last, because the message may have carried the very value that it names as committed.
      this.#commits.noteCommitted(from, message.committed, step);
    }
    this.#updateRole(step);
  }

  /** Records that this position is committed, according to a message of another protocol. */
  noteCommitted(from: NodeId, position: Position, step: Step<V, C, D, R>): void {
    this.#commits.noteCommitted(from, position, step);
    this.#updateRole(step);
  }

  /** Acts at once on a change in the owner's report, instead of at the next tick or check. */
  reconsider(step: Step<V, C, D, R>): void {
    this.#acceptor.tryAccept(step);
    if (this.#role.kind === 'leader') this.#role.publishNext(step);
    else this.#acceptor.reportAgain(step);
  }

  /**
   * Starts an election without the usual wait, if the node that has exited was the leader. The voters take turns in
   * the order of `successors`, so that they do not split the vote. The first one skips the pre-vote, which the others
   * would refuse if their own notice is still on its way.
   */
  exited(node: NodeId, successors: readonly NodeId[], step: Step<V, C, D, R>): void {
    const { leader, self, voterState } = this.#context;
    const role = this.#role;
    if (leader?.node !== node || role.kind !== 'follower') return;
    this.#heardLeaderMs = Number.NEGATIVE_INFINITY;
    const turn = successors.indexOf(self);
    const hasVotedSince = this.term > leader.term && voterState.votedFor !== undefined;
    if (turn === -1 || hasVotedSince || !this.#canLead()) return;
    if (turn === 0) this.#becomeCandidate(this.term + 1, step);
    else role.electionAtMs = step.nowMs + turn * registerTiming.successionMs;
  }

  persisted(number: number, step: Step<V, C, D, R>): void {
    this.#context.voterState.persisted(number);
    if (this.#role.kind === 'leader') this.#role.persisted(step);
    this.#updateRole(step);
  }

  /**
   * Handles a failed disk write. Until a later write succeeds, this node neither votes nor accepts values, but it still
   * learns which values are committed. A leader hands its leadership over.
   */
  persistFailed(number: number, step: Step<V, C, D, R>): void {
    if (!this.#context.voterState.isBroken)
      step.outbox.note(
        `Disk write ${number} failed. This node will not vote or accept a topology until a write succeeds.`,
      );
    this.#context.voterState.failed(number);
    this.#retryAtMs = step.nowMs + RETRY_MS;
    if (this.#role.kind === 'leader') this.#role.retire(step.nowMs);
    else if (this.#role.kind !== 'follower') this.#becomeFollower(step);
    this.#updateRole(step);
  }

  /** Proposes changes of the value. Returns the id under which `takeOutcomes` reports the outcome. */
  propose(changes: readonly C[], step: Step<V, C, D, R>): number {
    const id = this.#proposals.nextId();
    if (this.#role.kind === 'leader') this.#role.propose(this.#context.self, id, changes, step);
    else this.#proposals.send(id, changes, step);
    this.#updateRole(step);
    return id;
  }

  takeOutcomes(): readonly ProposalOutcome[] {
    return this.#proposals.takeOutcomes();
  }

  /**
   * Creates a cluster with this value. It must be called on one of the value's voters, and returns false if this node
   * already belongs to a cluster. The value is accepted in term 0, and the first leader commits it like any other.
   * `VoterState` explains why that is safe.
   */
  begin(value: V, { nowMs, outbox }: Pick<Step<V, C, D, R>, 'nowMs' | 'outbox'>): boolean {
    const { voterState, kind, self } = this.#context;
    if (voterState.accepted !== undefined || !voterState.canPromise) return false;
    assert(kind.votersOf(value).flat().includes(self), 'a cluster is started on one of its voters');
    const position = { term: 0, version: kind.versionOf(value) };
    voterState.accept({ position, base: { version: 0, voterSets: [] }, value }, outbox);
    noteEvent(outbox, { kind: 'cluster-created' });
    this.#role = { kind: 'follower', electionAtMs: nowMs };
    return true;
  }

  /**
   * Replaces the value without the consent of its voters, which are lost. It must be called on one of the new value's
   * voters, and returns false if this node cannot write to its disk. The value is accepted in the term that equals its
   * version, which makes it later than all that the former voters can agree on. After `waitMs`, this node stands for
   * election, and then commits the value like any other.
   */
  recover(value: V, waitMs: number, step: Step<V, C, D, R>): boolean {
    const { voterState, kind } = this.#context;
    if (!voterState.canPromise) return false;
    const version = kind.versionOf(value);
    this.#enter(version, step);
    const base = { version: version - 1, voterSets: [] };
    voterState.accept({ position: { term: version, version }, base, value }, step.outbox);
    this.#role = { kind: 'follower', electionAtMs: step.nowMs + waitMs };
    return true;
  }

  /** Tells a node which position is committed, so that it fetches the value if it is behind. */
  announce(to: NodeId, { outbox }: Step<V, C, D, R>): void {
    const { position, leader } = this.#context;
    outbox.send(to, { kind: 'register/committed', committed: position, news: undefined, leader });
  }

  /** Hands the leadership over to another voter, because this node is about to stop. */
  resign(step: Step<V, C, D, R>): void {
    this.#resign('it was asked to resign', step);
  }

  /** Called when no leader has been in contact for too long, or an election has taken too long. */
  #onTimeout(
    role: Follower | PreCandidate<V, C, D, R> | Candidate<V, C, D, R>,
    step: Step<V, C, D, R>,
  ): void {
    if (!this.#canLead()) {
      this.#becomeFollower(step);
    } else {
      if (role.kind === 'follower')
        step.outbox.note('This node has no contact with a leader, so it is starting a pre-vote.');
      const preCandidate = new PreCandidate(this.#context, ++this.#rounds, step);
      this.#role = preCandidate;
      if (preCandidate.hasQuorum) this.#becomeCandidate(preCandidate.newestTerm + 1, step);
    }
  }

  /**
   * A node can lead if it takes part in the quorum of its accepted value or, once that value is committed, is one of
   * its voters. It must have accepted everything that it knows to be committed.
   */
  #canLead(): boolean {
    const { voterState, position } = this.#context;
    const { accepted, electorate } = voterState;
    if (!voterState.canPromise || accepted === undefined || electorate === undefined) return false;
    if (isLater(position, accepted.position)) return false;
    return this.isVoter(accepted, electorate);
  }

  protected isVoter({ position: { version }, value }: PositionedValue<V>, electorate: Electorate): boolean {
    const { self, position } = this.#context;
    return version === position?.version ? this.#context.isVoterOf(value) : electorate.has(self);
  }

  #becomeCandidate(term: number, step: Step<V, C, D, R>): void {
    if (this.hasMissedRecovery(term)) this.#becomeFollower(step);
    else this.#role = new Candidate(this.#context, term, step);
  }

  /**
   * A node can hear of the term of a recovery before it has the value. If the former voters elected it in that term, it
   * would publish the value from before the recovery as the latest one.
   */
  protected hasMissedRecovery(term: number): boolean {
    return isAfterRecovery(term, this.#context.voterState.accepted?.position.version ?? 0);
  }

  #becomeLeader(term: number, step: Step<V, C, D, R>): void {
    const { self } = this.#context;
    this.#context.leader = { node: self, term };
    this.#role = new Leader(this.#parts, term, step);
    this.#role.tick(step);
  }

  #becomeFollower({ nowMs }: Step<V, C, D, R>, timing?: ContactTiming): void {
    this.#role = { kind: 'follower', electionAtMs: nowMs + this.#context.electionMs(timing) };
  }

  #stepDown(why: string, step: Step<V, C, D, R>): void {
    const role = this.#role;
    this.#becomeFollower(step);
    if (role.kind !== 'leader') return;
    step.outbox.note(`This node is stepping down as leader because ${why}.`);
    role.end(step);
  }

  #resign(why: string, step: Step<V, C, D, R>): void {
    if (this.#role.kind !== 'leader') return;
    const { term, successor } = this.#role;
    this.#stepDown(why, step);
    if (successor === undefined) return;
    step.outbox.note(`Asking ${successor} to take over as leader.`);
    step.outbox.send(successor, { kind: 'register/stand', committed: this.#context.position, term });
    // This node must not compete with its successor.
    this.#role = { kind: 'follower', electionAtMs: step.nowMs + 2 * registerTiming.electionMaxMs };
  }

  #enter(term: number, step: Step<V, C, D, R>): void {
    if (this.#context.voterState.enterTerm(term)) this.#dropOldRole(step);
  }

  #dropOldRole(step: Step<V, C, D, R>): void {
    const role = this.#role;
    if (role.kind !== 'candidate' && role.kind !== 'leader') return;
    if (role.term < this.term) this.#stepDown(`term ${this.term} has begun`, step);
  }

  /**
   * Changes the role after a step, if there is a newer term, an election was won, or the leader cannot go on.
   */
  #updateRole(step: Step<V, C, D, R>): void {
    this.#dropOldRole(step);
    const role = this.#role;
    if (role.kind === 'candidate' && role.isElected) this.#becomeLeader(role.term, step);
    if (this.#role.kind === 'leader' && this.#role.mustStepDown)
      this.#resign('it is no longer a voter', step);
    if (this.#role.kind === 'leader' && this.#role.hasRetired(step.nowMs))
      this.#resign('its disk failed', step);
  }

  #dispatch(from: NodeId, message: RegisterMessage<V, C, D, R>, step: Step<V, C, D, R>): void {
    const role = this.#role;
    const isOfTerm = termOf(message) === this.term;
    switch (message.kind) {
      case 'register/pre-vote':
        answerPreVote(this.#context, from, message, this.hearsLeader(step.nowMs), step);
        return;
      case 'register/pre-vote-answer':
        if (role.kind !== 'pre-candidate') return;
        role.receivePreVote(from, message);
        if (role.hasQuorum && this.#canLead()) this.#becomeCandidate(role.newestTerm + 1, step);
        return;
      case 'register/vote':
        // A node that was about to become a candidate itself lets the candidate try first.
        if (
          answerVote(this.#context, from, message, step) &&
          role.kind !== 'candidate' &&
          role.kind !== 'leader'
        ) {
          this.#becomeFollower(step);
        }
        return;
      case 'register/vote-answer':
        if (role.kind === 'candidate' && isOfTerm && message.isGranted) role.receiveVote(from);
        return;
      case 'register/publish':
        if (this.#followLeader(from, message.position.term, step))
          this.#acceptor.receive(from, message, step);
        return;
      case 'register/check':
        if (this.#followLeader(from, message.term, step)) this.#acceptor.answerCheck(from, message, step);
        return;
      case 'register/check-answer':
        if (role.kind === 'leader' && isOfTerm) role.receiveCheckAnswer(from, message, step);
        return;
      case 'register/accepted':
        if (role.kind === 'leader') role.receiveAccepted(from, message.position, step);
        return;
      case 'register/needs-whole':
        if (role.kind === 'leader') role.sendWhole(from, message.position, step);
        return;
      case 'register/fetch':
        this.#commits.answerFetch(from, message.committed, step);
        return;
      case 'register/propose':
        this.#propose(from, message, step);
        return;
      case 'register/outcome':
        if (message.outcome.kind === 'not-leader') this.#context.noteLeader(message.outcome.leader);
        this.#proposals.receiveOutcome(from, message.id, message.outcome);
        return;
      case 'register/stand':
        if (isOfTerm && role.kind !== 'leader' && this.#canLead()) this.#becomeCandidate(this.term + 1, step);
        return;
      case 'register/outdated':
      case 'register/committed':
        // The term and position of these messages were handled above, and they carry nothing else.
        return;
    }
  }

  /** Returns whether a leader has recently been in contact. While that is so, this node grants no pre-vote. */
  protected hearsLeader(nowMs: number): boolean {
    return (
      this.#role.kind === 'leader' || nowMs < this.#heardLeaderMs + this.#context.contactTiming.electionMinMs
    );
  }

  /** Returns whether the sender leads the current term. A leader of an older term is notified of the newer one. */
  #followLeader(from: NodeId, term: number, step: Step<V, C, D, R>): boolean {
    if (this.isOutdated(term)) {
      step.outbox.send(from, {
        kind: 'register/outdated',
        committed: this.#context.position,
        term: this.term,
      });
      return false;
    }
    assert(this.#role.kind !== 'leader', 'a term has one leader');
    this.#context.noteLeader({ node: from, term });
    this.#heardLeaderMs = step.nowMs;
    this.#becomeFollower(step, this.#context.contactTiming);
    return true;
  }

  protected isOutdated(term: number): boolean {
    return term < this.term;
  }

  protected isForThisTerm(term: number): boolean {
    return term === this.term;
  }

  #propose(from: NodeId, message: Propose<C>, step: Step<V, C, D, R>): void {
    const role = this.#role;
    const { leader, self } = this.#context;
    if (role.kind === 'leader' && this.isForThisTerm(message.term)) {
      role.propose(message.proposer, message.id, message.changes, step);
    } else if (from === message.proposer && leader?.term === message.term && leader.node !== self) {
      step.outbox.send(leader.node, message);
    } else {
      this.#proposals.refuse(message, step);
    }
  }
}

const NO_REPORTS: ReadonlyMap<NodeId, never> = new Map<NodeId, never>();
