/**
 * Reads the entries of several keys into the CPU's cache, so that the CPU waits for their memory at the same time.
 *
 *   buckets ──> first entry of each chain ──┬─ it has the hash: the rest of the entry, and its neighbors under LRU
 *                                           └─ else: the next entry of the chain ──> ...
 *
 * Each step first collects addresses, and then reads them in a loop that does nothing else. A CPU looks some 300
 * instructions ahead, so in a longer loop it would wait for two or three reads at a time.
 */
import type { Arena } from './arena.js';
import type { Entries } from './entries.js';
import type { KeyIndex } from './key-index.js';
import { CHAIN, HASH, HEADER_BYTES, LARGE, LENGTHS, NEWER, OLDER, STATE } from './layout.js';

/** The most hashes that `load` takes. */
export const MOST_LOADED = 32;

/** A cache line, in the unit of refs. */
const LINE = 8;
/** The CPU prefetches longer values by itself while they are copied. */
const MOST_LINES = 4;

// V8 has less to check for the arrays of a module than for those of an object.
/** Refs of 8 bytes each, which are read next. */
const addresses = new Int32Array(MOST_LOADED * (MOST_LINES + 2));
/** The entries to look at next, and the hashes that they should have. */
const refs = new Int32Array(MOST_LOADED);
const wanted = new Int32Array(MOST_LOADED);

export class Prefetch {
  /** Nobody needs it, but without it V8 would remove the reads. */
  seen = 0;
  readonly #arena: Arena;
  readonly #index: KeyIndex;
  readonly #entries: Entries;

  constructor(entries: Entries) {
    this.#arena = entries.arena;
    this.#index = entries.index;
    this.#entries = entries;
  }

  load(hashes: Int32Array, count: number): void {
    const index = this.#index;
    for (let i = 0; i < count; i++) addresses[i] = index.addressOf(hashes[i]);
    this.seen = this.#arena.read(addresses, count);
    let left = 0;
    for (let i = 0; i < count; i++) {
      const ref = index.chainOf(hashes[i]);
      if (ref === 0) continue;
      refs[left] = ref;
      wanted[left++] = hashes[i];
    }
    this.seen = this.#arena.read(refs, left);
    while (left > 0) left = this.#follow(left);
  }

  /** Reads the entries that the index will visit when it grows by `count` inserts, which is at most MOST_LOADED. */
  loadForInserts(count: number): void {
    let chains = 0;
    for (let i = 0; i < count; i++) {
      refs[chains] = this.#index.chainToSplit(i);
      if (refs[chains] !== 0) chains++;
    }
    this.#loadChains(chains);
  }

  /** Reads the entries of the next `count` buckets that a walk of the index will visit, at most MOST_LOADED. */
  loadForWalk(cursor: number, count = MOST_LOADED): void {
    const index = this.#index;
    for (let i = 0, next = cursor; i < count; i++, next = index.cursorAfter(next))
      wanted[i] = index.hashAt(next);
    this.#loadBuckets(count);
  }

  /**
   * Reads what is needed to evict the oldest `count` entries for the keys with these hashes: the chains of the entries,
   * and under S3-FIFO the entries that will leave FRESH, and the ghosts. `count` is at most MOST_LOADED.
   */
  loadForEvictions(hashes: Int32Array, count: number): void {
    const arena = this.#arena;
    const { order, s3fifo } = this.#entries;
    let found = 0;
    let fresh = order.oldestInFresh;
    for (let ref = order.oldestOutsideKept; ref !== 0 && found < count; ) {
      const words = arena.wordsOf(ref);
      wanted[found++] = words[arena.wordAt(ref) + HASH];
      ref = words[arena.wordAt(ref) + NEWER];
      if (fresh !== 0) fresh = arena.wordsOf(fresh)[arena.wordAt(fresh) + NEWER];
    }
    if (s3fifo !== undefined)
      this.seen = fresh | s3fifo.readGhosts(wanted, found) | s3fifo.readGhosts(hashes, count);
    this.#loadBuckets(found);
  }

  /** Reads the buckets of the first `count` hashes in `wanted`, and all of their entries. */
  #loadBuckets(count: number): void {
    const index = this.#index;
    for (let i = 0; i < count; i++) addresses[i] = index.addressOf(wanted[i]);
    this.seen = this.#arena.read(addresses, count);
    let chains = 0;
    for (let i = 0; i < count; i++) {
      refs[chains] = index.chainOf(wanted[i]);
      if (refs[chains] !== 0) chains++;
    }
    this.#loadChains(chains);
  }

  /** Reads all entries of the chains that start at the first `count` of `refs`. */
  #loadChains(count: number): void {
    const arena = this.#arena;
    for (let left = count; left > 0; ) {
      this.seen = arena.read(refs, left);
      const chains = left;
      left = 0;
      for (let i = 0; i < chains; i++) {
        refs[left] = arena.wordsOf(refs[i])[arena.wordAt(refs[i]) + CHAIN];
        if (refs[left] !== 0) left++;
      }
    }
  }

  /** Returns how many chains go on. */
  #follow(count: number): number {
    const arena = this.#arena;
    const relinks = this.#entries.s3fifo === undefined;
    let left = 0;
    let n = 0;
    for (let i = 0; i < count; i++) {
      const ref = refs[i];
      const words = arena.wordsOf(ref);
      const at = arena.wordAt(ref);
      if (words[at + HASH] === wanted[i]) {
        const lengths = words[at + STATE] & LARGE ? 0 : words[at + LENGTHS];
        const last = (HEADER_BYTES - 1 + (lengths & 0xffff) + (lengths >>> 16)) >> 3;
        for (let by = Math.min(last, MOST_LINES * LINE); by > 0; by -= LINE) addresses[n++] = ref + by;
        if (!relinks) continue;
        addresses[n++] = words[at + NEWER] || ref;
        addresses[n++] = words[at + OLDER] || ref;
      } else if (words[at + CHAIN] !== 0) {
        addresses[n++] = refs[left] = words[at + CHAIN];
        wanted[left++] = wanted[i];
      }
    }
    this.seen = arena.read(addresses, n);
    return left;
  }
}
