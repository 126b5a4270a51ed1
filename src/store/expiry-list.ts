/**
 * A dense, unordered list of the entries that have an expiry time. active-expiry.ts draws random entries from it.
 *
 *   list   [ref][ref][ref]...         in segments of one arena page
 *   entry  POSITION = its index in the list; the last entry takes the place of a removed one
 *
 * Adding, removing and drawing an entry take constant time. An entry with an expiry time costs 4 bytes here and 8 in
 * the entry itself. Other entries cost nothing.
 */
import type { RandomSource } from '../base/index.js';
import type { Arena } from './arena.js';
import { POSITION, type Ref, readExpiry, writeExpiry } from './layout.js';

export class ExpiryList {
  count = 0;
  readonly #arena: Arena;
  readonly #segmentShift: number = 0;
  readonly #segmentMask: number = 0;
  readonly #segments: Int32Array[] = [];
  readonly #pages: number[] = [];

  constructor(arena: Arena) {
    this.#arena = arena;
    this.#segmentShift = Math.log2(arena.pageBytes >>> 2);
    this.#segmentMask = (arena.pageBytes >>> 2) - 1;
  }

  get pages(): number {
    return this.#pages.length;
  }

  get growsBySegment(): boolean {
    return this.count >>> this.#segmentShift === this.#segments.length;
  }

  add(ref: Ref): void {
    if (this.growsBySegment) {
      const page = this.#arena.takePage();
      this.#pages.push(page);
      this.#segments.push(this.#arena.pageWords(page));
    }
    this.#put(this.count++, ref);
  }

  remove(ref: Ref): void {
    const place = this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + POSITION];
    const last = this.at(--this.count);
    if (last !== ref) this.#put(place, last);
    // One segment is kept until half of it is not needed, so that pages are not taken and freed in turn.
    if ((this.#segments.length - 1) * (this.#segmentMask + 1) >= this.count + (this.#segmentMask + 1) / 2) {
      this.#segments.pop();
      this.#arena.returnPage(this.#pages.pop() as number);
    }
  }

  /** The entry was moved, with its words. */
  replace(to: Ref): void {
    this.#put(this.#arena.wordsOf(to)[this.#arena.wordAt(to) + POSITION], to);
  }

  at(place: number): Ref {
    return this.#segments[place >>> this.#segmentShift][place & this.#segmentMask];
  }

  sample(random: RandomSource): Ref {
    return this.at(random.below(this.count));
  }

  expiry(ref: Ref): number {
    const arena = this.#arena;
    return readExpiry(arena.wordsOf(ref), arena.blockOf(ref), arena.wordAt(ref));
  }

  setExpiry(ref: Ref, expiry: number): void {
    const arena = this.#arena;
    writeExpiry(arena.wordsOf(ref), arena.blockOf(ref), arena.wordAt(ref), expiry);
  }

  /** Moves the segment that is in this page, if there is one. */
  movePage(page: number): void {
    this.#arena.moveSegment(page, this.#pages, this.#segments);
  }

  clear(): void {
    this.#segments.length = 0;
    this.#pages.length = 0;
    this.count = 0;
  }

  #put(place: number, ref: Ref): void {
    this.#segments[place >>> this.#segmentShift][place & this.#segmentMask] = ref;
    this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + POSITION] = place;
  }
}
