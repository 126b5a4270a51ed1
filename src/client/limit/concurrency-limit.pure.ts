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
 * Invariant: a load waits in the queue only while the running and paused loads use up the whole share. Each operation
 * takes O(1) time for each load that it starts or sheds, as long as the deadlines come in their order.
 */

import { assert, LinkedList, type ListEntry } from '../../base/index.js';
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
  line: LinkedList<QueuedTask<Task>>;
  inLine?: ListEntry<QueuedTask<Task>>;
  inDeadlines?: ListEntry<QueuedTask<Task>>;
}

export class ConcurrencyLimit<Task> {
  readonly #options: ConcurrencyLimitOptions<Task>;
  readonly #queued = new Map<Task, QueuedTask<Task>>();
  /** The queued loads that are nested or resuming. They start before the others. */
  readonly #urgent = new LinkedList<QueuedTask<Task>>();
  readonly #others = new LinkedList<QueuedTask<Task>>();
  /** The queued loads that have a deadline, with the earliest first. */
  readonly #deadlines = new LinkedList<QueuedTask<Task>>();
  #paused = 0;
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
    const isFirst = this.#urgent.isEmpty && (isNested || this.#others.isEmpty);
    if (deadlineMs > nowMs && isFirst && (isNested ? this.#running < this.#share : this.#acceptsNewLoad)) {
      this.#running++;
      return 'run';
    }
    if (this.#queued.size >= this.#options.maxQueued) this.expire(nowMs);
    if (deadlineMs <= nowMs || this.#queued.size >= this.#options.maxQueued) return 'shed';
    this.#enqueue({ task, deadlineMs, isResumed: false, line: isNested ? this.#urgent : this.#others });
    return 'queued';
  }

  /** Treats a queued load as nested from now on. It does nothing if the load has left the queue. */
  promote(task: Task, nowMs: number): void {
    const queued = this.#queued.get(task);
    if (queued?.line !== this.#others) return;
    this.#others.remove(queued.inLine);
    queued.line = this.#urgent;
    queued.inLine = this.#urgent.add(queued);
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
    if (this.#running < this.#share && this.#urgent.isEmpty) {
      this.#paused--;
      this.#running++;
      return 'run';
    }
    const deadlineMs = Number.POSITIVE_INFINITY;
    this.#enqueue({ task, deadlineMs, isResumed: true, line: this.#urgent });
    return 'queued';
  }

  get share(): number {
    return this.#share;
  }

  /** True if a new load that is not nested would have to wait. */
  get isFull(): boolean {
    return this.#queued.size > 0 || !this.#acceptsNewLoad;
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
    return this.#deadlines.oldest?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  expire(nowMs: number): void {
    const expired: Task[] = [];
    for (let next = this.#deadlines.oldest; next && next.deadlineMs <= nowMs; next = this.#deadlines.oldest) {
      this.#dequeue(next);
      expired.push(next.task);
    }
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
      while (this.#running < this.#share && (!this.#urgent.isEmpty || this.#acceptsNewLoad)) {
        const next = this.#urgent.oldest ?? this.#others.oldest;
        if (next === undefined) break;
        const { task, deadlineMs, isResumed } = next;
        this.#dequeue(next);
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

  #enqueue(queued: QueuedTask<Task>): void {
    this.#queued.set(queued.task, queued);
    queued.inLine = queued.line.add(queued);
    if (!queued.isResumed)
      queued.inDeadlines = this.#deadlines.add(queued, ({ deadlineMs }) => deadlineMs > queued.deadlineMs);
  }

  #dequeue({ task, line, inLine, inDeadlines }: QueuedTask<Task>): void {
    this.#queued.delete(task);
    line.remove(inLine);
    this.#deadlines.remove(inDeadlines);
  }
}
