/**
 * The bytes of entries: key, then value, as one body.
 *
 *   small:  [header][key][value]                                     one cell
 *   large:  [header][rest of the body]  FIRST -> [fragment] -> [fragment] -> ...
 *           the fragments contain the beginning of the body, the entry's own cell the rest
 *
 * Any offset of a large entry is reached in constant time: see fragment-tables.ts.
 */
import { Block, copyBytes, equalBytes } from '../base/index.js';
import type { Arena } from './arena.js';
import { FragmentTables } from './fragment-tables.js';
import {
  BEFORE,
  COLLECTION,
  FRAGMENT,
  FRAGMENT_HEADER_BYTES,
  HASH,
  HEADER_MASK,
  headerBytes,
  LARGE,
  LARGE_BYTES,
  LENGTHS,
  LIVE,
  NEXT,
  OWNER_HASH,
  type Ref,
  STATE,
  TABLE,
  TYPE_MASK,
  TYPE_SHIFT,
} from './layout.js';

const FRAGMENTS_AT_ONCE = 64;
const NO_BLOCK = Block.ofLength(0);

/** Bytes in one piece, until the next change of the store. */
export interface Span {
  readonly block: Block;
  readonly at: number;
  readonly length: number;
}

export class Bodies {
  readonly fragmentBytes: number;
  /** Results of the last `shapeOf`: bytes of the entry's own cell, and number of fragments. */
  cellBytes = 0;
  fragments = 0;
  readonly tables: FragmentTables;
  readonly #arena: Arena;
  readonly #maxCellBytes: number;
  readonly #value = { block: NO_BLOCK, at: 0, length: 0 };

  constructor(arena: Arena) {
    this.#arena = arena;
    this.tables = new FragmentTables(arena);
    this.#maxCellBytes = arena.classes.maxCellBytes;
    this.fragmentBytes = this.#maxCellBytes - FRAGMENT_HEADER_BYTES;
  }

  /** Sets `cellBytes` and `fragments` for a body. `bits` of STATE determine the header. Returns LARGE or 0. */
  shapeOf(bodyLength: number, bits: number): number {
    const header = headerBytes(bits & HEADER_MASK);
    if (header + bodyLength <= this.#maxCellBytes) {
      this.cellBytes = header + bodyLength;
      this.fragments = 0;
      return 0;
    }
    this.fragments = Math.floor(bodyLength / this.fragmentBytes);
    this.cellBytes = header + LARGE_BYTES + bodyLength - this.fragments * this.fragmentBytes;
    if (this.cellBytes > this.#maxCellBytes) {
      this.fragments++;
      this.cellBytes = header + LARGE_BYTES;
    }
    return LARGE;
  }

  keyLength(ref: Ref): number {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    return words[at + STATE] & LARGE ? words[at + LENGTHS] : words[at + LENGTHS] & 0xffff;
  }

  valueLength(ref: Ref): number {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    const state = words[at + STATE];
    return state & LARGE ? words[largeAt(at, state)] : words[at + LENGTHS] >>> 16;
  }

  /** STATE must be written before. */
  setLengths(ref: Ref, keyLength: number, valueLength: number): void {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    const state = words[at + STATE];
    if (state & LARGE) {
      words[at + LENGTHS] = keyLength;
      words[largeAt(at, state)] = valueLength;
    } else {
      words[at + LENGTHS] = keyLength | (valueLength << 16);
    }
  }

  firstFragment(ref: Ref): Ref {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    return words[largeAt(at, words[at + STATE]) + 1];
  }

  setFirstFragment(ref: Ref, fragment: Ref): void {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    words[largeAt(at, words[at + STATE]) + 1] = fragment;
  }

  /** `last`: a fragment, or the entry itself. The arena must have room. */
  appendFragments(ref: Ref, last: Ref, count: number): void {
    const hash = this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + HASH];
    let before = last;
    for (let i = 0; i < count; i++) {
      const fragment = this.#arena.allocate(this.#arena.classes.largest);
      const words = this.#arena.wordsOf(fragment);
      const at = this.#arena.wordAt(fragment);
      words[at + NEXT] = 0;
      words[at + BEFORE] = before;
      words[at + TABLE] = 0;
      words[at + OWNER_HASH] = hash;
      words[at + STATE] = LIVE | FRAGMENT;
      if (before === ref) this.setFirstFragment(ref, fragment);
      else this.#arena.wordsOf(before)[this.#arena.wordAt(before) + NEXT] = fragment;
      before = fragment;
    }
  }

  /** And all after it. */
  freeFragments(first: Ref): void {
    this.tables.cut(first);
    let fragment = first;
    while (fragment !== 0) {
      const next = this.next(fragment);
      this.#arena.free(fragment);
      fragment = next;
    }
  }

  next(fragment: Ref): Ref {
    return this.#arena.wordsOf(fragment)[this.#arena.wordAt(fragment) + NEXT];
  }

  /** A fragment was moved: corrects the links of its neighbors. */
  fragmentMoved(to: Ref): void {
    this.tables.moved(to);
    const words = this.#arena.wordsOf(to);
    const at = this.#arena.wordAt(to);
    const before = words[at + BEFORE];
    const beforeWords = this.#arena.wordsOf(before);
    const beforeAt = this.#arena.wordAt(before);
    if (beforeWords[beforeAt + STATE] & FRAGMENT) beforeWords[beforeAt + NEXT] = to;
    else this.setFirstFragment(before, to);
    const next = words[at + NEXT];
    if (next !== 0) this.#arena.wordsOf(next)[this.#arena.wordAt(next) + BEFORE] = to;
  }

  largeMoved(to: Ref): void {
    const first = this.firstFragment(to);
    this.#arena.wordsOf(first)[this.#arena.wordAt(first) + BEFORE] = to;
  }

  /** `state`, `lengths`: these words of the entry. */
  keyEquals(ref: Ref, state: number, lengths: number, key: Block, at: number, length: number): boolean {
    if (state & LARGE) return lengths === length && this.#largeEquals(ref, key, at, length);
    if ((lengths & 0xffff) !== length) return false;
    const arena = this.#arena;
    return equalBytes(arena.blockOf(ref), arena.byteAt(ref) + headerBytes(state), key, at, length);
  }

  fragmentsOf(ref: Ref): number {
    const state = this.#stateOf(ref);
    if ((state & LARGE) === 0) return 0;
    this.shapeOf(this.keyLength(ref) + this.valueLength(ref), state);
    return this.fragments;
  }

  /** The memory of the entry's cell and its fragments. */
  cellBytesOf(ref: Ref): number {
    const { classes } = this.#arena;
    return classes.cellBytes[this.#arena.classAt(ref)] + this.fragmentsOf(ref) * classes.maxCellBytes;
  }

  /** The value without its last bytes, in an object that is reused; undefined for a large entry or a collection. */
  valueOf(ref: Ref, lastBytes: number): Span | undefined {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    const state = words[at + STATE];
    if (state & LARGE || (state & TYPE_MASK) === COLLECTION << TYPE_SHIFT) return undefined;
    const lengths = words[at + LENGTHS];
    const value = this.#value;
    value.block = this.#arena.blockOf(ref);
    value.at = (at << 2) + headerBytes(state) + (lengths & 0xffff);
    value.length = (lengths >>> 16) - lastBytes;
    return value;
  }

  /** The key, in the same object as the result of `valueOf`; undefined for a large entry. */
  keyOf(ref: Ref): Span | undefined {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    const state = words[at + STATE];
    if (state & LARGE) return undefined;
    const key = this.#value;
    key.block = this.#arena.blockOf(ref);
    key.at = (at << 2) + headerBytes(state);
    key.length = words[at + LENGTHS] & 0xffff;
    return key;
  }

  /** The last result of `valueOf` must not keep a dropped chunk alive. */
  forgetValue(): void {
    this.#value.block = NO_BLOCK;
  }

  startOf(ref: Ref): number {
    return this.#arena.byteAt(ref) + headerBytes(this.#stateOf(ref));
  }

  read(ref: Ref, from: number, length: number, to: Block, toAt: number): void {
    const state = this.#stateOf(ref);
    if ((state & LARGE) === 0) {
      copyBytes(
        to,
        toAt,
        this.#arena.blockOf(ref),
        this.#arena.byteAt(ref) + headerBytes(state) + from,
        length,
      );
      return;
    }
    this.#spans(ref, from, length, (block, at, count, done) => copyBytes(to, toAt + done, block, at, count));
  }

  write(ref: Ref, at: number, from: Block, fromAt: number, length: number): void {
    const state = this.#stateOf(ref);
    if ((state & LARGE) === 0) {
      copyBytes(
        this.#arena.blockOf(ref),
        this.#arena.byteAt(ref) + headerBytes(state) + at,
        from,
        fromAt,
        length,
      );
      return;
    }
    this.#spans(ref, at, length, (block, to, count, done) =>
      copyBytes(block, to, from, fromAt + done, count),
    );
  }

  clear(ref: Ref, at: number, length: number): void {
    this.#spans(ref, at, length, (block, start, count) => block.bytes.fill(0, start, start + count));
  }

  /** Copies a part of one body to another. A long part goes through a buffer, because the fragments may end at different offsets. */
  copy(from: Ref, fromAt: number, to: Ref, toAt: number, length: number): void {
    if (length <= this.fragmentBytes) {
      this.#spans(from, fromAt, length, (block, at, count, done) =>
        this.write(to, toAt + done, block, at, count),
      );
      return;
    }
    const buffer = Block.ofLength(Math.min(length, this.fragmentBytes * FRAGMENTS_AT_ONCE));
    for (let done = 0; done < length; done += buffer.bytes.length) {
      const count = Math.min(buffer.bytes.length, length - done);
      this.read(from, fromAt + done, count, buffer, 0);
      this.write(to, toAt + done, buffer, 0, count);
    }
  }

  #spans(
    ref: Ref,
    from: number,
    length: number,
    visit: (block: Block, at: number, count: number, done: number) => void,
  ): void {
    const state = this.#stateOf(ref);
    let done = 0;
    let start = 0;
    if (state & LARGE) {
      const body = this.keyLength(ref) + this.valueLength(ref);
      this.shapeOf(body, state);
      const inFragments = this.fragments * this.fragmentBytes;
      const ordinal = Math.floor(from / this.fragmentBytes);
      let fragment = from < inFragments ? this.tables.find(this.firstFragment(ref), ordinal) : 0;
      for (
        start = ordinal * this.fragmentBytes;
        fragment !== 0 && done < length;
        start += this.fragmentBytes
      ) {
        const offset = from + done - start;
        const count = Math.min(length - done, this.fragmentBytes - offset);
        const at = this.#arena.byteAt(fragment) + FRAGMENT_HEADER_BYTES + offset;
        visit(this.#arena.blockOf(fragment), at, count, done);
        done += count;
        fragment = this.next(fragment);
      }
      start = inFragments;
    }
    if (done < length) {
      const at = this.#arena.byteAt(ref) + headerBytes(state) + from + done - start;
      visit(this.#arena.blockOf(ref), at, length - done, done);
    }
  }

  #largeEquals(ref: Ref, key: Block, at: number, length: number): boolean {
    if (length <= this.fragmentBytes) {
      const first = this.firstFragment(ref);
      const start = this.#arena.byteAt(first) + FRAGMENT_HEADER_BYTES;
      return equalBytes(this.#arena.blockOf(first), start, key, at, length);
    }
    let equal = true;
    this.#spans(ref, 0, length, (block, start, count, done) => {
      if (equal) equal = equalBytes(block, start, key, at + done, count);
    });
    return equal;
  }

  #stateOf(ref: Ref): number {
    return this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + STATE];
  }
}

/** The position of VALUE_LENGTH in a large entry. FIRST follows it. */
function largeAt(wordAt: number, state: number): number {
  return wordAt + (headerBytes(state) - LARGE_BYTES) / 4;
}
