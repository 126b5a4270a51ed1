/**
 * Sends the reads and writes of a cache to its engine. For each key, it preserves the order in which the application
 * made the calls.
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
 *
 * Commands are retried while the connection is overloaded (batch/backpressure.ts). The cache's `deadline` limits how
 * long a read waits for earlier writes. If the connection is overloaded, the read may wait for up to another
 * `deadline`.
 */
import {
  type Answer,
  type Backpressure,
  ClientError,
  type Engine,
  type EngineSource,
  isOutOfMemory,
  isOverloaded,
  isUnanswered,
  isUncertain,
  OngoingWork,
  type ReadHandler,
  type ReadMode,
  type TimeSource,
} from '../../engines/index.js';
import type { BatchWindows } from '../batch/batch-windows.js';
import { keyOf } from '../keys/key-names.js';
import { enqueue, isProtectedForRead, Write, type WriteKind } from './write-merging.js';

/** Most writes are answered within this time. */
const FIRST_STEP_MS = 10;
const STORES: readonly WriteKind[] = ['set', 'begin', 'increment'];

export interface DispatcherOptions {
  readonly source: EngineSource;
  readonly batches: BatchWindows;
  readonly backpressure: Backpressure;
  readonly time: TimeSource;
  /** The `prefix` option of the cache. */
  readonly prefix: string;
  /** The `deadline` option of the cache. */
  readonly deadlineMs: number;
  /**
   * Returns true if a key must not be read from the engine, because its invalidation is pending or the cache is closed.
   */
  readonly isBypassed: (name: string) => boolean;
}

export class Dispatcher {
  readonly deadlineMs: number;
  /** See {@link DispatcherOptions.isBypassed}. */
  readonly isBypassed: (name: string) => boolean;
  /**
   * The writes that `settled` and `close` wait for. Code that starts a write must add the write's promise to this set.
   */
  readonly writes = new OngoingWork();
  /** A key is removed from each of these sets when a call stores a value in it, so that repeating a delete spares that value. */
  readonly unwrittenKeys = new Set<Set<string>>();
  readonly #source: EngineSource;
  readonly #batches: BatchWindows;
  readonly #backpressure: Backpressure;
  readonly #time: TimeSource;
  readonly #prefix: string;
  /** The queue of each key that has unfinished writes. The first write of a queue is in flight. */
  readonly #queues = new Map<string, Write[]>();
  /** Maps the name of each tag to the unfinished writes that store a value with that tag. */
  readonly #tagged = new Map<string, Set<Promise<unknown>>>();

  constructor(options: DispatcherOptions) {
    this.#source = options.source;
    this.deadlineMs = options.deadlineMs;
    this.isBypassed = options.isBypassed;
    this.#batches = options.batches;
    this.#backpressure = options.backpressure;
    this.#time = options.time;
    this.#prefix = options.prefix;
  }

  /** The engine for the next call. Do not keep it across an `await`, because discovery may replace it. */
  get engine(): Engine {
    return this.#source.engine;
  }

  /**
   * Sends a read once the earlier writes of its key have finished. Resolves to the result of `read.onAnswer` or
   * `read.onNoAnswer`.
   */
  read<R>(read: KeyRead<R>): Promise<R> {
    const { name } = read;
    this.#batches.sendAhead(name);
    const lastWrite = this.#queues.size === 0 ? undefined : this.#queues.get(name)?.at(-1);
    if (lastWrite === undefined) return this.#sendRead(read);
    lastWrite.isAwaitedByRead = true;
    return this.#readAfter(lastWrite.outcome, read);
  }

  /** Sends a read as `read` does, but resolves to the engine's `Answer` object. It rejects if the read fails. */
  ask(name: string, mode: ReadMode, deadlineMs?: number): Promise<Answer> {
    return this.read(new PlainRead(this, name, mode, deadlineMs));
  }

  /** Retries a read that failed because the connection is overloaded. Any other error goes to `read.onNoAnswer`. */
  retryRead<R>(read: KeyRead<R>, error: unknown): R | Promise<R> {
    if (!isOverloaded(error)) return read.onNoAnswer(error);
    read.giveUpMs ||= this.#time.now() + this.deadlineMs;
    if (this.#time.now() >= read.giveUpMs) return read.onNoAnswer(error);
    return this.#backpressure.pause().then(() => this.#sendRead(read));
  }

  /**
   * Calls `send` when the earlier writes of the key have finished, or immediately if there are none.
   *
   * @param tags The names of the tags with which the value is stored.
   * @param valueBytes The size of the value that a `set` stores.
   */
  write<T>(
    name: string,
    kind: WriteKind,
    send: () => Promise<T>,
    tags?: readonly string[],
    valueBytes = 0,
  ): Promise<T> {
    if (this.unwrittenKeys.size > 0 && STORES.includes(kind))
      for (const keys of this.unwrittenKeys) keys.delete(name);
    const write = new Write(kind, send, valueBytes);
    const queue = this.#queues.get(name);
    const outcome = queue === undefined ? write.outcome : enqueue(queue, write);
    if (queue === undefined) void this.#drain(name, [write]);
    for (const tag of tags ?? []) this.trackTagged(tag, outcome);
    return outcome as Promise<T>;
  }

  /** Sends a command that does not have to wait for the writes of a key, such as the renewal of a load lease. */
  sendUnordered<T>(send: () => Promise<T>): Promise<T> {
    return this.#backpressure.run(send);
  }

  /** Returns true if a write of the key is queued or in flight, or if a batch has yet to send the key. */
  hasWrite(name: string): boolean {
    return (this.#queues.size > 0 && this.#queues.has(name)) || this.#batches.has(name);
  }

  /**
   * Returns whether more increments may be merged into the last write of the key. Merging is not allowed if a read is
   * waiting for that write. Otherwise, the read would see increments that the application made after the read.
   */
  mayExtendLastWrite(name: string): boolean {
    const queue = this.#queues.get(name);
    return queue === undefined || !isProtectedForRead(queue, queue.length - 1);
  }

  /** Returns the last unfinished write of each key that starts with a prefix. */
  writesWithPrefix(prefix: string): Promise<unknown>[] {
    return [...this.#queues].flatMap(([name, queue]) =>
      name.startsWith(prefix) ? queue[queue.length - 1].outcome : [],
    );
  }

  /** Adds a write to `writesWithTag` until it has finished. */
  trackTagged(tag: string, outcome: Promise<unknown>): void {
    const writes = this.#tagged.get(tag) ?? new Set();
    this.#tagged.set(tag, writes.add(outcome));
    const onSettled = (): void => {
      if (writes.delete(outcome) && writes.size === 0) this.#tagged.delete(tag);
    };
    outcome.then(onSettled, onSettled);
  }

  /** Returns the unfinished writes that store a value with a tag. */
  writesWithTag(tag: string): Promise<unknown>[] {
    return [...(this.#tagged.get(tag) ?? [])];
  }

  #sendRead<R>(read: KeyRead<R>): Promise<R> {
    return this.engine.read(read.name, read.mode, read.deadlineMs, read);
  }

  #readAfter<R>(write: Promise<unknown>, read: KeyRead<R>): Promise<R> {
    const { deadlineMs } = this;
    return new Promise((resolve) => {
      let hasGivenUp = false;
      const giveUp = (error: unknown): void => {
        hasGivenUp = true;
        resolve(Promise.reject(error).catch((cause) => read.onNoAnswer(cause)));
      };
      const onTimeout = (): void => {
        const key = keyOf({ prefix: this.#prefix }, read.name);
        const message = `An earlier write of '${key}' was not answered within ${Math.round(deadlineMs)} ms.`;
        giveUp(new ClientError('DEADLINE', message));
      };
      // The write may not have been sent yet. The time runs in two steps, so that a blocked event loop cannot use it all up.
      const firstMs = Math.min(FIRST_STEP_MS, deadlineMs / 2);
      const takeSecondStep = (): void => {
        timer = this.#time.later(onTimeout, deadlineMs - firstMs, true);
      };
      let timer = this.#time.later(takeSecondStep, firstMs, true);
      const onWriteFinished = (error?: unknown): void => {
        timer.cancel();
        if (hasGivenUp) return;
        // After a failed invalidation, the server may still have the stale value.
        if (isUnacknowledged(error)) giveUp(error);
        else resolve(this.#sendRead(read));
      };
      write.then(() => onWriteFinished(), onWriteFinished);
    });
  }

  async #drain(name: string, queue: Write[]): Promise<void> {
    this.#queues.set(name, queue);
    for (;;) {
      const [write] = queue;
      try {
        write.resolve(await this.#sendWrite(write));
        queue.shift();
      } catch (error) {
        queue.shift()?.reject(error);
        if (isFollowedByInvalidation(write.kind, error))
          for (const behind of queue.splice(0)) behind.reject(notSent(error as ClientError));
      }
      if (queue.length === 0) break;
      // Yield, so that reads that were waiting for this write are sent before the next write.
      await undefined;
    }
    this.#queues.delete(name);
  }

  #sendWrite({ send, companions }: Write): Promise<unknown> {
    const sent = this.#backpressure.run(send);
    if (companions === undefined) return sent;
    const others = companions.map((other) => this.#sendWrite(other).then(other.resolve, other.reject));
    return Promise.allSettled([sent, ...others]).then(() => sent);
  }
}

/**
 * One read of a key. A subclass implements the methods that handle the reply. Unlike `then` callbacks, these methods
 * need no closures and no second promise. The class avoids field initializers and `#private` members, because they slow
 * down its constructor.
 */
export abstract class KeyRead<R> implements ReadHandler<R> {
  declare private readonly dispatcher: Dispatcher;
  declare readonly name: string;
  declare readonly mode: ReadMode;
  declare readonly deadlineMs: number;
  /**
   * The deadline for retrying this read while the connection is overloaded. It is 0 until the first retry is needed.
   */
  declare giveUpMs: number;

  /** @param deadlineMs The rest of the cache's `deadline`, if the call has already waited for the server. */
  constructor(dispatcher: Dispatcher, name: string, mode: ReadMode, deadlineMs = dispatcher.deadlineMs) {
    this.dispatcher = dispatcher;
    this.name = name;
    this.mode = mode;
    this.deadlineMs = deadlineMs;
    this.giveUpMs = 0;
  }

  abstract onAnswer(answer: Answer): R | Promise<R>;

  /** Called when the read has failed and will not be retried. */
  abstract onNoAnswer(error: unknown): R | Promise<R>;

  onError(error: unknown): R | Promise<R> {
    return this.dispatcher.retryRead(this, error);
  }
}

class PlainRead extends KeyRead<Answer> {
  onAnswer(answer: Answer): Answer {
    return answer;
  }

  onNoAnswer(error: unknown): never {
    throw error;
  }
}

/** Returns true if the server could not acknowledge a write at the moment, or a failover may undo the write. */
function isUnacknowledged(error: unknown): boolean {
  return isUncertain(error) || (error instanceof ClientError && error.retryable && !isOutOfMemory(error));
}

/** An invalidation that was not acknowledged is retried, and a `set` that was not acknowledged becomes a delete. */
function isFollowedByInvalidation(kind: WriteKind, error: unknown): boolean {
  if (['set', 'delete', 'expire', 'retry'].includes(kind)) return isUnacknowledged(error);
  return kind !== 'increment' && isUnanswered(error);
}

function notSent(cause: ClientError): ClientError {
  const message = `The write was not sent, because an earlier write of the key failed: ${cause.message}`;
  return new ClientError(cause.code, message, { cause, retryable: true });
}
