/**
 * The candidate's side of a leader election, which has two steps. In the pre-vote, a node asks whether it would be
 * elected. It enters a new term and asks for real votes only if a quorum says yes. This keeps a node that was cut off
 * for a long time from disturbing the leader when it returns.
 */
import { assert } from '../../base/index.js';
import type { NodeId } from '../../topology/index.js';
import type { RegisterContext, Step } from './consensus-context.js';
import type { PreVoteAnswer } from './messages.js';

export class PreCandidate<V, C, D, R> {
  readonly kind = 'pre-candidate';
  readonly untilMs: number;
  readonly #context: RegisterContext<V, C, D>;
  readonly #round: number;
  readonly #votes = new Set<NodeId>();
  #newestTerm: number;

  constructor(context: RegisterContext<V, C, D>, round: number, { nowMs, outbox }: Step<V, C, D, R>) {
    this.#context = context;
    this.#round = round;
    this.untilMs = nowMs + context.electionMs();
    const { voterState, self } = context;
    this.#newestTerm = voterState.term;
    this.#votes.add(self);
    const accepted = voterState.accepted?.position;
    for (const voter of voterState.electorate!.members) {
      if (voter === self) continue;
      outbox.send(voter, { kind: 'register/pre-vote', committed: context.position, round, accepted });
    }
  }

  /** The newest term that is known. The candidate's term must be higher. */
  get newestTerm(): number {
    return Math.max(this.#newestTerm, this.#context.voterState.term);
  }

  get hasQuorum(): boolean {
    return this.#context.voterState.electorate!.elects(this.#votes);
  }

  receivePreVote(from: NodeId, { round, term, isGranted }: PreVoteAnswer): void {
    if (round !== this.#round) return;
    this.#newestTerm = Math.max(this.#newestTerm, term);
    if (isGranted) this.#votes.add(from);
  }
}

export class Candidate<V, C, D, R> {
  readonly kind = 'candidate';
  readonly term: number;
  readonly untilMs: number;
  readonly #context: RegisterContext<V, C, D>;
  readonly #write: number;
  readonly #votes = new Set<NodeId>();

  /** Enters the term and votes for this node. The other voters are asked once that vote is on disk. */
  constructor(context: RegisterContext<V, C, D>, term: number, { nowMs, outbox }: Step<V, C, D, R>) {
    const { voterState, self } = context;
    this.#context = context;
    this.term = term;
    this.untilMs = nowMs + context.electionMs();
    assert(voterState.enterTerm(term), 'a candidate starts a new term');
    const accepted = voterState.accepted?.position;
    assert(voterState.vote(self, outbox), 'a candidate has its own vote');
    this.#write = voterState.number;
    for (const voter of voterState.electorate!.members) {
      if (voter === self) continue;
      voterState.sendDurable(
        voter,
        { kind: 'register/vote', committed: context.position, term, accepted },
        outbox,
      );
    }
    outbox.note(`This node is a candidate for leader in term ${term}.`);
  }

  get isElected(): boolean {
    const { voterState, self } = this.#context;
    if (voterState.isDurable(this.#write)) this.#votes.add(self);
    return voterState.electorate!.elects(this.#votes);
  }

  receiveVote(from: NodeId): void {
    this.#votes.add(from);
  }
}
