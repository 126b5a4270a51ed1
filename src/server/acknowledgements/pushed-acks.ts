/**
 * After LEASE.ACKS PUSH a client gets replies to deletes at once, and is told by a push when replicas and near caches
 * have the change. So nothing on the connection waits behind them.
 *
 *   output   |1 ack 7  :1 | other replies | >2 ack 7 |             the attribute says that push 7 will follow
 *                                         | >3 ack 7 UNCERTAIN ... |   or this, if the write lease is lost
 *
 * At most MAX_WAITING acknowledgements of a session are outstanding; further replies are held.
 */
import type { Outbox } from '../connection/outbox.js';
import type { PushedAckCounts, Session } from '../connection/session.js';
import type { Stats } from '../observe/stats.js';

/** Each takes some 100 bytes. */
const MAX_WAITING = 10_000;
const PUSH_BYTES = 64;
const ATTRIBUTE = '|1\r\n+ack\r\n:';

export interface PushedAcksNode {
  readonly outbox: Outbox;
  readonly stats: Stats;
}

interface WaitingAck {
  readonly session: Session;
  readonly counts: PushedAckCounts;
  readonly number: number;
  readonly offset: number;
  readonly holders: number;
}

export class PushedAcks {
  readonly #node: PushedAcksNode;
  /** Oldest first. */
  readonly #waiting = new Set<WaitingAck>();

  constructor(node: PushedAcksNode) {
    this.#node = node;
  }

  get count(): number {
    return this.#waiting.size;
  }

  takes({ pushedAcks, protocol }: Session): boolean {
    return pushedAcks !== undefined && protocol === 3 && pushedAcks.waiting < MAX_WAITING;
  }

  /** The reply begins at `from`. */
  add(session: Session, from: number, offset: number, holders: number): void {
    const { pushedAcks: counts, out } = session;
    if (counts === undefined) return;
    const number = ++counts.last;
    counts.waiting++;
    out.insert(from, `${ATTRIBUTE}${number}\r\n`);
    this.#waiting.add({ session, counts, number, offset, holders });
  }

  release(isConfirmed: (offset: number, holders: number) => boolean): void {
    for (const ack of this.#waiting) if (isConfirmed(ack.offset, ack.holders)) this.#end(ack);
  }

  fail(error: string): void {
    for (const ack of this.#waiting) {
      this.#node.stats.countError('UNCERTAIN');
      this.#end(ack, error);
    }
  }

  #end(ack: WaitingAck, error?: string): void {
    const { session, counts, number } = ack;
    this.#waiting.delete(ack);
    counts.waiting--;
    // Closed, or reset meanwhile.
    if (session.closed || session.pushedAcks !== counts) return;
    const out = this.#node.outbox.tryPush(session, PUSH_BYTES + (error?.length ?? 0));
    if (out === undefined) return;
    out.push(error === undefined ? 2 : 3);
    out.bulkText('ack');
    out.integer(number);
    if (error !== undefined) out.bulkText(error);
  }
}
