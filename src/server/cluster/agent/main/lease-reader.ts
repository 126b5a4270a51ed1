/**
 * The write lease as the main thread sees it: checked before each write, and before its reply leaves.
 *
 * The worker writes a deadline on the monotonic clock to shared memory. This thread keeps its own HolderClock
 * (src/base/holder-clock.ts). After a clock jump no earlier deadline counts: the worker learns the number of
 * jumps, drops its grants, and writes with each lease how many jumps it knew.
 *
 *   worker   writes lease D ──────────────────────────────── sees the jump, drops D, asks again, writes lease E
 *   main                     suspended ── sees the jump ── D is void ─────────────────────────────────── E counts
 *
 * Cost: two clocks and one load, about 120 ns.
 */
import { type Clocks, HolderClock } from '../../../../cluster/index.js';
import type { HostClocks } from '../../host-clocks.js';
import type { SharedState } from '../shared-state.js';

const NEVER = Number.NEGATIVE_INFINITY;

export class LeaseReader implements Clocks {
  /** As of the last `readClocks`. */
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

  /** Whether a write to this shard in this epoch may be executed, or its reply may leave. Reads the clocks. */
  mayWrite(shard: number, epoch: number): boolean {
    const { holderMs } = this.readClocks();
    return (
      holderMs < this.#untilMs &&
      !this.#isSuspended &&
      this.#shared.shard === shard &&
      this.#shared.epoch === epoch
    );
  }

  /** Remaining time of the lease as of the last `readClocks`. */
  get leftMs(): number {
    return this.#untilMs - this.holderMs;
  }

  /** While suspended nothing may be written: the lease is being released, or the worker has ended. */
  suspend(isSuspended: boolean): void {
    this.#isSuspended = isSuspended;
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
    // Without a consistent read there is no lease.
    if (!this.#shared.readLease()) this.#untilMs = NEVER;
    else if (this.#shared.number !== this.#number) {
      this.#number = this.#shared.number;
      const knowsAllJumps = this.#shared.jumpsKnown === this.#jumps;
      this.#untilMs = knowsAllJumps ? this.#shared.deadlineMs + skippedBeforeMs : NEVER;
    }
    return this;
  }
}
