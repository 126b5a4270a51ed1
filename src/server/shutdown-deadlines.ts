/**
 * Divides the time for a shutdown, so that a slow hand-over leaves time for the clients and for leaving the cluster.
 *
 *   hands its shard over ──> drains its clients ──> leaves the cluster
 *   up to handOverMs         up to drainMs          the rest
 */
import type { Clock } from './config/options.js';

/** Reserved for leaving the cluster: this share of the time, but at most `maxMs`. */
const LEAVING = { share: 0.1, maxMs: 1_000 } as const;
/** Reserved for draining the clients. */
const DRAINING = { share: 0.25, maxMs: 2_000 } as const;

export class StopTime {
  readonly #clock: Clock;
  readonly #withinMs: number;
  readonly #sinceMs: number;

  constructor(clock: Clock, withinMs: number) {
    this.#clock = clock;
    this.#withinMs = withinMs;
    this.#sinceMs = clock.monotonicMs();
  }

  get handOverMs(): number {
    return this.#left(LEAVING, DRAINING);
  }

  get drainMs(): number {
    return this.#left(LEAVING);
  }

  #left(...later: readonly (typeof LEAVING | typeof DRAINING)[]): number {
    const kept = later.reduce((sum, { share, maxMs }) => sum + Math.min(maxMs, share * this.#withinMs), 0);
    return Math.max(0, this.#sinceMs + this.#withinMs - kept - this.#clock.monotonicMs());
  }
}
