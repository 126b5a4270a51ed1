import type { TimeSource } from '../time.js';

/** What is left of a deadline, as a deadline for the next call: at least 1 ms. */
export function leftMs(endMs: number, time: TimeSource): number {
  return Math.max(1, Math.ceil(endMs - time.now()));
}
