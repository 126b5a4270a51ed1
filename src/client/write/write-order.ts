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
 * write-queue.ts keeps a queue short by merging the writes that wait.
 *
 * If a write gets no answer, those behind it fail without being sent, because the delete that follows such a failure
 * would undo them. A failed increment has no such consequence.
 */
import type { Backpressure } from '../batch/backpressure.js';
import { ClientError, isUnanswered } from '../errors.js';
import { enqueue, isKeptForRead, Write, type WriteKind } from './write-queue.js';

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

  has(name: string): boolean {
    return this.#queues.size > 0 && this.#queues.has(name);
  }

  /** Settles when the present writes of the key have ended, so that it can be read. Undefined if there are none. */
  beforeRead(name: string): Promise<unknown> | undefined {
    const last = this.#queues.size === 0 ? undefined : this.#queues.get(name)?.at(-1);
    if (last !== undefined) last.isAwaitedByRead = true;
    return last?.outcome;
  }

  /** False if a read waits for the last write of the key, and would see what is added to it. */
  mayExtendLast(name: string): boolean {
    const queue = this.#queues.get(name);
    return queue === undefined || !isKeptForRead(queue, queue.length - 1);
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
        write.resolve(await this.#send(write));
        queue.shift();
      } catch (error) {
        queue.shift()?.reject(error);
        if (isUnanswered(error) && write.kind !== 'increment')
          for (const behind of queue.splice(0)) behind.reject(notSent(error as ClientError));
      }
      if (queue.length === 0) break;
      // Reads that have waited for this write are sent before the next one.
      await undefined;
    }
    this.#queues.delete(name);
  }

  #send({ send, companions }: Write): Promise<unknown> {
    const sent = this.#backpressure.run(send);
    if (companions === undefined) return sent;
    const others = companions.map((other) => this.#send(other).then(other.resolve, other.reject));
    return Promise.allSettled([sent, ...others]).then(() => sent);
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

function notSent(cause: ClientError): ClientError {
  const message = `The write was not sent, because an earlier write of the key failed: ${cause.message}`;
  return new ClientError(cause.code, message, { cause, retryable: true });
}
