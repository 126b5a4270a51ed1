/**
 * Looks at random entries: to remove expired ones, to estimate lifetimes, to draw one.
 *
 * The active sampler works like that of Redis: it takes samples of the entries that expire while many of them have
 * expired and time is left. So expired entries never take much of the memory.
 *
 * A particular key can still be found long after it has expired, which delays its keyspace notification. Among 100,000
 * other keys with a TTL, only 5 of 100 expired keys were found within 10 s.
 */
import type { RandomSource } from '../base/index.js';
import type { Ref } from './layout.js';
import type { LiveEntries } from './live-entries.js';

const SAMPLE = 64;
/** Sampling continues while more than this share of the last sample had expired, */
const MANY_EXPIRED = 1 / 4;
/** or more than this share on average over recent samples, since a single one may mislead. */
const EXPIRED_SHARE = 1 / 16;
/** Weight of a new sample in this average. */
const SAMPLE_WEIGHT = 1 / 8;
/** Cells that are freed between two looks at the clock. */
const EXPIRE_CELLS = 2048;
const TTL_SAMPLE = 64;

export class ExpirySampler {
  readonly #live: LiveEntries;
  readonly #random: RandomSource;
  #expiredShare = 0;

  constructor(live: LiveEntries, random: RandomSource) {
    this.#live = live;
    this.#random = random;
  }

  expireSome(hasTime: () => boolean): number {
    const { entries, removesExpired } = this.#live;
    if (!removesExpired) return 0;
    const { lifetimes } = entries;
    let removed = 0;
    let goesOn: boolean;
    do {
      let expired = 0;
      let cells = 0;
      let sampled = 0;
      for (; sampled < SAMPLE && lifetimes.count > 0 && cells < EXPIRE_CELLS; sampled++) {
        const ref = lifetimes.sample(this.#random);
        if (!this.#live.isGone(ref)) continue;
        const ownCells = entries.cellsOf(ref);
        if (!this.#live.removeIfAllowed(ref)) continue;
        cells += ownCells;
        expired++;
      }
      removed += expired;
      const share = sampled === 0 ? 0 : expired / sampled;
      this.#expiredShare += (share - this.#expiredShare) * SAMPLE_WEIGHT;
      goesOn = share > MANY_EXPIRED || this.#expiredShare > EXPIRED_SHARE;
    } while (goesOn && hasTime());
    return removed;
  }

  /** Mean lifetime left in ms, of a sample of an inner database; 0: no entry expires. */
  averageTtl(inner: number): number {
    const { lifetimes } = this.#live.entries;
    let sum = 0;
    let counted = 0;
    for (let i = 0; i < TTL_SAMPLE && lifetimes.count > 0; i++) {
      const ref = lifetimes.sample(this.#random);
      if (this.#live.databaseOf(ref) !== inner || this.#live.isGone(ref)) continue;
      sum += lifetimes.expiry(ref) - this.#live.now;
      counted++;
    }
    return counted === 0 ? 0 : Math.round(sum / counted);
  }

  /**
   * A random live entry of an inner database, or 0. Entries of crowded buckets are drawn a little less often. Walks
   * over buckets until one has an entry of the database: O(all entries / its own). Removes expired entries on the way.
   */
  random(inner: number, wants: (ref: Ref) => boolean): Ref {
    const { databases } = this.#live;
    const { index } = this.#live.entries;
    let cursor = this.#random.uint32();
    const buckets = index.buckets + 1;
    for (let i = 0; i <= buckets && databases.entries[inner] > 0; i++) {
      const live: Ref[] = [];
      const gone: Ref[] = [];
      cursor = index.walk(cursor, (ref) => {
        if (this.#live.isGone(ref)) gone.push(ref);
        else if (this.#live.databaseOf(ref) === inner && wants(ref)) live.push(ref);
      });
      // Freeing cells moves none, so the refs stay valid.
      for (const ref of gone) this.#live.removeIfAllowed(ref);
      if (live.length > 0) return live[this.#random.below(live.length)];
    }
    return 0;
  }
}
