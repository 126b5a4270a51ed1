/**
 * The clock by which the holder of a lease counts. It may run fast but must not miss a pause. The monotonic clock
 * stands still while a machine is suspended (on Linux), so this one adds all that the wall clock ever gained on it. A
 * wall clock that is set forward costs a lease for a moment.
 *
 * Two threads have two such clocks. A deadline goes from one to the other on the monotonic clock, as `untilMs -
 * skippedMs`, and counts there from what was skipped at the reading *before* it arrived, since a pause may lie between
 * the two. A virtual machine that its hypervisor stops and resumes sees nothing of that: see docs/reference/guarantees.md.
 */
import { assert } from './assert.js';

/**
 * How much two readings may differ without a pause between them, in ms: one tick of a wall clock, and some time for an
 * interrupt.
 */
const TREMBLE_MS = 2;
/** Slewing takes at least 100 s to move a clock that far. */
const APART_MS = 50;

export interface HolderReading {
  /** Between two readings it grows at least as much as each of the clocks. */
  readonly holderMs: number;
  /** The part of `holderMs` that the monotonic clock does not show. */
  readonly skippedMs: number;
  /** Leases must be dropped before anything is done under them. True only in the reading that found the jump. */
  readonly jumped: boolean;
}

export class HolderClock {
  #monotonicMs = Number.NEGATIVE_INFINITY;
  #apartMs = Number.NaN;
  /** How far the wall clock is behind what was counted, from -TREMBLE_MS to 0. */
  #leadMs = 0;
  #skippedMs = 0;

  /** Both clocks must be read right after each other. */
  read(monotonicMs: number, wallMs: number): HolderReading {
    const jumped = Math.abs(this.#advance(monotonicMs, wallMs)) > APART_MS;
    const skippedMs = this.#skippedMs;
    return { holderMs: monotonicMs + skippedMs, skippedMs, jumped };
  }

  /** Only `holderMs` of `read`. Allocates nothing. */
  now(monotonicMs: number, wallMs: number): number {
    this.#advance(monotonicMs, wallMs);
    return monotonicMs + this.#skippedMs;
  }

  /** Returns by how much the wall clock has advanced more than the monotonic one. */
  #advance(monotonicMs: number, wallMs: number): number {
    assert(monotonicMs >= this.#monotonicMs, 'the monotonic clock does not go back');
    this.#monotonicMs = monotonicMs;
    const apartMs = wallMs - monotonicMs;
    const gainMs = Number.isNaN(this.#apartMs) ? 0 : apartMs - this.#apartMs;
    this.#apartMs = apartMs;
    this.#leadMs = Math.max(this.#leadMs + gainMs, -TREMBLE_MS);
    if (this.#leadMs > 0) {
      this.#skippedMs += this.#leadMs;
      this.#leadMs = 0;
    }
    return gainMs;
  }
}
