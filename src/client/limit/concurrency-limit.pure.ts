/**
 * Limits how many loads of one kind run at once, so that the database survives an outage of the cache.
 *
 *   enter ---- room ----------------------------> running (at most `share`) ---- leave
 *     |                                             ^
 *     +------- no room ------> queue (FIFO) --------+      shed if the queue is full, or its deadline passes
 *
 * The limit holds for all processes together. Each uses cap / processes, as the nodes last reported the number of
 * processes, and at least 1. A lower share interrupts no load.
 *
 * A load that waits for another load is paused. Its room may be used by that load, which is started `within` it, and by
 * paused loads that resume, but not by new ones. Both stand before new loads in the queue. If all loads are paused, the
 * next new one starts anyway. Resuming loads are never shed.
 *
 * Invariant: while loads are queued, at least `share` run. Cost: O(1), but `expire` searches the queue.
 */
import { assert } from '../../base/index.js';

export interface ConcurrencyLimitOptions<Task> {
  /** The share until `setShare` is called; at least 1. */
  readonly share: number;
  readonly maxQueued: number;
  /** May call the group. */
  readonly start: (task: Task) => void;
  /** A load was shed after its deadline. May call the group. */
  readonly expired: (task: Task) => void;
}

/** At 20 ms a load and a share of 50, this many wait for 4 s. */
export const MAX_QUEUED_LOADS = 10_000;

export type LoadAdmission = 'run' | 'queued' | 'shed';

export interface LoaderGroupStats {
  readonly share: number;
  readonly running: number;
  readonly queued: number;
  /** The queue was full, or their deadline had passed. */
  readonly shed: number;
  /** Loads whose deadline passed in the queue. */
  readonly expired: number;
  readonly peakRunning: number;
  readonly peakQueued: number;
}

interface QueuedTask<Task> {
  readonly task: Task;
  readonly deadlineMs: number;
  readonly isResumed: boolean;
}

export class ConcurrencyLimit<Task> {
  readonly #options: ConcurrencyLimitOptions<Task>;
  readonly #queued = new Set<Task>();
  /** Loads that resume or run within another one; they go first. */
  #urgent: QueuedTask<Task>[] = [];
  #others: QueuedTask<Task>[] = [];
  #paused = 0;
  #earliestMs = Number.POSITIVE_INFINITY;
  #isFilling = false;
  #share: number;
  #running = 0;
  #shed = 0;
  #expired = 0;
  #peakRunning = 0;
  #peakQueued = 0;

  constructor(options: ConcurrencyLimitOptions<Task>) {
    assert(options.share >= 1, `a share is at least 1, not ${options.share}`);
    this.#options = options;
    this.#share = Math.floor(options.share);
  }

  /** 'run': start now, and call `leave` at the end. 'queued': `start` or `expired` will be called. 'shed': no room. */
  enter(task: Task, deadlineMs: number, nowMs: number, isNested = false): LoadAdmission {
    assert(!this.#queued.has(task), 'a task waits once');
    const isFirst = this.#urgent.length === 0 && (isNested || this.#others.length === 0);
    if (deadlineMs > nowMs && isFirst && (isNested ? this.#running < this.#share : this.#takesNew)) {
      this.#run();
      return 'run';
    }
    if (this.#queued.size >= this.#options.maxQueued) this.expire(nowMs);
    if (deadlineMs <= nowMs || this.#queued.size >= this.#options.maxQueued) {
      this.#shed++;
      return 'shed';
    }
    this.#insert({ task, deadlineMs, isResumed: false }, isNested);
    return 'queued';
  }

  /** A load waits for another one. Call `resume` when it goes on, or `endPaused` when it has ended. */
  pause(nowMs: number): void {
    this.#paused++;
    this.leave(nowMs);
  }

  endPaused(nowMs: number): void {
    assert(this.#paused > 0, 'a paused load ends once');
    this.#paused--;
    this.#fill(nowMs);
  }

  /** A paused load goes on: now ('run'), or when `start` is called. */
  resume(task: Task): 'run' | 'queued' {
    assert(!this.#queued.has(task), 'a task waits once');
    if (this.#running < this.#share && this.#urgent.length === 0) {
      this.#paused--;
      this.#run();
      return 'run';
    }
    const deadlineMs = Number.POSITIVE_INFINITY;
    this.#insert({ task, deadlineMs, isResumed: true }, true);
    return 'queued';
  }

  get #takesNew(): boolean {
    return this.#running + this.#paused < this.#share || this.#running === 0;
  }

  leave(nowMs: number): void {
    assert(this.#running > 0, 'a load ends once');
    this.#running--;
    this.#fill(nowMs);
  }

  /** When to call `expire`; Infinity if no queued load has a deadline. */
  get nextDeadlineMs(): number {
    return this.#earliestMs;
  }

  expire(nowMs: number): void {
    if (nowMs < this.#earliestMs) return;
    const expired: Task[] = [];
    const isLeft = ({ task, deadlineMs }: QueuedTask<Task>): boolean => {
      if (deadlineMs <= nowMs) expired.push(task);
      return deadlineMs > nowMs;
    };
    this.#urgent = this.#urgent.filter(isLeft);
    this.#others = this.#others.filter(isLeft);
    for (const task of expired) this.#queued.delete(task);
    const deadlines = [...this.#urgent, ...this.#others].map(({ deadlineMs }) => deadlineMs);
    this.#earliestMs = deadlines.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
    this.#expired += expired.length;
    for (const task of expired) this.#options.expired(task);
  }

  setShare(cap: number, processes: number, nowMs: number): void {
    assert(cap >= 1 && processes >= 1, `a cap of ${cap} among ${processes} processes`);
    this.#share = Math.max(1, Math.floor(cap / processes));
    this.#fill(nowMs);
  }

  stats(): LoaderGroupStats {
    return {
      share: this.#share,
      running: this.#running,
      queued: this.#queued.size,
      shed: this.#shed,
      expired: this.#expired,
      peakRunning: this.#peakRunning,
      peakQueued: this.#peakQueued,
    };
  }

  /** A load that ends within `start` is handled by this loop, not by recursion. */
  #fill(nowMs: number): void {
    if (this.#isFilling) return;
    this.#isFilling = true;
    try {
      while (this.#running < this.#share && (this.#urgent.length > 0 || this.#takesNew)) {
        const next = this.#urgent.shift() ?? this.#others.shift();
        if (next === undefined) break;
        const { task, deadlineMs, isResumed } = next;
        this.#queued.delete(task);
        if (this.#queued.size === 0) this.#earliestMs = Number.POSITIVE_INFINITY;
        if (isResumed) this.#paused--;
        if (deadlineMs <= nowMs) {
          this.#expired++;
          this.#options.expired(task);
        } else {
          this.#run();
          this.#options.start(task);
        }
      }
    } finally {
      this.#isFilling = false;
    }
  }

  #run(): void {
    this.#running++;
    this.#peakRunning = Math.max(this.#peakRunning, this.#running);
  }

  #insert(queued: QueuedTask<Task>, isUrgent: boolean): void {
    (isUrgent ? this.#urgent : this.#others).push(queued);
    this.#queued.add(queued.task);
    this.#earliestMs = Math.min(this.#earliestMs, queued.deadlineMs);
    this.#peakQueued = Math.max(this.#peakQueued, this.#queued.size);
  }
}
