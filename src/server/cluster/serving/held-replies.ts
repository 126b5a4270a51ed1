/**
 * Holds back replies to writes until replicas and near caches have the change. acknowledgements.ts decides which of them
 * a reply waits for.
 *
 *   output of a session   [ +OK | :1 | $5 hello | push | +OK ]
 *                           ^     ^                      ^
 *                   marks   └ SET └ DEL, offset 7        └ SET      a mark: start, end, and what the reply waits for
 *
 * Output before the first mark that waits is sent. All output behind it waits too, pushes included. Before a marked
 * reply leaves, the lease is checked: a node that held it before the write and still holds it was the only writer. If
 * it is lost, each marked reply becomes -UNCERTAIN: the write was executed, but may not last.
 *
 * Held output counts as unsent output, so the same limits apply. Cost of a write: four numbers.
 *
 * Clients that asked for it get such replies at once instead, and their acknowledgement as a push: pushed-acks.ts.
 */
import { assert } from '../../../base/index.js';
import type { ReadLeases } from '../../../cluster/index.js';
import type { ReplyWriter } from '../../../resp/index.js';
import type { Clock } from '../../config/options.js';
import type { ReplyMarks, Session } from '../../connection/session.js';
import type { ClusterMember } from '../cluster-member.js';
import { PushedAcks, type PushedAcksNode } from './pushed-acks.js';

const UNCERTAIN =
  'UNCERTAIN the write was done here, but this node lost its lease before its replicas confirmed it: it may or may not last';
const MINUS = 0x2d;
/** An offset that every replica has: the reply waits for no replica. */
export const NO_REPLICA = -1;
/** The reply waits for no near cache. */
export const NO_HOLDER = 0;
/** Layout of a mark. */
const FROM = 0;
const TO = 1;
const OFFSET = 2;
const HOLDERS = 3;
const FIELDS = 4;
/** Initial capacity, and the largest that is kept after use. */
const FIRST_MARKS = 16;
const KEPT_MARKS = 512;

export interface HeldRepliesNode extends PushedAcksNode {
  readonly clock: Clock;
  readonly readLeases: Pick<ReadLeases, 'isSettled'>;
}

export class HeldReplies {
  readonly member: Pick<ClusterMember, 'holdsLease' | 'confirmed'>;
  readonly #node: HeldRepliesNode;
  readonly #acks: PushedAcks;
  /** Marks that outlived their turn of the event loop. */
  readonly #lingering = new Set<SessionMarks>();
  /** The flush of the outbox in which the lease was held, if no reply was marked since. */
  #checkedFlush: number | undefined = undefined;

  constructor(member: HeldReplies['member'], node: HeldRepliesNode) {
    this.member = member;
    this.#node = node;
    this.#acks = new PushedAcks(node);
  }

  /** Whether any reply waits. */
  get isWaiting(): boolean {
    return this.#lingering.size > 0 || this.#acks.count > 0;
  }

  get sessionCount(): number {
    return this.#lingering.size;
  }

  /** The reply to a write begins at `from`. `holders`: near caches that must drop its keys, from `ReadLeases.waitFor`. */
  mark(session: Session, from: number, offset: number, holders: number): void {
    const { out } = session;
    // The reply is dropped, or is an error: nothing was written.
    if (
      session.closed ||
      session.unmuted !== undefined ||
      out.length === from ||
      out.block.bytes[from] === MINUS
    )
      return;
    if (this.#acks.takes(session) && !this.isConfirmed(offset, holders)) {
      this.#acks.add(session, from, offset, holders);
      return;
    }
    this.#checkedFlush = undefined;
    session.marks ??= new SessionMarks(session, this);
    session.marks.add(from, out.length, offset, holders);
  }

  isConfirmed(offset: number, holders: number): boolean {
    if (offset !== NO_REPLICA && offset > this.member.confirmed) return false;
    if (holders === NO_HOLDER) return true;
    const { readLeases, clock } = this.#node;
    return readLeases.isSettled(holders, clock.monotonicMs());
  }

  /** Checks the write lease once for each flush: all writes whose replies it sends were executed before that check. */
  holdsLease(): boolean {
    const { currentFlush } = this.#node.outbox;
    if (currentFlush !== undefined && currentFlush === this.#checkedFlush) return true;
    if (!this.member.holdsLease()) return false;
    this.#checkedFlush = currentFlush;
    return true;
  }

  /** Sends replies that have been confirmed meanwhile. */
  release(): void {
    for (const marks of this.#lingering) if (marks.mayGoOn) this.#node.outbox.release(marks.session);
    if (this.#acks.count === 0) return;
    if (this.member.holdsLease()) this.#acks.release((offset, holders) => this.isConfirmed(offset, holders));
    else this.#acks.fail(UNCERTAIN);
  }

  /** Lease, epoch or role are lost: held replies can no longer be confirmed. */
  fail(): void {
    for (const session of this.#node.outbox.dirtySessions) session.marks?.lingers();
    const failed = [...this.#lingering];
    for (const marks of failed) marks.fail(marks.session.out);
    this.#acks.fail(UNCERTAIN);
    // Only now: a released session may go on at once, and then sends the output of all others under the new lease.
    for (const { session } of failed) this.#node.outbox.release(session);
  }

  /** Fails replies whose lease has ended. */
  check(): void {
    if (this.isWaiting && !this.member.holdsLease()) this.fail();
  }

  lingers(marks: SessionMarks): void {
    this.#lingering.add(marks);
  }

  /** No marks are left, or the session is closed. */
  settled(marks: SessionMarks): void {
    if (this.#lingering.size > 0) this.#lingering.delete(marks);
  }

  countUncertain(): void {
    this.#node.stats.countError('UNCERTAIN');
  }
}

/** The marks in the output of one session, oldest first. */
class SessionMarks implements ReplyMarks {
  readonly session: Session;
  readonly #all: HeldReplies;
  #marks = new Float64Array(FIRST_MARKS * FIELDS);
  /** Positions in `#marks`: behind the last mark, and at the first one that still waits. */
  #end = 0;
  #first = 0;
  /** The highest offset that a mark waits for. */
  #latest = NO_REPLICA;
  #waitsForHolders = false;

  constructor(session: Session, all: HeldReplies) {
    this.session = session;
    this.#all = all;
  }

  get bytes(): number {
    return this.#marks.byteLength - FIRST_MARKS * FIELDS * 8;
  }

  /** Whether the first mark waits no more. */
  get mayGoOn(): boolean {
    return this.#end === 0 || this.#isConfirmed(this.#first);
  }

  add(from: number, to: number, offset: number, holders: number): void {
    if (this.#end === this.#marks.length) {
      const grown = new Float64Array(2 * this.#end);
      grown.set(this.#marks);
      this.#marks = grown;
    }
    this.#marks[this.#end + FROM] = from;
    this.#marks[this.#end + TO] = to;
    this.#marks[this.#end + OFFSET] = offset;
    this.#marks[this.#end + HOLDERS] = holders;
    this.#end += FIELDS;
    if (offset > this.#latest) this.#latest = offset;
    if (holders !== NO_HOLDER) this.#waitsForHolders = true;
  }

  sendable(out: ReplyWriter): number {
    if (this.#end === 0) return out.length;
    const { member } = this.#all;
    if (!this.#all.holdsLease()) {
      this.fail(out);
      return out.length;
    }
    const isAllConfirmed =
      !this.#waitsForHolders && (this.#latest === NO_REPLICA || this.#latest <= member.confirmed);
    if (!isAllConfirmed)
      while (this.#first < this.#end && this.#isConfirmed(this.#first)) this.#first += FIELDS;
    if (isAllConfirmed || this.#first === this.#end) {
      this.clear();
      return out.length;
    }
    this.#all.lingers(this);
    return this.#marks[this.#first + FROM];
  }

  #isConfirmed(at: number): boolean {
    return this.#all.isConfirmed(this.#marks[at + OFFSET], this.#marks[at + HOLDERS]);
  }

  moved(bytes: number): void {
    if (this.#end === 0) return;
    const marks = this.#marks;
    assert(bytes <= marks[this.#first + FROM], 'held replies are not sent');
    marks.copyWithin(0, this.#first, this.#end);
    this.#end -= this.#first;
    this.#first = 0;
    for (let at = 0; at < this.#end; at += FIELDS) {
      marks[at + FROM] -= bytes;
      marks[at + TO] -= bytes;
    }
  }

  lingers(): void {
    if (this.#end > 0) this.#all.lingers(this);
  }

  /** Every marked reply becomes -UNCERTAIN. */
  fail(out: ReplyWriter): void {
    const replies: [from: number, to: number][] = [];
    for (let at = this.#first; at < this.#end; at += FIELDS) {
      replies.push([this.#marks[at + FROM], this.#marks[at + TO]]);
      this.#all.countUncertain();
    }
    out.replace(replies, UNCERTAIN);
    this.clear();
  }

  clear(): void {
    this.#end = 0;
    this.#first = 0;
    this.#latest = NO_REPLICA;
    this.#waitsForHolders = false;
    if (this.#marks.length > KEPT_MARKS * FIELDS) this.#marks = new Float64Array(FIRST_MARKS * FIELDS);
    this.#all.settled(this);
  }
}
