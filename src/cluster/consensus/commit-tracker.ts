/**
 * Learns committed values, which form one chain. The leader announces them, any message can name a newer one, and
 * nodes that hear no leader ask for it. A committed value is accepted without `mayAccept`, since a quorum has accepted
 * it. So a node without a vote finds the voters again after a restart.
 */

import { assert } from '../../base/index.js';
import type { NodeId } from '../../topology/index.js';
import type { RegisterContext, Step } from './consensus-context.js';
import type { CommitMessage, PositionedValue } from './messages.js';
import { registerTiming } from './options.js';
import { isLater, type Position } from './position.js';

/** Every second question goes to a contact, since all voters that this node knows may have been replaced. */
const QUESTIONS_PER_CONTACT = 2;

export class CommitTracker<V, C, D, R> {
  readonly #context: RegisterContext<V, C, D>;
  #fetchAtMs = Number.NEGATIVE_INFINITY;
  #pollAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: RegisterContext<V, C, D>) {
    this.#context = context;
  }

  /** Ignores old values and those of another cluster. */
  learn(positioned: PositionedValue<V>, { outbox }: Step<V, C, D, R>): void {
    const { committed, voterState } = this.#context;
    const { position, base, value } = positioned;
    if (position.version <= (committed?.position.version ?? -1)) return;
    if (!voterState.isOfThisCluster(value)) {
      outbox.note('Ignoring a committed topology that belongs to another cluster.');
      return;
    }
    assert(
      committed === undefined || base.version >= committed.position.version,
      'committed values form one chain',
    );
    this.#context.committed = this.withoutFormerVoters(positioned);
    voterState.enterTerm(position.term);
    this.adopt(outbox);
  }

  /** Committed values do not depend on earlier voters any more: see quorum.ts. */
  protected withoutFormerVoters(positioned: PositionedValue<V>): PositionedValue<V> {
    return {
      ...positioned,
      base: { ...positioned.base, voterSets: this.#context.kind.votersOf(positioned.value) },
    };
  }

  /** Accepts the committed value, or later if the disk is too slow. */
  adopt(outbox: Step<V, C, D, R>['outbox']): void {
    const { committed, voterState } = this.#context;
    if (committed === undefined || committed === this.#context.adopted) return;
    if (isLater(committed.position, voterState.accepted?.position)) {
      if (!voterState.canPromise) return;
      voterState.accept(committed, outbox);
    } else if (voterState.accepted?.position.version === committed.position.version) {
      if (!voterState.dropFormerVoters(committed.base, outbox)) return;
    }
    this.#context.adopted = committed;
  }

  /** The sender knows this position to be committed. */
  noteCommitted(from: NodeId, position: Position | undefined, step: Step<V, C, D, R>): void {
    if (position === undefined || position.version <= (this.#context.position?.version ?? -1)) return;
    const { accepted } = this.#context.voterState;
    // Once a version is committed, later terms publish the same value for it. So what was accepted in this term or a
    // later one is that value.
    if (accepted?.position.version === position.version && accepted.position.term >= position.term) {
      this.learn({ ...accepted, position }, step);
    } else {
      this.#fetch(from, step);
    }
  }

  receive(from: NodeId, { committed, news, leader }: CommitMessage<V, D>, step: Step<V, C, D, R>): void {
    this.#context.noteLeader(leader);
    const known = this.#context.committed;
    if (committed === undefined || committed.version <= (known?.position.version ?? -1)) return;
    if (news === undefined) {
      this.noteCommitted(from, committed, step);
    } else if (news.content.kind === 'whole') {
      this.learn({ position: committed, base: news.base, value: news.content.value }, step);
    } else {
      const { of, diff } = news.content;
      if (known === undefined || !this.#context.canPatch(of)) this.#fetch(from, step);
      else {
        const value = this.#context.kind.patch(known.value, diff);
        this.learn({ position: committed, base: news.base, value }, step);
      }
    }
  }

  /** Answers a fetch. */
  answerFetch(from: NodeId, has: Position | undefined, { outbox }: Step<V, C, D, R>): void {
    const { committed, position, leader } = this.#context;
    if (committed !== undefined && committed.position.version > (has?.version ?? -1)) {
      outbox.send(from, this.#context.commitMessage());
    } else {
      outbox.send(from, { kind: 'register/committed', committed: position, news: undefined, leader });
    }
  }

  poll(step: Step<V, C, D, R>): void {
    const { random, self, voterState } = this.#context;
    if (step.nowMs < this.#pollAtMs) return;
    this.#pollAtMs = step.nowMs + registerTiming.pollMs / 2 + random.below(registerTiming.pollMs);
    const voters = voterState.electorate?.members ?? [];
    const { contacts } = step.callbacks;
    const among =
      contacts.length > 0 && (voters.length === 0 || random.below(QUESTIONS_PER_CONTACT) === 0)
        ? contacts
        : voters;
    const one = among[random.below(Math.max(1, among.length))];
    if (one !== undefined && one !== self) this.#fetch(one, step);
  }

  /** At most one request per check interval, since the value is large. */
  #fetch(from: NodeId, { nowMs, outbox }: Step<V, C, D, R>): void {
    if (nowMs < this.#fetchAtMs) return;
    this.#fetchAtMs = nowMs + registerTiming.checkMs;
    outbox.send(from, { kind: 'register/fetch', committed: this.#context.position });
  }
}
