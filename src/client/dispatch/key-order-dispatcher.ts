/**
 * Sends the reads and writes of a cache to its engine, and makes the calls for each key take effect in the order in which the
 * application made them. It is the only class that knows all the places where a call can wait:
 *
 *   a read that awaits the confirmation of a hit      near/waiting-reads.pure.ts
 *   a read that waits for its turn in a burst         paced-reads.ts
 *   an increment that waits for `combineWithin`       write/counters.ts
 *   a key that its batch has not sent yet             batch/batch-windows.ts
 *   an invalidation that waits for its retry          invalidate/invalidator.ts
 *   a write behind an earlier write of its key        write-queues.ts
 *
 * Before a call joins the queue of its key, the earlier calls for that key are moved there from the other places. A method
 * that changes a key therefore only has to call `change`, and one that reads a key only has to call `read` or `ask`.
 *
 * The cache's `deadline` limits how long a read waits for earlier writes, unless they are held up by a backlog in this process.
 */
import {
  type Answer,
  ClientError,
  type Engine,
  type EngineSource,
  isNested,
  type KeyMarks,
  MAX_BACKLOG_WAIT_MS,
  NO_TAGS,
  OngoingWork,
  type ReadHandler,
  type ReadMode,
  responsiveTimer,
  type TimeSource,
  tagName,
  timeLimit,
} from '../../engines/index.js';
import type { BatchRequest, BatchWindows, StartedCall } from '../batch/batch-windows.js';
import { escapeName, keyOf, nameOf } from '../keys/key-names.js';
import type { OwnRecords } from '../keys/own-records.js';
import { PacedReads } from './paced-reads.js';
import { Write, type WriteKind } from './write-merging.js';
import { isUnacknowledged, WriteQueues } from './write-queues.js';

/** Most writes are answered within this time. */
const FIRST_STEP_MS = 10;
const STORES: readonly WriteKind[] = ['set', 'begin', 'increment'];

/** A command that changes one key. */
export interface Change<T> {
  /** It decides which waiting writes this one can be merged with. Without a kind, it is never merged. */
  readonly kind?: WriteKind;
  readonly send: (engine: Engine, deadlineMs: number) => Promise<T>;
  /** The names of the tags with which the value is stored. */
  readonly tags?: readonly string[] | undefined;
  /** The size of the value that a `set` stores. For a fill, an estimate is enough. */
  readonly valueBytes?: number;
  /**
   * True if the command belongs to a call that was made some time ago. The calls that are waiting now are later ones, so they
   * must not be sent ahead of it.
   */
  readonly isLate?: boolean;
}

/** The increments that wait for `combineWithin`. Each method moves some of them to the queues of their keys. */
export interface WaitingIncrements {
  sendForKey(name: string): void;
  sendWithPrefix(prefix: string): void;
  sendWithTag(tag: string): void;
}

export interface DispatcherOptions {
  readonly source: EngineSource;
  readonly marks: KeyMarks;
  readonly batches: BatchWindows;
  readonly records?: OwnRecords;
  /** This is a function because the increments in turn need the Dispatcher. */
  readonly increments: () => WaitingIncrements;
  /** See `LocalState.forget`, which also sends the reads that await a confirmation. */
  readonly forget: (name: string, isAcknowledged?: boolean) => void;
  /** Sends a pending invalidation of the key at once. */
  readonly retryInvalidation: (name: string) => void;
  readonly time: TimeSource;
  /** The `prefix` option of the cache. */
  readonly prefix: string;
  /** The `deadline` option of the cache. */
  readonly deadlineMs: number;
  /** Returns true if a key must not be read from the engine, because its invalidation is pending or the cache is closed. */
  readonly isBypassed: (name: string) => boolean;
}

export class Dispatcher {
  readonly deadlineMs: number;
  /** See {@link DispatcherOptions.isBypassed}. */
  readonly isBypassed: (name: string) => boolean;
  readonly records: OwnRecords | undefined;
  /** A command that changes what a key means for the application is sent through `marks.write`. */
  readonly marks: KeyMarks;
  /** A call that has further steps besides its queued writes adds itself, so that `settled` waits for it. */
  readonly writes = new OngoingWork();
  /** A key is removed from each of these sets when a call stores a value in it, so that repeating a delete spares that value. */
  readonly unwrittenKeys = new Set<Set<string>>();
  readonly #options: DispatcherOptions;
  readonly #source: EngineSource;
  readonly #batches: BatchWindows;
  readonly #queues = new WriteQueues(this, (name, { isChange }, isAcknowledged) => {
    if (isChange) this.#options.forget(name, isAcknowledged);
  });
  readonly #paced: PacedReads;

  constructor(options: DispatcherOptions) {
    this.deadlineMs = options.deadlineMs;
    this.isBypassed = options.isBypassed;
    this.records = options.records;
    this.marks = options.marks;
    this.#options = options;
    this.#source = options.source;
    this.#batches = options.batches;
    this.#paced = new PacedReads(options.time, options.batches.window.keys);
  }

  /** The engine for the next call. Do not keep it across an `await`, because discovery may replace it. */
  get engine(): Engine {
    return this.#source.engine;
  }

  /**
   * Sends a read once the earlier writes of its key have finished. It does not wait for combined increments. Resolves to the
   * result of `read.takeAnswer` or `read.onNoAnswer`.
   */
  read<R>(read: KeyRead<R>): Promise<R> {
    const { name } = read;
    this.#batches.sendAhead(name);
    const lastWrite = this.#queues.lastOf(name);
    if (lastWrite !== undefined) {
      lastWrite.isAwaitedByRead = true;
      return this.#readAfter(lastWrite.outcome, read);
    }
    // A loader holds a load lease and a place in its group, so its reads must not wait behind a burst.
    return this.#paced.isBurst && !isNested(read.mode) ? this.#pace(read) : this.#sendRead(read);
  }

  /**
   * Sends a read as `read` does, but resolves to the engine's `Answer` object. It rejects if the read fails.
   *
   * @param isLookup True if a node should count the read as a hit or a miss. By default, only the reads of `getOrTicket` are
   *   lookups. All others inspect a key, or follow a read that has been counted.
   */
  ask(
    name: string,
    mode: ReadMode,
    deadlineMs?: number,
    isLookup = typeof mode === 'object',
  ): Promise<Answer> {
    const read = new PlainRead(this, name, mode, deadlineMs);
    if (!isLookup) read.isUncounted = true;
    return this.read(read);
  }

  /** Only KeyRead calls this method. It does so twice if the handling of its answer throws. */
  endRead(read: KeyRead<unknown>): void {
    if (read.isInFlight) this.#paced.inFlight--;
    read.isInFlight = false;
  }

  /**
   * Changes a key after all earlier calls for it, and before all later ones. The process forgets what it knows about the key
   * both now and when the command has finished, because a read that is in flight may still bring the old value.
   */
  change<T>(name: string, change: Change<T>): Promise<T> {
    const { forget, retryInvalidation } = this.#options;
    const { kind } = change;
    if (!change.isLate) this.sendWaitingWrites(name);
    forget(name);
    // A later retry would undo any other change.
    if (kind !== 'delete' && kind !== 'expire') retryInvalidation(name);
    return this.#enqueue(name, change, true);
  }

  /**
   * Sends a write that the server executes only under a valid load lease. It replaces no value that this process may still
   * serve, so nothing is forgotten, and callers can go on joining the load.
   */
  writeUnderLease<T>(name: string, change: Change<T>): Promise<T> {
    // A batch that has been called during the load must revoke the lease before a fill can store an older value.
    if (change.kind === 'fill') this.#batches.sendAhead(name);
    return this.#enqueue(name, change);
  }

  /**
   * Starts a batch that changes keys. Their old values must not be served while the batch has yet to send them.
   * `request.start` receives the name of each key, after the earlier writes of that key have been queued.
   *
   * @param onInvalidKey Receives the error of an invalid key. Such a key fails without affecting the others.
   */
  changeMany<V>(request: BatchRequest<V>, onInvalidKey: (error: unknown) => void): Promise<number> {
    const start = (key: string, value: V): StartedCall => {
      try {
        const name = nameOf(request.prefix, key);
        // `request.start` may look at `unwrittenKeys`, where an increment counts only once it is queued.
        this.#options.increments().sendForKey(name);
        const { done, bytes } = request.start(name, value);
        return { done, bytes: bytes + name.length };
      } catch (error) {
        onInvalidKey(error);
        return { done: Promise.reject(error), bytes: 0 };
      }
    };
    for (const key of request.unsent.keys()) this.#options.forget(escapeName(request.prefix + String(key)));
    return this.#batches.run({ ...request, start });
  }

  /**
   * Moves the earlier writes of a key to its queue. `change` does that by itself, so only a call that reaches the queue in
   * another way needs this.
   */
  sendWaitingWrites(name: string): void {
    this.#batches.sendAhead(name);
    this.#options.increments().sendForKey(name);
  }

  /** Works like `sendWaitingWrites`, except that increments go on waiting for `combineWithin`. */
  sendBatchedWrites(name: string): void {
    this.#batches.sendAhead(name);
  }

  /** Returns the writes that the invalidation of a tag has to wait for. */
  earlierWritesWithTag(tag: string): Promise<unknown>[] {
    this.#options.increments().sendWithTag(tag);
    const queued = this.#queues.withTag(tagName(this.#options.prefix, tag));
    return [...queued, ...this.#batches.unfinished(({ tags }) => tags.includes(tag))];
  }

  /** Returns the writes that the invalidation of a prefix has to wait for. */
  earlierWritesWithPrefix(prefix: string): Promise<unknown>[] {
    const overlaps = (batch: BatchRequest<unknown>): boolean =>
      batch.prefix.startsWith(prefix) || prefix.startsWith(batch.prefix);
    this.#options.increments().sendWithPrefix(prefix);
    return [...this.#queues.withPrefix(prefix), ...this.#batches.unfinished(overlaps)];
  }

  /** Adds a write to `earlierWritesWithTag`, although it does not give its value that tag. */
  trackTag(tag: string, outcome: Promise<unknown>): void {
    this.#queues.trackTag(tagName(this.#options.prefix, tag), outcome);
  }

  /** Queues another attempt at an invalidation, without sending or forgetting anything else. */
  retry<T>(name: string, send: Change<T>['send']): Promise<T> {
    return this.#enqueue(name, { kind: 'retry', send });
  }

  /** Returns true if a write of the key is queued or in flight, or if a batch has yet to send the key. */
  hasWrite(name: string): boolean {
    return this.#queues.lastOf(name) !== undefined || this.#batches.has(name);
  }

  /** Returns whether more increments may be merged into the last write of the key. */
  mayExtendLastWrite(name: string): boolean {
    return this.#queues.mayExtendLast(name);
  }

  /** Resolves when all writes that have been started so far have ended. */
  async settled(): Promise<void> {
    await Promise.allSettled([...this.#queues.withPrefix(''), this.writes.settled()]);
  }

  #enqueue<T>(name: string, change: Change<T>, isChange = false): Promise<T> {
    const { kind = 'other', send, tags = NO_TAGS, valueBytes = 0 } = change;
    this.#paced.sendForKey(name);
    if (this.unwrittenKeys.size > 0 && STORES.includes(kind))
      for (const keys of this.unwrittenKeys) keys.delete(name);
    const write = new Write(kind, send, valueBytes, isChange);
    const outcome = this.#queues.add(name, write) as Promise<T>;
    for (const tag of tags) this.#queues.trackTag(tag, outcome);
    return outcome;
  }

  /** This is a separate method so that `read` does not allocate a closure. */
  #pace<R>(read: KeyRead<R>): Promise<R> {
    return this.#paced.add(read.name, () => this.#sendRead(read));
  }

  /** True if this process has made so many calls that they may take longer than their deadline on a healthy server. */
  get #hasBacklog(): boolean {
    if (this.#paced.isWaiting) return true;
    const { keys, bytes } = this.#batches.window;
    return this.#paced.inFlight + this.#queues.size >= keys || this.#queues.valueBytes >= bytes;
  }

  #sendRead<R>(read: KeyRead<R>): Promise<R> {
    this.#paced.inFlight++;
    read.isInFlight = true;
    return this.engine.read(read.name, read.mode, read.deadlineMs, read);
  }

  #readAfter<R>(write: Promise<unknown>, read: KeyRead<R>): Promise<R> {
    const { deadlineMs, prefix, time } = this.#options;
    return new Promise((resolve) => {
      let hasGivenUp = false;
      const giveUp = (error: unknown): void => {
        hasGivenUp = true;
        resolve(Promise.reject(error).catch((cause) => read.onNoAnswer(cause)));
      };
      const onTimeout = (): void => {
        const key = keyOf({ prefix }, read.name);
        const message = `An earlier write of '${key}' was not answered within ${Math.round(deadlineMs)} ms.`;
        giveUp(new ClientError('DEADLINE', message));
      };
      // The backlog is checked after a moment, when the other calls of a burst have been made. With a backlog, the read waits
      // much longer. If the server hangs, the failure of the write ends that wait.
      const firstMs = Math.min(FIRST_STEP_MS, deadlineMs / 2);
      const takeSecondStep = (): void => {
        timer = this.#hasBacklog
          ? time.later(onTimeout, Math.max(deadlineMs, MAX_BACKLOG_WAIT_MS), true)
          : responsiveTimer(time, onTimeout, deadlineMs - firstMs, true);
      };
      let timer = timeLimit(time, takeSecondStep, firstMs, true);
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
  declare isInFlight: boolean;
  declare isUncounted: boolean;

  /** @param deadlineMs The rest of the cache's `deadline`, if the call has already waited for the server. */
  constructor(dispatcher: Dispatcher, name: string, mode: ReadMode, deadlineMs = dispatcher.deadlineMs) {
    this.dispatcher = dispatcher;
    this.name = name;
    this.mode = mode;
    this.deadlineMs = deadlineMs;
    this.isInFlight = false;
    this.isUncounted = dispatcher.records?.has(name) === true;
  }

  abstract takeAnswer(answer: Answer): R | Promise<R>;

  /** Called when the read has failed. */
  abstract onNoAnswer(error: unknown): R | Promise<R>;

  onAnswer(answer: Answer): R | Promise<R> {
    this.dispatcher.endRead(this);
    return this.takeAnswer(answer);
  }

  onError(error: unknown): R | Promise<R> {
    this.dispatcher.endRead(this);
    return this.onNoAnswer(error);
  }
}

class PlainRead extends KeyRead<Answer> {
  takeAnswer(answer: Answer): Answer {
    return answer;
  }

  onNoAnswer(error: unknown): never {
    throw error;
  }
}
