/**
 * The entries as the databases see them, and their removal by expiry (`locate`, `removeGone`) and by eviction
 * (`evict`). The arena also holds expired and flushed entries. They are hidden here, and removed when an
 * operation finds them.
 *
 * Entries are added, dropped and reshaped only here, so the counts per database are always right.
 */
import { assert, Block, keySlot } from '../base/index.js';
import { CurrentEntries } from './current-entries.js';
import { Databases } from './databases.js';
import { Entries, type Evictor } from './entries.js';
import {
  ATTRIBUTED,
  attributesAt,
  COLLECTION,
  DATABASE_MASK,
  DATABASE_SHIFT,
  EXPIRES,
  HEADER_MASK,
  LARGE,
  lifetimeBits,
  MAX_LOAD_MS,
  MAX_TYPE,
  type Ref,
  STATE,
  TAG,
  TYPE_MASK,
  TYPE_SHIFT,
} from './layout.js';
import type { PagesOptions } from './pages.js';
import type { PrefixSampler } from './prefix-sampler.js';

/** Longer keys are not copied to the common buffer to find their slot. */
const SLOT_KEY_BYTES = 1024;

export type RemovalReason = 'evicted' | 'expired';

export class LiveEntries implements Evictor {
  now = 0;
  readonly stats = { hits: 0, misses: 0, expired: 0, evicted: 0 };
  onRemove: ((ref: Ref, reason: RemovalReason) => void) | undefined;
  prefixes: PrefixSampler | undefined;
  declare readonly entries: Entries;
  readonly databases = new Databases();
  /** Grows with every change, also when an entry is removed. */
  version = 0;
  /** Grows when a value with a load time is replaced, changed or removed. */
  loadedValueChanges = 0;
  /** False: expired entries are hidden, and stay until they are dropped or overwritten. */
  removesExpired = true;
  /** Chooses entries that are treated as if `removesExpired` were false. */
  keepsExpired: ((ref: Ref) => boolean) | undefined;
  /** Whether an entry was deleted by one of its tags. Undefined until there is a tagged entry. */
  isOutdated: ((ref: Ref, isUse: boolean) => boolean) | undefined;
  /** Whether a collection is a set or a sorted set. */
  isSet: (ref: Ref) => boolean = () => false;
  readonly current: CurrentEntries;
  readonly #slotKey = Block.ofLength(SLOT_KEY_BYTES);

  constructor(pages: PagesOptions, pageLimit: number) {
    this.entries = new Entries(pages, pageLimit, this);
    this.current = new CurrentEntries(this.entries);
  }

  state(ref: Ref): number {
    const { arena } = this.entries;
    return arena.wordsOf(ref)[arena.wordAt(ref) + STATE];
  }

  databaseOf(ref: Ref): number {
    return (this.state(ref) & DATABASE_MASK) >>> DATABASE_SHIFT;
  }

  slotOf(ref: Ref): number {
    const { arena, bodies } = this.entries;
    const length = bodies.keyLength(ref);
    if ((this.state(ref) & LARGE) === 0) return keySlot(arena.blockOf(ref), bodies.startOf(ref), length);
    const key = length <= SLOT_KEY_BYTES ? this.#slotKey : Block.ofLength(length);
    bodies.read(ref, 0, length, key, 0);
    return keySlot(key, 0, length);
  }

  /** The live entry of a key in an inner database, or 0. Removes an expired one. */
  locate(hash: number, inner: number, key: Block, at: number, length: number): Ref {
    this.entries.spare(hash);
    const ref = this.peek(hash, inner, key, at, length);
    if (ref === 0 || !this.#hasEnded(ref, this.entries.foundState)) return ref;
    this.removeIfAllowed(ref);
    return 0;
  }

  /** As `locate`, but also returns an expired entry that this node may not remove, so that it can be replaced. */
  locateToReplace(hash: number, inner: number, key: Block, at: number, length: number): Ref {
    this.entries.spare(hash);
    const ref = this.peek(hash, inner, key, at, length);
    return ref !== 0 && this.#hasEnded(ref, this.entries.foundState) && this.removeIfAllowed(ref) ? 0 : ref;
  }

  /** As `locate`, also if it has expired. Changes nothing. */
  peek(hash: number, inner: number, key: Block, at: number, length: number): Ref {
    return this.entries.find(hash, inner << DATABASE_SHIFT, key, at, length);
  }

  /** Removes an expired or flushed entry if that is allowed. Returns whether it did. */
  removeIfAllowed(ref: Ref): boolean {
    const isKept = !this.removesExpired || this.keepsExpired?.(ref) === true;
    if (isKept && !this.isFlushed(ref)) return false;
    this.#removeGone(ref);
    return true;
  }

  isGone(ref: Ref, usesTags = true): boolean {
    return this.isFlushed(ref) || this.#hasEnded(ref, this.state(ref), usesTags);
  }

  mayListKeys(ref: Ref): boolean {
    return this.#typeOf(ref) === COLLECTION && this.isSet(ref) && !this.isGone(ref);
  }

  isFlushed(ref: Ref): boolean {
    return this.databases.isFlushed(this.databaseOf(ref));
  }

  #removeGone(ref: Ref): void {
    if (!this.isFlushed(ref)) {
      this.stats.expired++;
      this.onRemove?.(ref, 'expired');
    }
    this.drop(ref);
  }

  /** Its value and (if ATTRIBUTED) its attributes must be written next. It must fit. */
  add(
    hash: number,
    inner: number,
    key: Block,
    keyAt: number,
    keyLength: number,
    valueLength: number,
    expiry: number,
    attributed: number,
  ): Ref {
    const state = (inner << DATABASE_SHIFT) | attributed;
    const ref = this.entries.add(hash, state, key, keyAt, keyLength, valueLength, expiry);
    this.#count(ref, 1);
    return ref;
  }

  /**
   * Writes lengths and expiry over an entry, which counts as a use. Returns false, and changes nothing, unless they fit
   * its cell and fragments.
   */
  overwrite(ref: Ref, keyLength: number, valueLength: number, expiry: number, attributed: number): boolean {
    const { bodies, lifetimes } = this.entries;
    const state = this.state(ref);
    if ((state & HEADER_MASK) !== (attributed | lifetimeBits(expiry))) return false;
    if (valueLength !== bodies.valueLength(ref) && !this.#resizeInPlace(ref, state, keyLength, valueLength))
      return false;
    if (expiry !== 0) lifetimes.setExpiry(ref, expiry);
    this.entries.touch(ref);
    return true;
  }

  #resizeInPlace(ref: Ref, state: number, keyLength: number, valueLength: number): boolean {
    const { arena, bodies } = this.entries;
    if (bodies.shapeOf(keyLength + valueLength, state) !== (state & LARGE)) return false;
    const { fragments } = bodies;
    if (arena.classes.classOf(bodies.cellBytes) !== arena.classAt(ref)) return false;
    if (fragments !== 0 && fragments !== bodies.fragmentsOf(ref)) return false;
    this.databases.bytes[this.databaseOf(ref)] += valueLength - bodies.valueLength(ref);
    bodies.setLengths(ref, keyLength, valueLength);
    return true;
  }

  /** See Entries.reshape. The entry gets a new version. */
  reshape(ref: Ref, valueLength: number, expiry: number, attributed: number): Ref {
    const type = this.#typeOf(ref);
    const { bodies } = this.entries;
    const keyLength = bodies.keyLength(ref);
    const growth = valueLength - bodies.valueLength(ref);
    if (growth === 0 && this.overwrite(ref, keyLength, valueLength, expiry, attributed)) {
      // A tag keeps its state and its cell, so its entries are still current.
      if (type !== TAG) this.changed(ref, type);
      return ref;
    }
    if (growth > 0 && !this.entries.fits(keyLength, valueLength, ref)) return 0;
    this.#count(ref, -1);
    const to = this.entries.reshape(ref, valueLength, expiry, attributed);
    if (to === 0) {
      // It was alone in a budget that has become smaller than it.
      this.#count(this.entries.order.newest, 1);
      return 0;
    }
    this.#count(to, 1);
    this.changed(to, type);
    return to;
  }

  /** Copies an entry to another key, which must not exist. It must fit beside it. */
  duplicate(ref: Ref, hash: number, inner: number, key: Block, keyAt: number, keyLength: number): Ref {
    const type = this.#typeOf(ref);
    const expiry = this.entries.lifetimes.expiry(ref);
    const state = (inner << DATABASE_SHIFT) | (this.state(ref) & ATTRIBUTED);
    const to = this.entries.duplicate(ref, hash, state, key, keyAt, keyLength, expiry);
    assert(to !== 0, 'what fits twice finds room');
    this.#count(to, 1);
    this.changed(to, type);
    return to;
  }

  /** Must be called before the value of an entry is replaced or changed. */
  countIfLoaded(ref: Ref): void {
    if ((this.load(ref) & MAX_LOAD_MS) !== 0) this.loadedValueChanges++;
  }

  drop(ref: Ref): void {
    this.version++;
    this.countIfLoaded(ref);
    if (this.isOutdated !== undefined) this.#forgetCurrent(ref);
    if (this.isFlushed(ref)) this.databases.flushedEntries--;
    this.#count(ref, -1);
    this.entries.drop(ref);
  }

  clear(): void {
    this.loadedValueChanges++;
    this.entries.clear();
    this.current.clear();
    this.databases.clear();
  }

  /** In ms since the epoch; 0: as long as it lives. */
  freshUntil(ref: Ref): number {
    const state = this.state(ref);
    if ((state & ATTRIBUTED) === 0) return 0;
    const { arena } = this.entries;
    return arena.blockOf(ref).view.getFloat64(arena.byteAt(ref) + attributesAt(state) + 4, true);
  }

  /** Ms, and the bit ABSENT. */
  load(ref: Ref): number {
    const state = this.state(ref);
    if ((state & ATTRIBUTED) === 0) return 0;
    const { arena } = this.entries;
    return arena.blockOf(ref).view.getInt32(arena.byteAt(ref) + attributesAt(state), true);
  }

  setAttributes(ref: Ref, freshUntil: number, load: number): void {
    const { arena } = this.entries;
    const { view } = arena.blockOf(ref);
    const at = arena.byteAt(ref) + attributesAt(this.state(ref));
    view.setInt32(at, load, true);
    view.setFloat64(at + 4, freshUntil, true);
  }

  /** Must be called after each change of an entry. */
  changed(ref: Ref, type: number): void {
    assert(type >= 0 && type <= MAX_TYPE, 'a type has two bits');
    this.version++;
    if (this.isOutdated !== undefined) this.#forgetCurrent(ref);
    const words = this.entries.arena.wordsOf(ref);
    const at = this.entries.arena.wordAt(ref);
    words[at + STATE] = (words[at + STATE] & ~TYPE_MASK) | (type << TYPE_SHIFT);
  }

  /** `Entries` calls this when it needs memory. An entry that had expired already counts as expired. */
  evict(ref: Ref): void {
    // The tags of a cold entry must stay cold, or they would push out the entries that clients are using.
    if (this.isGone(ref, !this.entries.order.hasColdEntries)) {
      this.#removeGone(ref);
      return;
    }
    this.stats.evicted++;
    if (this.prefixes?.evictions.isDue(1)) this.prefixes.evicted(ref);
    this.onRemove?.(ref, 'evicted');
    this.drop(ref);
  }

  /** Expired, or deleted by a tag. */
  #hasEnded(ref: Ref, state: number, usesTags = true): boolean {
    if ((state & EXPIRES) !== 0 && this.entries.lifetimes.expiry(ref) < this.now) return true;
    return this.isOutdated?.(ref, usesTags) === true;
  }

  /** The entry is changed or removed. A tag that is new has outdated nothing. */
  #forgetCurrent(ref: Ref): void {
    if (this.#typeOf(ref) === TAG) this.current.clear();
    else this.current.delete(ref);
  }

  #typeOf(ref: Ref): number {
    return (this.state(ref) & TYPE_MASK) >>> TYPE_SHIFT;
  }

  #count(ref: Ref, sign: number): void {
    const { bodies } = this.entries;
    const inner = this.databaseOf(ref);
    const databases = this.databases;
    databases.entries[inner] += sign;
    databases.bytes[inner] += sign * (bodies.keyLength(ref) + bodies.valueLength(ref));
    if (this.state(ref) & EXPIRES) databases.expiring[inner] += sign;
  }
}
