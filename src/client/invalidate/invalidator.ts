/**
 * Deletes and soft expiries, which resolve when the node has acknowledged them.
 *
 *   delete(key) --> drop near value and joinable loads --> the node --acknowledged--> drop again, resolved
 *                                                             | failed
 *                                                             v
 *                     pending: the key is read without the cache, and the invalidation repeated until acknowledged
 *                        | with `allowPending` -------------------------> resolved
 *                        | acknowledged within `invalidationDeadline` --> resolved
 *                        | not -----------------------------------------> rejected, InvalidationPending
 *
 * While the outage of a node is known (outages.ts), callers wait for one attempt only, at most a `deadline`. Limits and
 * pauses of pending invalidations: retry-queue.pure.ts.
 */

import { type CacheContext, forget, forgetWhere } from '../cache-context.js';
import { MAX_TIMER_MS } from '../call-options.js';
import { ClientError } from '../errors.js';
import { noteRejection } from '../report-errors.js';
import { isTagName } from '../tag-names.js';
import { pause, type Timer } from '../time.js';
import { Outages } from './outages.js';
import { pendingError } from './pending-error.js';
import type { InvalidationAttempt, InvalidationKind } from './retry-queue.pure.js';
import { ALL_NODES, RetryQueue, retryQueueDefaults } from './retry-queue.pure.js';
import { RetryTimer } from './retry-timer.js';
import { canNeverSucceed, clearPending, refusesClient, sendInvalidation } from './send-invalidation.js';

const ATTEMPT_MS = 1_000;
const FIRST_PAUSE_MS = 50;
const MOST_PAUSE_MS = 1_000;
const MAX_ATTEMPTS_AT_ONCE = 128;
/** A scan that nobody waits for keeps its position through an outage of this length. */
const RECOVERY_PAGE_MS = 60_000;
/** Replicas take over within some 2 s. */
const FAILOVER_MS = 5_000;

export interface InvalidationRequest {
  /** The key with the prefix of the cache, or the name of a tag. */
  readonly name: string;
  /** Without the prefix. */
  readonly key: string;
  readonly kind: InvalidationKind;
  readonly allowPending: boolean;
}

export class Invalidator {
  readonly #context: CacheContext;
  readonly #pending: RetryQueue;
  readonly #outages = new Outages();
  readonly #waitMs: number;
  readonly #prefix: string;
  /** By name of the key. */
  readonly #waiting = new Map<string, Set<(error?: ClientError) => void>>();
  /** The prefixes whose scan is in progress. */
  readonly #clearing = new Set<string>();
  readonly #timer: RetryTimer;
  #closed = false;

  constructor(context: CacheContext, prefix: string, waitMs: number) {
    this.#context = context;
    this.#pending = new RetryQueue(context.random, {
      ...retryQueueDefaults,
      mostPauseMs: MOST_PAUSE_MS,
      // Without a prefix the cache must not delete by prefix, so these records can only expire.
      get mostPrefixMs() {
        return prefix === '' ? context.longestMs : Number.POSITIVE_INFINITY;
      },
    });
    this.#timer = new RetryTimer(context.time, () => this.#repeat());
    this.#prefix = prefix;
    this.#waitMs = waitMs;
  }

  isPending(name: string): boolean {
    if (this.count === 0) return false;
    return this.#pending.isPending(this.#context.engine.homeOf(name), name);
  }

  get count(): number {
    return this.#pending.keys + this.#pending.prefixes;
  }

  /** `earlier`: writes that must have ended before the invalidation is sent. */
  async invalidate(
    request: InvalidationRequest,
    earlier: readonly Promise<unknown>[] = [],
  ): Promise<boolean> {
    const { name, key, kind, allowPending } = request;
    const { engine, counts, events, loading, order, pendingTags, regions, time, writes, deadlineMs } =
      this.#context;
    if (this.#closed) {
      const error = closedError('the cache was closed', false);
      noteRejection(this.#context, kind, key, error);
      throw error;
    }
    counts.invalidations++;
    regions?.invalidate(name, kind);
    forget(this.#context, name);
    if (earlier.length > 0) await Promise.allSettled(earlier);
    const sentMs = time.now();
    const endMs = sentMs + this.#waitMs;
    const isTag = isTagName(name);
    const node = this.#nodeOf(name);
    const leftMs = allowPending ? 0 : this.#callerEndMs(node, endMs) - sentMs;
    const attemptMs = Math.min(ATTEMPT_MS, this.#waitMs, Math.max(deadlineMs, leftMs));
    if (isTag) pendingTags.begin(name);
    try {
      const send = (): Promise<boolean> => sendInvalidation(engine, name, kind, attemptMs);
      const wasThere = await writes.add(order.run(name, kind, send));
      this.#outages.acknowledged(node);
      forget(this.#context, name);
      return wasThere;
    } catch (error) {
      noteRejection(this.#context, kind, key, error);
      if (this.#closed || canNeverSucceed(error, name)) throw error;
      this.#failed(node, sentMs, error);
      // Other processes may have stored it with a longer lifetime, so only an acknowledgement ends this.
      const home = isTag ? ALL_NODES : engine.homeOf(name);
      const attempt = this.#pending.add(home, name, kind, time.now(), Number.POSITIVE_INFINITY);
      if (isTag && attempt !== undefined) pendingTags.failed(name);
      // Tags are now kept as a prefix, for which all reads bypass the cache.
      else if (isTag) pendingTags.clear();
      forget(this.#context, name);
      this.#timer.set(this.#pending.nextDueMs);
      const isRepeated = attempt !== undefined || this.#prefix !== '';
      if (allowPending && isRepeated) {
        events.emit('invalidationPending', { key });
        loading.add(this.#acknowledged(request, endMs, isRepeated, error)).catch(() => {});
      } else {
        await this.#acknowledged(request, endMs, isRepeated, error);
      }
      return true;
    } finally {
      if (isTag) pendingTags.end(name);
    }
  }

  /** Call it before a write of the key. A pending invalidation that came later would remove what is written. */
  retryFirst(name: string): void {
    if (this.count === 0) return;
    const { engine, time } = this.#context;
    const attempt = this.#pending.attemptFor(engine.homeOf(name), name, time.now());
    if (attempt !== undefined) void this.#retryKey(attempt);
  }

  /** Deletes all keys with a prefix, after the `earlier` writes. It goes on for as long as the server makes progress. */
  async clear(prefix: string, earlier: readonly Promise<unknown>[]): Promise<number> {
    const { counts, regions, time } = this.#context;
    counts.invalidations++;
    regions?.clear(prefix);
    // The scan does not keep the process alive while it waits for a connection, since it also runs in the background.
    const keepAlive = time.later(() => {}, MAX_TIMER_MS, true);
    try {
      if (earlier.length > 0) await Promise.allSettled(earlier);
      return await this.#clear(prefix);
    } finally {
      keepAlive.cancel();
    }
  }

  async #clear(prefix: string): Promise<number> {
    const { backpressure, engine, time } = this.#context;
    const forgetAll = (): void => forgetWhere(this.#context, () => true);
    const endMs = time.now() + this.#waitMs;
    for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, MOST_PAUSE_MS)) {
      forgetAll();
      try {
        const pageMs = Math.max(Math.min(ATTEMPT_MS, this.#waitMs), endMs - time.now());
        return await backpressure.run(() => engine.clear(prefix, pageMs));
      } catch (error) {
        noteRejection(this.#context, 'clear', undefined, error);
        const isOver = time.now() + pauseMs > endMs || this.#closed;
        if (isOver || refusesClient(error) || canNeverSucceed(error)) throw error;
      } finally {
        // The node does not report our own deletes, and no later changes of deleted keys.
        forgetAll();
      }
      await pause(time, pauseMs);
    }
  }

  hasten(home: number): void {
    if (this.count === 0) return;
    this.#pending.hasten(home, this.#context.time.now());
    this.#timer.set(this.#pending.nextDueMs);
  }

  close(): void {
    this.#closed = true;
    this.#timer.close();
    const error = closedError('the cache was closed before a node had acknowledged the invalidation', true);
    for (const waiting of this.#waiting.values()) for (const done of waiting) done(error);
    this.#waiting.clear();
  }

  #nodeOf(name: string): number {
    return isTagName(name) ? ALL_NODES : this.#context.engine.nodeOf(name);
  }

  /** Waits for the acknowledgement until `endMs`, at most. */
  #acknowledged(
    { name, key, allowPending }: InvalidationRequest,
    endMs: number,
    isRepeated: boolean,
    cause: unknown,
  ): Promise<void> {
    const { time, events } = this.#context;
    return new Promise((resolve, reject) => {
      const waiting = this.#waiting.get(name) ?? new Set();
      this.#waiting.set(name, waiting);
      let timer: Timer | undefined;
      const wait = (): void => {
        const node = this.#nodeOf(name);
        const nowMs = time.now();
        const leftMs = this.#callerEndMs(node, endMs) - nowMs;
        if (leftMs > 0) {
          timer = time.later(wait, leftMs, true);
          return;
        }
        waiting.delete(done);
        if (waiting.size === 0) this.#waiting.delete(name);
        if (!allowPending || !isRepeated) events.emit('invalidationPending', { key });
        const outageMs = nowMs < endMs ? nowMs - (this.#outages.sinceMs(node, nowMs) ?? nowMs) : undefined;
        reject(pendingError({ key, waitMs: this.#waitMs, outageMs, isRepeated, cause }));
      };
      const done = (error?: ClientError): void => {
        timer?.cancel();
        if (error === undefined) resolve();
        else reject(error);
      };
      waiting.add(done);
      wait();
    });
  }

  /** When a caller that may wait until `endMs` is rejected. */
  #callerEndMs(node: number, endMs: number): number {
    const { engine, time } = this.#context;
    const sinceMs = this.#outages.sinceMs(node, time.now());
    if (sinceMs === undefined) return endMs;
    const leastMs = engine.cluster === undefined ? 0 : FAILOVER_MS;
    return Math.min(endMs, sinceMs + Math.max(this.#waitMs, leastMs));
  }

  #failed(node: number, sentMs: number, error: unknown): void {
    const nowMs = this.#context.time.now();
    if (refusesClient(error)) {
      this.#outages.refused(node, nowMs);
      return;
    }
    // Attempts take no longer. If one did, this process was stopped, which is no sign of an outage.
    this.#outages.failed(node, Math.max(sentMs, nowMs - ATTEMPT_MS), nowMs);
  }

  #repeat(): void {
    for (const attempt of this.#pending.takeDue(this.#context.time.now(), MAX_ATTEMPTS_AT_ONCE)) {
      void (attempt.scope === 'key' ? this.#retryKey(attempt) : this.#retryPrefix(attempt));
    }
    this.#timer.set(this.#pending.nextDueMs);
  }

  async #retryKey(attempt: InvalidationAttempt): Promise<void> {
    const { engine, order, pendingTags, time, writes } = this.#context;
    const { name, kind, node: home } = attempt;
    const node = this.#nodeOf(name);
    const sentMs = time.now();
    const finish = (refusal?: ClientError): void => {
      forget(this.#context, name);
      if (!this.#pending.acknowledge(attempt)) return;
      pendingTags.acknowledged(name);
      this.#release([name], refusal);
    };
    const send = async (): Promise<void> => {
      // An earlier retry has succeeded, and the key may have been written since.
      if (this.#pending.attemptFor(home, name, sentMs) === undefined) return;
      await sendInvalidation(engine, name, kind, ATTEMPT_MS);
      this.#outages.acknowledged(node);
      finish();
    };
    try {
      await writes.add(order.run(name, 'other', send));
    } catch (error) {
      // The event was emitted when the invalidation first failed.
      if (canNeverSucceed(error, name)) finish(error);
      else this.#failed(node, sentMs, error);
    }
  }

  async #retryPrefix(attempt: InvalidationAttempt): Promise<void> {
    const { engine, time } = this.#context;
    const { name, node: home } = attempt;
    const id = `${home} ${name}`;
    // A scan may take longer than the pause between two attempts.
    if (this.#prefix === '' || this.#clearing.has(id)) return;
    this.#clearing.add(id);
    let refusal: ClientError | undefined;
    try {
      await clearPending(engine, name, this.#prefix, RECOVERY_PAGE_MS);
    } catch (error) {
      if (!canNeverSucceed(error, name)) return this.#outages.allFailed(time.now());
      refusal = error;
    } finally {
      this.#clearing.delete(id);
    }
    forgetWhere(this.#context, (other) => isTagName(name) || other.startsWith(name));
    if (!this.#pending.acknowledge(attempt)) return;
    this.#release(
      [...this.#waiting.keys()].filter((key) => key.startsWith(name)),
      refusal,
    );
  }

  /** Settles the calls that wait for the acknowledgement of these keys. */
  #release(names: readonly string[], refusal: ClientError | undefined): void {
    for (const name of names) {
      const waiting = this.#waiting.get(name) ?? [];
      this.#waiting.delete(name);
      for (const done of waiting) done(refusal);
    }
    if (this.count === 0) this.#context.events.emit('invalidationsDone', {});
  }
}

function closedError(message: string, mayHaveRun: boolean): ClientError {
  return new ClientError('CLOSED', message, { mayHaveRun });
}
