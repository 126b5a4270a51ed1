/**
 * The loader groups of a cache. A group limits how many of its loads run at once, and how many wait for their turn. The
 * decisions are in concurrency-limit.pure.ts; promises and timers are here.
 */

import { LoadShed } from '../errors.js';
import type { Timer, TimeSource } from '../time.js';
import { ConcurrencyLimit, type LoaderGroupStats, MAX_QUEUED_LOADS } from './concurrency-limit.pure.js';
import { LoadPermit, type PermitGroup } from './load-permit.js';

export interface LoaderGroupOptions {
  /** Most loads that run at once, in all processes together. Default 100. */
  readonly cap?: number;
  /** Most loads of this process that wait for their turn; further ones are rejected with LOAD_SHED. Default 10,000. */
  readonly maxQueued?: number;
  /** How many processes share the cap, until the server reports their number. Default 1. */
  readonly processes?: number;
  /** Most ms that a load waits for its turn before it is rejected with LOAD_SHED. Default 5,000. */
  readonly maxQueuedMs?: number;
}

export const groupDefaults: Required<LoaderGroupOptions> = Object.freeze({
  cap: 100,
  maxQueued: MAX_QUEUED_LOADS,
  processes: 1,
  maxQueuedMs: 5_000,
});

/** A load that is waiting for its turn. */
interface QueuedLoad {
  readonly begin: () => void;
  readonly expire: () => void;
}

/** The running and the queued loads of a group. Several caches of a process can share one: see limit-sharing.ts. */
export type LoadQueue = ConcurrencyLimit<QueuedLoad>;

export class LoaderGroup implements PermitGroup {
  readonly name: string;
  readonly options: Required<LoaderGroupOptions>;
  /** May be replaced only before the first load. */
  queue: LoadQueue;
  readonly #time: TimeSource;
  /** These count the loads of this cache only, even if the queue is shared. */
  readonly #counts = { running: 0, queued: 0, shed: 0, expired: 0, peakRunning: 0, peakQueued: 0 };
  #timer: Timer | undefined;

  constructor(name: string, options: Required<LoaderGroupOptions>, time: TimeSource) {
    this.name = name;
    this.options = options;
    this.#time = time;
    this.queue = new ConcurrencyLimit<QueuedLoad>({
      share: Math.max(1, Math.floor(options.cap / options.processes)),
      maxQueued: options.maxQueued,
      start: (load) => load.begin(),
      expired: (load) => load.expire(),
    });
  }

  /** Rejects with a LoadShed. `isNested`: another loader waits for the load. `holders`: loads that share the permit. */
  enter(key: string, isNested: boolean, holders = 1): Promise<LoadPermit> {
    return new Promise((resolve, reject) => {
      const { maxQueued, maxQueuedMs } = this.options;
      const run = (): void => {
        this.#countRunning();
        resolve(new LoadPermit(key, this, this.#time, holders));
      };
      const load: QueuedLoad = {
        begin: () => {
          this.#countDequeued();
          run();
        },
        expire: () => {
          this.#countDequeued();
          this.#counts.expired++;
          reject(new LoadShed(this.name, `it waited ${maxQueuedMs} ms for its turn`));
        },
      };
      const now = this.#time.now();
      const admission = this.queue.enter(load, now + maxQueuedMs, now, isNested);
      if (admission === 'run') run();
      else if (admission === 'queued') this.#countQueued();
      else {
        this.#counts.shed++;
        reject(new LoadShed(this.name, `${maxQueued} loads wait already`));
      }
    });
  }

  leave(wasPaused: boolean): void {
    if (wasPaused) {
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
      if (this.queue.resume({ begin, expire: () => {} }) === 'run') run();
      else this.#countQueued();
    });
  }

  setProcesses(processes: number): void {
    this.queue.setShare(this.options.cap, Math.max(1, processes), this.#time.now());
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
    // The timer would keep a process alive that has finished its work.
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
