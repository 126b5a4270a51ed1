/**
 * Keeps the writes of each key in the order in which it receives them.
 *
 * A connection preserves the order of its commands, but that is not enough. A command is sent again after NOSCRIPT or a
 * redirection, and some client libraries reorder concurrent commands. A `set` could then arrive after a later `delete`.
 * To prevent this, each key has at most one write in flight. Later writes wait in a queue, and a read waits until all
 * earlier writes of its key have finished.
 *
 *   set(k, 1)   ──sent────────answered
 *   set(k, 2)     waits, and is never sent
 *   set(k, 3)       waits ─────────────sent────────answered
 *   get(k)            waits ───────────────────────────────sent──>
 *
 * write-merging.ts keeps each queue short by merging the writes that wait in it.
 *
 * After some failures of a write, the cache invalidates the key again later (see `isFollowedByInvalidation`). The writes
 * that are queued behind such a write fail without being sent, because that invalidation would undo them.
 */
import { ShortLivedMap } from '../../base/index.js';
import { ClientError, type Engine, isOutOfMemory, isUnanswered, isUncertain } from '../../engines/index.js';
import { enqueue, isProtectedForRead, type Write, type WriteKind } from './write-merging.js';

const endOfTick = Promise.resolve();

interface WriteTarget {
  readonly engine: Engine;
  readonly deadlineMs: number;
}

/** It is called when a write has ended, before its callers learn of that. */
type WriteListener = (name: string, write: Write, isAcknowledged: boolean) => void;

export class WriteQueues {
  /** The total size of the values that are being sent. */
  valueBytes = 0;
  /** The queue of each key that has unfinished writes. The first write of a queue is in flight. */
  readonly #queues = new ShortLivedMap<string, Write[]>();
  /** Maps the name of each tag to the unfinished writes that store a value with that tag. */
  readonly #tagged = new ShortLivedMap<string, Set<Promise<unknown>>>();
  readonly #target: WriteTarget;
  readonly #onEnd: WriteListener;

  constructor(target: WriteTarget, onEnd: WriteListener) {
    this.#target = target;
    this.#onEnd = onEnd;
  }

  /** The number of keys that have unfinished writes. */
  get size(): number {
    return this.#queues.size;
  }

  /** Sends a write when the earlier writes of its key have finished, or at once if there are none. Resolves to its result. */
  add(name: string, write: Write): Promise<unknown> {
    const queue = this.#queues.get(name);
    if (queue !== undefined) return enqueue(queue, write);
    const started = [write];
    this.#queues.set(name, started);
    this.#sendFirst(name, started);
    return write.outcome;
  }

  /** Returns the last unfinished write of a key. This runs for every read, so it avoids hashing the name. */
  lastOf(name: string): Write | undefined {
    return this.#queues.size === 0 ? undefined : this.#queues.get(name)?.at(-1);
  }

  /** Returns false if a read is waiting for the last write of the key, and would therefore see whatever is added to it. */
  mayExtendLast(name: string): boolean {
    const queue = this.#queues.get(name);
    return queue === undefined || !isProtectedForRead(queue, queue.length - 1);
  }

  /** Returns the last unfinished write of each key that starts with a prefix. It ends after all others of its key. */
  withPrefix(prefix: string): Promise<unknown>[] {
    return this.#queues
      .keys()
      .flatMap((name) => (name.startsWith(prefix) ? (this.lastOf(name) as Write).outcome : []));
  }

  /** Returns the unfinished writes that store a value with a tag. */
  withTag(tagName: string): Promise<unknown>[] {
    return [...(this.#tagged.get(tagName) ?? [])];
  }

  /** Adds a write to the result of `withTag` until it has finished. */
  trackTag(tagName: string, outcome: Promise<unknown>): void {
    const writes = this.#tagged.get(tagName) ?? new Set();
    this.#tagged.set(tagName, writes.add(outcome));
    const onSettled = (): void => {
      if (writes.delete(outcome) && writes.size === 0) this.#tagged.delete(tagName);
    };
    outcome.then(onSettled, onSettled);
  }

  #sendFirst(name: string, queue: Write[]): void {
    const write = queue[0];
    const onResult = (result: unknown): void => {
      this.#onEnd(name, write, true);
      write.resolve(result);
      this.#sendNext(name, queue);
    };
    const onError = (error: unknown): void => {
      this.#onEnd(name, write, false);
      write.reject(error);
      if (isFollowedByInvalidation(write.kind, error))
        for (const behind of queue.splice(1)) {
          this.#onEnd(name, behind, false);
          behind.reject(notSent(error as ClientError));
        }
      this.#sendNext(name, queue);
    };
    this.valueBytes += write.valueBytes;
    send(write, this.#target).then(onResult, onError);
  }

  #sendNext(name: string, queue: Write[]): void {
    this.valueBytes -= (queue.shift() as Write).valueBytes;
    if (queue.length === 0) this.#queues.delete(name);
    // The reads that were waiting for the previous write are sent first.
    else void endOfTick.then(() => this.#sendFirst(name, queue));
  }
}

function send(write: Write, target: WriteTarget): Promise<unknown> {
  try {
    const sent = write.send(target.engine, target.deadlineMs);
    if (write.companions === undefined) return sent;
    const others = write.companions.map((other) => send(other, target).then(other.resolve, other.reject));
    return Promise.allSettled([sent, ...others]).then(() => sent);
  } catch (error) {
    return Promise.reject(error);
  }
}

/** Returns true if the server could not acknowledge a write at the moment, or a failover may undo the write. */
export function isUnacknowledged(error: unknown): boolean {
  return isUncertain(error) || (error instanceof ClientError && error.retryable && !isOutOfMemory(error));
}

/** An invalidation that was not acknowledged is retried, and a `set` that was not acknowledged becomes a delete. */
function isFollowedByInvalidation(kind: WriteKind, error: unknown): boolean {
  if (['set', 'delete', 'expire', 'retry'].includes(kind)) return isUnacknowledged(error);
  return !kind.startsWith('increment') && isUnanswered(error);
}

function notSent(cause: ClientError): ClientError {
  const message = `The write was not sent, because an earlier write of the key failed: ${cause.message}`;
  return new ClientError(cause.code, message, { cause, retryable: true });
}
