/**
 * Keeps the writes of each key in the order in which the application made them.
 *
 * A connection keeps the order of its commands, but that is not enough. A command is sent again after NOSCRIPT or a
 * redirection, and some client libraries reorder concurrent commands. A `set` could then arrive after a later `delete`.
 * So each key has at most one write in flight. Later writes wait in a queue, and reads wait for the writes before them.
 *
 *   set(k, 1)   ──sent────────answered
 *   set(k, 2)     waits, and is never sent
 *   delete(k)       waits ─────────────sent────────answered
 *   get(k)            waits ───────────────────────────────sent──>
 *
 * A queue stays short however often its key is written:
 *
 * - A waiting `set` is dropped when another `set` or a `delete` follows it, and settles with that one.
 * - Waiting invalidations of the same kind share one command. Increments are added up by counters.ts.
 * - If a write gets no answer, those behind it fail with the same error without being sent.
 */
import type { Backpressure } from '../backpressure.js';
import { isUnanswered } from '../errors.js';

/** Writes of the first three kinds resolve to a boolean. For an invalidation it says whether there was an entry. */
export type WriteKind = 'set' | 'delete' | 'expire' | 'other';

class Write {
  readonly kind: WriteKind;
  readonly send: () => Promise<unknown>;
  readonly outcome: Promise<unknown>;
  resolve!: (result: unknown) => void;
  reject!: (error: unknown) => void;

  constructor(kind: WriteKind, send: () => Promise<unknown>) {
    this.kind = kind;
    this.send = send;
    this.outcome = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }
}

export class WriteOrder {
  readonly #backpressure: Backpressure;
  /** By name of the key. The first write of a queue is in flight. */
  readonly #queues = new Map<string, Write[]>();
  /** The writes that give a value a tag, by name of the tag. */
  readonly #tagged = new Map<string, Set<Promise<unknown>>>();

  constructor(backpressure: Backpressure) {
    this.#backpressure = backpressure;
  }

  /** Calls `send` when the earlier writes of the key have ended; at once if there are none. */
  run<T>(name: string, kind: WriteKind, send: () => Promise<T>, tags?: readonly string[]): Promise<T> {
    const write = new Write(kind, send);
    const queue = this.#queues.get(name);
    const outcome = queue === undefined ? write.outcome : enqueue(queue, write);
    if (queue === undefined) void this.#drain(name, [write]);
    for (const tag of tags ?? []) this.#noteTagged(tag, outcome);
    return outcome as Promise<T>;
  }

  /** Settles when the present writes of the key have ended. Undefined if there are none. */
  lastOf(name: string): Promise<unknown> | undefined {
    return this.#queues.size === 0 ? undefined : this.#queues.get(name)?.at(-1)?.outcome;
  }

  /** The last write of each key that begins with a prefix. */
  within(prefix: string): Promise<unknown>[] {
    return [...this.#queues].flatMap(([name, queue]) =>
      name.startsWith(prefix) ? queue[queue.length - 1].outcome : [],
    );
  }

  /** The writes that store a value with a tag. */
  withTag(tag: string): Promise<unknown>[] {
    return [...(this.#tagged.get(tag) ?? [])];
  }

  async #drain(name: string, queue: Write[]): Promise<void> {
    this.#queues.set(name, queue);
    for (;;) {
      const [write] = queue;
      try {
        write.resolve(await this.#backpressure.run(write.send));
        queue.shift();
      } catch (error) {
        for (const failed of queue.splice(0, isUnanswered(error) ? queue.length : 1)) failed.reject(error);
      }
      if (queue.length === 0) break;
      // Reads that have waited for this write are sent before the next one.
      await undefined;
    }
    this.#queues.delete(name);
  }

  #noteTagged(tag: string, outcome: Promise<unknown>): void {
    const writes = this.#tagged.get(tag) ?? new Set();
    this.#tagged.set(tag, writes.add(outcome));
    const end = (): void => {
      if (writes.delete(outcome) && writes.size === 0) this.#tagged.delete(tag);
    };
    outcome.then(end, end);
  }
}

/** Returns the outcome of the write. */
function enqueue(queue: Write[], write: Write): Promise<unknown> {
  const { kind } = write;
  const waiting = (): Write | undefined => (queue.length > 1 ? queue.at(-1) : undefined);
  const overwrites = kind === 'set' || kind === 'delete';
  const dropped = overwrites && waiting()?.kind === 'set' ? queue.pop() : undefined;
  const same = kind !== 'other' && waiting()?.kind === kind ? waiting() : undefined;
  if (same === undefined) queue.push(write);
  const { outcome } = same ?? write;
  if (dropped !== undefined) outcome.then(() => dropped.resolve(true), dropped.reject);
  if (kind !== 'delete' || (dropped ?? same) === undefined) return outcome;
  // The delete would have found the value of the dropped `set`, or else nothing after the earlier delete.
  return outcome.then(() => dropped !== undefined);
}
