/**
 * Lets `close` wait for invalidations that have not reached the Invalidator yet, because an open transaction or an adapter is
 * holding them.
 */
import type { TimeSource } from '../../engines/index.js';
import { pauseUntil } from '../pause-until.js';

export class HeldInvalidations {
  readonly #time: TimeSource;
  readonly #holders = new Set<() => void>();
  #hasGivenUp = false;

  constructor(time: TimeSource) {
    this.#time = time;
  }

  /**
   * Keeps the connections open until the returned function is called.
   *
   * @param onGiveUp It is called if `close` stops waiting. The invalidations that it starts are still sent.
   */
  add(onGiveUp: () => void): () => void {
    if (this.#hasGivenUp) onGiveUp();
    else this.#holders.add(onGiveUp);
    return () => void this.#holders.delete(onGiveUp);
  }

  released(endMs: number): Promise<void> {
    return pauseUntil(this.#time, () => this.#holders.size === 0, endMs);
  }

  giveUp(): void {
    this.#hasGivenUp = true;
    for (const onGiveUp of this.#holders) onGiveUp();
    this.#holders.clear();
  }
}
