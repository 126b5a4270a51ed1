/**
 * Holds back the replies to writes until replicas and near caches have confirmed them. acknowledgements.ts tells this
 * class what each reply waits for.
 *
 *   output of a session   [ +OK | :1 | $5 hello | push | +OK ]
 *                           ^     ^                      ^
 *                   marks   └ SET └ DEL, offset 7        └ SET      a mark: start, end, and what the reply waits for
 *
 * The output before the first waiting mark is sent. All output after it waits too, including pushes. The write lease is
 * checked before a marked reply is sent, because a node that held it before the write and still holds it was the only
 * writer. If the write lease has been lost, each marked reply is replaced by -UNCERTAIN, which tells the client that
 * the write was executed but may not last.
 *
 * Held output counts as unsent output, so the same limits apply to it. Each write costs four numbers.
 *
 * A client can ask to get these replies immediately, and the acknowledgement later as a push. See pushed-acks.ts.
 */
import { assert } from '../../base/index.js';
import type { ReadLeases } from '../../cluster/index.js';
import type { ReplyWriter } from '../../resp/index.js';
import type { ClusterMember } from '../cluster/cluster-member.js';
import type { Clock } from '../config/options.js';
import type { ReplyMarks, Session } from '../connection/session.js';
import { PushedAcks, type PushedAcksNode } from './pushed-acks.js';

const UNCERTAIN =
  'UNCERTAIN the write was done here, but this node lost its lease before its replicas confirmed it: it may or may not last';
/** An offset that every replica has, for replies that need not wait for replicas. */
export const NO_REPLICA = -1;
/** Marks a reply that need not wait for near caches. */
export const NO_HOLDER = 0;
/** The positions of the fields within a mark. */
const FROM = 0;
const TO = 1;
const OFFSET = 2;
const HOLDERS = 3;
const FIELDS = 4;
/** The initial number of marks per session, and the largest capacity that is kept after use. */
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
  /** The sessions whose marks were still waiting at the end of their turn of the event loop. */
  readonly #lingering = new Set<SessionMarks>();
  /** The outbox flush in which the write lease was last found valid. It is reset whenever a reply is marked. */
  #checkedFlush: number | undefined = undefined;

  constructor(member: HeldReplies['member'], node: HeldRepliesNode) {
    this.member = member;
    this.#node = node;
    this.#acks = new PushedAcks(node);
  }

  /** True if any reply is waiting. */
  get isWaiting(): boolean {
    return this.#lingering.size > 0 || this.#acks.count > 0;
  }

  get sessionCount(): number {
    return this.#lingering.size;
  }

  /**
   * Marks the reply to a write, which is the last thing in the session's output.
   *
   * @param from The position at which the reply starts.
   * @param offset The replication offset that the replicas must confirm, or NO_REPLICA.
   * @param holders The wait for near caches that `ReadLeases.waitFor` returned, or NO_HOLDER.
   */
  mark(session: Session, from: number, offset: number, holders: number): void {
    const { out } = session;
    // There is nothing to hold if the reply is discarded.
    if (session.closed || session.unmuted !== undefined || out.length === from) return;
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

  /**
   * Checks the write lease once per flush. That is enough, since all writes in a flush were executed before the check.
   */
  holdsLease(): boolean {
    const { currentFlush } = this.#node.outbox;
    if (currentFlush !== undefined && currentFlush === this.#checkedFlush) return true;
    if (!this.member.holdsLease()) return false;
    this.#checkedFlush = currentFlush;
    return true;
  }

  /** Sends the replies that have been confirmed since the last call. */
  release(): void {
    for (const marks of this.#lingering) if (marks.mayGoOn) this.#node.outbox.release(marks.session);
    if (this.#acks.count === 0) return;
    if (this.member.holdsLease()) this.#acks.release((offset, holders) => this.isConfirmed(offset, holders));
    else this.#acks.fail(UNCERTAIN);
  }

  /** Fails all held replies. They can no longer be confirmed once the node has lost its write lease, epoch or role. */
  fail(): void {
    for (const session of this.#node.outbox.dirtySessions) session.marks?.lingers();
    const failed = [...this.#lingering];
    for (const marks of failed) marks.fail(marks.session.out);
    this.#acks.fail(UNCERTAIN);
    // Sessions are released only after all have failed. A released session may continue immediately, and would then
    // send the output of the others under the new write lease.
    for (const { session } of failed) this.#node.outbox.release(session);
  }

  /** Fails all held replies if the write lease has ended. */
  check(): void {
    if (this.isWaiting && !this.member.holdsLease()) this.fail();
  }

  lingers(marks: SessionMarks): void {
    this.#lingering.add(marks);
  }

  /** Called when a session has no marks left, or is closed. */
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
  /** Positions in `#marks`. `#end` is just after the last mark, and `#first` is the first mark that still waits. */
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

  /** True if the first mark no longer has to wait. */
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

  /** Replaces every marked reply by -UNCERTAIN. */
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
