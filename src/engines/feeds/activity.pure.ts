/**
 * Decides whether this process is busy, which means that it has recently read through the cache. The shared time (see
 * shared-clock.pure.ts) is divided into periods. A read makes the process busy until the end of the next period.
 *
 *   idle --a read--> waking --after WAKING_MS--> busy --a whole period without a read--> idle
 *
 * A waking process tells the others that it is busy, but does not yet rely on their count. If many processes wake at
 * once, the first would otherwise find itself alone and take the whole limit.
 */

/** A period must be longer than the interval between two counts plus the tolerance of the shared clock. */
export const PERIOD_MS = 5_000;
export const WAKING_MS = 300;

export function periodAt(nowMs: number): number {
  return Math.floor(nowMs / PERIOD_MS);
}

export class Activity {
  #lastPeriod = -1;
  #wokeMs = Number.NEGATIVE_INFINITY;

  /** The last period in which the process is busy, unless it reads again. */
  get lastPeriod(): number {
    return this.#lastPeriod;
  }

  /** Returns true if the process was idle. */
  recordRead(nowMs: number): boolean {
    const wasIdle = this.isIdle(nowMs);
    if (wasIdle) this.#wokeMs = nowMs;
    this.#lastPeriod = periodAt(nowMs) + 1;
    return wasIdle;
  }

  isIdle(nowMs: number): boolean {
    return periodAt(nowMs) > this.#lastPeriod;
  }

  /** Returns the time until the process has finished waking, or 0 if it is not waking. */
  wakingForMs(nowMs: number): number {
    return Math.max(0, this.#wokeMs + WAKING_MS - nowMs);
  }

  /** Returns true if the process has been busy, and not waking, for the whole time since `sinceMs`. */
  hasBeenBusy(sinceMs: number, nowMs: number): boolean {
    return !this.isIdle(nowMs) && this.wakingForMs(sinceMs) === 0;
  }
}
