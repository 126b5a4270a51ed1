/**
 * Reads and writes the bytes of one value in place, at any offset. A large value lies in several fragments, so this class
 * keeps a window on the piece that it has used last. It can also work on bytes outside of a store.
 *
 * It must be opened again after any change of the store, because entries move. A write does not count as a use of the entry.
 */
import { assert, Block, copyBytes } from '../base/index.js';
import type { Entries } from './entries.js';
import { FRAGMENT_HEADER_BYTES, type Ref } from './layout.js';

/** Bytes that span fragments are joined here, unless they are longer. */
const JOINED_BYTES = 1024;
/** The places of this many pieces at the start of a value are remembered until it is opened again. */
const REMEMBERED_PIECES = 30;

export class ValueBytes {
  length = 0;
  /** The window. The byte at an offset from `#from` to before `#to` is in `block`, at that offset plus `shift`. */
  declare block: Block;
  shift = 0;
  #from = 0;
  #to = 0;
  /** The position of the bytes in the block that `span` has returned last. */
  at = 0;
  #entries: Entries | undefined;
  #ref: Ref = 0;
  #keyLength = 0;
  #fragments = 0;
  #firstFragment: Ref = 0;
  /** The position of the bytes behind the last fragment, which are in the entry's own cell. */
  #restAt = 0;
  #fragmentBytes = 0;
  /** Has a bit for each piece whose shift is in `#shifts`. All of them are in the window's block. */
  #remembered = 0;
  readonly #shifts = new Int32Array(REMEMBERED_PIECES);
  readonly #joined = Block.ofLength(JOINED_BYTES);

  constructor() {
    this.block = this.#joined;
  }

  /** Use `Store.openValue` instead. */
  openEntry(entries: Entries, ref: Ref): void {
    const { arena, bodies } = entries;
    this.#fragments = bodies.fragmentsOf(ref);
    if (this.#fragments === 0) {
      this.openBlock(
        arena.blockOf(ref),
        bodies.startOf(ref) + bodies.keyLength(ref),
        bodies.valueLength(ref),
      );
      return;
    }
    this.#entries = entries;
    this.#ref = ref;
    this.#fragmentBytes = bodies.fragmentBytes;
    this.#remembered = 0;
    this.#keyLength = bodies.keyLength(ref);
    this.#firstFragment = bodies.firstFragment(ref);
    this.#restAt = bodies.startOf(ref);
    this.length = bodies.valueLength(ref);
    this.#moveTo(0);
  }

  openBlock(block: Block, at: number, length: number): void {
    this.#entries = undefined;
    this.#remembered = 0;
    this.block = block;
    this.shift = at;
    this.#from = 0;
    this.#to = this.length = length;
  }

  /** Continues with a copy in one piece, in which jumps are faster. Later writes do not reach the store. */
  detach(copy: Block): void {
    if (this.#entries === undefined) return;
    this.read(0, this.length, copy, 0);
    this.openBlock(copy, 0, this.length);
  }

  /** Lets go of the memory, so that it can be freed. */
  close(): void {
    this.openBlock(this.#joined, 0, 0);
  }

  /** Returns a block that has these bytes in one piece, from `at` on. They are valid until the next call of any method. */
  span(offset: number, length: number): Block {
    if (offset < this.#from || offset + length > this.#to) return this.#distantSpan(offset, length);
    this.at = offset + this.shift;
    return this.block;
  }

  int32(offset: number): number {
    return this.span(offset, 4).view.getInt32(this.at, true);
  }

  setInt32(offset: number, value: number): void {
    const block = this.span(offset, 4);
    block.view.setInt32(this.at, value, true);
    if (block === this.#joined) this.write(offset, block, 0, 4);
  }

  uint8(offset: number): number {
    return this.span(offset, 1).view.getUint8(this.at);
  }

  setUint8(offset: number, value: number): void {
    this.span(offset, 1).view.setUint8(this.at, value);
  }

  float64(offset: number): number {
    return this.span(offset, 8).view.getFloat64(this.at, true);
  }

  read(offset: number, length: number, to: Block, toAt: number): void {
    for (let done = 0; done < length; ) {
      const count = Math.min(length - done, this.#seek(offset + done));
      copyBytes(to, toAt + done, this.block, offset + done + this.shift, count);
      done += count;
    }
  }

  write(offset: number, from: Block, fromAt: number, length: number): void {
    for (let done = 0; done < length; ) {
      const count = Math.min(length - done, this.#seek(offset + done));
      copyBytes(this.block, offset + done + this.shift, from, fromAt + done, count);
      done += count;
    }
  }

  #distantSpan(offset: number, length: number): Block {
    if (length > 0 && this.#seek(offset) >= length) {
      this.at = offset + this.shift;
      return this.block;
    }
    return this.#join(offset, length);
  }

  #join(offset: number, length: number): Block {
    const block = length <= JOINED_BYTES ? this.#joined : Block.ofLength(length);
    this.read(offset, length, block, 0);
    this.at = 0;
    return block;
  }

  /** Moves the window to an offset, and returns how many bytes it has from there on. */
  #seek(offset: number): number {
    if (offset < this.#from || offset >= this.#to) this.#moveTo(offset);
    return this.#to - offset;
  }

  #moveTo(offset: number): void {
    assert(offset >= 0 && offset < this.length, 'an offset is within the value');
    const ordinal = ((this.#keyLength + offset) / this.#fragmentBytes) | 0;
    const from = ordinal * this.#fragmentBytes - this.#keyLength;
    if (ordinal < REMEMBERED_PIECES && this.#remembered & (1 << ordinal)) this.shift = this.#shifts[ordinal];
    else this.#findPiece(ordinal, from);
    this.#from = Math.max(0, from);
    this.#to = Math.min(this.length, from + this.#fragmentBytes);
  }

  #findPiece(ordinal: number, from: number): void {
    assert(this.#entries !== undefined, 'only an entry has several pieces');
    const { arena, bodies } = this.#entries;
    const isInFragment = ordinal < this.#fragments;
    const cell = isInFragment ? bodies.tables.find(this.#firstFragment, ordinal) : this.#ref;
    const block = arena.blockOf(cell);
    if (block !== this.block) {
      this.block = block;
      this.#remembered = 0;
    }
    this.shift = (isInFragment ? arena.byteAt(cell) + FRAGMENT_HEADER_BYTES : this.#restAt) - from;
    if (ordinal >= REMEMBERED_PIECES) return;
    this.#shifts[ordinal] = this.shift;
    this.#remembered |= 1 << ordinal;
  }
}
