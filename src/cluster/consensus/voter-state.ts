/**
 * What this voter has committed itself to: its term and vote, and the newest value that it accepted. Memory may be
 * ahead of the disk, but answers are not. A published value that may not be accepted yet is `pending` until a newer
 * value or term.
 *
 * A node accepts values of one cluster only, for good. So two clusters that were started over the same nodes cannot
 * both have a majority of them.
 */
import { assert } from '../../base/index.js';
import type { NodeId } from '../../topology/index.js';
import type { Outbox } from '../step.js';
import type { Base, PositionedValue, RegisterDisk } from './messages.js';
import { isLater, type Position } from './position.js';
import { Electorate } from './quorum.js';
import type { ValueFacts } from './value-kind.js';

/** If the disk is slower than this, the node neither votes nor accepts for a moment. */
const MAX_WRITES = 16;

interface Write<V> {
  readonly number: number;
  readonly accepted: PositionedValue<V> | undefined;
}

export interface Pending<V> extends PositionedValue<V> {
  readonly leader: NodeId;
}

export class VoterState<V> {
  /** Who must agree on the accepted value. */
  electorate: Electorate | undefined;
  pending: Pending<V> | undefined;
  /** After a failed write nothing is voted for or accepted until a later write of the whole state succeeds. */
  #failedNumber: number | undefined;
  readonly #facts: ValueFacts<V>;
  #term: number;
  #votedFor: NodeId | undefined;
  #accepted: PositionedValue<V> | undefined;
  #number = 0;
  #durableNumber = 0;
  #durable: PositionedValue<V> | undefined;
  #writes: Write<V>[] = [];

  constructor(facts: ValueFacts<V>, saved: RegisterDisk<V> | undefined) {
    this.#facts = facts;
    this.#term = saved?.term ?? 0;
    this.#votedFor = saved?.votedFor;
    this.#accepted = saved?.accepted;
    this.#durable = this.#accepted;
    this.electorate = this.#accepted && this.electorateOf(this.#accepted);
  }

  get term(): number {
    return this.#term;
  }

  get votedFor(): NodeId | undefined {
    return this.#votedFor;
  }

  get accepted(): PositionedValue<V> | undefined {
    return this.#accepted;
  }

  get durable(): Position | undefined {
    return this.#durable?.position;
  }

  get canPromise(): boolean {
    return !this.isBroken && !this.isBusy;
  }

  protected get isBusy(): boolean {
    return this.#writes.length >= MAX_WRITES;
  }

  /** True if the term is newer. */
  enterTerm(term: number): boolean {
    if (term <= this.#term) return false;
    this.#term = term;
    this.#votedFor = undefined;
    this.pending = undefined;
    return true;
  }

  /** Whether the candidate has the vote of this node. The answer must wait for the disk. */
  vote(candidate: NodeId, outbox: Outbox<never, RegisterDisk<V>>): boolean {
    if (!this.canPromise) return false;
    if (this.#votedFor === candidate) return true;
    if (!this.hasVoteLeft) return false;
    this.#votedFor = candidate;
    this.#write(outbox);
    return true;
  }

  protected get hasVoteLeft(): boolean {
    return this.#votedFor === undefined;
  }

  isOfThisCluster(value: V): boolean {
    const accepted = this.#accepted;
    return accepted === undefined || this.#facts.idOf(accepted.value) === this.#facts.idOf(value);
  }

  accept(positioned: PositionedValue<V>, outbox: Outbox<never, RegisterDisk<V>>): void {
    const { position, base, value } = positioned;
    assert(isLater(position, this.#accepted?.position), 'a node accepts only what is later');
    assert(position.term <= this.#term, 'a node accepts nothing of a term it has not entered');
    assert(position.version === this.#facts.versionOf(value), 'a position has the version of its value');
    assert(this.isOfThisCluster(value), 'a node accepts values of one cluster');
    this.#accepted = { position, base, value };
    this.electorate = this.electorateOf(positioned);
    if (!isLater(this.pending?.position, position)) this.pending = undefined;
    this.#write(outbox);
  }

  /**
   * The accepted value is committed, so it no longer depends on earlier voters. That is written only if it changes who
   * must agree. False if the disk is busy.
   */
  dropFormerVoters(base: Base, outbox: Outbox<never, RegisterDisk<V>>): boolean {
    const accepted = this.#accepted!;
    const isSettled = accepted.base.voterSets.every((set) =>
      base.voterSets.some((own) => own === set || own.join() === set.join()),
    );
    if (isSettled) return true;
    if (!this.canPromise) return false;
    this.#accepted = { ...accepted, base };
    this.electorate = this.electorateOf(this.#accepted);
    this.#write(outbox);
    return true;
  }

  /** See quorum.ts. */
  electorateOf({ value, base }: Pick<PositionedValue<V>, 'value' | 'base'>): Electorate {
    return new Electorate([...this.#facts.votersOf(value), ...base.voterSets]);
  }

  /** Sends a message that must not leave before the state is on disk. */
  sendDurable<M>(to: NodeId, message: M, outbox: Outbox<M, RegisterDisk<V>>): void {
    if (this.isDurable(this.#number)) outbox.send(to, message);
    else outbox.sendAfterPersist(this.#number, to, message);
  }

  get valueOnDisk(): PositionedValue<V> | undefined {
    return this.#durable;
  }

  get number(): number {
    return this.#number;
  }

  isDurable(number: number): boolean {
    return this.#durableNumber >= number;
  }

  failed(number: number): void {
    this.#failedNumber = Math.max(number, this.#failedNumber ?? 0);
    this.#writes = this.#writes.filter((write) => write.number > number);
    this.pending = undefined;
  }

  get isBroken(): boolean {
    return this.#failedNumber !== undefined;
  }

  /** Writes the whole state again. */
  retry(outbox: Outbox<never, RegisterDisk<V>>): void {
    if (this.#writes.length === 0) this.#write(outbox);
  }

  persisted(number: number): void {
    if (this.#failedNumber !== undefined && number > this.#failedNumber) this.#failedNumber = undefined;
    this.#durableNumber = Math.max(this.#durableNumber, number);
    while (this.#writes.length > 0 && this.#writes[0]!.number <= number) {
      this.#durable = this.#writes.shift()!.accepted;
    }
  }

  #write(outbox: Outbox<never, RegisterDisk<V>>): void {
    this.#number++;
    this.#writes.push({ number: this.#number, accepted: this.#accepted });
    outbox.persist({ term: this.#term, votedFor: this.#votedFor, accepted: this.#accepted }, this.#number);
  }
}
