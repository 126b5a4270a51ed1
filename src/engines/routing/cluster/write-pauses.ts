/**
 * Tells a short pause of a primary's writes from an outage. A Nuthatch primary refuses writes for a moment while it
 * hands over its shard or some of its slots. It refuses them with the same errors when it is cut off from the cluster,
 * so only the duration shows the difference. During a pause, `set` and `writeThrough` wait beyond their `deadline`, and
 * a refused fill is not reported as a failure.
 */
import { isRefusedForNow } from '../../drivers/nuthatch/retry-refused.js';
import { isCutOff } from '../../errors/errors.js';
import type { TimeSource } from '../../time/time-source.js';
import { Outages } from '../outages.js';

/** A primary that has refused writes for longer than this is not just pausing. */
export const MAX_WRITE_PAUSE_MS = 1_000;

export class WritePauses {
  readonly #time: TimeSource;
  readonly #refusals = new Outages();

  constructor(time: TimeSource) {
    this.#time = time;
  }

  /** Records that a write has failed. Returns the time until which that may be due to a pause, or else -Infinity. */
  onFailed(node: number, error: unknown): number {
    if (!isRefusedForNow(error) && !isCutOff(error)) return Number.NEGATIVE_INFINITY;
    const nowMs = this.#time.now();
    this.#refusals.failed(node, nowMs, nowMs);
    return (this.#refusals.sinceMs(node, nowMs) ?? nowMs) + MAX_WRITE_PAUSE_MS;
  }

  /** Records that the node has executed a write, or that its shard has changed. */
  end(node: number): void {
    this.#refusals.acknowledged(node);
  }
}
