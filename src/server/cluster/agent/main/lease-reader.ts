/**
 * The main thread's view of the write lease, which is checked before a write and again before its reply is sent.
 *
 * The worker writes a deadline on the monotonic clock to shared memory. This thread keeps its own HolderClock
 * (src/base/holder-clock.ts). A clock jump voids all earlier deadlines, so this thread counts the jumps in shared
 * memory. When the count changes, the worker drops its grants. With each lease, it writes the count that it has seen.
 *
 *   worker   writes lease D ──────────────────────────────── sees the jump, drops D, asks again, writes lease E
 *   main                     suspended ── sees the jump ── D is void ─────────────────────────────────── E counts
 *
 * A check reads two clocks and one shared word, which takes about 120 ns.
 */
import { type Clocks, HolderClock } from '../../../../cluster/index.js';
import type { HostClocks } from '../../host-clocks.js';
import type { SharedState } from '../shared-state.js';

const NEVER = Number.NEGATIVE_INFINITY;

export class LeaseReader implements Clocks {
  /** The clocks as of the last call of `readClocks`. */
  monotonicMs: number;
  holderMs: number;
  readonly #shared: SharedState;
  readonly #clocks: HostClocks;
  readonly #clock = new HolderClock();
  #number: number;
  #skippedMs: number;
  /** The end of the lease, on this thread's HolderClock. */
  #untilMs = NEVER;
  #jumps = 0;
  #isSuspended = false;

  /** Must be created before the worker. */
  constructor(shared: SharedState, clocks: HostClocks) {
    this.#shared = shared;
    this.#clocks = clocks;
    this.#number = shared.number;
    const { monotonicMs, wallMs } = clocks();
    const { holderMs, skippedMs } = this.#clock.read(monotonicMs, wallMs);
    this.monotonicMs = monotonicMs;
    this.holderMs = holderMs;
    this.#skippedMs = skippedMs;
  }

  /** Reads the clocks, and returns whether a write to this shard in this epoch may be executed or acknowledged. */
  mayWrite(shard: number, epoch: number): boolean {
    const { holderMs } = this.readClocks();
    return (
      holderMs < this.#untilMs &&
      !this.#isSuspended &&
      this.#shared.shard === shard &&
      this.#shared.epoch === epoch
    );
  }

  /** The remaining time of the write lease, as of the last call of `readClocks`. */
  get leftMs(): number {
    return this.#untilMs - this.holderMs;
  }

  /** Forbids writes until `resume`, because the write lease is being released or the worker has exited. */
  suspend(): void {
    this.#isSuspended = true;
  }

  resume(): void {
    this.#isSuspended = false;
  }

  /** Reads the clocks, then the lease. Returns this object as the current clocks, valid until the next call. */
  readClocks(): Clocks {
    const { monotonicMs, wallMs } = this.#clocks();
    const skippedBeforeMs = this.#skippedMs;
    const { holderMs, skippedMs, jumped } = this.#clock.read(monotonicMs, wallMs);
    this.monotonicMs = monotonicMs;
    this.holderMs = holderMs;
    this.#skippedMs = skippedMs;
    if (jumped) {
      this.#untilMs = NEVER;
      this.#jumps = (this.#jumps + 1) | 0;
      this.#shared.jumps = this.#jumps;
    }
    // A lease that could not be read consistently counts as no lease.
    if (!this.#shared.readLease()) this.#untilMs = NEVER;
    else if (this.#shared.number !== this.#number) {
      this.#number = this.#shared.number;
      const knowsAllJumps = this.#shared.jumpsKnown === this.#jumps;
      this.#untilMs = knowsAllJumps ? this.#shared.deadlineMs + skippedBeforeMs : NEVER;
    }
    return this;
  }
}
