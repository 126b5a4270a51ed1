/**
 * The proposals that wait at the leader, and the outcomes of earlier ones, so that a repeated proposal is applied once.
 */

import { BoundedMap } from '../../base/index.js';
import type { NodeId } from '../../topology/index.js';
import type { RegisterContext, Step } from './consensus-context.js';
import type { Outcome } from './messages.js';
import { registerTiming } from './options.js';
import type { OwnProposals } from './own-proposals.js';
import type { Verdict } from './value-kind.js';

/** Each of 1,000 nodes may have one. More are refused. */
const MAX_WAITING = 1024;
/** Outcomes kept for repeated proposals. */
const MAX_DECIDED = 4096;

export interface Waiting<C> {
  readonly from: NodeId;
  readonly id: number;
  readonly changes: readonly C[];
  readonly sinceMs: number;
}

interface Taken<V, C> {
  readonly value: V;
  readonly taken: readonly Waiting<C>[];
}

export class ProposalQueue<V, C, D, R> {
  readonly #context: RegisterContext<V, C, D>;
  readonly #proposals: OwnProposals<V, C, D, R>;
  readonly #decided = new BoundedMap<string, Outcome>(MAX_DECIDED);
  #waiting: Waiting<C>[] = [];

  constructor(context: RegisterContext<V, C, D>, proposals: OwnProposals<V, C, D, R>) {
    this.#context = context;
    this.#proposals = proposals;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(one: Waiting<C>, step: Step<V, C, D, R>): void {
    const outcome = this.outcomeOf(one);
    if (outcome !== undefined) {
      this.answer(one, outcome, step);
    } else if (this.#waiting.some(({ from, id }) => from === one.from && id === one.id)) {
      return;
    } else if (this.#waiting.length >= MAX_WAITING) {
      this.#refuse(one, `${MAX_WAITING} proposals wait at the leader: propose again later`, step);
    } else {
      this.#waiting.push(one);
    }
  }

  protected outcomeOf(one: Waiting<C>): Outcome | undefined {
    return this.#decided.get(keyOf(one));
  }

  /** Applies the proposals that may be published now; others stay in the queue. */
  take(base: V, step: Step<V, C, D, R>): Taken<V, C> {
    const { kind } = this.#context;
    let value = base;
    const taken: Waiting<C>[] = [];
    const stay: Waiting<C>[] = [];
    for (const one of this.#waiting) {
      const verdict = this.verdict(one, step);
      if (verdict === 'wait') {
        if (step.nowMs < one.sinceMs + registerTiming.waitMs) stay.push(one);
        else this.#refuse(one, `it could not be published for ${registerTiming.waitMs} ms`, step);
        continue;
      }
      const applied = verdict === 'publish' ? kind.apply(value, one.changes) : undefined;
      const why = verdict === 'publish' ? applied?.refused : verdict.refuse;
      if (applied === undefined || why !== undefined) {
        this.#refuse(one, why ?? 'it does not fit', step);
      } else {
        value = applied.value;
        taken.push(one);
      }
    }
    this.#waiting = stay;
    if (taken.length > 0) kind.check(value);
    return { value, taken };
  }

  decided(one: Waiting<C>, outcome: Outcome, step: Step<V, C, D, R>): void {
    this.#decided.set(keyOf(one), outcome);
    this.answer(one, outcome, step);
  }

  answer({ from, id }: Waiting<C>, outcome: Outcome, { outbox }: Step<V, C, D, R>): void {
    if (from === this.#context.self) this.#proposals.resolve(id, outcome);
    else outbox.send(from, { kind: 'register/outcome', committed: this.#context.position, id, outcome });
  }

  /** This node does not lead any more. */
  end(step: Step<V, C, D, R>): void {
    for (const one of this.#waiting) this.answer(one, { kind: 'not-leader', leader: undefined }, step);
    this.#waiting = [];
  }

  protected verdict(one: Waiting<C>, { callbacks }: Step<V, C, D, R>): Verdict {
    let waits = false;
    for (const change of one.changes) {
      const verdict = callbacks.mayPublish(change);
      if (typeof verdict === 'object') return verdict;
      if (verdict === 'wait') waits = true;
    }
    return waits ? 'wait' : 'publish';
  }

  /** The refusal may be based on a value that is never committed. It is final all the same. */
  #refuse(one: Waiting<C>, why: string, step: Step<V, C, D, R>): void {
    step.outbox.note(`Refused a change that ${one.from} proposed: ${why}.`);
    this.decided(one, { kind: 'refused', version: this.#context.position?.version ?? 0, why }, step);
  }
}

function keyOf({ from, id }: { readonly from: NodeId; readonly id: number }): string {
  return `${from} ${id}`;
}
