/**
 * Stops a command whose work is not bounded by the size of its request, such as KEYS, before it costs a cluster node its
 * write lease. A command can be stopped only while it has changed nothing. Standalone nodes have no limit.
 *
 * A pause of the process does not count as work. But the hang detector counts it, so there is also a later deadline in
 * elapsed time, without which a command on a throttled CPU would cause a failover.
 */
import type { Clock } from '../config/options.js';
import { WorkMeter } from '../work-meter.js';
import type { CommandSession } from './command-node.js';

/** How long one event may take before the main thread counts as hung. Redis Cluster waits as long for a blocked node. */
export const MAX_EVENT_MS = 15_000;
/** The commands of a transaction share this time. The rest of the event is left for those that cannot be stopped. */
const MAX_COMMAND_MS = MAX_EVENT_MS / 3;
export const MAX_ELAPSED_MS = (2 * MAX_EVENT_MS) / 3;
/** The clock is read after this much work, which usually takes well under a millisecond. */
const BYTES_PER_READING = 32 * 1024;
/** A step counts as this many bytes in addition to those that it processes. */
const STEP_BYTES = 64;

export class TimeLimit {
  readonly #clock: Clock;
  readonly #work: WorkMeter | undefined;
  readonly #endMs: number = Number.POSITIVE_INFINITY;
  readonly #limitMs: number;
  #bytes = 0;
  #isReached = false;

  /** @param pageMs Replaces the limit with this much elapsed time, for a command that then returns a shorter page. */
  constructor({ node, work }: CommandSession, pageMs?: number) {
    this.#clock = node.clock;
    this.#limitMs = MAX_COMMAND_MS + node.scripts.addedMs(work);
    if (pageMs !== undefined) this.#endMs = node.clock.monotonicMs() + pageMs;
    else if (node.gate !== undefined) this.#work = work ?? new WorkMeter(node.clock);
  }

  /** The most recent result of `isReachedAfter`. */
  get isReached(): boolean {
    return this.#isReached;
  }

  /** Counts a step that has processed this many bytes, and returns whether the time is over. */
  isReachedAfter(bytes: number): boolean {
    this.#bytes += STEP_BYTES + bytes;
    if (this.#bytes >= BYTES_PER_READING) {
      this.#bytes = 0;
      this.#isReached =
        this.#work?.exceeds(this.#limitMs, MAX_ELAPSED_MS) ?? this.#clock.monotonicMs() >= this.#endMs;
    }
    return this.#isReached;
  }

  error(command: string, remedy: string): string {
    return `ERR ${command} was stopped, because a command or transaction may block a cluster node for at most ${this.#limitMs} ms. ${remedy}`;
  }
}
