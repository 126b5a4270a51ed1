/**
 * The reads that are waiting for a confirmation. They must keep their place in the order of calls:
 *
 *   get(k)      waits for a confirmation ─────────── finds no entry, reads k, and would see the later write
 *   set(k, 2)      drops the entry ── is sent
 *
 * So before this process writes a key, the waiting reads of that key are sent to the server.
 */

interface Sendable<R> {
  sendAhead(): R;
}

export interface WaitingRead<R = unknown> {
  readonly key: string;
  readonly read: Sendable<R>;
  /** The result of `sendAhead`, once that has been called. */
  result: R | undefined;
  /** An earlier read of the same key. */
  earlier: WaitingRead | undefined;
  isWaiting: boolean;
}

export class WaitingReads {
  /** The latest read of each key. */
  readonly #latest = new Map<string, WaitingRead>();
  #size = 0;

  /** The number of reads that have not finished, including those that have been sent. */
  get size(): number {
    return this.#size;
  }

  add<R>(key: string, read: Sendable<R>): WaitingRead<R> {
    const waiting = { key, read, result: undefined, earlier: this.#latest.get(key), isWaiting: true };
    this.#latest.set(key, waiting);
    this.#size++;
    return waiting;
  }

  /** The reads of one key finish in the order in which they were added. */
  finish(waiting: WaitingRead): void {
    waiting.isWaiting = false;
    waiting.earlier = undefined;
    this.#size--;
    if (this.#latest.get(waiting.key) === waiting) this.#latest.delete(waiting.key);
  }

  send(key: string): void {
    let waiting = this.#latest.get(key);
    this.#latest.delete(key);
    for (; waiting?.isWaiting === true; waiting = waiting.earlier) waiting.result = waiting.read.sendAhead();
  }

  sendWhere(isAffected: (key: string) => boolean): void {
    for (const key of this.#latest.keys()) if (isAffected(key)) this.send(key);
  }
}
