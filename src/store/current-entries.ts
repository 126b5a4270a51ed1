/**
 * Tagged entries that were found to be current, with their tags, so that these need not be found and compared for each
 * read.
 *
 *   an entry is changed, or its cell gets another one     that entry is forgotten
 *   a tag is changed or removed, or a cell is moved       all are
 *
 * An entry has one row, where it replaces others:
 *
 *   [ref, generation of all rows, bytes behind the value, ref of a tag, ref of a tag, ..., 0]
 */
import type { Entries } from './entries.js';
import type { Ref } from './layout.js';

/** 256 KB in all. */
const ROW_BITS = 13;
const ROW_WORDS_BITS = 3;
const GENERATION = 1;
const STATES_BYTES = 2;
const FIRST_TAG = 3;
const MOST_TAGS = (1 << ROW_WORDS_BITS) - FIRST_TAG;

export class CurrentEntries {
  readonly #entries: Entries;
  /** Empty until the first entry is added. */
  #rows = new Int32Array(0);
  #generation = 1;
  #cellsMoved = 0;

  constructor(entries: Entries) {
    this.#entries = entries;
  }

  /** The number of bytes behind the value of a current entry; 0 if it is not known to be current. */
  statesBytes(ref: Ref): number {
    const row = this.#find(ref);
    return row < 0 ? 0 : this.#rows[row + STATES_BYTES];
  }

  /** Records a use of the entry's tags. Returns whether it is known to be current. */
  useTags(ref: Ref): boolean {
    const row = this.#find(ref);
    if (row < 0) return false;
    const rows = this.#rows;
    const end = row + FIRST_TAG + MOST_TAGS;
    for (let at = row + FIRST_TAG; at < end && rows[at] !== 0; at++) this.#entries.touch(rows[at]);
    return true;
  }

  /** Entries with many tags are not added. */
  add(ref: Ref, statesBytes: number, tags: readonly Ref[]): void {
    if (tags.length > MOST_TAGS) return;
    if (this.#rows.length === 0) this.#rows = new Int32Array(1 << (ROW_BITS + ROW_WORDS_BITS));
    this.#checkMoves();
    const row = rowOf(ref);
    this.#rows[row] = ref;
    this.#rows[row + GENERATION] = this.#generation;
    this.#rows[row + STATES_BYTES] = statesBytes;
    for (let i = 0; i < MOST_TAGS; i++) this.#rows[row + FIRST_TAG + i] = tags[i] ?? 0;
  }

  delete(ref: Ref): void {
    const row = rowOf(ref);
    if (this.#rows[row] === ref) this.#rows[row] = 0;
  }

  clear(): void {
    this.#generation = (this.#generation + 1) | 0;
    // After 4 billion times, old rows would count again.
    if (this.#generation === 0) this.#rows.fill(0);
  }

  /** -1: none. */
  #find(ref: Ref): number {
    const row = rowOf(ref);
    if (this.#rows[row] !== ref) return -1;
    this.#checkMoves();
    return this.#rows[row + GENERATION] === this.#generation ? row : -1;
  }

  #checkMoves(): void {
    const { cellsMoved } = this.#entries;
    if (cellsMoved !== this.#cellsMoved) this.clear();
    this.#cellsMoved = cellsMoved;
  }
}

function rowOf(ref: Ref): number {
  return (Math.imul(ref, 0x9e3779b1) >>> (32 - ROW_BITS)) << ROW_WORDS_BITS;
}
