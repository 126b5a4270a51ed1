/**
 * Groups the messages of the log into batches, and tracks up to which position the log has been dealt with.
 *
 *   receive ──> open transaction ──commit──> next batch ──take──> batch in progress ──finish──> confirmed position
 *
 * A large transaction arrives in parts, and other transactions can be committed between them. It stays open until its own commit.
 *
 * A successor resumes at the confirmed position, so that position never passes a change that is not yet invalidated.
 */
import type { Catalog } from '../catalog/catalog.pure.js';
import type { LogMessage, LogPositions } from '../database/log-messages.pure.js';
import { type Mark, parseMark } from '../trust/trust.pure.js';
import { Changes } from './changes.pure.js';

/** Limits the memory that forged marks can take. No application has this many processes. */
const MAX_PROCESSES = 10_000;

export class Batch {
  readonly changes = new Changes();
  /** The transactions that have changed rows. */
  readonly xids: number[] = [];
  /** The number of the latest mark of each process. */
  readonly marks = new Map<string, number>();
  /** The transactions that have nothing but a mark. */
  readonly markXids: number[] = [];
  /** The lowest `maxCheckAgeMs` of the marks. */
  maxCheckAgeMs = Number.POSITIVE_INFINITY;
  /** True if the log has described a relation, which it does after each change of the relation's definition. */
  mayChangeCatalog = false;
  /** The position after the last commit. */
  lsn = 0n;

  /** Adds a transaction that was committed later. */
  addAll(later: Batch): void {
    this.changes.addAll(later.changes);
    this.mayChangeCatalog ||= later.mayChangeCatalog;
    this.maxCheckAgeMs = Math.min(this.maxCheckAgeMs, later.maxCheckAgeMs);
    for (const [process, number] of later.marks)
      if (this.marks.size < MAX_PROCESSES || this.marks.has(process)) this.marks.set(process, number);
  }

  /** A transaction has one mark at most. 0.1.0 writes it as two messages, of which the last one counts. */
  setMark({ process, number, maxCheckAgeMs }: Mark): void {
    this.marks.clear();
    this.marks.set(process, number);
    this.maxCheckAgeMs = maxCheckAgeMs;
  }
}

export class LogBuffer {
  readonly #markPrefix: string;
  /** The open transactions by their IDs. PostgreSQL limits their number, because each of them needs a connection. */
  readonly #open = new Map<number, Batch>();
  /** The open transaction whose messages are arriving. */
  #transaction: Batch | undefined;
  #next: Batch | undefined;
  #isBusy = false;
  #received = 0n;
  #finished = 0n;

  constructor(markPrefix: string) {
    this.#markPrefix = markPrefix;
  }

  /** The batch that `take` would return. */
  get next(): Batch | undefined {
    return this.#next;
  }

  /** True if everything that was received has been dealt with. A paused transaction does not count, because a successor gets all of it again. */
  isIdle(): boolean {
    return this.#transaction === undefined && this.#next === undefined && !this.#isBusy;
  }

  receive(message: LogMessage, catalog: Catalog): void {
    const transaction = this.#transaction;
    if (message.kind === 'keepalive') this.#advance(message.lsn);
    else if (message.kind === 'begin') this.#transaction = this.#transactionOf(message.xid);
    else if (message.kind === 'pause') this.#transaction = undefined;
    else if (message.kind === 'abort') this.#open.delete(message.xid);
    else if (message.kind === 'commit') this.#commit(message.xid, message.lsn);
    else if (transaction === undefined) return;
    else if (message.kind === 'row') transaction.changes.addRow(message, catalog);
    else if (message.kind === 'relation') transaction.mayChangeCatalog = true;
    else if (message.kind === 'truncate')
      for (const relation of message.relations) transaction.changes.addTruncation(relation, catalog);
    else if (message.prefix === this.#markPrefix) {
      const mark = parseMark(message.content);
      if (mark !== undefined) transaction.setMark(mark);
    }
  }

  /** Returns the transactions that were committed since the last call. Call `finish` before you call it again. */
  take(): Batch | undefined {
    const batch = this.#next;
    this.#next = undefined;
    this.#isBusy = batch !== undefined;
    return batch;
  }

  /** Records that the cache has acknowledged all invalidations of the batch. */
  finish(batch: Batch): void {
    this.#isBusy = false;
    this.#finished = batch.lsn;
  }

  /**
   * When nothing is pending, this confirms the position of the last keepalive too. Otherwise, PostgreSQL would keep the log of
   * other databases and of unpublished tables.
   */
  positions(): LogPositions {
    return { received: this.#received, confirmed: this.isIdle() ? this.#received : this.#finished };
  }

  /**
   * Returns the reply to a keepalive. A server that is shutting down waits until its whole log is confirmed, which may never
   * happen, because it no longer answers queries. If the reply confirms nothing, it is content with the received position.
   */
  reply(): LogPositions {
    return this.isIdle() ? this.positions() : { received: this.#received, confirmed: 0n };
  }

  #transactionOf(xid: number): Batch {
    const transaction = this.#open.get(xid) ?? new Batch();
    this.#open.set(xid, transaction);
    return transaction;
  }

  #commit(xid: number, lsn: bigint): void {
    const transaction = this.#transactionOf(xid);
    this.#open.delete(xid);
    const { xids, markXids } = this.#next ?? transaction;
    if (!transaction.changes.isEmpty) xids.push(xid);
    else if (transaction.marks.size > 0) markXids.push(xid);
    if (this.#next === undefined) this.#next = transaction;
    else this.#next.addAll(transaction);
    this.#next.lsn = lsn;
    this.#transaction = undefined;
    this.#advance(lsn);
  }

  #advance(lsn: bigint): void {
    if (lsn > this.#received) this.#received = lsn;
  }
}
