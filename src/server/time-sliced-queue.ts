/**
 * A queue that is processed for a limited time in each event loop iteration. One read can bring thousands of
 * messages, so without this limit, clients and timers would have to wait for all of them.
 */

/** The time per iteration for the messages of other nodes. The current message is always finished. */
export const TURN_MS = 4;

export class TimeSlicedQueue<T> {
  /** Returns true if the item is done. Otherwise it is called with the same item in the next iteration. */
  readonly #work: (one: T) => boolean;
  readonly #turnMs: number;
  #queue: T[] = [];
  #isDue = false;

  constructor(turnMs: number, work: (one: T) => boolean) {
    this.#turnMs = turnMs;
    this.#work = work;
  }

  push(one: T): void {
    this.#queue.push(one);
    this.#nextTurn();
  }

  clear(): void {
    this.#queue = [];
  }

  #nextTurn(): void {
    if (this.#isDue || this.#queue.length === 0) return;
    this.#isDue = true;
    setImmediate(() => this.#turn());
  }

  #turn(): void {
    this.#isDue = false;
    const queue = this.#queue;
    this.#queue = [];
    const untilMs = performance.now() + this.#turnMs;
    let done = 0;
    while (done < queue.length && this.#work(queue[done] as T)) {
      done++;
      if (performance.now() >= untilMs) break;
    }
    if (done < queue.length) this.#queue = [...queue.slice(done), ...this.#queue];
    this.#nextTurn();
  }
}
