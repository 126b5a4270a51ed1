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
 * - A `deleteMany` is sent as a whole each time, behind one barrier (retry-pump.ts).
 * - An invalidation that the region's ACL denies is not retried, and is reported as lost.
 * - At most MAX_KEYS keys can be pending. Beyond that limit, retry-queue.pure.ts replaces keys by their common
 *   prefixes, and those prefixes are cleared. A cache without a `prefix` must never delete by prefix. For such a cache,
 *   the keys that exceed the limit stay in the region until they expire.
 */

import type { RandomSource } from '../../base/index.js';
import {
  Barriers,
  type EngineListener,
  type EngineOptions,
  type EngineSource,
  type InvalidationKind,
  isDenied,
  jsonSerializer,
  KeyMarks,
  KeyTags,
  ReplyFailure,
  silentListener,
  type TimeSource,
  UnreachableNodes,
  warnOnce,
} from '../../engines/index.js';
import type { RegionStats } from '../observe/component-stats.pure.js';
import type { Events } from '../observe/events.js';
import { behaviorDefaults } from '../options/cache-options.js';
import { pauseUntil } from '../pause-until.js';
import { emitLost, type Named, namesIn, reportLostOnClose } from './lost-invalidations.js';
import { batchOf, RetryPump, type RetryTarget } from './retry-pump.js';
import { ATTEMPT_MS } from './send-invalidation.js';

/** This is enough for a one-minute outage of the region at 800 invalidations per second. */
const MAX_KEYS = 50_000;
const MAX_BYTES = 24 * 2 ** 20;
/** The limit is low because clearing a prefix makes Redis scan all of its keys. */
const MAX_PREFIXES = 8;
/**
 * The delay before the first retry. Jitter can halve it, so it is twice ATTEMPT_MS. This ensures that the previous
 * attempt has finished before the retry starts.
 */
const FIRST_PAUSE_MS = 2 * ATTEMPT_MS;
const MAX_PAUSE_MS = 10_000;
const MAX_IN_FLIGHT = 1_000;
/** While the region is failing, attempts are throttled to TRIALS attempts every TRIAL_MS. */
const TRIALS = 10;
const TRIAL_MS = 100;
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
  /** See `RetryPumpOptions.isPrefixShared`. */
  readonly isPrefixShared?: boolean;
  readonly events: Events;
  readonly time: TimeSource;
  readonly random: RandomSource;
  /** The `invalidationDeadline` option of the cache. */
  readonly waitMs: number;
  /** Returns the longest lifetime of any value that this cache has stored. */
  readonly longestMs: () => number;
}

export class Region {
  readonly name: string;
  readonly #options: RegionOptions;
  readonly #pump: RetryPump;
  readonly #source: EngineSource;
  readonly #barriers: Barriers;
  readonly #databaseLagMs: number;
  readonly #unreachable = new UnreachableNodes();
  #isFailing = false;
  #hurriedMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor({ name, startEngine, databaseLagMs }: RegionStorage, options: RegionOptions) {
    this.name = name;
    this.#options = options;
    this.#databaseLagMs = databaseLagMs;
    const onReachability = (problem: Error | undefined, _home: number, node?: string): void => {
      this.#reportReachability(problem, node);
      if (problem === undefined) this.#retryNow();
    };
    const barriers = new Barriers(options.prefix, options.time);
    const marks = new KeyMarks(new KeyTags(options.prefix), () => this.#source.engine);
    const engineOptions = {
      serializer: jsonSerializer,
      leaseMs: behaviorDefaults.leaseMs,
      barriers,
      marks,
    };
    const queue = {
      maxKeys: MAX_KEYS,
      maxBytes: MAX_BYTES,
      maxPrefixes: MAX_PREFIXES,
      firstPauseMs: FIRST_PAUSE_MS,
      maxPauseMs: MAX_PAUSE_MS,
      isUnsent: true,
      againMs: databaseLagMs,
    };
    this.#barriers = barriers;
    this.#pump = new RetryPump(this.#target, { ...options, barriers, marks, queue });
    this.#source = startEngine({ ...silentListener, onReachability }, engineOptions);
  }

  /** Queues the invalidation of the key or the tag with this name. */
  invalidate(name: string, kind: InvalidationKind): void {
    if (this.#isClosed) this.#reportLost([{ scope: 'key', name }]);
    else this.#pump.queue.add(HOME, name, kind, this.#options.time.now());
    this.#pump.scheduleUnsent();
  }

  /** Queues the deletion of these keys as a whole. */
  deleteMany(names: readonly string[]): void {
    const batch = batchOf(names);
    if (this.#isClosed) this.#reportLost([{ scope: 'batch', name: batch.name, batch }]);
    else this.#pump.queue.addBatch(HOME, batch, this.#options.time.now());
    this.#pump.scheduleUnsent();
  }

  clear(prefix: string): void {
    if (this.#isClosed) this.#reportLost([{ scope: 'clear', name: prefix }]);
    else this.#pump.queue.addClear(HOME, prefix, this.#options.time.now());
    this.#pump.schedule();
  }

  stats(): RegionStats {
    const nowMs = this.#options.time.now();
    const pending = [...this.#pump.queue.records()].filter(({ unknownSinceMs }) => unknownSinceMs <= nowMs);
    const sinceMs = pending.reduce((ms, { unknownSinceMs }) => Math.min(ms, unknownSinceMs), nowMs);
    const { keys, prefixes } = namesIn(pending);
    return {
      pendingInvalidations: keys.length + prefixes.length,
      oldestPendingMs: Math.round(nowMs - sinceMs),
    };
  }

  /**
   * Resolves when all invalidations that were queued before this call are done, or after `waitMs`. It never rejects.
   */
  async settled(): Promise<void> {
    const { time, waitMs } = this.#options;
    const startMs = time.now();
    const isDone = (): boolean => {
      for (const { addedMs } of this.#pump.queue.records()) if (addedMs <= startMs) return false;
      return true;
    };
    await this.#waitUntil(isDone, startMs + waitMs);
  }

  /**
   * Waits until nothing is pending or `endMs` has come, closes the connection, and reports what is left as lost. If only second
   * invalidations are left by then, it also waits for those, but for no more than another `waitMs`.
   */
  async close(endMs = this.#options.time.now() + this.#options.waitMs): Promise<void> {
    const { waitMs } = this.#options;
    const isEmpty = (): boolean => this.#pump.queue.isEmpty;
    await this.#waitUntil(isEmpty, endMs);
    if (this.stats().pendingInvalidations === 0)
      await this.#waitUntil(isEmpty, endMs + Math.min(this.#databaseLagMs + ATTEMPT_MS, waitMs));
    await this.#barriers.settled();
    this.#isClosed = true;
    this.#pump.close();
    this.#source.close();
    this.#reportLost([...this.#pump.queue.records()]);
  }

  readonly #target: RetryTarget = {
    engine: () => this.#source.engine,
    inTurn: (_name, command) => command(this.#source.engine),
    pace: (inFlight) => {
      const room = MAX_IN_FLIGHT - inFlight;
      return this.#isFailing ? { room: Math.min(room, TRIALS), delayMs: TRIAL_MS } : { room, delayMs: 0 };
    },
    onReply: (_attempt, refusal) => {
      // Any other refusal means that no value can be cached under this name, so there is nothing to invalidate.
      if (refusal !== undefined && !isDenied(refusal)) return;
      // Even after a denial, the region is responding, so the invalidations that it allows must not be throttled.
      this.#isFailing = false;
      this.#reportReachability(refusal, undefined);
    },
    onFailure: (_attempt, error) => {
      this.#isFailing = true;
      // The engine reports lost connections itself, so only error replies are reported here.
      if (error instanceof ReplyFailure && !error.retryable) this.#reportReachability(error, undefined);
    },
    onDone: (attempt, refusal) => {
      if (!isDenied(refusal)) return;
      const isHeard = emitLost(this.#options, this.name, [attempt]);
      if (!isHeard && !this.#options.events.isListened('regionReachable')) this.#warn(refusal);
    },
  };

  /** The pause before the next retry can be longer than this wait, so a failing region is retried every ATTEMPT_MS meanwhile. */
  #waitUntil(isDone: () => boolean, endMs: number): Promise<void> {
    const { time } = this.#options;
    const hurryAndCheck = (): boolean => {
      if (this.#isFailing && time.now() >= this.#hurriedMs + ATTEMPT_MS) {
        this.#hurriedMs = time.now();
        this.#pump.queue.retryNow(HOME, this.#hurriedMs);
        this.#pump.schedule();
      }
      return isDone();
    };
    return pauseUntil(time, hurryAndCheck, endMs);
  }

  #retryNow(): void {
    this.#isFailing = false;
    this.#pump.queue.retryNow(HOME, this.#options.time.now());
    this.#pump.schedule();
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

  #reportLost(lost: readonly Named[]): void {
    reportLostOnClose(this.#options, this.name, lost);
  }
}
