/**
 * Measures how long a script, a slow command or a transaction has worked. Time during which the process stood still does not
 * count, so this class is for limits on work only. Leases, deadlines and failure detection must use elapsed time.
 *
 * The readings divide the work into steps of about a millisecond, or of one slow command:
 *
 *   - A step counts with its CPU time, which leaves out SIGSTOP, CPU throttling and other processes. Reading the CPU time
 *     is a system call that short scripts should not pay for, so the first step counts with its elapsed time.
 *   - The longest step does not count. That covers a pause in the first step, and a paused virtual machine, whose kernel
 *     may report the pause as CPU time.
 */
import type { Clock } from './config/options.js';

const MIN_STEP_MS = 1;
/** Less work than this is not to blame for the time that has elapsed. */
const SHORT_WORK_MS = 50;

export class WorkMeter {
  readonly #startMs: number;
  readonly #clock: Clock;
  #stepStartMs: number;
  #stepStartCpuMs: number | undefined = undefined;
  #totalMs = 0;
  #longestMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = this.#stepStartMs = clock.monotonicMs();
  }

  /** Whether the work has reached its limit, or is not short and has lasted for `maxElapsedMs`, as on a starved CPU. */
  exceeds(limitMs: number, maxElapsedMs: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const workMs = this.read(nowMs);
    return workMs >= limitMs || (workMs >= SHORT_WORK_MS && nowMs - this.#startMs >= maxElapsedMs);
  }

  /** Returns the work so far in milliseconds. Must be called regularly during the work. */
  read(nowMs: number = this.#clock.monotonicMs()): number {
    const elapsedMs = nowMs - this.#stepStartMs;
    if (elapsedMs >= MIN_STEP_MS) {
      const cpuMs = this.#clock.cpuMs?.() ?? nowMs;
      const stepMs = this.#stepStartCpuMs === undefined ? elapsedMs : cpuMs - this.#stepStartCpuMs;
      this.#stepStartMs = nowMs;
      this.#stepStartCpuMs = cpuMs;
      this.#totalMs += stepMs;
      this.#longestMs = Math.max(this.#longestMs, stepMs);
    }
    // The CPU time may include that of other threads.
    return Math.min(this.#totalMs - this.#longestMs, nowMs - this.#startMs);
  }
}
