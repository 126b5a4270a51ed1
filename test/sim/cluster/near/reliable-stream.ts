/**
 * One end of a simulated connection. As with TCP, messages arrive once and in order, although the network loses, repeats
 * and reorders them, or the connection breaks.
 */

/** More than the time between two heartbeats, which confirm what arrived. */
const AGAIN_MS = 400;
/** Unconfirmed messages, with which a connection is given up. */
const MAX_UNCONFIRMED = 500;

export interface Segment<T> {
  readonly number: number;
  /** How many messages the sender has received. */
  readonly received: number;
  readonly body: T;
}

/** S: what this end sends, R: what it receives. */
export class ReliableStream<S, R> {
  #sent = 0;
  #received = 0;
  #unconfirmed: Segment<S>[] = [];
  #sentAtMs = 0;
  /** By number: arrived before an earlier one. */
  readonly #early = new Map<number, R>();

  get isStuck(): boolean {
    return this.#unconfirmed.length > MAX_UNCONFIRMED;
  }

  next(body: S, nowMs: number): Segment<S> {
    const segment = { number: ++this.#sent, received: this.#received, body };
    if (this.#unconfirmed.length === 0) this.#sentAtMs = nowMs;
    this.#unconfirmed.push(segment);
    return segment;
  }

  /** The first unconfirmed message, if it is probably lost. */
  again(nowMs: number): Segment<S> | undefined {
    const [first] = this.#unconfirmed;
    if (first === undefined || nowMs - this.#sentAtMs < AGAIN_MS) return undefined;
    this.#sentAtMs = nowMs;
    return { ...first, received: this.#received };
  }

  /** Returns what can be read now. */
  take({ number, received, body }: Segment<R>): readonly R[] {
    this.#unconfirmed = this.#unconfirmed.filter((one) => one.number > received);
    if (number > this.#received) this.#early.set(number, body);
    const read: R[] = [];
    for (let next = this.#early.get(this.#received + 1); next !== undefined; ) {
      this.#early.delete(++this.#received);
      read.push(next);
      next = this.#early.get(this.#received + 1);
    }
    return read;
  }
}
