/**
 * Applies received effects to a store: those of its primary on a replica, and those of another shard on the target of a
 * move. Most of the time goes into waiting for memory, so it loads the entries of several effects together.
 */

import { assert, type Block } from '../../../base/index.js';
import { Collection, CollectionEditor, isSet, type Kind } from '../../../collections/index.js';
import { COLLECTION, MOST_LOADED, type Ref, type Store, TAG } from '../../../store/index.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { RefusedWrites } from '../../observe/refused-writes.js';
import type { Stats } from '../../observe/stats.js';
import { type EffectGroup, EffectKind, EffectReader } from './effects.js';

export interface ApplierNode {
  readonly store: Store;
  readonly keyspace: Keyspace;
  readonly stats: Stats;
  readonly refusedWrites: RefusedWrites;
}

export interface ApplierEvents {
  /** `apply` has dropped an entry for which evictions cannot make room. */
  dropped(): void;
  /** `import` has executed this effect. */
  imported(effect: EffectGroup): void;
  /** `import` has removed this key. */
  removed(key: Block, at: number, length: number): void;
}

/** Executes the parts of an import that concern tags, and reports its changes to the replicas. */
export interface TagImporter {
  /** Stores a value with tags. It is refused if one of the tags is, or if a value has the name of one. */
  adopt(block: Block, effect: EffectReader): 'stored' | 'refused' | 'no room';
  /** Makes the tags of a value outlive its new expiry. */
  extend(block: Block, effect: EffectReader): void;
  /** Deletes or expires a tag. */
  change(block: Block, effect: EffectReader): void;
}

export class EffectApplier {
  readonly #node: ApplierNode;
  readonly #events: ApplierEvents;
  readonly #reader = new EffectReader();
  readonly #editor: CollectionEditor;
  readonly #hashes = new Int32Array(MOST_LOADED);
  /** The number of entries when `#loadEntries` was last called. */
  #entries = 0;

  constructor(node: ApplierNode, events: ApplierEvents) {
    this.#node = node;
    this.#events = events;
    this.#editor = new CollectionEditor(node.store);
  }

  /** Applies the effects on a replica, and notifies the clients that watch or track the keys. */
  apply({ block, at, length }: EffectGroup): void {
    const end = at + length;
    for (let place = at; place < end; ) {
      const count = this.#loadEntries(block, place, end);
      for (let i = 0; i < count; i++) {
        place = this.#reader.read(block, place, end);
        this.#applyOne(block, this.#hashes[i]);
      }
    }
  }

  /**
   * Applies the effects on the target of a move. Clients are not notified, because they cannot see these keys yet. It stops and
   * returns false at a key that does not fit, and that the eviction policy does not allow to drop.
   */
  import({ block, at, length }: EffectGroup, tags: TagImporter): boolean {
    const end = at + length;
    for (let place = at; place < end; ) {
      const count = this.#loadEntries(block, place, end);
      for (let i = 0; i < count; i++) {
        const next = this.#reader.read(block, place, end);
        if (!this.#importOne({ block, at: place, length: next - place }, this.#hashes[i], tags)) return false;
        place = next;
      }
    }
    return true;
  }

  /** Loads the entries of the next effects together, and keeps their hashes. Returns for how many effects. */
  #loadEntries(block: Block, at: number, end: number): number {
    const { store } = this.#node;
    const reader = this.#reader;
    let count = 0;
    for (let place = at; place < end && count < MOST_LOADED; ) {
      place = reader.read(block, place, end);
      assert(place > 0, 'received effects were checked');
      this.#hashes[count++] = store.hashOf(0, block, reader.keyAt, reader.keyLength);
      // It changes the hashes of all keys.
      if (reader.kind === EffectKind.CLEARED) break;
    }
    store.load(this.#hashes, count);
    // A store that has just grown will probably keep growing, as it does throughout a full sync or a move.
    const added = store.count(0) - this.#entries;
    this.#entries += added;
    if (added > 0) store.loadForInserts(Math.min(added, count));
    return count;
  }

  #importOne(effect: EffectGroup, hash: number, tags: TagImporter): boolean {
    const { store } = this.#node;
    const { block } = effect;
    const { kind, type, expiry } = this.#reader;
    if (kind === EffectKind.ENTRY && type === TAG) {
      tags.change(block, this.#reader);
      return true;
    }
    // This shard's own tag of that name must stay, or all values with the tag would be gone.
    if (this.#isTag(block)) return true;
    if (kind === EffectKind.REMOVED) {
      this.#removeImported(block);
      return true;
    }
    const ref = this.#peek(block);
    // The key was dropped here, or comes with a later slice.
    if (ref === 0 && kind !== EffectKind.ENTRY) return true;
    const hasExpiry = kind === EffectKind.ENTRY || kind === EffectKind.LIFETIMES;
    if (!store.mayEvict(hasExpiry ? expiry : store.expiry(ref)))
      return !store.staysFull() && this.#importChange(effect, hash, tags);
    if (this.#fitsBesideOwnKeys(ref, block) && this.#importChange(effect, hash, tags)) return true;
    this.#countEviction(block);
    // An earlier copy of the key would be stale.
    if (this.#peek(block) !== 0) this.#removeImported(block);
    return true;
  }

  /** Estimates whether the current effect fits without evicting this shard's own keys, or within the share of the sets. `ref` is the earlier copy, or 0. */
  #fitsBesideOwnKeys(ref: Ref, block: Block): boolean {
    const { store } = this.#node;
    const { kind, keyLength, valueLength, recordBytes } = this.#reader;
    const fitsAsSet = (bytes: number): boolean =>
      isSet(this.#collectionKind(block)) && store.hasRoomForSet(bytes);
    if (ref === 0) return store.hasRoomForCold(keyLength + valueLength) || fitsAsSet(keyLength + valueLength);
    if (kind === EffectKind.LIFETIMES) return true;
    // `recordBytes` includes the members that later pieces will bring.
    const length = store.valueLength(ref);
    const growth =
      kind === EffectKind.MEMBERS ? Math.max(valueLength, recordBytes - length) : valueLength - length;
    // The earlier copy is cold too, but its memory is not available.
    return growth <= 0 || store.hasRoomForCold(store.entryBytes(ref) + growth) || fitsAsSet(growth);
  }

  /** Applies the current effect, and makes its key cold. Returns false if there is no room. */
  #importChange(effect: EffectGroup, hash: number, tags: TagImporter): boolean {
    const { block } = effect;
    const { kind, isTagged } = this.#reader;
    if (kind === EffectKind.ENTRY && isTagged) {
      const outcome = tags.adopt(block, this.#reader);
      if (outcome === 'refused') this.#removeImported(block);
      return outcome !== 'no room';
    }
    if (kind === EffectKind.LIFETIMES) tags.extend(block, this.#reader);
    const stored = kind === EffectKind.ENTRY ? this.#set(block, hash) : 0;
    if (kind === EffectKind.ENTRY ? stored === 0 : !this.#change(kind, block)) return false;
    // Extending its tags may have evicted the value.
    const ref = stored || this.#peek(block);
    if (ref !== 0) this.#node.store.makeCold(ref);
    this.#events.imported(effect);
    return true;
  }

  /** Returns the entry with the key of the current effect, or 0. */
  #peek(block: Block): Ref {
    return this.#node.store.peek(0, block, this.#reader.keyAt, this.#reader.keyLength);
  }

  #removeImported(block: Block): void {
    const { keyAt, keyLength } = this.#reader;
    this.#remove(block);
    this.#events.removed(block, keyAt, keyLength);
  }

  #applyOne(block: Block, hash: number): void {
    const { store, keyspace } = this.#node;
    const { kind, keyAt, keyLength } = this.#reader;
    if (kind === EffectKind.CLEARED) {
      keyspace.flushing(0);
      store.flush(0);
      return;
    }
    if (kind === EffectKind.TOUCHED) {
      const ref = this.#peek(block);
      if (ref !== 0) store.touch(ref);
      return;
    }
    if (kind === EffectKind.REMOVED) {
      this.#remove(block);
    } else if (kind === EffectKind.ENTRY ? this.#set(block, hash) === 0 : !this.#change(kind, block)) {
      // The entry does not fit, even if all others that the policy allows are evicted.
      this.#countEviction(block);
      this.#remove(block);
      this.#events.dropped();
    }
    // When a tag gets a longer lifetime, its values have not changed.
    if (kind === EffectKind.LIFETIMES && this.#isTag(block)) return;
    keyspace.changed(undefined, 0, block, keyAt, keyLength);
  }

  /** Counts the key of the current effect, for which there is no room. It must not have been removed yet. */
  #countEviction(block: Block): void {
    const { store, stats } = this.#node;
    store.stats.evicted++;
    stats.countEviction(this.#collectionKind(block));
  }

  /** Returns undefined unless the current effect stores or changes a collection. */
  #collectionKind(block: Block): Kind | undefined {
    const { store } = this.#node;
    const { kind, type, valueAt, valueLength } = this.#reader;
    if (kind === EffectKind.ENTRY)
      return type === COLLECTION ? new Collection().openBlock(block, valueAt, valueLength).kind : undefined;
    const ref = this.#peek(block);
    return ref !== 0 && store.type(ref) === COLLECTION ? new Collection().open(store, ref).kind : undefined;
  }

  /** Whether the key of the current effect is a tag in this store. */
  #isTag(block: Block): boolean {
    const { store } = this.#node;
    const ref = store.hasTags ? this.#peek(block) : 0;
    return ref !== 0 && store.type(ref) === TAG;
  }

  /** Changes a part of a value, some of its members, or its lifetimes. Returns false if there is no room. */
  #change(kind: number, block: Block): boolean {
    const ref = this.#peek(block);
    // A missing key was dropped here, or comes with a later slice.
    if (ref === 0) return true;
    if (kind === EffectKind.MEMBERS) return this.#setMembers(ref, block);
    return kind === EffectKind.PART ? this.#setPart(ref, block) : this.#setLifetimes(ref);
  }

  #set(block: Block, hash: number): Ref {
    const { store } = this.#node;
    const { keyAt, keyLength, valueAt, valueLength, expiry, type, isAttributed } = this.#reader;
    if (!isAttributed)
      return store.set(0, block, keyAt, keyLength, block, valueAt, valueLength, expiry, type, hash);
    const { freshUntil, loadMs, isAbsent, isTagged } = this.#reader;
    // Spreading an object into this one would take 13 µs on Node.js 20, because each result gets new hidden classes.
    const loaded = {
      value: block,
      at: valueAt,
      length: valueLength,
      expiry,
      freshUntil,
      loadMs,
      isAbsent,
      isTagged,
    };
    return store.setLoaded(0, block, keyAt, keyLength, loaded, type);
  }

  #setMembers(ref: Ref, block: Block): boolean {
    const { valueAt, valueLength, recordBytes } = this.#reader;
    const fits = this.#editor.apply(ref, block, valueAt, valueLength, recordBytes);
    this.#editor.close();
    return fits;
  }

  #setPart(ref: Ref, block: Block): boolean {
    const { store } = this.#node;
    // Unchecked bytes must never get into a collection.
    if (store.type(ref) === COLLECTION) return true;
    const { valueAt, valueLength, partAt, partLength } = this.#reader;
    const to = store.valueLength(ref) === valueLength ? ref : store.resizeValue(ref, valueLength);
    if (to !== 0) store.writeValue(to, partAt, block, valueAt, partLength);
    return to !== 0;
  }

  #setLifetimes(ref: Ref): boolean {
    const { store } = this.#node;
    const { expiry, isAttributed, freshUntil } = this.#reader;
    let to = store.setExpiry(ref, expiry);
    if (to !== 0 && isAttributed) to = store.setFreshUntil(to, freshUntil);
    if (to !== 0) store.touch(to);
    return to !== 0;
  }

  #remove(block: Block): void {
    const ref = this.#peek(block);
    if (ref !== 0) this.#node.store.remove(ref);
  }
}
