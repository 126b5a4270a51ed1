/**
 * Timers that round their due times up to STEP_MS, and run all callbacks of a step in one tick. The keys of a batch use
 * them while they wait. With a timer for each key, the keys would ask again one by one, and each would get a query of its
 * own.
 */
import type { Timer, TimeSource } from '../../engines/index.js';

const STEP_MS = 10;

export class CoarseTimers implements Pick<TimeSource, 'later'> {
  readonly #time: TimeSource;
  /** The pending callbacks, by their due time. */
  readonly #steps = new Map<number, { readonly runs: Set<() => void>; readonly timer: Timer }>();

  constructor(time: TimeSource) {
    this.#time = time;
  }

  later(run: () => void, ms: number, keepsAlive: boolean): Timer {
    const nowMs = this.#time.now();
    const dueMs = Math.ceil((nowMs + ms) / STEP_MS) * STEP_MS;
    const step = this.#steps.get(dueMs) ?? {
      runs: new Set<() => void>(),
      timer: this.#time.later(() => this.#runStep(dueMs), dueMs - nowMs, keepsAlive),
    };
    this.#steps.set(dueMs, step);
    step.runs.add(run);
    const cancel = (): void => {
      if (!step.runs.delete(run) || step.runs.size > 0) return;
      step.timer.cancel();
      this.#steps.delete(dueMs);
    };
    return { cancel };
  }

  #runStep(dueMs: number): void {
    const runs = this.#steps.get(dueMs)?.runs ?? new Set();
    this.#steps.delete(dueMs);
    for (const run of runs) if (runs.delete(run)) run();
  }
}
