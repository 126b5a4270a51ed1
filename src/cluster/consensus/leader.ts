/**
 * The leader of a term: publishes one value at a time, and commits it when a quorum accepted it. Each is derived from
 * a committed one; a new leader first publishes again what it accepted, if that may be committed. Only acceptances of
 * this term count, since a later leader may have replaced what was accepted in an older one.
 */

import { assert } from '../../base/index.js';
import type { NodeId } from '../../topology/index.js';
import type { Acceptor } from './acceptor.js';
import type { CommitTracker } from './commit-tracker.js';
import type { RegisterContext, Step } from './consensus-context.js';
import type { CheckAnswer, Content, PositionedValue } from './messages.js';
import { registerTiming } from './options.js';
import type { OwnProposals } from './own-proposals.js';
import { isLater, isSamePosition, type Position, positionText } from './position.js';
import { ProposalQueue, type Waiting } from './proposal-queue.js';
import type { Electorate } from './quorum.js';

export interface VoterReport<R> {
  readonly report: R;
  readonly atMs: number;
}

interface Publication<V, C, D> extends PositionedValue<V> {
  readonly electorate: Electorate;
  readonly proposals: readonly Waiting<C>[];
  /** Sent first; a voter without its base asks for the whole value. */
  readonly content: Content<V, D>;
  readonly acceptedBy: Set<NodeId>;
  /** By voter: when it was sent last. */
  readonly sentMs: Map<NodeId, number>;
}

export interface LeaderParts<V, C, D, R> {
  readonly context: RegisterContext<V, C, D>;
  readonly acceptor: Acceptor<V, C, D, R>;
  readonly commits: CommitTracker<V, C, D, R>;
  readonly proposals: OwnProposals<V, C, D, R>;
}

export class Leader<V, C, D, R> {
  readonly kind = 'leader';
  readonly term: number;
  readonly #parts: LeaderParts<V, C, D, R>;
  protected readonly context: RegisterContext<V, C, D>;
  readonly #queue: ProposalQueue<V, C, D, R>;
  /** By voter. */
  readonly #heardMs = new Map<NodeId, number>();
  readonly #reports = new Map<NodeId, VoterReport<R>>();
  /** By voter: the last check that it answered. */
  readonly #answered = new Map<NodeId, number>();
  readonly #sinceMs: number;
  #open: Publication<V, C, D> | undefined;
  #checkAtMs: number;
  #checks = 0;
  #mustStepDown = false;
  /** After `retire`, the time until which the open publication may still be committed. */
  #retiresAtMs: number | undefined;

  constructor(parts: LeaderParts<V, C, D, R>, term: number, step: Step<V, C, D, R>) {
    this.#parts = parts;
    this.context = parts.context;
    this.term = term;
    this.#sinceMs = step.nowMs;
    this.#checkAtMs = step.nowMs;
    this.#queue = new ProposalQueue(parts.context, parts.proposals);
    const { accepted } = this.context.voterState;
    assert(accepted !== undefined, 'a leader has accepted something');
    assert(
      !isLater(this.context.position, accepted.position),
      'a leader has accepted all that it knows to be committed',
    );
    step.outbox.note(`This node is now the leader in term ${term}.`);
    if (this.isCommitted(accepted)) {
      this.#mustStepDown = !this.context.isVoterOf(accepted.value);
      return;
    }
    step.outbox.note(
      `Publishing topology ${positionText(accepted.position)} again, because it may already be committed.`,
    );
    const { base, value } = accepted;
    this.#publish(base, value, { kind: 'whole', value }, [], step);
  }

  protected isCommitted({ position }: PositionedValue<V>): boolean {
    return position.version === this.context.position?.version;
  }

  get reports(): ReadonlyMap<NodeId, VoterReport<R>> {
    return this.#reports;
  }

  /** Whether a committed value takes this node's vote away. */
  get mustStepDown(): boolean {
    return this.#mustStepDown;
  }

  /**
   * Publishes nothing new, but lets the other voters commit the open publication. A shard may be waiting for it, and
   * the acceptances show which voters can take over.
   */
  retire(nowMs: number): void {
    this.#retiresAtMs ??= nowMs + registerTiming.checkMs;
  }

  hasRetired(nowMs: number): boolean {
    return this.#retiresAtMs !== undefined && (this.#open === undefined || nowMs >= this.#retiresAtMs);
  }

  /** False if no quorum was heard for too long. */
  tick(step: Step<V, C, D, R>): boolean {
    if (step.nowMs >= this.#checkAtMs) {
      if (!this.hearsQuorum(step.nowMs)) return false;
      this.#checkAtMs = step.nowMs + this.context.contactTiming.checkMs;
      this.#check(step);
    }
    this.publishNext(step);
    return true;
  }

  propose(from: NodeId, id: number, changes: readonly C[], step: Step<V, C, D, R>): void {
    const inOpen = this.#open?.proposals.some((one) => one.from === from && one.id === id) ?? false;
    if (!inOpen) this.#queue.add({ from, id, changes, sinceMs: step.nowMs }, step);
    this.publishNext(step);
    // The queue may wait for reports that voters can give now, as after a release of a lease.
    if (this.#open === undefined && !this.#queue.isEmpty) this.#check(step);
  }

  receiveCheckAnswer(
    from: NodeId,
    { number, accepted, held, report }: CheckAnswer<R>,
    step: Step<V, C, D, R>,
  ): void {
    this.#heardMs.set(from, step.nowMs);
    // A voter answers the same check again when its report has changed.
    if (number >= (this.#answered.get(from) ?? 0)) {
      this.#answered.set(from, number);
      this.#reports.set(from, { report, atMs: step.nowMs });
    }
    const open = this.#open;
    if (open === undefined) {
      this.publishNext(step);
      return;
    }
    if (this.isOf(open, accepted)) this.receiveAccepted(from, open.position, step);
    else if (!isSamePosition(held, open.position)) this.#sendAgain(open, from, step);
  }

  receiveAccepted(from: NodeId, position: Position, step: Step<V, C, D, R>): void {
    this.#heardMs.set(from, step.nowMs);
    const open = this.#open;
    if (open === undefined || !this.isOf(open, position)) return;
    open.acceptedBy.add(from);
    if (open.electorate.commits(open.acceptedBy)) this.#commit(open, step);
  }

  sendWhole(from: NodeId, position: Position, step: Step<V, C, D, R>): void {
    this.#heardMs.set(from, step.nowMs);
    const open = this.#open;
    if (open === undefined || !isSamePosition(open.position, position)) return;
    this.#send(open, from, { kind: 'whole', value: open.value }, step);
  }

  /** This node's own acceptance counts when it is on disk. */
  persisted(step: Step<V, C, D, R>): void {
    const { voterState, self } = this.context;
    if (this.#open !== undefined && this.isOf(this.#open, voterState.durable)) {
      this.receiveAccepted(self, this.#open.position, step);
    }
  }

  /** Answers all waiting proposals, since this node no longer leads. */
  end(step: Step<V, C, D, R>): void {
    const open = this.#open;
    this.#open = undefined;
    const why = 'the leader lost its leadership while this was being published';
    for (const one of open?.proposals ?? []) this.#queue.answer(one, { kind: 'unknown', why }, step);
    this.#queue.end(step);
  }

  /** The voter that was heard most recently; undefined if none was. */
  get successor(): NodeId | undefined {
    const { self, kind, voterState } = this.context;
    let best: NodeId | undefined;
    for (const voter of kind.votersOf(this.context.committed?.value ?? voterState.accepted!.value)[0]!) {
      const heardMs = this.#heardMs.get(voter);
      if (voter === self || heardMs === undefined) continue;
      // Others may refuse their vote to a node without the open publication.
      if (this.#open !== undefined && !this.#open.acceptedBy.has(voter)) continue;
      if (best === undefined || heardMs > this.#heardMs.get(best)!) best = voter;
    }
    return best;
  }

  get #electorate(): Electorate {
    return this.#open?.electorate ?? this.context.voterState.electorate!;
  }

  protected hearsQuorum(nowMs: number): boolean {
    const afterMs = nowMs - this.context.contactTiming.electionMaxMs;
    if (this.#sinceMs > afterMs) return true;
    const heard = new Set([this.context.self]);
    for (const [voter, heardMs] of this.#heardMs) if (heardMs > afterMs) heard.add(voter);
    return this.#electorate.isQuorum(heard);
  }

  #check({ outbox }: Step<V, C, D, R>): void {
    const { self, position } = this.context;
    const number = ++this.#checks;
    for (const voter of this.#electorate.members) {
      if (voter === self) continue;
      outbox.send(voter, { kind: 'register/check', committed: position, term: this.term, number });
    }
  }

  /** Whether a voter that accepted this position accepted the open publication. */
  protected isOf(open: Publication<V, C, D>, accepted: Position | undefined): boolean {
    return isSamePosition(open.position, accepted);
  }

  /** Publishes the waiting proposals that may be published now, unless a publication is open. */
  publishNext(step: Step<V, C, D, R>): void {
    if (this.#open !== undefined || this.#queue.isEmpty || this.#mustStepDown) return;
    if (this.#retiresAtMs !== undefined) return;
    const { kind } = this.context;
    const base = this.context.committed!;
    const { value, taken } = this.#queue.take(base.value, step);
    if (taken.length === 0) return;
    const version = base.position.version;
    assert(kind.versionOf(value) > version, 'changes raise the version');
    const diff = kind.diff(base.value, value);
    const content: Content<V, D> =
      diff === undefined ? { kind: 'whole', value } : { kind: 'patch', of: version, diff };
    this.#publish({ version, voterSets: kind.votersOf(base.value) }, value, content, taken, step);
  }

  #publish(
    base: PositionedValue<V>['base'],
    value: V,
    content: Content<V, D>,
    proposals: readonly Waiting<C>[],
    step: Step<V, C, D, R>,
  ): void {
    const { kind, self, voterState } = this.context;
    const position = { term: this.term, version: kind.versionOf(value) };
    const electorate = voterState.electorateOf({ value, base });
    const acceptedBy = new Set<NodeId>();
    const open = { position, base, value, electorate, proposals, content, acceptedBy, sentMs: new Map() };
    this.#open = open;
    for (const voter of electorate.members) if (voter !== self) this.#send(open, voter, content, step);
    // Otherwise it could not be elected again: it would be ahead of all voters and have no vote itself.
    assert(electorate.has(self), 'a leader votes on what it publishes');
    this.#parts.acceptor.offer({ position, base, value, leader: self }, step);
  }

  #send(
    open: Publication<V, C, D>,
    to: NodeId,
    content: Content<V, D>,
    { nowMs, outbox }: Step<V, C, D, R>,
  ): void {
    const { position, base, sentMs } = open;
    sentMs.set(to, nowMs);
    outbox.send(to, { kind: 'register/publish', committed: this.context.position, position, base, content });
  }

  /** Repeats the publication for a voter that seems to have missed it, unless the last one may still be under way. */
  #sendAgain(open: Publication<V, C, D>, to: NodeId, step: Step<V, C, D, R>): void {
    const sentMs = open.sentMs.get(to);
    if (sentMs === undefined || step.nowMs < sentMs + registerTiming.checkMs) return;
    this.#send(open, to, open.content, step);
  }

  #commit(open: Publication<V, C, D>, step: Step<V, C, D, R>): void {
    const { position, base, value, content, proposals, electorate } = open;
    const { kind, self, leader } = this.context;
    const before = this.context.committed?.value;
    this.#open = undefined;
    this.#parts.commits.learn({ position, base, value }, step);
    this.#mustStepDown = !this.context.isVoterOf(value);
    step.outbox.note(`Committed topology ${positionText(position)}.`);
    const all = [
      ...kind.nodesOf(value),
      ...electorate.members,
      ...(before === undefined ? [] : kind.nodesOf(before)),
    ];
    for (const node of new Set(all)) {
      if (node === self) continue;
      const news = open.acceptedBy.has(node) ? undefined : { base, content };
      step.outbox.send(node, { kind: 'register/committed', committed: position, news, leader });
    }
    for (const one of proposals) {
      this.#queue.decided(one, { kind: 'done', version: position.version }, step);
    }
    this.publishNext(step);
  }
}
