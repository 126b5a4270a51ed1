/**
 * Tells the main thread whether the worker hangs. The other nodes then take this node for dead, but it still answers its
 * supervisor and its liveness probe, so nobody else would restart it.
 */
import type { SharedState } from '../shared-state.js';

export const WORKER_HUNG_MS = 30_000;
/** A longer time between two checks is a pause of the process or of the main thread, and counts as this much. */
const MAX_STEP_MS = 500;

export class WorkerWatch {
  readonly #shared: SharedState;
  #ticks: number | undefined;
  #checkedMs = 0;
  #silentMs = 0;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  /** Must be called regularly. */
  isHung(nowMs: number): boolean {
    const ticks = this.#shared.workerTicks;
    const stepMs = Math.min(nowMs - this.#checkedMs, MAX_STEP_MS);
    this.#silentMs = ticks === this.#ticks ? this.#silentMs + stepMs : 0;
    this.#ticks = ticks;
    this.#checkedMs = nowMs;
    return this.#silentMs >= WORKER_HUNG_MS;
  }
}
