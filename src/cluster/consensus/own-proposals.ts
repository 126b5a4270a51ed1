/**
 * The proposals of this node that have no outcome yet. Each gets exactly one.
 *
 *   proposer ───────── X ─────────> leader     it is repeated through other voters, since this link may be down
 *      └───> another voter ───────────┘        for long
 *
 * A proposal is for the leader of one term, which applies it once. If its outcome is 'unknown' the proposer reads the
 * committed value and decides; a later answer is ignored.
 */

import type { NodeId } from '../../topology/index.js';
import type { RegisterContext, Step } from './consensus-context.js';
import type { Outcome, ProposalOutcome, Propose } from './messages.js';
import { registerTiming } from './options.js';

/** A node has a few at a time. */
const MAX_OPEN = 256;

interface Open<C> {
  readonly to: NodeId;
  readonly term: number;
  readonly changes: readonly C[];
  readonly untilMs: number;
  againAtMs: number;
}

export class OwnProposals<V, C, D, R> {
  readonly #context: RegisterContext<V, C, D>;
  readonly #open = new Map<number, Open<C>>();
  #outcomes: ProposalOutcome[] = [];
  #lastId: number;

  constructor(context: RegisterContext<V, C, D>) {
    this.#context = context;
    // Answers to an earlier incarnation of this node must not match.
    this.#lastId = context.random.uint32();
  }

  nextId(): number {
    return ++this.#lastId;
  }

  send(id: number, changes: readonly C[], step: Step<V, C, D, R>): void {
    const { nowMs } = step;
    const { leader, position, self } = this.#context;
    if (leader === undefined || leader.node === self) {
      this.#outcomes.push({ id, outcome: { kind: 'not-leader', leader: undefined } });
    } else if (this.#open.size >= MAX_OPEN) {
      const why = `${MAX_OPEN} proposals of this node are open: wait for their outcome`;
      this.#outcomes.push({ id, outcome: { kind: 'refused', version: position?.version ?? 0, why } });
    } else {
      const { node, term } = leader;
      const { answerMs, checkMs } = registerTiming;
      const open = { to: node, term, changes, untilMs: nowMs + answerMs, againAtMs: nowMs + checkMs };
      this.#open.set(id, open);
      this.#sendTo(id, open, [node], step);
    }
  }

  /** Refuses a proposal that was sent to this node as the leader, which it is not. */
  refuse({ proposer, term, id }: Propose<C>, { outbox }: Step<V, C, D, R>): void {
    const { voterState, leader, position, self } = this.#context;
    // This node may have led that term and decided it.
    const mayHaveLed = term < voterState.term || voterState.votedFor === self;
    const outcome: Outcome = mayHaveLed
      ? { kind: 'unknown', why: `${self} does not lead term ${term} any more` }
      : { kind: 'not-leader', leader };
    outbox.send(proposer, { kind: 'register/outcome', committed: position, id, outcome });
  }

  /** The outcome of a proposal at this node, which leads. */
  resolve(id: number, outcome: Outcome): void {
    this.#outcomes.push({ id, outcome });
  }

  receiveOutcome(from: NodeId, id: number, outcome: Outcome): void {
    if (this.#open.get(id)?.to !== from) return;
    this.#open.delete(id);
    this.#outcomes.push({ id, outcome });
  }

  tick(step: Step<V, C, D, R>): void {
    if (this.#open.size === 0) return;
    const { nowMs } = step;
    const { leader } = this.#context;
    for (const [id, open] of this.#open) {
      const isOver = (leader?.term ?? 0) > open.term;
      if (isOver || nowMs >= open.untilMs) {
        this.#open.delete(id);
        const why = isOver ? `term ${open.term} is over` : `${open.to} has not answered`;
        this.#outcomes.push({ id, outcome: { kind: 'unknown', why } });
      } else if (nowMs >= open.againAtMs) {
        open.againAtMs = nowMs + registerTiming.checkMs;
        this.#sendTo(id, open, new Set([open.to, ...this.relays]), step);
      }
    }
  }

  /** They forward proposals to the leader. */
  protected get relays(): readonly NodeId[] {
    return this.#context.voterState.electorate?.members ?? [];
  }

  #sendTo(id: number, { term, changes }: Open<C>, to: Iterable<NodeId>, { outbox }: Step<V, C, D, R>): void {
    const { self: proposer, position: committed } = this.#context;
    for (const node of to) {
      if (node === proposer) continue;
      outbox.send(node, { kind: 'register/propose', committed, proposer, term, id, changes });
    }
  }

  takeOutcomes(): readonly ProposalOutcome[] {
    if (this.#outcomes.length === 0) return NONE;
    const outcomes = this.#outcomes;
    this.#outcomes = [];
    return outcomes;
  }
}

const NONE: readonly ProposalOutcome[] = [];
