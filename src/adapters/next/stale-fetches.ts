/**
 * Remembers which stale fetches this process has served. Next.js builds the result of a `'use cache'` call from such a fetch,
 * and then stores that result as fresh. It does not tell the handler which call a fetch belongs to, but it adds the tags of the
 * fetch to the result. A result therefore inherits the readings of the fetches that were served with its tags while it ran.
 */
import { olderOf, timestamp, UNKNOWN_READING } from './render-readings.js';
import type { Reading } from './tag-records.js';

/** The result of a call that began before the oldest remembered fetch is not stored. */
const MAX_REMEMBERED = 4_096;

interface Served {
  readonly atMs: number;
  readonly tags: readonly string[];
  readonly reading: Reading;
}

export class StaleFetches {
  readonly #served: Served[] = [];
  #forgottenMs = Number.NEGATIVE_INFINITY;

  served(tags: readonly string[], reading: Reading): void {
    this.#served.push({ atMs: timestamp(), tags, reading });
    if (this.#served.length > MAX_REMEMBERED)
      this.#forgottenMs = (this.#served.splice(0, MAX_REMEMBERED / 2).at(-1) as Served).atMs;
  }

  /** Returns the oldest reading among the stale fetches that a call may have used, or undefined if there were none. */
  usedBy(startMs: number, tags: readonly string[]): Reading | undefined {
    if (startMs <= this.#forgottenMs) return UNKNOWN_READING;
    let oldest: Reading | undefined;
    for (let i = this.#served.length - 1; i >= 0 && this.#served[i].atMs >= startMs; i--) {
      const { reading, tags: fetchTags } = this.#served[i];
      if (fetchTags.some((tag) => tags.includes(tag))) oldest = olderOf(oldest ?? reading, reading);
    }
    return oldest;
  }
}
