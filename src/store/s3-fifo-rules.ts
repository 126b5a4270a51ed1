/**
 * The decisions of S3-FIFO that do not depend on how its queues are stored. The store's own policy in s3-fifo.ts and
 * the miniature caches of the miss curve share them.
 *
 * Evicted keys leave 8 bits of their hash in a table of *ghosts*. A word of the table holds the last four ghosts that
 * fell into it. The words form blocks, so that the CPU finds everything about a key in one place:
 *
 *   word 0         recent evictions from TRIAL    a key that returns enlarges TRIAL
 *   word 1         recent evictions from MAIN     a key that returns enlarges MAIN
 *   words 2 to 11  all evictions                  a key that returns goes from FRESH straight to MAIN
 */

/** FRESH holds this share of the capacity. */
export const FRESH_SHARE = 0.05;
export const MAX_HITS = 3;
/** After this many entries have stayed, the next one is evicted anyway. This keeps an eviction O(1). */
export const MAX_MOVES = 64;

/** The limits of the share of the capacity that FRESH and TRIAL hold together. */
const MIN_SHARE = 0.1;
const MAX_SHARE = 0.9;
/** A key that returns changes that share by this many entries. */
const STEP_ENTRIES = 2;
const MIN_PRICE = 1 / 16;
const RECENT_WORDS = 2;
const HISTORY_WORDS = 10;
const BLOCK_WORDS = RECENT_WORDS + HISTORY_WORDS;
/** The history has one ghost for each key that the cache holds. */
const KEYS_PER_BLOCK = 4 * HISTORY_WORDS;
/** A word is chosen by the upper 24 bits of a hash. */
const HASH_RANGE = 2 ** 24;
/** The table suits from 0.8 to 2 times the keys that it was made for, so it takes at most 1.5 bytes per key. */
const FEWEST_KEYS = 0.8;
const MOST_KEYS = 2;
/** Adding the golden ratio again and again spreads numbers evenly between 0 and 1. */
const GOLDEN_RATIO = 0x9e37;

export class S3FifoRules {
  /** The share of the capacity that FRESH and TRIAL hold together. */
  probationShare = MIN_SHARE;
  #keys = 0;
  #ghosts = new Int32Array(BLOCK_WORDS);
  #historyWords = HISTORY_WORDS;
  #draw = 0;

  /** The memory of the table for this many keys. */
  static bytesFor(keys: number): number {
    return keys === 0 ? 0 : 4 * BLOCK_WORDS * blocksFor(keys);
  }

  get bytes(): number {
    return S3FifoRules.bytesFor(this.#keys);
  }

  suits(keys: number): boolean {
    return keys >= FEWEST_KEYS * this.#keys && keys <= MOST_KEYS * this.#keys;
  }

  /** Replaces the table with an empty one. */
  resize(keys: number): void {
    this.#keys = keys;
    this.#ghosts = new Int32Array(BLOCK_WORDS * blocksFor(keys));
    this.#historyWords = HISTORY_WORDS * blocksFor(keys);
  }

  /** Reads both ends of the block of each key. */
  read(hashes: Int32Array, count: number): number {
    const ghosts = this.#ghosts;
    let seen = 0;
    for (let i = 0; i < count; i++) {
      const at = ((this.#wordOf(hashes[i]) / HISTORY_WORDS) | 0) * BLOCK_WORDS;
      seen |= ghosts[at] | ghosts[at + BLOCK_WORDS - 1];
    }
    return seen;
  }

  evicted(hash: number, isFromMain: boolean): void {
    const word = this.#wordOf(hash);
    const block = (word / HISTORY_WORDS) | 0;
    addGhost(this.#ghosts, block * BLOCK_WORDS + (isFromMain ? 1 : 0), hash);
    addGhost(this.#ghosts, word + (block + 1) * RECENT_WORDS, hash);
  }

  /** A key enters a cache that holds `entries` others. Returns true if it was evicted not long ago, and forgets that. */
  added(hash: number, entries: number): boolean {
    const ghosts = this.#ghosts;
    const word = this.#wordOf(hash);
    const block = (word / HISTORY_WORDS) | 0;
    const at = block * BLOCK_WORDS;
    const steps = (takeGhost(ghosts, at, hash) ? 1 : 0) - (takeGhost(ghosts, at + 1, hash) ? 1 : 0);
    if (steps !== 0) {
      const share = this.probationShare + (steps * STEP_ENTRIES) / (entries + 1);
      this.probationShare = Math.max(MIN_SHARE, Math.min(MAX_SHARE, share));
    }
    return takeGhost(ghosts, word + (block + 1) * RECENT_WORDS, hash);
  }

  /**
   * Returns how many hits an entry must pay for another round: the square root of its size relative to the mean, rounded
   * up or down in proportion. Many small entries prevent more misses than one large entry.
   */
  price(relativeSize: number): number {
    this.#draw = (this.#draw + GOLDEN_RATIO) & 0xffff;
    const price = Math.sqrt(relativeSize);
    return (Math.max(MIN_PRICE, Math.min(MAX_HITS, price)) + this.#draw / 0x10000) | 0;
  }

  /** Returns the number of the key's word among the history words of all blocks. */
  #wordOf(hash: number): number {
    return (((hash >>> 8) * this.#historyWords) / HASH_RANGE) | 0;
  }
}

function blocksFor(keys: number): number {
  return Math.max(1, Math.floor(Math.min(HASH_RANGE / HISTORY_WORDS, keys / KEYS_PER_BLOCK)));
}

function addGhost(table: Int32Array, at: number, hash: number): void {
  table[at] = (table[at] << 8) | (hash & 255 || 1);
}

function takeGhost(table: Int32Array, at: number, hash: number): boolean {
  // The bytes that equal the ghost become 0. The subtraction then sets the high bit of the first of them.
  const differences = table[at] ^ Math.imul(hash & 255 || 1, 0x01010101);
  const found = (differences - 0x01010101) & ~differences & (0x80808080 | 0);
  if (found === 0) return false;
  table[at] &= ~(255 << (24 - Math.clz32(found & -found)));
  return true;
}
