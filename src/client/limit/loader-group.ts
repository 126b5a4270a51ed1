/**
 * A loader group limits how many of its loads run concurrently, and how many may wait in its queue. The rules are in
 * concurrency-limit.pure.ts, and this file adds the promises and timers.
 */

import { LoadShed, type Timer, type TimeSource } from '../../engines/index.js';
import type { LoaderGroupStats } from '../observe/component-stats.pure.js';
import { ConcurrencyLimit, MAX_QUEUED_LOADS } from './concurrency-limit.pure.js';
import { LoadPermit, type PermitGroup, type PermitState } from './load-permit.js';
import type { LoadPriority } from './load-priority.js';

/**
 * The limits of a loader group. They protect the source of the values, such as a database, when many keys are missing
 * at the same time or the cache is unreachable.
 *
 * @example
 * const cache = createCache({ url, groups: { reports: { cap: 4, maxQueuedMs: 30_000 } } });
 * const report = await cache.getOrLoad('report:2025', buildReport, { group: 'reports' });
 */
export interface LoaderGroupOptions {
  /**
   * The concurrency limit, which is the maximum number of concurrent loads across all processes. It is divided equally
   * among the processes that use the cache at the moment, but each can always run one load. It must be a positive integer.
   *
   * @defaultValue 100
   */
  readonly cap?: number;
  /**
   * The maximum number of loads that may wait in the queue of this process. Further loads are rejected with
   * `LOAD_SHED`. It must be an integer of at least 0.
   *
   * @defaultValue 10000
   */
  readonly maxQueued?: number;
  /**
   * The assumed number of processes that share `cap`. It is used until the server reports the actual number. It must be
   * a positive integer.
   *
   * @defaultValue 1
   */
  readonly processes?: number;
  /**
   * How many milliseconds a load may wait in the queue before it is shed. Its callers then receive a stale value that
   * is within `staleIfError`, or else their calls reject with `LOAD_SHED`. It must be a positive integer.
   *
   * @defaultValue 5000
   */
  readonly maxQueuedMs?: number;
}

export const groupDefaults: Required<LoaderGroupOptions> = Object.freeze({
  cap: 100,
  maxQueued: MAX_QUEUED_LOADS,
  processes: 1,
  maxQueuedMs: 5_000,
});

/** A load in the queue. Other versions of the library may call these functions (see SHARES in limit-sharing.ts). */
interface QueuedLoad {
  begin: () => void;
  expire: () => void;
}

/** The running and queued loads of a group. Several caches in one process can share it (see limit-sharing.ts). */
export type LoadQueue = ConcurrencyLimit<QueuedLoad>;

const ignore = (): void => {};
const NO_LIMIT: PermitGroup = { leave() {}, pause() {}, async resume() {} };

export class LoaderGroup implements PermitGroup {
  readonly name: string;
  readonly options: Required<LoaderGroupOptions>;
  /** LimitSharing may replace the queue, but only before the first load. */
  queue: LoadQueue;
  /** LimitSharing sets this, because the share of a process that was idle or frozen changes with its first load. */
  beforeLoad: (() => void) | undefined;
  readonly #time: TimeSource;
  /** The counts cover only the loads of this cache, even if the queue is shared. */
  readonly #counts = { running: 0, queued: 0, shed: 0, expired: 0, peakRunning: 0, peakQueued: 0 };
  #timer: Timer | undefined;

  constructor(name: string, options: Required<LoaderGroupOptions>, time: TimeSource) {
    this.name = name;
    this.options = options;
    this.#time = time;
    this.queue = new ConcurrencyLimit<QueuedLoad>({
      share: Math.max(1, Math.floor(options.cap / options.processes)),
      maxQueued: options.maxQueued,
      onStart: (load) => load.begin(),
      onExpired: (load) => load.expire(),
    });
  }

  /**
   * Resolves to a permit when the load may start. It rejects with LoadShed if the queue is full or the wait is too
   * long.
   *
   * @param holders The number of loads that share the permit. It is more than 1 for a batch of keys.
   */
  enter(key: string, priority: LoadPriority, holders = 1): Promise<LoadPermit> {
    if (priority.isUnlimited) return Promise.resolve(new LoadPermit(key, NO_LIMIT, this.#time, holders));
    this.beforeLoad?.();
    const { maxQueued, maxQueuedMs } = this.options;
    const load = { begin: ignore, expire: ignore };
    const now = this.#time.now();
    const admission = this.queue.enter(load, now + maxQueuedMs, now, priority.isUrgent);
    if (admission === 'run') return Promise.resolve(this.#start(key, holders));
    if (admission === 'queued') return this.#wait(load, key, priority, holders);
    this.#counts.shed++;
    return Promise.reject(new LoadShed(this.name, `the queue is full (maxQueued is ${maxQueued})`));
  }

  #start(key: string, holders: number): LoadPermit {
    this.#countRunning();
    return new LoadPermit(key, this, this.#time, holders);
  }

  #wait(load: QueuedLoad, key: string, priority: LoadPriority, holders: number): Promise<LoadPermit> {
    this.#countQueued();
    priority.onRaised = () => this.queue.promote(load, this.#time.now());
    return new Promise((resolve, reject) => {
      load.begin = () => {
        this.#countDequeued();
        resolve(this.#start(key, holders));
      };
      load.expire = () => {
        this.#countDequeued();
        this.#counts.expired++;
        const { maxQueuedMs } = this.options;
        reject(new LoadShed(this.name, `it waited in the queue for ${maxQueuedMs} ms (maxQueuedMs)`));
      };
    });
  }

  /** True if a new load would start without waiting. */
  get hasRoom(): boolean {
    const { running, queued, share } = this.queue.stats();
    return queued === 0 && running < share;
  }

  /** True if a new load would have to wait, although other processes may have room. */
  get isCrowded(): boolean {
    this.beforeLoad?.();
    return this.queue.isFull && this.queue.share < this.options.cap;
  }

  leave(state: PermitState): void {
    if (state === 'paused') {
      this.queue.endPaused(this.#time.now());
      return;
    }
    this.#counts.running--;
    this.queue.leave(this.#time.now());
  }

  pause(): void {
    this.#counts.running--;
    this.queue.pause(this.#time.now());
  }

  resume(): Promise<void> {
    return new Promise((resolve) => {
      const run = (): void => {
        this.#countRunning();
        resolve();
      };
      const begin = (): void => {
        this.#countDequeued();
        run();
      };
      if (this.queue.resume({ begin, expire: ignore }) === 'run') run();
      else this.#countQueued();
    });
  }

  stats(): LoaderGroupStats {
    return { share: this.queue.stats().share, ...this.#counts };
  }

  #countRunning(): void {
    const counts = this.#counts;
    counts.peakRunning = Math.max(counts.peakRunning, ++counts.running);
  }

  #countQueued(): void {
    const counts = this.#counts;
    counts.peakQueued = Math.max(counts.peakQueued, ++counts.queued);
    this.#schedule();
  }

  #countDequeued(): void {
    if (--this.#counts.queued > 0) return;
    // The timer is canceled so that it does not keep an otherwise idle process alive.
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedule(): void {
    const dueMs = this.queue.nextDeadlineMs;
    if (this.#timer !== undefined || this.#counts.queued === 0 || dueMs === Number.POSITIVE_INFINITY) return;
    const expire = (): void => {
      this.#timer = undefined;
      this.queue.expire(this.#time.now());
      this.#schedule();
    };
    this.#timer = this.#time.later(expire, Math.max(1, dueMs - this.#time.now()), true);
  }
}
