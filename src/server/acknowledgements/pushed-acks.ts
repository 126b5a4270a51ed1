/**
 * After LEASE.ACKS PUSH, a client gets the replies to its deletes immediately, so that no other reply waits behind them.
 * A push notifies the client when the replicas and near caches have the change.
 *
 *   output   |1 ack 7  :1 | other replies | >2 ack 7 |             the attribute says that push 7 will follow
 *                                         | >3 ack 7 UNCERTAIN ... |   or this, if the write lease is lost
 *
 * A session can have at most MAX_WAITING outstanding acknowledgements. Further replies are held back as usual.
 */
import type { Outbox } from '../connection/outbox.js';
import type { PushedAckCounts, Session } from '../connection/session.js';
import type { Stats } from '../observe/stats.js';

/** Each outstanding acknowledgement takes about 100 bytes. */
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
  /** The oldest acknowledgement comes first. */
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

  /** Prepends the attribute to the reply that starts at position `from`, and remembers to send the push. */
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
    // The session may have been closed or reset in the meantime.
    if (session.closed || session.pushedAcks !== counts) return;
    const out = this.#node.outbox.tryPush(session, PUSH_BYTES + (error?.length ?? 0));
    if (out === undefined) return;
    out.push(error === undefined ? 2 : 3);
    out.bulkText('ack');
    out.integer(number);
    if (error !== undefined) out.bulkText(error);
  }
}
