/**
 * Sends this cache's invalidations to one of the caches that are listed in the `alsoInvalidate` option. That cache is
 * typically in another region. The invalidations are sent in the background, so no caller waits for them.
 *
 *   invalidate(key) --> pending --> send --acknowledged--> wait `databaseLagMs`, send again --acknowledged--> done
 *                          ^          |
 *                          '- failed -'
 *
 * - The second invalidation is needed because a reader in that region may have loaded a stale value from a lagging
 *   database replica.
 * - After a reconnection or a failover, everything pending is sent immediately. This includes invalidations that were
 *   acknowledged within the last `databaseLagMs`, because the new primary may not have received them.
 * - An invalidation that the region's ACL denies is not retried, and is reported as lost.
 * - At most MAX_KEYS keys can be pending. Beyond that limit, retry-queue.pure.ts replaces keys by their common
 *   prefixes, and those prefixes are cleared. A cache without a `prefix` must never delete by prefix. For such a cache,
 *   the keys that exceed the limit stay in the region until they expire.
 */

import type { RandomSource } from '../../base/index.js';
import {
  Barriers,
  cancelOnExit,
  type EngineListener,
  type EngineOptions,
  type EngineSource,
  type InvalidationKind,
  isDenied,
  isTagName,
  jsonSerializer,
  pause,
  ReplyFailure,
  sendOnExit,
  silentListener,
  type TimeSource,
  UnreachableNodes,
  warnOnce,
} from '../../engines/index.js';
import { keyOf } from '../keys/key-names.js';
import type { RegionStats } from '../observe/component-stats.pure.js';
import type { Events } from '../observe/events.js';
import { behaviorDefaults } from '../options/cache-options.js';
import type { InvalidationAttempt } from './retry-queue.pure.js';
import { RetryQueue, retryQueueDefaults } from './retry-queue.pure.js';
import { RetryTimer } from './retry-timer.js';
import { canNeverSucceed, clearPending, sendInvalidation } from './send-invalidation.js';

/** This is enough for a one-minute outage of the region at 800 invalidations per second. */
const MAX_KEYS = 50_000;
const MAX_BYTES = 24 * 2 ** 20;
/** The limit is low because clearing a prefix makes Redis scan all of its keys. */
const MAX_PREFIXES = 8;
const ATTEMPT_MS = 1_000;
/**
 * The delay before the first retry. Jitter can halve it, so it is twice ATTEMPT_MS. This ensures that the previous
 * attempt has finished before the retry starts.
 */
const FIRST_PAUSE_MS = 2 * ATTEMPT_MS;
const MAX_PAUSE_MS = 10_000;
/** The deadline for each page of a scan. It is long, so that a short outage does not restart the scan. */
const CLEAR_PAGE_MS = 60_000;
const MAX_IN_FLIGHT = 1_000;
/** While the region is failing, attempts are throttled to TRIALS attempts every TRIAL_MS. */
const TRIALS = 10;
const TRIAL_MS = 100;
const POLL_MS = 20;
/** A region has a single URL, so all of its invalidations share one retry queue (see `Engine.homeOf`). */
const HOME = 0;

export interface RegionStorage {
  /** The URL without credentials. */
  readonly name: string;
  readonly startEngine: (listener: EngineListener, options: EngineOptions) => EngineSource;
  readonly databaseLagMs: number;
}

export interface RegionOptions {
  /** The prefix of this cache's keys in the region. */
  readonly prefix: string;
  readonly events: Events;
  readonly time: TimeSource;
  readonly random: RandomSource;
  /** The maximum time that `settled` and `close` wait. */
  readonly waitMs: number;
  /** Returns the longest lifetime of any value that this cache has stored. */
  readonly longestMs: () => number;
}

export class Region {
  readonly name: string;
  readonly #options: RegionOptions;
  readonly #pending: RetryQueue;
  readonly #timer: RetryTimer;
  readonly #source: EngineSource;
  readonly #barriers: Barriers;
  readonly #unreachable = new UnreachableNodes();
  /** The prefixes that are currently being scanned. */
  readonly #clearing = new Set<string>();
  #inFlight = 0;
  #isFailing = false;
  #isClosed = false;

  constructor({ name, startEngine, databaseLagMs }: RegionStorage, options: RegionOptions) {
    this.name = name;
    this.#options = options;
    this.#pending = new RetryQueue(options.random, {
      ...retryQueueDefaults,
      maxKeys: MAX_KEYS,
      maxBytes: MAX_BYTES,
      maxPrefixes: MAX_PREFIXES,
      firstPauseMs: FIRST_PAUSE_MS,
      maxPauseMs: MAX_PAUSE_MS,
      isUnsent: true,
      againMs: databaseLagMs,
      get maxPrefixAgeMs() {
        return options.prefix === '' ? options.longestMs() : Number.POSITIVE_INFINITY;
      },
    });
    this.#timer = new RetryTimer(options.time, this.#sendDue);
    const onReachability = (problem: Error | undefined, _home: number, node?: string): void => {
      this.#reportReachability(problem, node);
      if (problem === undefined) this.#retryNow();
    };
    const barriers = new Barriers(options.prefix, options.time);
    const engineOptions = {
      serializer: jsonSerializer,
      leaseMs: behaviorDefaults.leaseMs,
      near: { kind: 'off' } as const,
      barriers,
    };
    this.#barriers = barriers;
    this.#source = startEngine({ ...silentListener, onReachability }, engineOptions);
  }

  /** Queues the invalidation of the key or the tag with this name. */
  invalidate(name: string, kind: InvalidationKind): void {
    if (this.#isClosed) {
      this.#reportLost([name], []);
      return;
    }
    this.#pending.add(HOME, name, kind, this.#options.time.now(), Number.POSITIVE_INFINITY);
    sendOnExit(this.#sendDue);
    this.#schedule();
  }

  clear(prefix: string): void {
    if (this.#isClosed) {
      this.#reportLost([], [prefix]);
      return;
    }
    this.#pending.addClear(HOME, prefix, this.#options.time.now());
    this.#schedule();
  }

  stats(): RegionStats {
    const nowMs = this.#options.time.now();
    let pendingInvalidations = 0;
    let sinceMs = nowMs;
    for (const { unknownSinceMs } of this.#pending.records()) {
      if (unknownSinceMs === Number.POSITIVE_INFINITY) continue;
      pendingInvalidations++;
      sinceMs = Math.min(sinceMs, unknownSinceMs);
    }
    return { pendingInvalidations, oldestPendingMs: Math.round(nowMs - sinceMs) };
  }

  /**
   * Resolves when all invalidations that were queued before this call are done, or after `waitMs`. It never rejects.
   */
  async settled(): Promise<void> {
    const { time, waitMs } = this.#options;
    const startMs = time.now();
    const isDone = (): boolean => {
      for (const { addedMs } of this.#pending.records()) if (addedMs <= startMs) return false;
      return true;
    };
    while (!isDone() && time.now() < startMs + waitMs) await pause(time, POLL_MS);
  }

  /** Waits as `settled` does, closes the connection, and reports the remaining invalidations as lost. */
  async close(): Promise<void> {
    await this.settled();
    await this.#barriers.settled();
    this.#isClosed = true;
    this.#timer.close();
    cancelOnExit(this.#sendDue);
    this.#source.close();
    const left = [...this.#pending.records()];
    const keys = left.filter(({ scope }) => scope === 'key').map(({ name }) => name);
    const prefixes = left.filter(({ scope }) => scope !== 'key').map(({ name }) => name);
    if (left.length > 0) this.#reportLost(keys, prefixes);
  }

  #schedule(): void {
    // No timer is needed while MAX_IN_FLIGHT attempts are in flight, because each attempt calls this method again when
    // it finishes.
    if (this.#inFlight >= MAX_IN_FLIGHT) return;
    const dueMs = this.#pending.nextDueMs;
    this.#timer.set(this.#isFailing ? Math.max(dueMs, this.#options.time.now() + TRIAL_MS) : dueMs);
  }

  readonly #sendDue = (): void => {
    cancelOnExit(this.#sendDue);
    const room = this.#isFailing ? TRIALS : MAX_IN_FLIGHT - this.#inFlight;
    const keys: InvalidationAttempt[] = [];
    for (const attempt of this.#pending.takeDue(this.#options.time.now(), room)) {
      if (attempt.scope !== 'key') void this.#clearRegion(attempt);
      else if (isTagName(attempt.name)) void this.#attempt(attempt, this.#send(attempt));
      else keys.push(attempt);
    }
    this.#sendKeys(keys);
    this.#schedule();
  };

  /** Keys that are due together may come from one `deleteMany`, so they share a barrier. */
  #sendKeys(attempts: readonly InvalidationAttempt[]): void {
    if (attempts.length < 2) {
      for (const attempt of attempts) void this.#attempt(attempt, this.#send(attempt));
      return;
    }
    const outcomes = this.#barriers.run(this.#options.prefix, (cover) => {
      for (const { name } of attempts) cover(name);
      return Promise.allSettled(attempts.map((attempt) => this.#send(attempt)));
    });
    for (const [at, attempt] of attempts.entries()) {
      const sent = outcomes.then(
        ({ [at]: outcome }) => outcome.status === 'rejected' && Promise.reject(outcome.reason),
      );
      void this.#attempt(attempt, sent);
    }
  }

  #send({ name, kind }: InvalidationAttempt): Promise<unknown> {
    return sendInvalidation(this.#source.engine, name, kind, ATTEMPT_MS);
  }

  async #clearRegion(attempt: InvalidationAttempt): Promise<void> {
    const { name, scope } = attempt;
    const { prefix } = this.#options;
    // A scan may take longer than the pause between two attempts.
    if (this.#clearing.has(name) || (scope === 'prefix' && prefix === '')) return;
    this.#clearing.add(name);
    await this.#attempt(attempt, clearPending(this.#source.engine, this.#barriers, name, CLEAR_PAGE_MS));
    this.#clearing.delete(name);
  }

  async #attempt(attempt: InvalidationAttempt, sent: Promise<unknown>): Promise<void> {
    this.#inFlight++;
    try {
      await sent;
      this.#isFailing = false;
      this.#pending.acknowledge(attempt);
      this.#reportReachability(undefined, undefined);
    } catch (error) {
      // A permanent error means that no value can be cached under this name, so there is nothing to invalidate.
      if (canNeverSucceed(error, attempt.name)) this.#pending.acknowledge(attempt);
      else if (isDenied(error)) this.#onDenied(attempt, error);
      else {
        this.#isFailing = true;
        // The engine reports lost connections itself, so only error replies are reported here.
        if (error instanceof ReplyFailure && !error.retryable) this.#reportReachability(error, undefined);
      }
    }
    this.#inFlight--;
    this.#schedule();
  }

  #onDenied(attempt: InvalidationAttempt, error: ReplyFailure): void {
    const { scope, name } = attempt;
    const { events } = this.#options;
    // The region is responding, so the invalidations that it allows must not be throttled.
    this.#isFailing = false;
    this.#reportReachability(error, undefined);
    if (!this.#pending.abandon(attempt)) return;
    if (scope === 'key') this.#reportLost([name], []);
    else this.#reportLost([], [name]);
    if (!events.isListened('regionReachable') && !events.isListened('invalidationsLost')) this.#warn(error);
  }

  #retryNow(): void {
    this.#isFailing = false;
    this.#pending.retryNow(HOME, this.#options.time.now());
    this.#schedule();
  }

  #reportReachability(problem: Error | undefined, node: string | undefined): void {
    const event = { region: this.name, node, problem };
    this.#unreachable.note(
      node,
      problem,
      () => this.#options.events.emit('regionReachable', event),
      this.#warn,
    );
  }

  readonly #warn = (problem: Error): void => {
    warnOnce({
      code: 'REGION_UNREACHABLE',
      kind: this.name,
      message: `Invalidations are not reaching the cache at ${this.name}: ${problem.message}`,
      detail: 'To handle this yourself and suppress this warning, listen for the `regionReachable` event.',
    });
  };

  #reportLost(names: readonly string[], prefixes: readonly string[]): void {
    const toKey = (name: string): string => keyOf(this.#options, name);
    const lost = { region: this.name, keys: names.map(toKey), prefixes: prefixes.map(toKey) };
    this.#options.events.emit('invalidationsLost', lost);
  }
}
