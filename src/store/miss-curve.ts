/**
 * Estimates the miss ratio that the store would have at other sizes, and under the other eviction policy.
 *
 *   reads, writes, deletes ──> keys with a low hash ──> 8 miniature caches: both policies, at 1/2, 1, 2 and 4 times the size
 *
 * A miniature is smaller than the cache that it stands for by the sampling rate. The rate falls whenever the sample is
 * full, so the memory is fixed, at less than 256 KB. The miniature of the store itself calibrates the others: the curve
 * passes through the miss ratio that was really measured. Misses and reads lose half of their weight every hour.
 *
 * Clients load a key only after the real store has missed it. So a miniature that misses a key that the store has adds
 * it by itself, and a miniature that has a key that the store missed ignores the write that follows.
 *
 * Source: Waldspurger et al., Cache Modeling and Optimization using Miniature Simulations (USENIX ATC 2017).
 */
import { type AllKeysPolicy, allKeysPolicies } from './eviction-policy.js';
import { KeySample, SLOTS } from './key-sample.js';
import type { Ref } from './layout.js';
import type { LiveEntries } from './live-entries.js';
import { MiniatureCache } from './miniature-cache.js';

/** The sizes for which there are estimates, relative to the memory limit. */
export const MEMORY_FACTORS = [0.5, 1, 2, 4] as const;

/** A key is sampled if the upper 24 bits of its hash are below a threshold. */
const HASH_RANGE = 2 ** 24;
/** At first, the sample stands for this much of the store's memory, and for at most MAX_RATE of its keys. */
const FIRST_SAMPLE_BYTES = 4 * 2 ** 20;
const MAX_RATE = 1 / 8;
const RATE_STEP = 0.8;
/** There is no estimate from fewer sampled keys or sampled misses than these. */
const MIN_KEYS = 100;
const MIN_MISSES = 100;
/** By chance, the misses of the sample may differ from their share by this many standard deviations. */
const MAX_DEVIATIONS = 4;
const HALF_LIFE_MS = 3_600_000;
const AGING_STEP_MS = 60_000;
/** Expiry times are stored in ticks since the sample was begun, which last for 6 years. */
const TICK_MS = 100;
const NEVER = 2 ** 31 - 1;
/** After this many reads of one key in a row, a further one changes nothing. This makes a hot key cheap. */
const SATURATING_READS = 4;

export interface MissEstimate {
  /** The miss ratios at the sizes in MEMORY_FACTORS, from 0 to 1. */
  readonly ratios: Readonly<Record<AllKeysPolicy, readonly number[]>>;
  /** The recent reads of all keys, weighted by their age. */
  readonly reads: number;
}

export class MissCurve {
  #threshold = 0;
  readonly #live: LiveEntries;
  readonly #tagHashesOf: (ref: Ref) => readonly number[];
  readonly #sample = new KeySample();
  readonly #caches = allKeysPolicies.flatMap((policy) =>
    MEMORY_FACTORS.map((factor) => new MiniatureCache(this.#sample, policy, factor)),
  );
  #storeBytes = 0;
  #originMs = 0;
  #agedMs = 0;
  /** The real reads and misses, and the store's counters when they were last added to these. */
  #reads = 0;
  #misses = 0;
  #counted = { hits: 0, misses: 0 };
  #lastRead = 0;
  #repeats = 0;
  #sweptSlot = 0;

  constructor(live: LiveEntries, tagHashesOf: (ref: Ref) => readonly number[]) {
    this.#live = live;
    this.#tagHashesOf = tagHashesOf;
  }

  /** The other methods that take a hash or a ref must be called only for keys for which this is true. */
  samples(hash: number): boolean {
    return hash >>> 8 < this.#threshold;
  }

  /** Sets the memory that the store has for its entries. The first call begins the sampling. */
  setStoreBytes(bytes: number): void {
    this.#storeBytes = bytes;
    this.#setThreshold(Math.min(this.#threshold || HASH_RANGE, this.#highestThreshold));
  }

  /** Forgets the misses so far, because they were those of another size or policy. */
  resetMisses(): void {
    this.#countReads();
    this.#reads = this.#misses = 0;
    for (const cache of this.#caches) cache.misses = 0;
  }

  /** The store was flushed. */
  clear(): void {
    if (this.#sample.count > 0) this.#removeWhere(() => true);
  }

  beforeStatsReset(): void {
    this.#countReads();
    this.#counted = { hits: 0, misses: 0 };
  }

  /** `ref` is 0 if the store has missed the key. A lookup such as EXISTS is not a use, so it delays no eviction. */
  read(hash: number, ref: Ref, isUse: boolean): void {
    if (this.#live.now - this.#agedMs >= AGING_STEP_MS) this.#age();
    this.#repeats = ref !== 0 && hash === this.#lastRead ? this.#repeats + 1 : 0;
    this.#lastRead = hash;
    if (this.#repeats >= SATURATING_READS) return;
    const sample = this.#sample;
    const slot = this.#find(hash);
    if (slot === 0) {
      // A key that the store has is older than the sample, so nobody knows which caches would have missed it.
      if (ref !== 0) this.written(ref);
      else for (const cache of this.#caches) cache.misses++;
      return;
    }
    const now = this.#tickOf(this.#live.now);
    sample.isLoading[slot] = ref === 0 ? 1 : 0;
    sample.hold(slot);
    for (const cache of this.#caches) {
      if (cache.has(slot) && cache.expiries[slot] >= now) {
        if (isUse) cache.hit(slot);
        continue;
      }
      cache.misses++;
      cache.remove(slot);
      if (ref !== 0) cache.add(slot, Math.min(NEVER, now + sample.ttls[slot]));
    }
    sample.release(slot);
  }

  /** The key has a new value or a new expiry time. */
  written(ref: Ref): void {
    const { entries } = this.#live;
    const sample = this.#sample;
    const hash = entries.hashOf(ref);
    this.#sweep();
    while (sample.isFull) this.#lowerRate();
    if (!this.samples(hash)) return;
    if (sample.count === 0) this.#originMs = this.#live.now;
    const slot = this.#find(hash) || sample.add(hash);
    const expiryMs = entries.lifetimes.expiry(ref);
    const expiry = expiryMs === 0 ? NEVER : this.#tickOf(expiryMs);
    const addedBytes = entries.bytesOf(ref) - sample.sizes[slot];
    const isLoaded = sample.isLoading[slot] === 1;
    sample.sizes[slot] += addedBytes;
    sample.ttls[slot] = Math.min(NEVER, expiry - this.#tickOf(this.#live.now));
    sample.isLoading[slot] = 0;
    sample.setTags(slot, this.#tagHashesOf(ref));
    sample.hold(slot);
    for (const cache of this.#caches) {
      cache.resized(slot, addedBytes);
      if (!cache.has(slot)) cache.add(slot, expiry);
      else if (!isLoaded || cache.expiries[slot] === NEVER) {
        // A client that sets the TTL with a second command gets here twice, so a load may lack its TTL at first.
        cache.expiries[slot] = expiry;
        if (!isLoaded) cache.hit(slot);
      }
    }
    sample.release(slot);
    this.#repeats = 0;
  }

  /** A client has deleted the key. A larger cache may have held it even if the store did not. */
  deleted(hash: number): void {
    this.#remove(this.#sample.find(hash));
  }

  /** This is called for all tags, whether they are sampled or not. */
  tagDeleted(hash: number): void {
    const sample = this.#sample;
    if (!sample.deleteTag(hash)) return;
    this.#removeWhere((slot) => sample.hasLostTag(slot));
    sample.forgetDeletedTags();
  }

  /** Returns undefined if there is too little data. */
  estimate(current: AllKeysPolicy): MissEstimate | undefined {
    this.#age();
    const missesOf = (policy: AllKeysPolicy): number[] =>
      this.#caches.filter((cache) => cache.policy === policy).map(({ misses }) => misses);
    const ownMisses = missesOf(current)[MEMORY_FACTORS.indexOf(1)];
    if (this.#sample.count < MIN_KEYS || ownMisses < MIN_MISSES || this.#reads === 0) return undefined;
    // One sampled miss stands for `weight` real ones. If the sample has far fewer or far more misses than its share, the
    // cause is a few popular keys, such as one that is never stored. Those miss at any size, so they must not be scaled.
    const usual = HASH_RANGE / this.#threshold;
    const measured = this.#misses / ownMisses;
    const isChance = Math.abs(usual / measured - 1) < MAX_DEVIATIONS / Math.sqrt(this.#sample.count);
    const weight = isChance ? measured : usual;
    const ratioOf = (misses: number): number => (this.#misses + weight * (misses - ownMisses)) / this.#reads;
    const ratiosOf = (policy: AllKeysPolicy): number[] =>
      missesOf(policy).map((misses) => Math.min(1, Math.max(0, ratioOf(misses))));
    return { ratios: { lru: ratiosOf('lru'), s3fifo: ratiosOf('s3fifo') }, reads: this.#reads };
  }

  get #highestThreshold(): number {
    return Math.ceil(HASH_RANGE * Math.min(MAX_RATE, FIRST_SAMPLE_BYTES / this.#storeBytes));
  }

  #tickOf(ms: number): number {
    return Math.max(0, Math.min(NEVER - 1, Math.floor((ms - this.#originMs) / TICK_MS)));
  }

  /** Returns 0 for a key that no cache holds, or that was deleted by a tag. */
  #find(hash: number): number {
    const slot = this.#sample.find(hash);
    if (slot === 0 || !this.#sample.hasLostTag(slot)) return slot;
    this.#remove(slot);
    return 0;
  }

  #remove(slot: number): void {
    for (const cache of this.#caches) cache.remove(slot);
  }

  #removeWhere(isUnwanted: (slot: number) => boolean): void {
    for (let slot = 1; slot < SLOTS; slot++)
      if (this.#sample.isUsed(slot) && isUnwanted(slot)) this.#remove(slot);
  }

  /** Like the store, the caches remove expired keys that nobody reads. Each write looks at four slots. */
  #sweep(): void {
    for (let i = 0; i < 4; i++) {
      const slot = (this.#sweptSlot = (this.#sweptSlot + 1) % SLOTS);
      if (!this.#sample.isUsed(slot)) continue;
      const now = this.#tickOf(this.#live.now);
      if (this.#sample.hasLostTag(slot)) this.#remove(slot);
      else if (this.#sample.ttls[slot] < NEVER - now)
        for (const cache of this.#caches) if (cache.expiries[slot] < now) cache.remove(slot);
    }
  }

  #lowerRate(): void {
    this.#setThreshold(Math.floor(this.#threshold * RATE_STEP));
  }

  #setThreshold(threshold: number): void {
    const before = this.#threshold || threshold;
    this.#threshold = threshold;
    for (const cache of this.#caches) {
      cache.capacityBytes = (cache.factor * this.#storeBytes * threshold) / HASH_RANGE;
      if (threshold < before) cache.misses *= threshold / before;
    }
    if (threshold < before) this.#removeWhere((slot) => !this.samples(this.#sample.hashes[slot]));
  }

  #age(): void {
    const { now } = this.#live;
    const weight = 0.5 ** (Math.max(0, now - this.#agedMs) / HALF_LIFE_MS);
    const isNewHour = Math.floor(now / HALF_LIFE_MS) !== Math.floor(this.#agedMs / HALF_LIFE_MS);
    this.#agedMs = now;
    this.#countReads();
    this.#reads *= weight;
    this.#misses *= weight;
    for (const cache of this.#caches) cache.misses *= weight;
    // The sample was once full, so the keys have become much larger or fewer since.
    if (isNewHour && this.#sample.count < SLOTS / 8 && 2 * this.#threshold < this.#highestThreshold) {
      this.clear();
      this.resetMisses();
      this.#setThreshold(this.#highestThreshold);
    }
  }

  #countReads(): void {
    const { hits, misses } = this.#live.stats;
    const before = this.#counted;
    this.#misses += misses - before.misses;
    this.#reads += misses - before.misses + hits - before.hits;
    this.#counted = { hits, misses };
  }
}
