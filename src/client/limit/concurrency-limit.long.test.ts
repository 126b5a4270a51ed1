import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { ConcurrencyLimit, type LoadAdmission } from './concurrency-limit.pure.js';

interface Task {
  deadlineMs: number;
  state: 'waits' | 'runs' | 'paused' | 'ended' | 'shed' | 'expired';
  /** True once the load has been paused, so that it can only enter the queue again by resuming. */
  isResumed: boolean;
  isNested: boolean;
}

const isInFront = ({ isResumed, isNested }: Task): boolean => isResumed || isNested;

/** A naive model of the concurrency limit, whose queue is a plain array. The test starts and finishes its loads. */
class ModelGroup {
  share: number;
  running = 0;
  paused = 0;
  waiting: Task[] = [];
  readonly #maxQueued: number;

  constructor(share: number, maxQueued: number) {
    this.share = share;
    this.#maxQueued = maxQueued;
  }

  get takesNew(): boolean {
    return this.running + this.paused < this.share || this.running === 0;
  }

  get inFront(): number {
    return this.waiting.filter(isInFront).length;
  }

  enter(task: Task, nowMs: number): LoadAdmission {
    const { isNested, deadlineMs } = task;
    const isFirst = (isNested ? this.inFront : this.waiting.length) === 0;
    const hasRoom = this.running < this.share && (isNested || this.takesNew);
    if (deadlineMs > nowMs && isFirst && hasRoom) {
      this.running++;
      return 'run';
    }
    // Expired loads are only removed here if the queue is full.
    if (this.waiting.length >= this.#maxQueued) this.expire(nowMs);
    if (deadlineMs <= nowMs || this.waiting.length >= this.#maxQueued) return 'shed';
    this.waiting.splice(isNested ? this.inFront : this.waiting.length, 0, task);
    return 'queued';
  }

  resume(task: Task): LoadAdmission {
    if (this.running < this.share && this.inFront === 0) {
      this.running++;
      this.paused--;
      return 'run';
    }
    this.waiting.splice(this.inFront, 0, task);
    return 'queued';
  }

  expire(nowMs: number): void {
    this.waiting = this.waiting.filter((task) => task.deadlineMs > nowMs);
  }

  promote(task: Task): void {
    if (task.state !== 'waits' || isInFront(task)) return;
    this.waiting = this.waiting.filter((other) => other !== task);
    this.waiting.splice(this.inFront, 0, task);
    task.isNested = true;
  }

  fill(nowMs: number): void {
    while (this.running < this.share && this.waiting.length > 0) {
      if (!isInFront(this.waiting[0]) && !this.takesNew) return;
      const task = this.waiting.shift() as Task;
      if (task.deadlineMs <= nowMs) continue;
      this.running++;
      if (task.isResumed) this.paused--;
    }
  }
}

const step = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      op: fc.constant('enter' as const),
      forMs: fc.oneof(fc.integer({ min: 0, max: 20 }), fc.constant(Number.POSITIVE_INFINITY)),
      isNested: fc.boolean(),
    }),
  },
  { weight: 4, arbitrary: fc.record({ op: fc.constant('leave' as const), which: fc.nat() }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('paused' as const), which: fc.nat() }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('resume' as const), which: fc.nat() }) },
  { weight: 1, arbitrary: fc.record({ op: fc.constant('end paused' as const), which: fc.nat() }) },
  {
    weight: 2,
    arbitrary: fc.record({ op: fc.constant('wait' as const), ms: fc.integer({ min: 1, max: 8 }) }),
  },
  fc.record({ op: fc.constant('promote' as const), which: fc.nat() }),
  fc.record({ op: fc.constant('expire' as const) }),
  fc.record({
    op: fc.constant('share' as const),
    limit: fc.integer({ min: 1, max: 8 }),
    processes: fc.integer({ min: 1, max: 9 }),
  }),
);

test('behaves like a plain queue: it respects the share, starts loads in order and loses none', () => {
  let mostOver = 0;
  let mostResuming = 0;
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 4 }),
      fc.integer({ min: 0, max: 5 }),
      fc.array(step, { maxLength: 120, size: 'max' }),
      (share, maxQueued, steps) => {
        let nowMs = 0;
        const tasks: Task[] = [];
        const order: Task[] = [];
        const group: ConcurrencyLimit<Task> = new ConcurrencyLimit<Task>({
          share,
          maxQueued,
          onStart: (task) => {
            assert.equal(task.state, 'waits');
            assert.ok(task.deadlineMs > nowMs, 'no load starts after its deadline');
            const { running, share } = group.stats();
            assert.ok(running <= share, `${running} run of ${share}`);
            task.state = 'runs';
            if (!isInFront(task)) order.push(task);
          },
          onExpired: (task) => {
            assert.equal(task.state, 'waits');
            assert.ok(task.deadlineMs <= nowMs, 'no load expires before its deadline');
            task.state = 'expired';
          },
        });
        const model = new ModelGroup(share, maxQueued);
        const inState = (state: Task['state']) => tasks.filter((task) => task.state === state);
        for (const step of steps) {
          switch (step.op) {
            case 'wait':
              nowMs += step.ms;
              break;
            case 'enter': {
              const { forMs, isNested } = step;
              const task: Task = { deadlineMs: nowMs + forMs, state: 'waits', isResumed: false, isNested };
              tasks.push(task);
              const admission = group.enter(task, task.deadlineMs, nowMs, isNested);
              assert.equal(admission, model.enter(task, nowMs));
              if (admission === 'run') task.state = 'runs';
              if (admission === 'shed') task.state = 'shed';
              break;
            }
            case 'promote': {
              if (tasks.length === 0) break;
              const task = tasks[step.which % tasks.length];
              model.promote(task);
              group.promote(task, nowMs);
              model.fill(nowMs);
              break;
            }
            case 'end paused': {
              const paused = inState('paused');
              if (paused.length === 0) break;
              paused[step.which % paused.length].state = 'ended';
              model.paused--;
              group.endPaused(nowMs);
              model.fill(nowMs);
              break;
            }
            case 'resume': {
              const paused = inState('paused');
              if (paused.length === 0) break;
              const task = paused[step.which % paused.length];
              task.state = 'waits';
              const admission = group.resume(task);
              assert.equal(admission, model.resume(task));
              if (admission === 'run') task.state = 'runs';
              mostResuming = Math.max(
                mostResuming,
                model.waiting.filter(({ isResumed }) => isResumed).length,
              );
              break;
            }
            case 'paused':
            case 'leave': {
              const running = inState('runs');
              if (running.length === 0) break;
              const task = running[step.which % running.length];
              task.state = step.op === 'paused' ? 'paused' : 'ended';
              if (step.op === 'paused')
                Object.assign(task, { isResumed: true, deadlineMs: Number.POSITIVE_INFINITY });
              model.running--;
              if (step.op === 'paused') model.paused++;
              if (step.op === 'paused') group.pause(nowMs);
              else group.leave(nowMs);
              model.fill(nowMs);
              break;
            }
            case 'expire':
              if (model.waiting.some((task) => task.deadlineMs <= nowMs)) {
                assert.ok(nowMs >= group.nextDeadlineMs, 'nextDeadlineMs is never too late');
              }
              group.expire(nowMs);
              model.expire(nowMs);
              break;
            case 'share':
              group.setShare(step.limit, step.processes, nowMs);
              model.share = Math.max(1, Math.floor(step.limit / step.processes));
              model.fill(nowMs);
          }
          const stats = group.stats();
          mostOver = Math.max(mostOver, stats.running - stats.share);
          assert.equal(stats.share, model.share);
          assert.equal(stats.running, model.running);
          assert.equal(stats.running, inState('runs').length);
          assert.equal(stats.queued, inState('waits').length);
          const waiting = inState('waits');
          assert.ok(
            waiting.length === model.waiting.length && waiting.every((task) => model.waiting.includes(task)),
          );
          const fresh = waiting.filter(({ isResumed }) => !isResumed);
          assert.ok(fresh.length <= maxQueued);
          const hasRoom = stats.running < stats.share && (model.inFront > 0 || model.takesNew);
          assert.ok(stats.queued === 0 || !hasRoom, 'no load waits while there is room');
        }
        assert.deepEqual(
          order,
          tasks.filter((task) => order.includes(task)),
          'first come, first served',
        );
      },
    ),
    { numRuns: 500 },
  );
  assert.ok(mostOver > 0, 'some run lowered the share below the number of running loads');
  assert.ok(mostResuming > 1, 'in some run, several resuming loads were queued at once');
});
