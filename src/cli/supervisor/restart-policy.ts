/**
 * Decides how long to wait before restarting a node that has exited. The delay doubles with each restart, and is reset
 * once the node has run for STEADY_MS:
 *
 *   0.5 to 1 s   1 to 2 s   2 to 4 s   ...   15 to 30 s
 *
 * The delay is never 0, because a killed primary comes back without its keys, and its replica should take over first.
 */
import { Backoff, type RandomSource } from '../../base/index.js';

const SHAPE = { firstMs: 1000, maxMs: 30_000, jitter: 'equal' } as const;
const STEADY_MS = 30_000;

export class RestartPolicy {
  readonly #backoff: Backoff;
  #startedMs = 0;

  constructor(random: RandomSource) {
    this.#backoff = new Backoff(SHAPE, random);
  }

  started(nowMs: number): void {
    this.#startedMs = nowMs;
  }

  /** Records that the node has exited, and returns the delay before its restart in milliseconds. */
  ended(nowMs: number): number {
    if (nowMs - this.#startedMs >= STEADY_MS) this.#backoff.reset();
    return this.#backoff.nextMs();
  }
}
