/**
 * Reads the entries of a store in slices, for a full sync or a move. A large value takes several slices:
 *
 *   string       ENTRY with an empty value, and then a PART for each piece
 *   collection   ENTRY without members, and then MEMBERS for each page of a scan
 *
 * The value may change between its pieces. The receiver gets those changes in order with the pieces, and each effect states how
 * its bytes or members are now, so the copy is complete after the last piece. Clients cannot read it before the whole walk is over.
 */
import { Block } from '../../../base/index.js';
import type { StoreWalk } from '../../../cluster/index.js';
import { Collection, MemberChanges } from '../../../collections/index.js';
import { COLLECTION, type EntryWalk, type Ref, type Store } from '../../../store/index.js';
import { type EffectGroup, EffectWriter } from './effects.js';

/** A value is large from this share of the store, or from this size. Sending it whole is faster, but makes several copies of it. */
const LARGE_SHARE = 1 / 16;
const LARGE_BYTES = 4 * 2 ** 20;
/** A piece has about this share of the smallest large value. */
const PIECE_SHARE = 1 / 4;
/** A slice ends after this many steps of the walk, so that small entries do not keep clients waiting. */
const SLICE_STEPS = 4;
/** For the same reason, a piece of a collection covers at most this many slots of its index. */
const PIECE_SLOTS = 8_192;

/** Calls `copy` if the entry is wanted. Its second argument replaces the time until which the entry is fresh. */
export type EntryFilter = (ref: Ref, copy: (ref: Ref, freshUntil?: number) => void) => void;

interface LargeValue {
  readonly key: Block;
  readonly type: number;
  /** The offset of a string's next piece, or the cursor of a collection's scan. */
  position: number;
}

export class StoreSlices implements StoreWalk<EffectGroup> {
  readonly #store: Store;
  readonly #walk: EntryWalk;
  readonly #sliceBytes: number;
  readonly #largeBytes: number;
  readonly #pieceBytes: number;
  readonly #filter: EntryFilter;
  readonly #writer = EffectWriter.forSlices((group) => {
    this.#groups.push(group);
    this.#bytes += group.length;
  });
  readonly #collection = new Collection();
  readonly #members = new MemberChanges();
  /** The values that lack some pieces. The walk continues only when this list is empty. */
  #unfinished: LargeValue[] = [];
  #groups: EffectGroup[] = [];
  #bytes = 0;

  /** @param sliceBytes A slice of whole entries ends with the one that exceeds this size. */
  constructor(store: Store, sliceBytes: number, filter: EntryFilter = (ref, copy) => copy(ref)) {
    this.#store = store;
    this.#walk = store.walkByUse();
    this.#sliceBytes = sliceBytes;
    this.#largeBytes = Math.min(LARGE_BYTES, store.maxBytes * LARGE_SHARE);
    this.#pieceBytes = Math.ceil(this.#largeBytes * PIECE_SHARE);
    this.#filter = filter;
  }

  next(): EffectGroup[] | undefined {
    const [large] = this.#unfinished;
    if (large === undefined && this.#walk.isOver) return undefined;
    this.#groups = [];
    this.#bytes = 0;
    if (large === undefined)
      for (let step = 0; step < SLICE_STEPS && this.#hasRoom(); step++) this.#walk.next(this.#visit);
    else if (!this.#writePiece(large)) this.#unfinished.shift();
    this.#collection.bytes.close();
    this.#writer.close();
    return this.#groups;
  }

  end(): void {
    this.#walk.end();
    this.#unfinished = [];
  }

  #hasRoom(): boolean {
    return this.#unfinished.length === 0 && this.#bytes + this.#writer.openBytes < this.#sliceBytes;
  }

  readonly #visit = (ref: Ref): boolean => {
    this.#filter(ref, this.#copy);
    return this.#hasRoom();
  };

  readonly #copy = (ref: Ref, freshUntil?: number): void => {
    const store = this.#store;
    if (store.valueLength(ref) < this.#largeBytes) {
      this.#writer.entry(store, ref, freshUntil);
      return;
    }
    const type = store.type(ref);
    const empty =
      type === COLLECTION ? this.#collection.open(store, ref).emptyValue() : store.tagStatesOf(ref);
    this.#writer.entry(store, ref, freshUntil, empty);
    const key = Block.ofLength(store.keyLength(ref));
    store.copyKey(ref, key, 0);
    this.#unfinished.push({ key, type, position: 0 });
  };

  /** Returns true if more pieces follow. */
  #writePiece(value: LargeValue): boolean {
    const ref = this.#store.peek(0, value.key, 0, value.key.bytes.length);
    // The receiver has already been sent the write that has removed or replaced the value.
    if (ref === 0 || this.#store.type(ref) !== value.type) return false;
    return value.type === COLLECTION ? this.#writeMembers(ref, value) : this.#writePart(ref, value);
  }

  #writePart(ref: Ref, value: LargeValue): boolean {
    const left = this.#store.valueLength(ref) - value.position;
    const length = Math.min(left, this.#pieceBytes);
    if (length > 0) this.#writer.part(this.#store, ref, value.position, length);
    value.position += length;
    return length < left;
  }

  #writeMembers(ref: Ref, value: LargeValue): boolean {
    const collection = this.#collection.open(this.#store, ref);
    const members = this.#members;
    members.begin(collection.kind, true);
    for (let slots = 0; slots < PIECE_SLOTS && members.length < this.#pieceBytes; slots++) {
      value.position = collection.scan(value.position, 1, (record) => members.addRecord(collection, record));
      if (value.position === 0) break;
    }
    this.#writer.members(value.key, 0, value.key.bytes.length, members, collection.recordBytes);
    return value.position !== 0;
  }
}
