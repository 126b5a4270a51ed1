/**
 * Finds entries by the hash of their key: linear hashing.
 *
 *   buckets 0 .. count-1, each the head of a chain through the entries (word CHAIN)
 *   count = 2^level + split; a hash belongs to bucket  h mod 2^level, or, if that bucket
 *   is split already (below `split`), to  h mod 2^(level+1)
 *
 * An insert splits at most one bucket, and a removal merges at most two. So there is no pause for doubling. 4 bytes per
 * entry, in segments of one arena page.
 *
 * The cursor of a walk: with the bits of the hash reversed, buckets are intervals of [0, 2^32), which are only split or
 * joined. All entries below the cursor were visited. So an entry that stays is visited exactly once.
 *
 * Source: W. Litwin, Linear Hashing (1980); the reversed cursor is that of Redis' SCAN, made exact.
 */
import { assert } from '../base/index.js';
import type { Arena } from './arena.js';
import { CHAIN, HASH, type Ref } from './layout.js';

const MIN_LEVEL = 4;
const MERGES_AT_ONCE = 2;

export class KeyIndex {
  entries = 0;
  /** Always 2^level + split. */
  buckets = 2 ** MIN_LEVEL;
  readonly #arena: Arena;
  readonly #segmentShift: number = 0;
  readonly #segmentMask: number = 0;
  protected readonly segments: Int32Array[] = [];
  readonly #pages: number[] = [];
  #level = MIN_LEVEL;
  #split = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
    this.#segmentShift = Math.log2(arena.pageBytes >>> 2);
    this.#segmentMask = (arena.pageBytes >>> 2) - 1;
    assert(this.#segmentMask >= 2 ** MIN_LEVEL - 1, 'the first buckets fit in one segment');
    this.#addSegment();
  }

  get pages(): number {
    return this.#pages.length;
  }

  chainOf(hash: number): Ref {
    const bucket = this.#bucketOf(hash);
    return this.segments[bucket >>> this.#segmentShift][bucket & this.#segmentMask];
  }

  /** Where the bucket of this hash is, as a ref. */
  addressOf(hash: number): Ref {
    const bucket = this.#bucketOf(hash);
    const page = this.#pages[bucket >>> this.#segmentShift];
    // A ref counts two words.
    return (page << (this.#segmentShift - 1)) | ((bucket & this.#segmentMask) >> 1);
  }

  /** The chain of the bucket that is split by this further insert, counted from 0. It is 0 if that splits none. */
  chainToSplit(insert: number): Ref {
    const splits = this.entries + insert - this.buckets;
    const bucket = this.#split + splits;
    if (splits < 0 || bucket >= 1 << this.#level) return 0;
    return this.segments[bucket >>> this.#segmentShift][bucket & this.#segmentMask];
  }

  get growsBySegment(): boolean {
    return this.entries >= this.buckets && (this.buckets & this.#segmentMask) === 0;
  }

  /** HASH must be written. */
  insert(ref: Ref): void {
    if (++this.entries > this.buckets) this.#splitBucket();
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    this.#push(this.#bucketOf(words[at + HASH]), ref, words, at);
  }

  remove(ref: Ref): void {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    this.#relink(words[at + HASH], ref, words[at + CHAIN]);
    this.entries--;
    for (let i = 0; i < MERGES_AT_ONCE && this.entries * 2 < this.buckets; i++) {
      if (this.buckets > 2 ** MIN_LEVEL) this.#mergeBucket();
    }
  }

  /** The entry was moved, with its words. */
  replace(from: Ref, to: Ref): void {
    this.#relink(this.#arena.wordsOf(to)[this.#arena.wordAt(to) + HASH], from, to);
  }

  /**
   * Visits the entries of one bucket from the cursor on. Returns the next cursor; 0 begins and ends. `visit` must not
   * change the store.
   */
  walk(cursor: number, visit: (ref: Ref) => void): number {
    const bucket = this.#bucketOf(reverseBits(cursor));
    for (let ref = this.segments[bucket >>> this.#segmentShift][bucket & this.#segmentMask]; ref !== 0; ) {
      const words = this.#arena.wordsOf(ref);
      const at = this.#arena.wordAt(ref);
      const next = words[at + CHAIN];
      if (reverseBits(words[at + HASH]) >= cursor) visit(ref);
      ref = next;
    }
    return this.cursorAfter(cursor);
  }

  /** A hash in the bucket that `walk` visits for this cursor. */
  hashAt(cursor: number): number {
    return reverseBits(cursor) | 0;
  }

  /** The cursor that `walk` returns for this one. */
  cursorAfter(cursor: number): number {
    const low = reverseBits(cursor) & ((1 << this.#level) - 1);
    const width = 1 << (32 - (low < this.#split ? this.#level + 1 : this.#level));
    return ((cursor | (width - 1)) + 1) >>> 0;
  }

  /** Moves the segment that is in this page, if there is one. */
  movePage(page: number): void {
    this.#arena.moveSegment(page, this.#pages, this.segments);
  }

  clear(): void {
    this.segments.length = 0;
    this.#pages.length = 0;
    this.entries = 0;
    this.#level = MIN_LEVEL;
    this.#split = 0;
    this.buckets = 2 ** MIN_LEVEL;
    this.#addSegment();
  }

  #bucketOf(hash: number): number {
    const mask = (1 << this.#level) - 1;
    const bucket = hash & mask;
    return bucket < this.#split ? hash & (mask * 2 + 1) : bucket;
  }

  #push(bucket: number, ref: Ref, words: Int32Array, at: number): void {
    const segment = this.segments[bucket >>> this.#segmentShift];
    words[at + CHAIN] = segment[bucket & this.#segmentMask];
    segment[bucket & this.#segmentMask] = ref;
  }

  /** Whatever points to `ref`, a bucket or a chain, points to `target` then. */
  #relink(hash: number, ref: Ref, target: Ref): void {
    const bucket = this.#bucketOf(hash);
    let words = this.segments[bucket >>> this.#segmentShift];
    let at = bucket & this.#segmentMask;
    while (words[at] !== ref) {
      const next = words[at];
      assert(next !== 0, 'an entry is in the chain of its hash');
      words = this.#arena.wordsOf(next);
      at = this.#arena.wordAt(next) + CHAIN;
    }
    words[at] = target;
  }

  #splitBucket(): void {
    const fresh = this.buckets;
    const old = this.#split;
    if ((fresh & this.#segmentMask) === 0) this.#addSegment();
    const segment = this.segments[old >>> this.#segmentShift];
    let ref = segment[old & this.#segmentMask];
    segment[old & this.#segmentMask] = 0;
    this.segments[fresh >>> this.#segmentShift][fresh & this.#segmentMask] = 0;
    const bit = 1 << this.#level;
    this.buckets++;
    this.#split++;
    if (this.#split === bit) {
      this.#level++;
      this.#split = 0;
    }
    while (ref !== 0) {
      const words = this.#arena.wordsOf(ref);
      const at = this.#arena.wordAt(ref);
      const next = words[at + CHAIN];
      this.#push(words[at + HASH] & bit ? fresh : old, ref, words, at);
      ref = next;
    }
  }

  #mergeBucket(): void {
    if (this.#split === 0) {
      this.#level--;
      this.#split = 1 << this.#level;
    }
    this.#split--;
    const kept = this.#split;
    const gone = --this.buckets;
    let ref = this.segments[gone >>> this.#segmentShift][gone & this.#segmentMask];
    while (ref !== 0) {
      const words = this.#arena.wordsOf(ref);
      const at = this.#arena.wordAt(ref);
      const next = words[at + CHAIN];
      this.#push(kept, ref, words, at);
      ref = next;
    }
    if ((gone & this.#segmentMask) === 0) {
      this.segments.pop();
      this.#arena.returnPage(this.#pages.pop() as number);
    }
  }

  #addSegment(): void {
    const page = this.#arena.takePage();
    this.#pages.push(page);
    const words = this.#arena.pageWords(page);
    if (this.segments.length === 0) words.fill(0, 0, 2 ** MIN_LEVEL);
    this.segments.push(words);
  }
}

export function reverseBits(value: number): number {
  let bits = value | 0;
  bits = ((bits >>> 1) & 0x55555555) | ((bits & 0x55555555) << 1);
  bits = ((bits >>> 2) & 0x33333333) | ((bits & 0x33333333) << 2);
  bits = ((bits >>> 4) & 0x0f0f0f0f) | ((bits & 0x0f0f0f0f) << 4);
  bits = ((bits >>> 8) & 0x00ff00ff) | ((bits & 0x00ff00ff) << 8);
  return ((bits >>> 16) | (bits << 16)) >>> 0;
}
