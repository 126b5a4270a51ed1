/**
 * Limits how many loads of one loader group run at the same time, so that the database survives an outage of the cache.
 *
 *   enter ---- below the limit -----------------> running (at most `share`) ---- leave
 *     |                                             ^
 *     +------- at the limit ---> queue (FIFO) ------+      shed if the queue is full or the deadline passes
 *
 * The limit applies to all processes together, and each process gets a share of it. The share is the limit divided by
 * the number of processes, as last reported by the nodes. It is always at least 1. Lowering the share does not
 * interrupt running loads.
 *
 * When a loader waits for another load (a nested load), the outer load is paused. Its slot can then be used by a nested
 * load, or by a paused load that is resuming. A new load can use that slot only if all loads are paused, because a paused
 * loader may have a query in flight. Nested and resuming loads also go ahead of new loads in the queue.
 * A resuming load is never rejected (shed).
 *
 * Invariant: a load waits in the queue only while the running and paused loads use up the whole share. All operations
 * take O(1) time, except for `expire` and `promote`, which scan the queue.
 */

import { assert } from '../../base/index.js';
import type { LoaderGroupStats } from '../observe/component-stats.pure.js';

export interface ConcurrencyLimitOptions<Task> {
  /** The number of loads that may run concurrently until `setShare` is called. It must be at least 1. */
  readonly share: number;
  readonly maxQueued: number;
  /** Called when a queued load may start. It is safe to call the methods of the limit from this callback. */
  readonly onStart: (task: Task) => void;
  /**
   * Called when a queued load has passed its deadline. It is safe to call the methods of the limit from this callback.
   */
  readonly onExpired: (task: Task) => void;
}

/**
 * The default queue length. For example, if 50 loads run concurrently and each takes 20 ms, the last load in a full
 * queue waits for 4 s.
 */
export const MAX_QUEUED_LOADS = 10_000;

export type LoadAdmission = 'run' | 'queued' | 'shed';

interface QueuedTask<Task> {
  readonly task: Task;
  readonly deadlineMs: number;
  readonly isResumed: boolean;
}

export class ConcurrencyLimit<Task> {
  readonly #options: ConcurrencyLimitOptions<Task>;
  readonly #queued = new Set<Task>();
  /** The queued loads that are nested or resuming. They start before the others. */
  #urgent: QueuedTask<Task>[] = [];
  #others: QueuedTask<Task>[] = [];
  #paused = 0;
  #earliestMs = Number.POSITIVE_INFINITY;
  #isStarting = false;
  #share: number;
  #running = 0;

  constructor(options: ConcurrencyLimitOptions<Task>) {
    assert(options.share >= 1, `The share must be at least 1, but is ${options.share}.`);
    this.#options = options;
    this.#share = Math.floor(options.share);
  }

  /**
   * Asks for permission to run a load.
   *
   * @returns 'run' if the load may start now, 'shed' if it is rejected, or 'queued' if it has to wait. For a queued
   *   load, either `onStart` or `onExpired` is called later. Every load that starts must call `leave` when it finishes.
   */
  enter(task: Task, deadlineMs: number, nowMs: number, isNested = false): LoadAdmission {
    assert(!this.#queued.has(task), 'The task is already in the queue.');
    const isFirst = this.#urgent.length === 0 && (isNested || this.#others.length === 0);
    if (deadlineMs > nowMs && isFirst && (isNested ? this.#running < this.#share : this.#acceptsNewLoad)) {
      this.#running++;
      return 'run';
    }
    if (this.#queued.size >= this.#options.maxQueued) this.expire(nowMs);
    if (deadlineMs <= nowMs || this.#queued.size >= this.#options.maxQueued) return 'shed';
    this.#enqueue(isNested ? this.#urgent : this.#others, { task, deadlineMs, isResumed: false });
    return 'queued';
  }

  /** Treats a queued load as nested from now on. It does nothing if the load has left the queue. */
  promote(task: Task, nowMs: number): void {
    const at = this.#others.findIndex((queued) => queued.task === task);
    if (at < 0) return;
    this.#urgent.push(...this.#others.splice(at, 1));
    this.#startQueued(nowMs);
  }

  /**
   * Pauses a load that is waiting for a nested load. Later, call `resume` to continue the paused load, or `endPaused`
   * to end it.
   */
  pause(nowMs: number): void {
    this.#paused++;
    this.leave(nowMs);
  }

  endPaused(nowMs: number): void {
    assert(this.#paused > 0, 'endPaused was called, but no load is paused.');
    this.#paused--;
    this.#startQueued(nowMs);
  }

  /**
   * Resumes a paused load. If the result is 'run', the load may continue immediately. Otherwise, it must wait for
   * `onStart`.
   */
  resume(task: Task): 'run' | 'queued' {
    assert(!this.#queued.has(task), 'The task is already in the queue.');
    if (this.#running < this.#share && this.#urgent.length === 0) {
      this.#paused--;
      this.#running++;
      return 'run';
    }
    const deadlineMs = Number.POSITIVE_INFINITY;
    this.#enqueue(this.#urgent, { task, deadlineMs, isResumed: true });
    return 'queued';
  }

  get #acceptsNewLoad(): boolean {
    return this.#running + this.#paused < this.#share || this.#running === 0;
  }

  leave(nowMs: number): void {
    assert(this.#running > 0, 'leave was called, but no load is running.');
    this.#running--;
    this.#startQueued(nowMs);
  }

  /** The time at which `expire` should be called next, or Infinity if there is no deadline to wait for. */
  get nextDeadlineMs(): number {
    return this.#earliestMs;
  }

  expire(nowMs: number): void {
    if (nowMs < this.#earliestMs) return;
    const expired: Task[] = [];
    const canKeepWaiting = ({ task, deadlineMs }: QueuedTask<Task>): boolean => {
      if (deadlineMs <= nowMs) expired.push(task);
      return deadlineMs > nowMs;
    };
    this.#urgent = this.#urgent.filter(canKeepWaiting);
    this.#others = this.#others.filter(canKeepWaiting);
    for (const task of expired) this.#queued.delete(task);
    const deadlines = [...this.#urgent, ...this.#others].map(({ deadlineMs }) => deadlineMs);
    this.#earliestMs = deadlines.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
    for (const task of expired) this.#options.onExpired(task);
  }

  setShare(limit: number, processes: number, nowMs: number): void {
    assert(limit >= 1 && processes >= 1, `Cannot divide a limit of ${limit} among ${processes} processes.`);
    this.#share = Math.max(1, Math.floor(limit / processes));
    this.#startQueued(nowMs);
  }

  /** Several caches can share this queue, so each `LoaderGroup` counts its own loads for `cache.stats()`. */
  stats(): Pick<LoaderGroupStats, 'share' | 'running' | 'queued'> {
    return { share: this.#share, running: this.#running, queued: this.#queued.size };
  }

  /**
   * Starts queued loads while there is room. This method does not recurse, so a long queue cannot overflow the stack.
   * If a load finishes inside its `onStart` callback, the loop that is already running starts the next load.
   */
  #startQueued(nowMs: number): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    try {
      while (this.#running < this.#share && (this.#urgent.length > 0 || this.#acceptsNewLoad)) {
        const next = this.#urgent.shift() ?? this.#others.shift();
        if (next === undefined) break;
        const { task, deadlineMs, isResumed } = next;
        this.#queued.delete(task);
        if (this.#queued.size === 0) this.#earliestMs = Number.POSITIVE_INFINITY;
        if (isResumed) this.#paused--;
        if (deadlineMs <= nowMs) {
          this.#options.onExpired(task);
        } else {
          this.#running++;
          this.#options.onStart(task);
        }
      }
    } finally {
      this.#isStarting = false;
    }
  }

  #enqueue(queue: QueuedTask<Task>[], queued: QueuedTask<Task>): void {
    queue.push(queued);
    this.#queued.add(queued.task);
    this.#earliestMs = Math.min(this.#earliestMs, queued.deadlineMs);
  }
}
