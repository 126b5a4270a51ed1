/**
 * Deletes and expires keys and tags, and retries until the server has acknowledged the invalidation.
 *
 *   delete(key) --> forget the key locally --> send --acknowledged--> forget it again, and resolve
 *                                                |    '--denied by the server's ACL--> reject
 *                                                | failed
 *                                                v
 *                     pending: reads of the key bypass the cache, and the invalidation is retried
 *                        | with `allowPending` -----------------------------> resolve
 *                        | acknowledged within `invalidationDeadline` ------> resolve
 *                        | a retry is denied -------------------------------> reject, and stop retrying
 *                        | otherwise ---------------------------------------> reject with InvalidationPending
 *
 * Once a node is known to be down (routing/outages.ts), callers wait for just one attempt, which takes no longer than the
 * cache's `deadline`. retry-pump.ts sends the retries, and retry-queue.pure.ts limits the number of pending invalidations.
 *
 * If a key of a `deleteMany` is still pending when the call ends, the whole call is sent again once its pending keys have
 * been acknowledged. With `allowPending`, reads of all its keys bypass the cache until then.
 *
 * `clear` retries by itself until `invalidationDeadline`. It then rejects, and becomes pending too.
 *
 * A denied invalidation never stays pending. Only an operator can change the user's permissions, so it would make this
 * process bypass the cache indefinitely. For a tag on Nuthatch, that would affect all reads.
 */

import type { RandomSource } from '../../base/index.js';
import { DoublingPauses } from '../../base/index.js';
import {
  type Barriers,
  ClientError,
  type Engine,
  type InvalidationKind,
  InvalidationPending,
  isDenied,
  isTagName,
  OngoingWork,
  Outages,
  type PendingTags,
  pause,
  printable,
  ReplyFailure,
  type Timer,
  type TimeSource,
  tagTextIn,
} from '../../engines/index.js';
import type { Dispatcher } from '../dispatch/key-order-dispatcher.js';
import type { LocalState } from '../load/local-state.js';
import type { Reporter } from '../observe/reporter.js';
import { MAX_TIMER_MS, type ResolvedLoadOptions } from '../options/call-options.js';
import { pauseUntil } from '../pause-until.js';
import { BatchedKeys } from './batched-keys.js';
import { reportLostOnClose } from './lost-invalidations.js';
import type { RegionSet } from './region-set.js';
import { batchOf, RetryPump, type RetryTarget } from './retry-pump.js';
import { ALL_NODES, type InvalidationAttempt } from './retry-queue.pure.js';
import {
  ATTEMPT_MS,
  canNeverSucceed,
  refusesClient,
  sendClear,
  sendInvalidation,
} from './send-invalidation.js';
import { type Unacknowledged, UnacknowledgedInvalidations } from './unacknowledged-invalidations.js';

const FIRST_PAUSE_MS = 50;
const MAX_PAUSE_MS = 1_000;
const MAX_ATTEMPTS_AT_ONCE = 128;
const MAX_IN_FLIGHT = 10_000;
/** Each key of a `deleteMany` or a `setMany` that fails takes a record, and a call with 100,000 keys must fit. */
const QUEUE = {
  maxKeys: 120_000,
  maxBytes: 48 * 2 ** 20,
  maxBatchBytes: 4 * 2 ** 20,
  maxPauseMs: MAX_PAUSE_MS,
};
/** While more than MAX_IN_FLIGHT keys keep failing, this pause between the rounds limits the CPU time that their retries take. */
const THROTTLE_MS = 10;
/**
 * In a cluster, a node counts as down only after it has been failing for this long, so that callers can wait for a failover.
 * With the default write lease, the failover of a partitioned primary takes about 2 s.
 */
const FAILOVER_MS = 5_000;

export interface InvalidatorOptions {
  readonly dispatcher: Dispatcher;
  readonly local: LocalState;
  readonly pendingTags: PendingTags;
  readonly barriers: Barriers;
  readonly regions: RegionSet | undefined;
  readonly reporter: Reporter;
  readonly time: TimeSource;
  readonly random: RandomSource;
  /** The `prefix` option of the cache. */
  readonly prefix: string;
  /** The `invalidationDeadline` option of the cache. */
  readonly waitMs: number;
  /** Returns the longest lifetime of any value that this cache has stored. */
  readonly longestMs: () => number;
}

export interface InvalidationRequest {
  /** The name of a key or a tag on the server. */
  readonly name: string;
  /** The key or the tag as it appears in events and messages. */
  readonly key: string;
  readonly kind: InvalidationKind;
  readonly allowPending: boolean;
  /** True if the invalidation is not forwarded to other regions. */
  readonly staysInRegion?: boolean;
  /** See `Change.isLate`. */
  readonly isLate?: boolean;
}

/** Describes why the first attempt to send an invalidation failed. */
interface Failure {
  readonly cause: unknown;
  /**
   * False if the invalidation is not retried. This happens if the queue is full and the cache has no prefix to clear.
   */
  readonly isRetried: boolean;
}

export class Invalidator {
  readonly #dispatcher: Dispatcher;
  readonly #local: LocalState;
  readonly #pendingTags: PendingTags;
  readonly #barriers: Barriers;
  readonly #regions: RegionSet | undefined;
  readonly #reporter: Reporter;
  readonly #time: TimeSource;
  readonly #prefix: string;
  readonly #waitMs: number;
  readonly #pump: RetryPump;
  readonly #batched = new BatchedKeys();
  readonly #unacknowledged: UnacknowledgedInvalidations;
  readonly #outages = new Outages();
  /** Maps the name of each key, tag or batch to the callbacks of the calls that are waiting for the server to acknowledge it. */
  readonly #waiting = new Map<string, Set<(error?: ClientError) => void>>();
  /** The calls that are waiting for a retry. With `allowPending`, they have already resolved. */
  readonly #waits = new OngoingWork();
  #hasRetryFailed = false;
  #isClosed = false;

  constructor(options: InvalidatorOptions) {
    this.#dispatcher = options.dispatcher;
    this.#local = options.local;
    this.#pendingTags = options.pendingTags;
    this.#barriers = options.barriers;
    this.#regions = options.regions;
    this.#reporter = options.reporter;
    this.#time = options.time;
    this.#prefix = options.prefix;
    this.#waitMs = options.waitMs;
    this.#pump = new RetryPump(this.#target, { ...options, marks: options.dispatcher.marks, queue: QUEUE });
    options.dispatcher.unwrittenKeys.add(this.#batched.unwritten);
    this.#unacknowledged = new UnacknowledgedInvalidations(options.dispatcher);
  }

  /** Returns true if reads of the key must bypass the cache. */
  isPending(name: string): boolean {
    return this.isRetried(name) || (this.#batched.areBypassed && this.#batched.unwritten.has(name));
  }

  /** Returns true if an invalidation has failed for this key itself, and not only for others of the same `deleteMany`. */
  isRetried(name: string): boolean {
    return this.count > 0 && this.#pump.queue.isPending(this.#dispatcher.engine.homeOf(name), name);
  }

  /** The number of pending invalidations. A `deleteMany` counts with the keys that have failed, until there are none left. */
  get count(): number {
    const { queue } = this.#pump;
    return queue.isEmpty ? 0 : queue.keys + queue.prefixes || queue.batches;
  }

  /** @param isLate See `Change.isLate`. */
  invalidateKey(
    name: string,
    kind: InvalidationKind,
    options: ResolvedLoadOptions,
    isLate = false,
  ): Promise<boolean> {
    const { allowPending, staysInRegion } = options;
    return this.invalidate({
      name,
      key: this.#reporter.keyOf(name),
      kind,
      allowPending,
      staysInRegion,
      isLate,
    });
  }

  /**
   * Invalidates a key or a tag.
   *
   * @param earlier The writes that must finish before the invalidation is sent.
   * @returns Whether the key had an entry. If the first attempt failed, this cannot be known, so the result is true.
   */
  invalidate(request: InvalidationRequest, earlier?: readonly Promise<unknown>[]): Promise<boolean> {
    const { name, key, kind } = request;
    if (this.#isClosed) {
      const error = new ClientError('CLOSED', 'The cache is closed, so the invalidation was not sent.');
      this.#reporter.rejection(kind, key, error);
      return Promise.reject(error);
    }
    this.#reporter.counts.invalidations++;
    if (!request.staysInRegion) this.#regions?.invalidate(name, kind);
    const entry = this.#unacknowledged.add(request);
    if (!earlier?.length) return this.#send(request, entry);
    this.#local.forget(name);
    return Promise.allSettled(earlier).then(() => this.#send(request, entry));
  }

  /** Makes the first attempt. */
  #send(request: InvalidationRequest, entry: Unacknowledged): Promise<boolean> {
    const { name, kind, allowPending } = request;
    const sentMs = this.#time.now();
    const isTag = isTagName(name);
    const node = this.#nodeOf(name);
    const leftMs = allowPending ? 0 : this.#callerEndMs(node, sentMs + this.#waitMs, sentMs) - sentMs;
    const attemptMs = Math.min(ATTEMPT_MS, this.#waitMs, Math.max(this.#dispatcher.deadlineMs, leftMs));
    if (isTag) this.#pendingTags.begin(name);
    const send = (engine: Engine): Promise<boolean> =>
      sendInvalidation(engine, this.#dispatcher.marks, name, kind, attemptMs);
    const sent = this.#dispatcher.change(name, { kind, send, isLate: isTag || request.isLate === true });
    if (kind === 'delete') this.#batched.deleted(name);
    return sent.then(
      (wasThere) => {
        this.#outages.acknowledged(node);
        this.#end(name, entry);
        return wasThere;
      },
      (error) => this.#retry(request, entry, node, sentMs, error),
    );
  }

  #end(name: string, entry: Unacknowledged): void {
    if (isTagName(name)) this.#pendingTags.end(name);
    this.#unacknowledged.delete(entry);
  }

  /** Keeps an invalidation pending after its first attempt has failed with `error`. */
  async #retry(
    request: InvalidationRequest,
    entry: Unacknowledged,
    node: number,
    sentMs: number,
    error: unknown,
  ): Promise<true> {
    const { name, key, kind, allowPending } = request;
    const isTag = isTagName(name);
    try {
      if (isDenied(error)) {
        this.#batched.unwritten.delete(name);
        const denial = new InvalidationDenied(key, error);
        this.#reporter.rejection(kind, key, denial);
        throw denial;
      }
      this.#reporter.rejection(kind, key, error);
      if (this.#isClosed || canNeverSucceed(error, name)) throw error;
      this.#recordFailure(node, sentMs, error);
      // The key stays pending until the server acknowledges the invalidation, with no time limit. Another process may
      // have stored the key with a longer lifetime than this cache uses.
      const home = isTag ? ALL_NODES : this.#dispatcher.engine.homeOf(name);
      const hasRecord = this.#pump.queue.add(home, name, kind, this.#time.now());
      if (isTag && hasRecord) this.#pendingTags.failed(name);
      // The retry queue is full and has replaced the tag records with a prefix record. That record already makes all
      // reads bypass the cache.
      else if (isTag) this.#pendingTags.clear();
      this.#local.forgetPending(name);
      this.#pump.schedule();
      const failure = { cause: error, isRetried: hasRecord || this.#prefix !== '' };
      const mayResolve = allowPending && failure.isRetried;
      if (mayResolve) this.#reporter.events.emit('invalidationPending', { key });
      const acknowledged = this.#waitForAcknowledgement(request, sentMs + this.#waitMs, failure);
      void this.#waits.add(acknowledged);
      if (!mayResolve) await acknowledged;
      return true;
    } finally {
      this.#end(name, entry);
    }
  }

  /** Deletes a key in the other regions only. */
  forwardKey(name: string): void {
    this.#regions?.invalidate(name, 'delete');
  }

  /** Forwards a `deleteMany` to the other regions. `names` is a function because most caches have none. */
  forwardMany(names: () => readonly string[]): void {
    if (!this.#isClosed) this.#regions?.deleteMany(names());
  }

  /**
   * Retries a `deleteMany` as a whole, because some of its keys were still pending when it ended.
   *
   * @param names The keys of the call.
   * @param unwritten Those for which this cache has not stored a value since.
   * @param failed Those that were pending. There is at least one.
   */
  retryMany(
    names: readonly string[],
    unwritten: ReadonlySet<string>,
    failed: readonly string[],
    allowPending: boolean,
  ): void {
    const batch = batchOf(names, failed);
    const nowMs = this.#time.now();
    const name = this.#pump.queue.addBatch(this.#dispatcher.engine.homeOf(failed[0]), batch, nowMs);
    if (name !== undefined) {
      this.#batched.add(name, batch.keys, unwritten);
      this.#batched.areBypassed ||= allowPending;
      const request = { name, key: '', allowPending };
      const failure = { cause: undefined, isRetried: true };
      if (allowPending && !this.#isClosed) {
        const acknowledged = this.#waitForAcknowledgement(request, nowMs + this.#waitMs, failure, failed[0]);
        this.#waits.add(acknowledged).catch(() => {});
      }
    }
    for (const key of unwritten) this.#local.forget(key);
    this.#pump.schedule();
  }

  /** Immediately retries the pending invalidation of a key, if it has one. */
  retryKey(name: string): void {
    if (this.count === 0) return;
    const attempt = this.#pump.queue.attemptFor(this.#dispatcher.engine.homeOf(name), name, this.#time.now());
    if (attempt !== undefined) this.#pump.sendKey(attempt);
  }

  /**
   * Waits for the `earlier` writes, and then deletes all keys with a prefix. The deletion continues for as long as the
   * server makes progress.
   */
  async clear(prefix: string, earlier: readonly Promise<unknown>[]): Promise<number> {
    this.#reporter.counts.invalidations++;
    this.#regions?.clear(prefix);
    // This timer keeps the process alive while the caller waits. A scan that is waiting for a connection does not keep
    // the process alive by itself, because scans also run in the background.
    const keepAlive = this.#time.later(() => {}, MAX_TIMER_MS, true);
    const entry = this.#unacknowledged.add({ name: prefix, kind: 'clear' });
    try {
      if (earlier.length > 0) await Promise.allSettled(earlier);
      return await this.#clear(prefix);
    } finally {
      keepAlive.cancel();
      this.#unacknowledged.delete(entry);
    }
  }

  async #clear(prefix: string): Promise<number> {
    const time = this.#time;
    const endMs = time.now() + this.#waitMs;
    const pauses = new DoublingPauses(FIRST_PAUSE_MS, MAX_PAUSE_MS);
    for (;;) {
      const pauseMs = pauses.nextMs();
      this.#local.forgetAll();
      try {
        const pageMs = Math.max(Math.min(ATTEMPT_MS, this.#waitMs), endMs - time.now());
        return await sendClear(
          this.#dispatcher.engine,
          this.#barriers,
          this.#dispatcher.marks,
          prefix,
          pageMs,
        );
      } catch (error) {
        this.#reporter.rejection('clear', undefined, error);
        if (this.#isClosed || isDenied(error) || canNeverSucceed(error)) throw error;
        if (time.now() + pauseMs > endMs || refusesClient(error)) {
          this.retryClear(prefix);
          throw error;
        }
      } finally {
        // The server does not notify a client of its own deletes, and it stops tracking the keys that were deleted.
        this.#local.forgetAll();
      }
      await pause(time, pauseMs);
    }
  }

  /** Keeps the deletion of a prefix pending after its call has given up. This is public so that a mutant can override it. */
  retryClear(prefix: string): void {
    this.#pump.queue.addClear(ALL_NODES, prefix, this.#time.now());
    this.#pump.schedule();
    this.#reporter.events.emit('invalidationPending', { key: `${this.#reporter.keyOf(prefix)}*` });
  }

  /** Called when a node has become reachable. Retries the node's pending invalidations immediately. */
  retryNow(home: number): void {
    if (this.count === 0) return;
    this.#pump.queue.retryNow(home, this.#time.now());
    this.#pump.schedule();
  }

  /** Resolves when each call that is waiting for a retry has been acknowledged, or has reached `invalidationDeadline`. */
  settled(): Promise<void> {
    return this.#waits.settled();
  }

  /** Resolves when nothing is pending any more, or at `endMs`. */
  async drain(endMs: number): Promise<void> {
    // A write in flight becomes a pending invalidation if it fails.
    await this.#dispatcher.settled();
    await pauseUntil(this.#time, () => this.count === 0, endMs);
  }

  /** Stops retrying, and reports the pending invalidations as lost. */
  close(): void {
    this.#isClosed = true;
    this.#pump.close();
    reportLostOnClose(this.#reporter, this.#dispatcher.engine.description, [...this.#pump.queue.records()]);
    const error = new ClientError('CLOSED', CLOSED_WHILE_PENDING, { mayHaveRun: true });
    for (const waiting of this.#waiting.values()) for (const onDone of waiting) onDone(error);
    this.#waiting.clear();
  }

  #nodeOf(name: string): number {
    return isTagName(name) ? ALL_NODES : this.#dispatcher.engine.nodeOf(name);
  }

  /** Resolves when a retry has been acknowledged. It rejects at `endMs`, or earlier if the node of `failed` is down. */
  #waitForAcknowledgement(
    { name, key, allowPending }: Pick<InvalidationRequest, 'name' | 'key' | 'allowPending'>,
    endMs: number,
    failure: Failure,
    failed = name,
  ): Promise<void> {
    const time = this.#time;
    return new Promise((resolve, reject) => {
      const waiting = this.#waiting.get(name) ?? new Set();
      this.#waiting.set(name, waiting);
      let timer: Timer | undefined;
      const wait = (): void => {
        const node = this.#nodeOf(failed);
        const nowMs = time.now();
        const leftMs = this.#callerEndMs(node, endMs, nowMs) - nowMs;
        if (leftMs > 0) {
          timer = time.later(wait, leftMs, true);
          return;
        }
        waiting.delete(onDone);
        if (waiting.size === 0) this.#waiting.delete(name);
        if (!allowPending || !failure.isRetried) this.#reporter.events.emit('invalidationPending', { key });
        const outageMs = nowMs < endMs ? nowMs - (this.#outages.sinceMs(node, nowMs) ?? nowMs) : undefined;
        reject(pendingError(key, this.#waitMs, outageMs, failure));
      };
      const onDone = (error?: ClientError): void => {
        timer?.cancel();
        if (error === undefined) resolve();
        else reject(isDenied(error) ? new InvalidationDenied(key, error) : error);
      };
      waiting.add(onDone);
      wait();
    });
  }

  /**
   * Returns the time at which a waiting caller is rejected. This is `endMs`, or an earlier time if the node was already
   * failing.
   */
  #callerEndMs(node: number, endMs: number, nowMs: number): number {
    const sinceMs = this.#outages.sinceMs(node, nowMs);
    if (sinceMs === undefined) return endMs;
    const minMs = this.#dispatcher.engine.cluster === undefined ? 0 : FAILOVER_MS;
    return Math.min(endMs, sinceMs + Math.max(this.#waitMs, minMs));
  }

  #recordFailure(node: number, sentMs: number, error: unknown): void {
    const nowMs = this.#time.now();
    if (refusesClient(error)) {
      this.#outages.refused(node, nowMs);
      return;
    }
    // An attempt takes longer than ATTEMPT_MS only if this process was paused. The time beyond ATTEMPT_MS is not
    // counted as an outage of the node.
    this.#outages.failed(node, Math.max(sentMs, nowMs - ATTEMPT_MS), nowMs);
  }

  readonly #target: RetryTarget = {
    engine: () => this.#dispatcher.engine,
    inTurn: (name, command) => this.#dispatcher.retry(name, command),
    pace: (inFlight) => ({
      room: Math.min(MAX_ATTEMPTS_AT_ONCE, MAX_IN_FLIGHT - inFlight),
      delayMs: this.#hasRetryFailed && this.count > MAX_IN_FLIGHT ? THROTTLE_MS : 0,
    }),
    spares: (name) => !this.#batched.unwritten.has(name),
    onReply: (attempt, refusal) => {
      const { scope, name } = attempt;
      this.#hasRetryFailed = false;
      if (isDenied(refusal)) this.#reportDeniedRetry(attempt, refusal);
      if (scope !== 'key')
        return this.#local.forgetWhere((other) => isTagName(name) || other.startsWith(name));
      if (refusal === undefined) this.#outages.acknowledged(this.#nodeOf(name));
      else this.#batched.unwritten.delete(name);
      this.#local.forget(name);
    },
    // The `cacheError` event was already emitted when the first attempt failed.
    onFailure: ({ scope, name, sentMs }, error) => {
      this.#hasRetryFailed = true;
      if (scope === 'key') this.#recordFailure(this.#nodeOf(name), sentMs, error);
      else this.#outages.allFailed(this.#time.now());
    },
    onDone: ({ scope, name }, refusal) => {
      const { queue } = this.#pump;
      if (scope === 'key') this.#pendingTags.acknowledged(name);
      if (scope === 'batch') this.#batched.delete(name);
      const names =
        scope === 'prefix' ? [...this.#waiting.keys()].filter((key) => key.startsWith(name)) : [name];
      this.#settleWaiting(scope === 'clear' ? [] : names, refusal);
      // The batches have been waiting for these keys.
      if (scope !== 'batch' && refusal === undefined && queue.keys + queue.prefixes === 0)
        this.retryNow(ALL_NODES);
    },
  };

  /** The caller may no longer be waiting, so this can be the only sign that the invalidation is lost. */
  #reportDeniedRetry({ scope, name, kind }: InvalidationAttempt, error: ReplyFailure): void {
    const key = isTagName(name) ? tagTextIn(name) : this.#reporter.keyOf(name);
    if (scope === 'key') this.#reporter.cacheError(kind, key, new InvalidationDenied(key, error));
    else this.#reporter.cacheError('clear', undefined, new InvalidationDenied(`${key}*`, error));
  }

  /** Resolves the calls that are waiting for these names, or rejects them if the server has refused permanently. */
  #settleWaiting(names: readonly string[], refusal: ClientError | undefined): void {
    for (const name of names) {
      const waiting = this.#waiting.get(name) ?? [];
      this.#waiting.delete(name);
      for (const onDone of waiting) onDone(refusal);
    }
    if (this.count === 0) this.#reporter.events.emit('invalidationsDone', {});
  }
}

const CLOSED_WHILE_PENDING = 'The cache was closed before the server acknowledged the invalidation.';

/** The server's denial, with a message that names the key or the tag and explains the consequence. */
class InvalidationDenied extends ReplyFailure {
  readonly key: string;
  override readonly mayHaveRun: boolean;

  constructor(key: string, { reply, replyCode, message, mayHaveRun }: ReplyFailure) {
    super('', reply, replyCode);
    this.key = key;
    this.mayHaveRun = mayHaveRun;
    withMessage(
      this,
      `The invalidation of '${key}' was denied and will not be retried, so a stale value may be read. ${message}`,
    );
  }
}

/** Creates the error that `writeThrough` throws if the database write succeeded but the invalidation failed. */
export function errorAfterWrite(error: unknown): ClientError {
  const written = 'The database was written, but the cache may still have the previous value.';
  if (error instanceof InvalidationPending) return withMessage(error, `${written} ${error.message}`);
  if (error instanceof InvalidationDenied) {
    // Applications rely on this code to tell that the database was written.
    const pending = Object.assign(new InvalidationPending(error.key, 0, error), { retryable: false });
    return withMessage(pending, `${written} ${error.message}`);
  }
  return new ClientError('CLOSED', `${written} ${CLOSED_WHILE_PENDING}`, { cause: error, mayHaveRun: true });
}

/**
 * @param outageMs How long the node has been failing. It is set only if the outage causes the caller to be rejected
 *   before `waitMs` has passed. It is Infinity if the node refuses this client.
 */
function pendingError(
  key: string,
  waitMs: number,
  outageMs: number | undefined,
  { cause, isRetried }: Failure,
): InvalidationPending {
  const next = isRetried
    ? 'The client keeps retrying the invalidation.'
    : 'The invalidation will not be retried, because too many are pending and the cache has no prefix. Other processes may read the stale value until it expires.';
  const why = cause instanceof Error ? ` The first attempt failed with: ${cause.message}` : '';
  return withMessage(
    new InvalidationPending(key, waitMs, cause),
    `${whatFailed(key, waitMs, outageMs)} ${next}${why}`,
  );
}

function whatFailed(key: string, waitMs: number, outageMs: number | undefined): string {
  if (outageMs === undefined) return `No node acknowledged the invalidation of '${key}' within ${waitMs} ms.`;
  if (outageMs === Number.POSITIVE_INFINITY) return `The node that stores '${key}' refuses this client.`;
  return `The node that stores '${key}' has not acknowledged any invalidation for ${Math.round(outageMs)} ms.`;
}

/** Replaces the message of an error. The stack trace is captured again, because it contains the message. */
function withMessage<E extends Error>(error: E, message: string): E {
  error.message = printable(message);
  Error.captureStackTrace(error, withMessage);
  return error;
}
