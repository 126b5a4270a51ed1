/**
 * The reads without a loader that are waiting for a confirmation. They must keep their place in the order of calls:
 *
 *   get(k)      waits for a confirmation ─────────── finds no entry, reads k, and would see the later write
 *   set(k, 2)      drops the entry ── is sent
 *
 * So when an entry is dropped, its waiting reads are sent at once, ahead of the write.
 */

export class WaitingRead<R = unknown> {
  /** The result of the ordinary read, if it has been sent ahead of a write. */
  result: R | undefined = undefined;
  /** An earlier read of the same key. */
  earlier: WaitingRead | undefined = undefined;
  isWaiting = true;
  readonly key: string;
  readonly send: () => R;

  constructor(key: string, send: () => R) {
    this.key = key;
    this.send = send;
  }
}

export class WaitingReads {
  /** The latest read of each key. */
  readonly #latest = new Map<string, WaitingRead>();

  add<R>(key: string, send: () => R): WaitingRead<R> {
    const read = new WaitingRead(key, send);
    read.earlier = this.#latest.get(key);
    this.#latest.set(key, read);
    return read;
  }

  /** The reads of one key finish in the order in which they were added. */
  finish(read: WaitingRead): void {
    read.isWaiting = false;
    read.earlier = undefined;
    if (this.#latest.get(read.key) === read) this.#latest.delete(read.key);
  }

  send(key: string): void {
    let read = this.#latest.get(key);
    this.#latest.delete(key);
    for (; read?.isWaiting === true; read = read.earlier) read.result = read.send();
  }

  sendWhere(isDropped: (key: string) => boolean): void {
    for (const key of this.#latest.keys()) if (isDropped(key)) this.send(key);
  }
}
