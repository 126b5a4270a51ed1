/**
 * The voter's side of a publication: takes the value, asks whether it may accept it, and answers when it is on disk.
 * It may have to wait a second or two, until a lease grant expires; its answers to the leader's checks then say so,
 * and the value is not sent again.
 */
import type { NodeId } from '../../topology/index.js';
import type { RegisterContext, Step } from './consensus-context.js';
import type { Check, Publish, PublishAnswer } from './messages.js';
import { isLater, isSamePosition, type Position, positionText } from './position.js';
import type { RegisterCallbacks } from './value-kind.js';
import type { Pending } from './voter-state.js';

export class Acceptor<V, C, D, R> {
  readonly #context: RegisterContext<V, C, D>;
  #lastCheck: { readonly from: NodeId; readonly check: Check } | undefined;

  constructor(context: RegisterContext<V, C, D>) {
    this.#context = context;
  }

  receive(from: NodeId, message: Publish<V, D>, step: Step<V, C, D, R>): void {
    const { voterState } = this.#context;
    const { position, base } = message;
    if (!voterState.canPromise) return;
    if (isSamePosition(position, voterState.accepted?.position)) {
      voterState.sendDurable(from, this.#answer('register/accepted', position), step.outbox);
    } else if (
      isLater(position, voterState.accepted?.position) &&
      isLater(position, voterState.pending?.position)
    ) {
      const value = this.#valueOf(message);
      if (value === undefined) step.outbox.send(from, this.#answer('register/needs-whole', position));
      else if (voterState.isOfThisCluster(value)) this.offer({ position, base, value, leader: from }, step);
      else step.outbox.note(`Ignoring topology ${positionText(position)}, which belongs to another cluster.`);
    }
  }

  /** Accepts it at once if that is allowed, else keeps it for later. */
  offer(pending: Pending<V>, step: Step<V, C, D, R>): void {
    this.#context.voterState.pending = pending;
    if (!this.tryAccept(step))
      step.outbox.note(
        `Holding back topology ${positionText(pending.position)}, which this node may not accept yet.`,
      );
  }

  /** Whether the pending value is accepted now. */
  tryAccept({ callbacks, outbox }: Step<V, C, D, R>): boolean {
    const { voterState, self, committed } = this.#context;
    const { pending } = voterState;
    if (pending === undefined || !voterState.canPromise) return false;
    if (!this.mayAccept(pending, callbacks)) return false;
    voterState.pending = undefined;
    // A new leader may publish a committed value again.
    const isCommitted = pending.position.version === committed?.position.version;
    voterState.accept(isCommitted ? { ...pending, base: committed!.base } : pending, outbox);
    if (pending.leader !== self) {
      voterState.sendDurable(pending.leader, this.#answer('register/accepted', pending.position), outbox);
    }
    return true;
  }

  protected mayAccept({ value, base }: Pending<V>, callbacks: RegisterCallbacks<V, C, R>): boolean {
    return callbacks.gate(this.#context.voterState.accepted?.value, value, base);
  }

  /** Answers a check of the leader. */
  answerCheck(from: NodeId, check: Check, { callbacks, outbox }: Step<V, C, D, R>): void {
    const { voterState, position } = this.#context;
    const { term, number } = check;
    this.#lastCheck = { from, check };
    outbox.send(from, {
      kind: 'register/check-answer',
      committed: position,
      term,
      number,
      accepted: voterState.durable,
      held: voterState.pending?.position,
      report: callbacks.report,
    });
  }

  /** Answers the last check of this term again, so that the leader need not wait for its next one to get a new report. */
  reportAgain(step: Step<V, C, D, R>): void {
    const last = this.#lastCheck;
    if (last?.check.term === this.#context.voterState.term) this.answerCheck(last.from, last.check, step);
  }

  #valueOf({ content }: Publish<V, D>): V | undefined {
    if (content.kind === 'whole') return content.value;
    const { committed, kind } = this.#context;
    if (committed === undefined || !this.#context.canPatch(content.of)) return undefined;
    return kind.patch(committed.value, content.diff);
  }

  #answer(kind: PublishAnswer['kind'], position: Position): PublishAnswer {
    return { kind, committed: this.#context.position, position };
  }
}
