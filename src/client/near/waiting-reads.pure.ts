/**
 * The reads that are waiting for a confirmation. They must keep their place in the order of calls:
 *
 *   get(k)      waits for a confirmation ─────────── finds no entry, reads k, and would see the later write
 *   set(k, 2)      drops the entry ── is sent
 *
 * So before this process writes a key, the waiting reads of that key are sent to the server. The reads are in a linked list,
 * because they are far more frequent than writes, and a Map with this much turnover keeps the garbage collector busy.
 */

/** With more reads than this, a write sends all of them, so that a batch of writes does not scan them once for each key. */
const MAX_SCANNED = 1_024;

export interface WaitingRead<R = unknown> {
  readonly key: string;
  readonly sendAhead: () => R;
  /** The result of `sendAhead`, once that has been called. The read has then left the list. */
  result: R | undefined;
  earlier: WaitingRead | undefined;
  later: WaitingRead | undefined;
}

export class WaitingReads {
  #latest: WaitingRead | undefined;
  #listed = 0;
  #size = 0;

  /** The number of reads that have not finished, including those that have been sent. */
  get size(): number {
    return this.#size;
  }

  add<R extends {}>(key: string, sendAhead: () => R): WaitingRead<R> {
    const waiting = { key, sendAhead, result: undefined, earlier: this.#latest, later: undefined };
    if (this.#latest !== undefined) this.#latest.later = waiting;
    this.#latest = waiting;
    this.#listed++;
    this.#size++;
    return waiting;
  }

  finish(waiting: WaitingRead): void {
    this.#size--;
    if (waiting.result === undefined) this.#unlink(waiting);
  }

  send(isAffected: (key: string) => boolean): void {
    const sendsAll = this.#listed > MAX_SCANNED;
    const affected: WaitingRead[] = [];
    for (let waiting = this.#latest; waiting !== undefined; waiting = waiting.earlier)
      if (sendsAll || isAffected(waiting.key)) affected.push(waiting);
    // Sending a read can start a write of a batch, which calls this method again.
    for (const waiting of affected) this.#unlink(waiting);
    for (const waiting of affected) waiting.result = waiting.sendAhead();
  }

  #unlink(waiting: WaitingRead): void {
    const { earlier, later } = waiting;
    if (earlier !== undefined) earlier.later = later;
    if (later === undefined) this.#latest = earlier;
    else later.earlier = earlier;
    waiting.earlier = waiting.later = undefined;
    this.#listed--;
  }
}
