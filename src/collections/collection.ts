/**
 * Finds, adds and removes the members of one collection in place, in O(1) on average. The order of a sorted set adds O(log N).
 * This class never changes the length of the value. collection-editor.ts makes the room that it needs.
 *
 * An object is reused for many collections, and must be opened again after any change of the store.
 */
import { Block, equalBytes, KeyHash, type RandomSource } from '../base/index.js';
import { type Ref, reverseBits, type Store, ValueBytes } from '../store/index.js';
import {
  COUNT_AT,
  DEAD_BYTES_AT,
  EMPTY,
  END_AT,
  FORMAT,
  FORMAT_AT,
  HASH_BITS,
  HASH_MASK,
  HEADER_BYTES,
  INDEX_BYTES_PER_MEMBER,
  KIND_AT,
  Kind,
  MAX_SLOT_BITS,
  MIN_SLOT_BITS,
  NODE_BYTES,
  REMOVED,
  ROOT_AT,
  recordBytes,
  SEED_AT,
  SLOT_BITS_AT,
  SLOT_BYTES,
  USED_SLOTS_AT,
} from './format.js';
import { Records } from './records.js';
import { ScoreTree, shiftLinks } from './score-tree.js';

/** The shares of the slots that may be used: at most, at most in a new index, and at least by live members. */
const MAX_LOAD = 3 / 4;
const NEW_LOAD = 5 / 8;
const MIN_LOAD = 1 / 16;
/** A full index causes a rewrite of all bytes. To keep that rare, the index has room for one member per this many bytes. */
const BYTES_PER_INDEXED_MEMBER = 4096;
/** Within these bounds, moving the records of a hash takes only microseconds. */
const SMALL_FIELDS = 128;
const SMALL_SLOT_BITS = 8;
const SMALL_BYTES = 16 * 1024;
/** See `maxWastedBytes`. */
const HASH_WASTE_SHARE = 1 / 8;
const WASTE_PER_FIELD = 16;
/** Collections outside of the store are built in a reused block, unless they are larger. */
const SCRATCH_BYTES = 16 * 1024;
/** Rebuilding the order of a sorted set is faster than removing more than this share of its members from it. */
const MAX_UNLINKED_SHARE = 1 / 8;
/** A stored collection grows in steps of this size, so that not every new member resizes its entry. */
export const GROWTH_BYTES = 32;
/** A cursor has at most 14 digits, because Lua rounds a longer number when it converts it to a string. */
export const CURSOR_BITS = 46;
const CURSOR_POSITIONS = 2 ** MAX_SLOT_BITS;
const HASHES_PER_POSITION = 2 ** (32 - MAX_SLOT_BITS);
const CURSOR_RANGES = 2 ** (CURSOR_BITS - MAX_SLOT_BITS);
/** The seed of a collection is added as the salt. */
const nameHash = new KeyHash(0, 0);
const INDEXED_AT_ONCE = 256;
const homes = /* @__PURE__ */ new Int32Array(INDEXED_AT_ONCE);
const words = /* @__PURE__ */ new Int32Array(INDEXED_AT_ONCE);
const movedRecords = /* @__PURE__ */ Block.ofLength(SMALL_BYTES);

export class Collection {
  readonly bytes = new ValueBytes();
  /** After `find`, and during a visit, it describes the record concerned. */
  readonly records = new Records(this.bytes);
  readonly order = new ScoreTree(this.bytes);
  kind: Kind = Kind.SET;
  seed = 0;
  count = 0;
  #slotBits = 0;
  /** The hash of the name that `find` has looked for last, and the offset of the slot that has it or can take it. */
  #hash = 0;
  #slotAt = 0;
  #rebuildsOrder = false;
  readonly #scratch = Block.ofLength(SCRATCH_BYTES);

  open(store: Store, ref: Ref): this {
    store.openValue(ref, this.bytes);
    return this.#readHeader();
  }

  openBlock(block: Block, at: number, length: number): this {
    this.bytes.openBlock(block, at, length);
    return this.#readHeader();
  }

  /** Opens an empty collection outside of the store, with room for this many members and bytes of records. */
  openEmpty(kind: Kind, seed: number, members: number, roomBytes: number): this {
    let slotBits = MIN_SLOT_BITS;
    while (indexedMembers(members, roomBytes) > NEW_LOAD * (1 << slotBits)) slotBits++;
    const end = HEADER_BYTES + (SLOT_BYTES << slotBits);
    const length = end + roomBytes;
    const block = length <= SCRATCH_BYTES ? this.#scratch : Block.ofLength(length);
    if (block === this.#scratch) block.bytes.fill(0, 0, length);
    block.bytes[FORMAT_AT] = FORMAT;
    block.bytes[KIND_AT] = kind;
    block.bytes[SLOT_BITS_AT] = slotBits;
    block.view.setInt32(SEED_AT, seed, true);
    block.view.setInt32(END_AT, end, true);
    return this.openBlock(block, 0, length);
  }

  /** Opens a copy of another collection without its dead records, with room for further members and bytes of records. */
  openCopy(source: Collection, members: number, roomBytes: number): this {
    const { kind, seed, count } = source;
    this.openEmpty(kind, seed, count + members, source.#liveBytes + roomBytes);
    const end = this.firstRecord + source.#liveBytes;
    if (source.#liveBytes === source.recordBytes) {
      source.bytes.read(source.firstRecord, source.recordBytes, this.bytes.block, this.firstRecord);
      this.#indexRecords(end, kind === Kind.SORTED_SET ? this.firstRecord - source.firstRecord : 0);
      const root = source.bytes.int32(ROOT_AT);
      if (root !== 0) this.bytes.setInt32(ROOT_AT, root + this.firstRecord - source.firstRecord);
    } else {
      const moved = kind === Kind.SORTED_SET ? new Int32Array(Math.ceil(source.end / NODE_BYTES)) : undefined;
      this.#copyRecords(source, moved);
      this.#indexRecords(end, 0);
      if (moved !== undefined) this.order.relink(source.order, moved);
    }
    this.count = count;
    this.bytes.setInt32(END_AT, end);
    this.bytes.setInt32(COUNT_AT, count);
    this.bytes.setInt32(USED_SLOTS_AT, count);
    return this;
  }

  /** Copies each run of live records at once. `ScoreTree.relink` describes `moved`. */
  #copyRecords(source: Collection, moved: Int32Array | undefined): void {
    const { bytes, records, end } = source;
    const { block } = this.bytes;
    let from = source.firstRecord;
    let to = this.firstRecord;
    for (let record = from; record < end; record = records.end) {
      if (!records.read(record)) {
        bytes.read(from, record - from, block, to);
        to += record - from;
        from = records.end;
      } else if (moved !== undefined) moved[(record / NODE_BYTES) | 0] = to + record - from;
    }
    bytes.read(from, end - from, block, to);
  }

  /**
   * Hashes many names before it looks for their slots, so that the CPU can wait for several misses of its cache at once.
   *
   * @param shift Is added to the links of a sorted set whose records have all moved by this much.
   */
  #indexRecords(end: number, shift: number): void {
    const { records, seed } = this;
    const { block } = this.bytes;
    const { view } = block;
    const mask = (1 << this.#slotBits) - 1;
    for (let record = this.firstRecord; record < end; ) {
      let count = 0;
      for (; count < INDEXED_AT_ONCE && record < end; count++, record = records.end) {
        records.read(record);
        const hash = nameHash.hash(block, records.nameAt, records.nameLength, seed);
        homes[count] = hash & mask;
        words[count] = slotFor(record, hash);
        if (shift !== 0) shiftLinks(view, record, shift);
      }
      for (let i = 0; i < count; i++) {
        let slot = homes[i];
        while (view.getInt32(HEADER_BYTES + SLOT_BYTES * slot, true) !== EMPTY) slot = (slot + 1) & mask;
        view.setInt32(HEADER_BYTES + SLOT_BYTES * slot, words[i], true);
      }
    }
  }

  get firstRecord(): number {
    return HEADER_BYTES + (SLOT_BYTES << this.#slotBits);
  }

  /** The offset behind the last record. */
  get end(): number {
    return this.bytes.int32(END_AT);
  }

  /** The length of all records, including the dead ones. */
  get recordBytes(): number {
    return this.end - this.firstRecord;
  }

  /** Returns the value of a collection that has the same kind and seed, but no members. */
  emptyValue(): Block {
    const { bytes } = new Collection().openEmpty(this.kind, this.seed, 0, 0);
    return new Block(bytes.block.bytes.subarray(0, bytes.length));
  }

  /** The size to which the limit applies. It depends only on the members, so it is the same on every node. */
  get size(): number {
    return this.#liveBytes + this.count * INDEX_BYTES_PER_MEMBER;
  }

  /** True if the dead records and the spare room take too much memory, or if the index is nearly empty. */
  get isWasteful(): boolean {
    const liveBytes = this.#liveBytes;
    const wastedBytes = this.bytes.length - this.firstRecord - liveBytes;
    return (
      wastedBytes > maxWastedBytes(this.kind, this.count, liveBytes) + GROWTH_BYTES ||
      indexedMembers(this.count, liveBytes) < MIN_LOAD * (1 << this.#slotBits)
    );
  }

  /** Whether `replace` moves records instead of leaving a dead one, for as long as they grow by at most this many bytes. */
  replacesInPlace(growth: number): boolean {
    return this.#slotBits <= SMALL_SLOT_BITS && this.end + growth <= SMALL_BYTES;
  }

  hasSlotsFor(members: number): boolean {
    return this.bytes.int32(USED_SLOTS_AT) + members <= MAX_LOAD * (1 << this.#slotBits);
  }

  /** Returns the record with this name, or 0. */
  find(name: Block, at: number, length: number): number {
    const { bytes, records } = this;
    const hash = nameHash.hash(name, at, length, this.seed);
    this.#hash = hash;
    let freeAt = 0;
    for (let slot = this.#homeOf(hash); ; slot++) {
      const slotAt = this.#offsetOf(slot);
      const word = bytes.int32(slotAt);
      if (word === EMPTY) {
        this.#slotAt = freeAt || slotAt;
        return 0;
      }
      if (word === REMOVED) freeAt ||= slotAt;
      else if ((word & HASH_MASK) === slotFor(0, hash)) {
        records.read(word >>> HASH_BITS);
        if (records.nameLength !== length) continue;
        if (!equalBytes(bytes.span(records.nameAt, length), bytes.at, name, at, length)) continue;
        this.#slotAt = slotAt;
        return word >>> HASH_BITS;
      }
    }
  }

  /** Adds the name for which `find` has just looked in vain, or which has just been removed. There must be room. */
  add(
    name: Block,
    nameAt: number,
    nameLength: number,
    value: Block,
    valueAt: number,
    valueLength: number,
  ): void {
    const { bytes, records, end: record } = this;
    records.create(record, name, nameAt, nameLength, valueLength);
    bytes.write(records.valueAt, value, valueAt, valueLength);
    const wasEmpty = bytes.int32(this.#slotAt) === EMPTY;
    bytes.setInt32(this.#slotAt, slotFor(record, this.#hash));
    if (wasEmpty) this.#increase(USED_SLOTS_AT, 1);
    bytes.setInt32(END_AT, records.end);
    bytes.setInt32(COUNT_AT, ++this.count);
    if (this.kind === Kind.SORTED_SET) this.order.insert(record);
  }

  /** Overwrites the value of the record that `find` has just returned with one of the same length. */
  overwrite(record: number, value: Block, valueAt: number): void {
    const { records, kind } = this;
    if (kind === Kind.SORTED_SET) this.order.remove(record);
    this.bytes.write(records.valueAt, value, valueAt, records.valueLength);
    if (kind === Kind.SORTED_SET) this.order.insert(record);
  }

  /**
   * Gives the field that `find` has just returned a value of another length. There must be room for the result. As in Redis,
   * a small hash keeps the order of its fields.
   */
  replace(
    record: number,
    name: Block,
    nameAt: number,
    value: Block,
    valueAt: number,
    valueLength: number,
  ): void {
    const { records } = this;
    const { nameLength } = records;
    if (!this.replacesInPlace(0)) {
      this.remove(record);
      this.add(name, nameAt, nameLength, value, valueAt, valueLength);
      return;
    }
    this.#moveRecords(records.end, record + recordBytes(this.kind, nameLength, valueLength));
    records.create(record, name, nameAt, nameLength, valueLength);
    this.bytes.write(records.valueAt, value, valueAt, valueLength);
  }

  /** Moves all records of a small hash that begin at `from` or later. */
  #moveRecords(from: number, to: number): void {
    const { bytes, firstRecord } = this;
    const length = this.end - from;
    bytes.read(from, length, movedRecords, 0);
    bytes.write(to, movedRecords, 0, length);
    bytes.setInt32(END_AT, to + length);
    for (let at = HEADER_BYTES; at < firstRecord; at += SLOT_BYTES) {
      const word = bytes.int32(at);
      if (word >>> HASH_BITS >= from) bytes.setInt32(at, word + ((to - from) << HASH_BITS));
    }
  }

  /** Removes the record that `find` has just returned. */
  remove(record: number): void {
    if (this.kind === Kind.SORTED_SET && !this.#rebuildsOrder) this.order.remove(record);
    this.records.markDead(record);
    this.bytes.setInt32(this.#slotAt, REMOVED);
    this.#increase(DEAD_BYTES_AT, this.records.end - record);
    this.bytes.setInt32(COUNT_AT, --this.count);
  }

  /** Runs a function that removes up to `count` members and changes nothing else. This is faster if they are many. */
  removeMany(count: number, removeEach: () => void): void {
    const before = this.count;
    this.#rebuildsOrder = this.kind === Kind.SORTED_SET && count > 1 + before * MAX_UNLINKED_SHARE;
    removeEach();
    if (this.#rebuildsOrder && this.count < before) this.order.removeDead();
    this.#rebuildsOrder = false;
  }

  /** Visits all members. Those of a sorted set come by rank, and the others in the order of their records. */
  forEach(visit: (record: number) => void): void {
    this.every((record) => {
      visit(record);
      return true;
    });
  }

  /** Like `forEach`, but stops and returns false as soon as `visit` returns false. */
  every(visit: (record: number) => boolean): boolean {
    const { records, end } = this;
    if (this.kind === Kind.SORTED_SET) {
      return this.order.range(0, this.count, false).every((record) => {
        records.read(record);
        return visit(record);
      });
    }
    for (let record = this.firstRecord; record < end; ) {
      const isLive = records.read(record);
      const next = records.end;
      if (isLive && !visit(record)) return false;
      record = next;
    }
    return true;
  }

  /**
   * Visits the members whose hashes belong to the next few slots, and returns the next cursor. The cursor 0 begins and ends a
   * scan. It holds a hash with its bits reversed, so a member that stays is visited exactly once, however the index is resized.
   *
   * Each seed has its own range of cursors. If the key has been replaced by a collection with another seed, the members are in
   * another order, and the scan starts over.
   *
   * Consecutive cursors must not be neighbors in the index. If they were, a client that removes each page would leave members
   * that crowd into one part of a smaller index, where every look-up takes linear time.
   */
  scan(cursor: number, slots: number, visit: (record: number) => void): number {
    const step = 2 ** (32 - this.#slotBits);
    const rangeStart =
      (nameHash.hash(this.#scratch, 0, 0, this.seed) & (CURSOR_RANGES - 1)) * CURSOR_POSITIONS;
    const position = cursor % CURSOR_POSITIONS;
    let from = cursor - position === rangeStart ? position * HASHES_PER_POSITION : 0;
    for (let left = slots; left > 0 && from < 2 ** 32; left--) {
      const to = from - (from % step) + step;
      this.#scanSlot(from, to, visit);
      from = to;
    }
    return from === 2 ** 32 ? 0 : rangeStart + from / HASHES_PER_POSITION;
  }

  /** A member can lie behind its own slot, but not behind an empty one. */
  #scanSlot(from: number, to: number, visit: (record: number) => void): void {
    const { bytes, records } = this;
    for (let slot = reverseBits(from); ; slot++) {
      const word = bytes.int32(this.#offsetOf(slot));
      if (word === EMPTY) return;
      if (word === REMOVED) continue;
      records.read(word >>> HASH_BITS);
      const { nameAt, nameLength } = records;
      const cursor = reverseBits(
        nameHash.hash(bytes.span(nameAt, nameLength), bytes.at, nameLength, this.seed),
      );
      if (from <= cursor && cursor < to) visit(word >>> HASH_BITS);
    }
  }

  /** Returns a record, each with the same probability. The collection must not be empty. It takes O(slots / members). */
  randomRecord(random: RandomSource): number {
    for (;;) {
      const word = this.bytes.int32(this.#offsetOf(random.uint32()));
      if (word !== EMPTY && word !== REMOVED) return word >>> HASH_BITS;
    }
  }

  get #liveBytes(): number {
    return this.recordBytes - this.bytes.int32(DEAD_BYTES_AT);
  }

  #readHeader(): this {
    const { view } = this.bytes.span(0, HEADER_BYTES);
    const { at } = this.bytes;
    this.kind = this.records.kind = view.getUint8(at + KIND_AT) as Kind;
    this.#slotBits = view.getUint8(at + SLOT_BITS_AT);
    this.seed = view.getInt32(at + SEED_AT, true);
    this.count = view.getInt32(at + COUNT_AT, true);
    return this;
  }

  #increase(at: number, by: number): void {
    this.bytes.setInt32(at, this.bytes.int32(at) + by);
  }

  #homeOf(hash: number): number {
    return hash & ((1 << this.#slotBits) - 1);
  }

  /** The slot after the last one is the first. */
  #offsetOf(slot: number): number {
    return HEADER_BYTES + SLOT_BYTES * (slot & ((1 << this.#slotBits) - 1));
  }
}

/**
 * A hash wastes memory whenever a field changes its length, even if nothing is removed, so it is rewritten sooner. A rewrite takes time
 * for each field, so a hash with many fields may waste more. Redis needs more than that for each field of such a hash.
 */
function maxWastedBytes(kind: Kind, members: number, liveBytes: number): number {
  if (kind !== Kind.HASH) return liveBytes;
  return Math.min(
    liveBytes,
    HASH_WASTE_SHARE * liveBytes + WASTE_PER_FIELD * Math.max(0, members - SMALL_FIELDS),
  );
}

function indexedMembers(members: number, bytes: number): number {
  return Math.max(members, Math.floor(bytes / BYTES_PER_INDEXED_MEMBER));
}

function slotFor(record: number, hash: number): number {
  return (record << HASH_BITS) | (hash >>> (32 - HASH_BITS));
}
