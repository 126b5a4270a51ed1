/**
 * Finds the keys with the largest share of a load, in a fixed number of entries.
 *
 *   hash ──> one group of 8 entries ──┬─ has the key:  its weight grows
 *                                     └─ has not:      the lightest entry changes hands, but only with the probability
 *                                                      weight / (weight + its weight)
 *
 * So rare keys seldom displace others, and 2,048 entries are enough where some keys are in much more demand than most.
 * The new key continues from the weight of the old one, or it would be displaced at once. Its sums begin at 0.
 *
 * - Keys are told apart by a keyed hash of 32 bits. Only those with at least 1/1024 of the load are known by name.
 * - Memory: 40 KB, 16 KB for each sum, and at most 128 KB for names.
 *
 * Source: R. Ben Basat et al., Randomized Admission Policy for Efficient Top-k and Frequency Estimation (2017), the
 * variant with groups. docs/internals/decisions/0027 compares it with Space-Saving and HeavyKeeper.
 */
import { assert, type Block, byteString, type RandomSource } from '../base/index.js';
import { MAX_KEY_BYTES } from './store.js';

/** A power of two. */
const GROUPS = 256;
const WAYS = 8;
const ENTRIES = GROUPS * WAYS;
const NAMED_FROM_SHARE = 1 / 1024;
/** If the names take more than this, the lightest keys lose theirs. */
const MAX_NAME_BYTES = 128 * 1024;
/** Lighter entries are empty. */
const MIN_WEIGHT = 0.01;

export class TopKeys {
  /** What the caller counts of each key: sum `i` of an entry is at `entry * width + i`. */
  readonly sums: Float64Array;
  readonly width: number;
  /** The weight of all keys, also of those without an entry. */
  totalWeight = 0;
  readonly #random: RandomSource;
  readonly #hashes = new Int32Array(ENTRIES);
  readonly #weights = new Float64Array(ENTRIES);
  readonly #databases = new Uint8Array(ENTRIES);
  readonly #names = new Array<string | undefined>(ENTRIES).fill(undefined);
  #nameBytes = 0;

  constructor(random: RandomSource, width: number) {
    this.#random = random;
    this.width = width;
    this.sums = new Float64Array(ENTRIES * width);
  }

  /** Returns the entry of the key, or -1 if it has none. `hash`: of the key and its database. */
  add(hash: number, db: number, block: Block, at: number, length: number, weight: number): number {
    this.totalWeight += weight;
    // There is no such key, and its name would have no room.
    if (length > MAX_KEY_BYTES) return -1;
    const hashes = this.#hashes;
    const weights = this.#weights;
    const first = (hash & (GROUPS - 1)) * WAYS;
    let entry = first;
    for (let i = first; i < first + WAYS; i++) {
      if (hashes[i] === hash) {
        entry = i;
        break;
      }
      if (weights[i] < weights[entry]) entry = i;
    }
    if (hashes[entry] !== hash) {
      if (this.#random.uint32() * (weights[entry] + weight) >= weight * 2 ** 32) return -1;
      this.#clear(entry);
      hashes[entry] = hash;
    }
    weights[entry] += weight;
    if (weights[entry] >= this.totalWeight * NAMED_FROM_SHARE && this.#names[entry] === undefined)
      this.#name(entry, db, block, at, length);
    return entry;
  }

  /** The entry of the key, or -1. */
  find(hash: number): number {
    const first = (hash & (GROUPS - 1)) * WAYS;
    for (let i = first; i < first + WAYS; i++) if (this.#hashes[i] === hash && this.#weights[i] > 0) return i;
    return -1;
  }

  /** The entries of keys that are known by name. */
  named(): number[] {
    const entries: number[] = [];
    for (let i = 0; i < ENTRIES; i++) if (this.#names[i] !== undefined) entries.push(i);
    return entries;
  }

  /** The key of an entry that `named` returned; one char per byte. */
  keyOf(entry: number): { readonly db: number; readonly key: string } {
    const key = this.#names[entry];
    assert(key !== undefined, 'the entry has a name');
    return { db: this.#databases[entry], key };
  }

  /** Multiplies all weights and sums by `factor`, so that older accesses count less. */
  decay(factor: number): void {
    this.totalWeight *= factor;
    const { sums } = this;
    for (let i = 0; i < sums.length; i++) sums[i] *= factor;
    const weights = this.#weights;
    for (let i = 0; i < ENTRIES; i++) {
      if (weights[i] === 0) continue;
      weights[i] *= factor;
      if (weights[i] < MIN_WEIGHT) this.#remove(i);
    }
  }

  /** `db` undefined: all. Keys without a name are forgotten in any case. */
  clear(db?: number): void {
    for (let i = 0; i < ENTRIES; i++) {
      if (db === undefined || this.#names[i] === undefined || this.#databases[i] === db) this.#remove(i);
    }
    this.totalWeight = this.#weights.reduce((sum, weight) => sum + weight, 0);
  }

  #remove(entry: number): void {
    this.#clear(entry);
    this.#hashes[entry] = 0;
    this.#weights[entry] = 0;
  }

  #clear(entry: number): void {
    const { sums, width } = this;
    for (let i = entry * width; i < (entry + 1) * width; i++) sums[i] = 0;
    if (this.#names[entry] !== undefined) this.#unname(entry);
  }

  #name(entry: number, db: number, block: Block, at: number, length: number): void {
    while (this.#nameBytes + length > MAX_NAME_BYTES) {
      const lightest = this.named().reduce((a, b) => (this.#weights[b] < this.#weights[a] ? b : a));
      if (this.#weights[lightest] >= this.#weights[entry]) return;
      this.#unname(lightest);
    }
    this.#names[entry] = byteString(block, at, length);
    this.#databases[entry] = db;
    this.#nameBytes += length;
  }

  #unname(entry: number): void {
    this.#nameBytes -= this.#names[entry]?.length ?? 0;
    this.#names[entry] = undefined;
  }
}
