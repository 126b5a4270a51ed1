/**
 * Changes one collection in a store, and makes room for it.
 *
 *   open or create ──> (plan, for each member ──> reserve) ──> put, remove ... ──> compact
 *
 * A single `put` succeeds or changes nothing. A command with several members plans them first, and none of its `put` calls can
 * fail once `reserve` has succeeded. A new collection is built outside of the store, and the caller then stores it as a whole.
 *
 * An existing entry is only ever resized. Storing it anew would hide it from a full sync that is in progress.
 */
import { Block } from '../base/index.js';
import { COLLECTION, type Ref, type Store } from '../store/index.js';
import { Collection, GROWTH_BYTES } from './collection.js';
import { INDEX_BYTES_PER_MEMBER, Kind, MAX_COLLECTION_BYTES, recordBytes } from './format.js';
import { everyChange, GONE, MemberChanges } from './member-changes.js';

export class CollectionEditor {
  /** A `put` may replace this object. */
  collection = new Collection();
  readonly changes = new MemberChanges();
  /** The entry, or 0 while the collection is outside of the store. */
  ref: Ref = 0;
  maxBytes = MAX_COLLECTION_BYTES;
  hasChanged = false;
  /** True if the entry was resized, which the store counts as a use. */
  wasResized = false;
  /** The size that the collection needed most recently. After a failure, it tells whether `maxBytes` was the reason. */
  wantedBytes = 0;
  readonly #store: Store;
  #spare = new Collection();
  #isReserved = false;
  #wasRewritten = false;
  #plannedMembers = 0;
  #plannedBytes = 0;
  #freedBytes = 0;
  /** The most by which the records grow at any moment, if they are replaced in place. */
  #plannedGrowth = 0;
  readonly #replacedRecords = new Set<number>();
  readonly #name = Block.ofLength(1024);

  constructor(store: Store) {
    this.#store = store;
  }

  open(ref: Ref, recordsChanges: boolean): void {
    this.collection.open(this.#store, ref);
    this.#begin(ref, recordsChanges);
  }

  create(kind: Kind, seed: number): void {
    this.collection.openEmpty(kind, seed, 0, 0);
    this.#begin(0, false);
  }

  /** Lets go of all large blocks, so that they can be freed. */
  close(): void {
    this.collection.bytes.close();
    this.#spare.bytes.close();
    this.#begin(0, false);
  }

  /** Announces a `put`. A name that is announced twice can count twice. */
  plan(name: Block, nameAt: number, nameLength: number, valueLength: number): void {
    const { collection } = this;
    const record = collection.find(name, nameAt, nameLength);
    if (record === 0) this.#plannedMembers++;
    else if (!this.#replacedRecords.has(record)) {
      if (collection.records.valueLength === valueLength) return;
      this.#replacedRecords.add(record);
      this.#freedBytes += collection.records.end - record;
    }
    const bytes = recordBytes(collection.kind, nameLength, valueLength);
    this.#plannedBytes += bytes;
    this.#plannedGrowth += record === 0 ? bytes : Math.max(0, bytes - (collection.records.end - record));
  }

  /** Whether all that was planned stays within `maxBytes`. */
  admitsPlan(): boolean {
    return this.#admits(this.#plannedMembers, this.#plannedBytes - this.#freedBytes);
  }

  discardPlan(): void {
    this.#plannedMembers = this.#plannedBytes = this.#freedBytes = this.#plannedGrowth = 0;
    if (this.#replacedRecords.size > 0) this.#replacedRecords.clear();
  }

  /** Makes room for all that was planned. If it returns false, no member has changed, and the editor must be opened again. */
  reserve(): boolean {
    this.#isReserved = this.#makeRoom(
      this.#plannedMembers,
      this.#plannedBytes,
      this.#freedBytes,
      this.#plannedGrowth,
    );
    return this.#isReserved;
  }

  /** Adds or changes a member. The value is empty in a set, and the score in a sorted set. It fails as `reserve` does. */
  put(
    name: Block,
    nameAt: number,
    nameLength: number,
    value: Block,
    valueAt: number,
    valueLength: number,
  ): boolean {
    const record = this.collection.find(name, nameAt, nameLength);
    return this.putFound(record, name, nameAt, nameLength, value, valueAt, valueLength);
  }

  /** Like `put`, for a name for which `collection.find` has just returned `record`. */
  putFound(
    record: number,
    name: Block,
    nameAt: number,
    nameLength: number,
    value: Block,
    valueAt: number,
    valueLength: number,
  ): boolean {
    const { kind, records } = this.collection;
    if (record !== 0 && kind === Kind.SET) return true;
    if (record !== 0 && records.valueLength === valueLength) {
      this.collection.overwrite(record, value, valueAt);
    } else {
      if (!this.#isReserved) {
        const bytes = recordBytes(kind, nameLength, valueLength);
        const freedBytes = record === 0 ? 0 : records.end - record;
        if (!this.#makeRoom(record === 0 ? 1 : 0, bytes, freedBytes, Math.max(0, bytes - freedBytes)))
          return false;
        if (this.#wasRewritten) record = this.collection.find(name, nameAt, nameLength);
      }
      if (record !== 0) this.collection.replace(record, name, nameAt, value, valueAt, valueLength);
      else this.collection.add(name, nameAt, nameLength, value, valueAt, valueLength);
    }
    this.changes.add(name, nameAt, nameLength, value, valueAt, valueLength);
    this.hasChanged = true;
    return true;
  }

  /** Returns false if there is no such member. */
  remove(name: Block, at: number, length: number): boolean {
    const record = this.collection.find(name, at, length);
    if (record === 0) return false;
    this.collection.remove(record);
    this.changes.add(name, at, length, name, 0, GONE);
    this.hasChanged = true;
    return true;
  }

  removeRecords(records: readonly number[]): void {
    // In the order of their offsets, many records cause far fewer cache misses, here and on the replicas.
    const sorted = records.length > 1 ? new Int32Array(records).sort() : records;
    this.collection.removeMany(records.length, () => {
      for (const record of sorted) this.#removeRecord(record);
    });
  }

  #removeRecord(record: number): void {
    const { records, bytes } = this.collection;
    records.read(record);
    const { nameAt, nameLength } = records;
    const name = nameLength <= this.#name.bytes.length ? this.#name : Block.ofLength(nameLength);
    bytes.read(nameAt, nameLength, name, 0);
    this.remove(name, 0, nameLength);
  }

  /** Frees the memory of removed members if that is worthwhile. Afterwards, look the key up instead of using `ref`. */
  compact(): void {
    if (this.collection.isWasteful) this.#rewrite(0, 0);
  }

  /**
   * Applies the valid changes of another node, and returns false if there is no room. Changes for another type are ignored.
   *
   * That node makes room for a whole command at once, and so drops its dead records at other times. To need no more memory,
   * this copy is rewritten if its records are longer than that node's, which take `maxRecordBytes`.
   */
  apply(
    ref: Ref,
    block: Block,
    at: number,
    length: number,
    maxRecordBytes = Number.POSITIVE_INFINITY,
  ): boolean {
    if (this.#store.type(ref) !== COLLECTION) return true;
    this.open(ref, false);
    if (this.collection.kind !== block.bytes[at]) return true;
    // The primary has checked the result, but one field of a hash may grow before another one shrinks.
    this.maxBytes = 2 * MAX_COLLECTION_BYTES;
    if (!this.#applyChanges(block, at, length)) return false;
    if (!this.wasResized) this.#store.touch(this.ref);
    if (this.collection.recordBytes > maxRecordBytes) this.#rewrite(0, 0);
    else this.compact();
    return true;
  }

  #applyChanges(block: Block, at: number, length: number): boolean {
    const applyEach = (): boolean =>
      everyChange(block, at, length, (nameAt, nameLength, valueLength) => {
        if (valueLength !== GONE)
          return this.put(block, nameAt, nameLength, block, nameAt + nameLength, valueLength);
        this.remove(block, nameAt, nameLength);
        return true;
      });
    let count = 0;
    const onlyRemoves = everyChange(block, at, length, (_nameAt, _nameLength, valueLength) => {
      count++;
      return valueLength === GONE;
    });
    if (!onlyRemoves) return applyEach();
    this.collection.removeMany(count, applyEach);
    return true;
  }

  #begin(ref: Ref, recordsChanges: boolean): void {
    this.ref = ref;
    this.hasChanged = this.wasResized = this.#isReserved = this.#wasRewritten = false;
    this.wantedBytes = 0;
    this.discardPlan();
    this.changes.begin(this.collection.kind, recordsChanges);
  }

  #admits(members: number, bytes: number): boolean {
    const growth = bytes + members * INDEX_BYTES_PER_MEMBER;
    this.wantedBytes = this.collection.size + growth;
    return growth <= 0 || this.wantedBytes <= this.maxBytes;
  }

  #makeRoom(members: number, bytes: number, freedBytes: number, growth: number): boolean {
    if (!this.#admits(members, bytes - freedBytes)) return false;
    const { collection } = this;
    const length = collection.end + (collection.replacesInPlace(growth) ? growth : bytes);
    if (collection.hasSlotsFor(members)) {
      if (length <= collection.bytes.length) return true;
      if (this.ref !== 0) return this.#resize(length, undefined);
    }
    // Outside of the store, the room doubles, so that adding members one by one takes linear time.
    return this.#rewrite(members, this.ref === 0 ? bytes + collection.size : bytes);
  }

  #rewrite(members: number, bytes: number): boolean {
    this.#wasRewritten = true;
    const copy = this.#spare.openCopy(this.collection, members, bytes);
    if (this.ref !== 0) return this.#resize(copy.bytes.length, copy.bytes.block);
    this.#spare = this.collection;
    this.collection = copy;
    return true;
  }

  #resize(length: number, contents: Block | undefined): boolean {
    const ref = this.#store.resizeValue(this.ref, length + (-length & (GROWTH_BYTES - 1)));
    if (ref === 0) return false;
    this.ref = ref;
    this.wasResized = true;
    if (contents !== undefined) this.collection.open(this.#store, ref).bytes.write(0, contents, 0, length);
    this.collection.open(this.#store, ref);
    return true;
  }
}
