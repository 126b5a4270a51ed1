/**
 * The entries with all structures that link them: cells and bodies, index, eviction order, lifetimes.
 *
 * All space is reserved before any is taken, since making room moves cells. Room is made by emptying a page of a size
 * class that has cells to spare, or else by evicting an entry. The cells that this request needs are never
 * counted as spare, or it would take pages from itself for ever.
 *
 * Under `volatile-lru`, a reservation that finds nothing to evict exceeds the memory limit, as a write does in Redis. So an
 * entry that fits always finds room. `fits` bounds that excess, and `Store.staysFull` tells the server to refuse writes
 * while it lasts.
 *
 * Other clients list the keys of a tag in a set, which nobody reads until the tag is invalidated. If such a set were evicted
 * before those keys, they would stay stale. So under every policy, a set whose turn has come moves to the queue KEPT. The
 * oldest set there is evicted only if the queue exceeds KEPT_SHARE, or if nothing else is left. An eviction that has passed
 * MAX_PASSED sets pauses, and the reservation takes one page above the limit, which `Store.reclaim` frees again.
 *
 * Worst case, per page that a reservation needs: one page of moves, and evictions until some class can spare a page:
 * fewer than the cells of one page of each class together (20,768 with pages of 64 KB).
 */
import { assert, type Block, copyBytes } from '../base/index.js';
import { Arena } from './arena.js';
import { Bodies } from './bodies.js';
import { EvictionOrder, MAX_PASSED } from './eviction-order.js';
import type { EvictionPolicy } from './eviction-policy.js';
import { ExpiryList } from './expiry-list.js';
import { KeyIndex } from './key-index.js';
import {
  ATTRIBUTED,
  ATTRIBUTES_BYTES,
  attributesAt,
  CHAIN,
  DATABASE_MASK,
  EXPIRES,
  FRAGMENT,
  HASH,
  HEADER_BYTES,
  HEADER_MASK,
  LARGE,
  LENGTHS,
  LIVE,
  lifetimeBits,
  NEXT,
  POSITION,
  type Ref,
  STATE,
} from './layout.js';
import { MAX_ARENA_BYTES, type PagesOptions, TABLE_PAGE } from './pages.js';
import { S3Fifo } from './s3-fifo.js';
import type { SparedKeys } from './spared-keys.js';

const LONGEST = HEADER_MASK;
/** Pages that tables and a half-filled class may need besides one large entry. */
const SPARE_PAGES = 4;
const SHAPE = HEADER_MASK | LARGE;

/** The sets that would otherwise have been evicted may take this share of the memory limit. One set can have a quarter, plus its spare room. */
const KEPT_SHARE = 1 / 2;
/** Under `volatile-lru`, a write or a script may exceed the memory limit by this share. */
const MAX_EXCESS_SHARE = 1 / 16;
/** An entry's share of the index, and of the list of lifetimes. */
const TABLE_BYTES = 4;

/** What `Entries` needs to evict an entry. */
export interface Evictor {
  /** Returns true if the entry has expired, or was flushed or deleted by a tag. */
  isGone(ref: Ref): boolean;
  /** Returns true if the entry is a live set or sorted set. */
  mayListKeys(ref: Ref): boolean;
  /** Must call `drop`. */
  evict(ref: Ref): void;
}

export class Entries {
  // With `declare` V8 knows their types: docs/internals/decisions/0028.
  declare readonly arena: Arena;
  declare readonly bodies: Bodies;
  declare readonly index: KeyIndex;
  declare readonly order: EvictionOrder;
  declare readonly lifetimes: ExpiryList;
  /** It is undefined under LRU. */
  s3fifo: S3Fifo | undefined = undefined;
  /** True under `volatile-lru`. */
  keepsPersistent = false;
  /** If this is false, persistent entries may exceed the memory limit by any amount. */
  boundsExcess = true;
  /** The sum of `bytesOf` over the entries without a TTL. It is counted under every policy. */
  persistentBytes = 0;
  /** The pages that the memory limit allows. The arena's limit is lower while the ghosts of S3-FIFO use some of them. */
  budgetPages = 0;
  cellsMoved = 0;
  /** STATE of the entry that `find` has just returned. */
  foundState = 0;
  /** The hashes of the keys that are evicted last. It is undefined outside of `Store.atomically`. */
  spared: SparedKeys | undefined = undefined;
  readonly #evictor: Evictor;
  readonly #moved = (from: Ref, to: Ref): void => this.#cellMoved(from, to);
  /** Must not be evicted by a reservation. Updated when the entry is moved. 0: none. */
  #pinned: Ref = 0;
  /** True if the last eviction has passed MAX_PASSED sets, and the next one has to search further. */
  #isSearchPaused = false;

  constructor(options: PagesOptions, pageLimit: number, evictor: Evictor) {
    this.arena = new Arena(options);
    this.arena.pages.limit = this.budgetPages = pageLimit;
    this.bodies = new Bodies(this.arena);
    this.index = new KeyIndex(this.arena);
    this.order = new EvictionOrder(this.arena, this.bodies);
    this.lifetimes = new ExpiryList(this.arena);
    this.#evictor = evictor;
  }

  get policy(): EvictionPolicy {
    if (this.keepsPersistent) return 'volatile-lru';
    return this.s3fifo === undefined ? 'lru' : 's3fifo';
  }

  set policy(policy: EvictionPolicy) {
    this.keepsPersistent = policy === 'volatile-lru';
    // Persistent entries may be cold under the other policies.
    if (this.keepsPersistent) this.order.endCold();
    if (policy !== 's3fifo') this.s3fifo = undefined;
    else this.s3fifo ??= new S3Fifo(this, (ref) => this.#evictor.isGone(ref));
  }

  get cellPageBytes(): number {
    return (this.arena.pages.inUse - this.index.pages - this.lifetimes.pages) * this.arena.pageBytes;
  }

  /** Records a use of the entry, which delays its eviction. */
  touch(ref: Ref): void {
    if (this.s3fifo === undefined) this.order.touch(ref);
    else this.s3fifo.hit(ref);
  }

  /** Records that a command has looked a key up. */
  spare(hash: number): void {
    this.spared?.add(hash);
  }

  /** 0: none. `database`: as bits of STATE. */
  find(hash: number, database: number, key: Block, at: number, length: number): Ref {
    const { arena } = this;
    for (let ref = this.index.chainOf(hash); ref !== 0; ) {
      const words = arena.wordsOf(ref);
      const wordAt = arena.wordAt(ref);
      if (words[wordAt + HASH] === hash) {
        const state = words[wordAt + STATE];
        this.foundState = state;
        const isOfDatabase = (state & DATABASE_MASK) === database;
        if (isOfDatabase && this.bodies.keyEquals(ref, state, words[wordAt + LENGTHS], key, at, length))
          return ref;
      }
      ref = words[wordAt + CHAIN];
    }
    return 0;
  }

  /** Whether an entry fits in place of `replaced`, which may be 0, if all entries that the policy allows are evicted. */
  fits(keyLength: number, valueLength: number, replaced: Ref): boolean {
    this.bodies.shapeOf(keyLength + valueLength, LONGEST);
    const { perPage, largest } = this.arena.classes;
    if (Math.ceil(this.bodies.fragments / perPage[largest]) + SPARE_PAGES > this.#mostPages()) return false;
    if (!this.keepsPersistent) return true;
    const freedBytes = replaced !== 0 && this.isPersistent(replaced) ? this.bytesOf(replaced) : 0;
    return this.fitBesidePersistent(this.mostBytesFor(keyLength, valueLength) - freedBytes);
  }

  /** Whether this many more bytes fit beside the entries that the policy never evicts. */
  fitBesidePersistent(bytes: number): boolean {
    if (!this.keepsPersistent || bytes <= 0) return true;
    const budgetBytes = this.boundsExcess ? this.budgetPages * this.arena.pageBytes : MAX_ARENA_BYTES;
    const withExcess = budgetBytes * (1 + MAX_EXCESS_SHARE);
    // The arena needs further room for free cells, and for the copy that a rename makes.
    return this.persistentBytes + bytes <= Math.min(withExcess, MAX_ARENA_BYTES * (1 - MAX_EXCESS_SHARE));
  }

  /** An upper bound for `bytesOf` an entry with these lengths. */
  mostBytesFor(keyLength: number, valueLength: number): number {
    const { bodies } = this;
    const { classes } = this.arena;
    bodies.shapeOf(keyLength + valueLength, LONGEST);
    const cellBytes = classes.cellBytes[classes.classOf(bodies.cellBytes)];
    return cellBytes + bodies.fragments * classes.maxCellBytes + 2 * TABLE_BYTES;
  }

  isPersistent(ref: Ref): boolean {
    return (this.arena.wordsOf(ref)[this.arena.wordAt(ref) + STATE] & EXPIRES) === 0;
  }

  /** Whether two bodies fit together, if all other entries are evicted. */
  fitBoth(bodyLength: number, otherLength: number): boolean {
    const { perPage, largest } = this.arena.classes;
    this.bodies.shapeOf(bodyLength, LONGEST);
    const fragments = this.bodies.fragments;
    this.bodies.shapeOf(otherLength, LONGEST);
    const pages = Math.ceil((fragments + this.bodies.fragments) / perPage[largest]);
    return pages + 2 * SPARE_PAGES <= this.#mostPages();
  }

  /**
   * Adds an entry; its value is not written yet. `state`: the bits of database and ATTRIBUTED. It must
   * fit.
   */
  add(
    hash: number,
    state: number,
    key: Block,
    keyAt: number,
    keyLength: number,
    valueLength: number,
    expiry: number,
  ): Ref {
    const { arena, bodies } = this;
    const expires = expiry !== 0;
    const bits = state | lifetimeBits(expiry);
    const large = bodies.shapeOf(keyLength + valueLength, bits);
    const cellClass = arena.classes.classOf(bodies.cellBytes);
    const fragments = bodies.fragments;
    assert(this.#reserve(cellClass, fragments, true, expires), 'what fits finds room');
    const ref = arena.allocate(cellClass);
    const words = arena.wordsOf(ref);
    const at = arena.wordAt(ref);
    words[at + HASH] = hash;
    words[at + STATE] = LIVE | bits | large;
    bodies.setLengths(ref, keyLength, valueLength);
    if (large) bodies.appendFragments(ref, ref, fragments);
    bodies.write(ref, 0, key, keyAt, keyLength);
    this.index.insert(ref);
    if (this.s3fifo === undefined) this.order.addToMain(ref);
    else this.s3fifo.add(ref, hash);
    if (expires) {
      this.lifetimes.add(ref);
      this.lifetimes.setExpiry(ref, expiry);
    } else {
      this.persistentBytes += this.#persistentBytesOf(ref, large);
    }
    return ref;
  }

  /**
   * Changes an entry's value length (cuts it, or appends zeros), expiry (0: none) and room for attributes, which counts
   * as a use. Returns its new ref. 0: it does not fit, and nothing was changed.
   */
  reshape(ref: Ref, valueLength: number, expiry: number, attributed: number): Ref {
    const { arena, bodies } = this;
    this.touch(ref);
    const state = arena.wordsOf(ref)[arena.wordAt(ref) + STATE];
    const keyLength = bodies.keyLength(ref);
    const oldBody = keyLength + bodies.valueLength(ref);
    const body = keyLength + valueLength;
    bodies.shapeOf(oldBody, state);
    const oldFragments = bodies.fragments;
    const header = attributed | lifetimeBits(expiry);
    const newBits = header | bodies.shapeOf(body, header);
    const fragments = bodies.fragments;
    const cellClass = arena.classes.classOf(bodies.cellBytes);
    const sameBits = (state & SHAPE) === newBits;
    let to = ref;
    if (sameBits && fragments === oldFragments && cellClass === arena.classAt(ref)) {
      bodies.setLengths(ref, keyLength, valueLength);
    } else {
      this.#pinned = ref;
      const needsPlace = expiry !== 0 && (state & EXPIRES) === 0;
      const reserved = this.#reserve(cellClass, Math.max(0, fragments - oldFragments), false, needsPlace);
      const from = this.#pinned;
      this.#pinned = 0;
      if (!reserved) return 0;
      to = arena.allocate(cellClass);
      // An eviction may have marked it since.
      const newState = (arena.wordsOf(from)[arena.wordAt(from) + STATE] & ~SHAPE) | newBits;
      this.#transfer(from, to, newState, keyLength, valueLength, oldFragments, fragments);
      if (this.keepsPersistent && (state ^ newState) & EXPIRES) this.order.moveToFront(to);
    }
    if (body > oldBody) bodies.clear(to, oldBody, body - oldBody);
    if (expiry !== 0) this.lifetimes.setExpiry(to, expiry);
    return to;
  }

  /** Copies a value to another key, which must not exist. 0: it does not fit beside the original. */
  duplicate(
    ref: Ref,
    hash: number,
    state: number,
    key: Block,
    keyAt: number,
    keyLength: number,
    expiry: number,
  ): Ref {
    const valueLength = this.bodies.valueLength(ref);
    const large = this.bodies.shapeOf(keyLength + valueLength, state | lifetimeBits(expiry));
    const cellClass = this.arena.classes.classOf(this.bodies.cellBytes);
    const fragments = large ? this.bodies.fragments : 0;
    this.touch(ref);
    this.#pinned = ref;
    const reserved = this.#reserve(cellClass, fragments, true, expiry !== 0);
    const from = this.#pinned;
    this.#pinned = 0;
    if (!reserved) return 0;
    const to = this.add(hash, state, key, keyAt, keyLength, valueLength, expiry);
    this.bodies.copy(from, this.bodies.keyLength(from), to, keyLength, valueLength);
    this.#copyAttributes(from, to);
    return to;
  }

  drop(ref: Ref): void {
    const state = this.arena.wordsOf(ref)[this.arena.wordAt(ref) + STATE];
    this.index.remove(ref);
    this.order.remove(ref);
    if (state & EXPIRES) this.lifetimes.remove(ref);
    else this.persistentBytes -= this.#persistentBytesOf(ref, state & LARGE);
    if (state & LARGE) this.bodies.freeFragments(this.bodies.firstFragment(ref));
    this.arena.free(ref);
  }

  clear(): void {
    this.arena.clear();
    this.bodies.tables.clear();
    this.bodies.forgetValue();
    this.order.clear();
    this.persistentBytes = 0;
    this.s3fifo?.dropGhosts();
    this.lifetimes.clear();
    this.index.clear();
  }

  /** A step towards a free page: moves one page of cells, or evicts. Returns its cost in cells; 0: nothing is left. */
  releaseSome(): number {
    const rich = this.arena.richClass(-1, -1);
    if (rich >= 0) {
      const moved = this.arena.compact(rich, this.#moved);
      this.cellsMoved += moved;
      return 1 + moved;
    }
    // If entries with a TTL exist but none was evicted, the search has passed that many others.
    return this.evictOne() || (this.#isSearchPaused || this.lifetimes.count > 0 ? MAX_PASSED : 0);
  }

  /** The pages that `shrink` could give up. It is 0 if they are too few to drain a chunk. */
  get returnablePages(): number {
    const { sparePages, pages } = this.arena;
    return pages.canDrain(sparePages) ? sparePages : 0;
  }

  /** Takes a step towards dropping a chunk, in which at most one page is moved. Returns false if there is nothing to do. */
  shrink(): boolean {
    const { arena } = this;
    if (arena.pages.isDraining) {
      const page = arena.pages.continueDrain();
      if (page === 0) this.bodies.forgetValue();
      else this.#movePage(page);
      return true;
    }
    if (this.returnablePages === 0) return false;
    const rich = arena.richClass(-1, -1);
    if (rich < 0) arena.pages.beginDrain();
    else this.cellsMoved += arena.compact(rich, this.#moved);
    return true;
  }

  #movePage(page: number): void {
    const { arena } = this;
    // The new page is taken before the old one is released, which must also work at the limit.
    arena.pages.limit++;
    if (arena.pages.owner[page] === TABLE_PAGE) {
      this.index.movePage(page);
      this.lifetimes.movePage(page);
    } else {
      this.cellsMoved += arena.moveCells(page, this.#moved);
    }
    arena.pages.limit--;
  }

  /** Evicts the entry that the policy chooses. Returns the number of its cells, or 0 if there is none to evict. */
  evictOne(): number {
    this.#isSearchPaused = false;
    let ref = this.#victim(this.s3fifo);
    if (ref !== 0 && this.#mustStay(ref)) ref = this.#victimInsteadOf(ref);
    if (ref === 0) return 0;
    const cells = this.cellsOf(ref);
    this.#evictor.evict(ref);
    return cells;
  }

  get maxKeptBytes(): number {
    return this.budgetPages * this.arena.pageBytes * KEPT_SHARE;
  }

  /** A set that exceeds the share by itself is not kept, because it would only push out all others. */
  isWorthKeeping(ref: Ref): boolean {
    return this.#evictor.mayListKeys(ref) && this.bodies.cellBytesOf(ref) <= this.maxKeptBytes;
  }

  /** Returns the next entry to evict, or 0. The sets that the policy chooses on the way move to KEPT. */
  #victim(s3fifo: S3Fifo | undefined): Ref {
    const { order } = this;
    for (let passed = 0; passed < MAX_PASSED; passed++) {
      const surplus = order.keptBytes > this.maxKeptBytes ? this.#oldestKept() : 0;
      if (surplus !== 0 || this.#isSearchPaused) return surplus;
      const ref = s3fifo === undefined ? this.#oldest() : s3fifo.victim(this.#pinned);
      if (ref === 0) return this.keepsPersistent && !order.hasPassedAll ? 0 : this.#oldestKept();
      if (!this.isWorthKeeping(ref) || this.#mustStay(ref)) return ref;
      order.moveToKept(ref);
    }
    this.#isSearchPaused = true;
    return 0;
  }

  /** Returns the oldest entry of KEPT that may be evicted, or 0. The others leave the queue, so they are passed only once. */
  #oldestKept(): Ref {
    const { order } = this;
    for (let passed = 0; passed < MAX_PASSED; passed++) {
      const ref = order.oldestInKept;
      if (ref === 0 || !(this.#mustStay(ref) || (this.keepsPersistent && this.isPersistent(ref)))) return ref;
      order.moveToFront(ref);
    }
    this.#isSearchPaused = true;
    return 0;
  }

  /** Returns the oldest entry outside of KEPT that the policy allows to evict, or 0. */
  #oldest(): Ref {
    return this.keepsPersistent ? this.order.oldestWithTtl() : this.order.oldestOutsideKept;
  }

  #mustStay(ref: Ref): boolean {
    return ref === this.#pinned || this.spared?.has(this.hashOf(ref)) === true;
  }

  /** Returns the oldest entry that may be evicted, or 0. Those that stay become the newest, so they are passed only once. */
  #victimInsteadOf(chosen: Ref): Ref {
    const { order } = this;
    order.moveToFront(chosen);
    for (let ref = this.#victim(undefined); ref !== chosen; ref = this.#victim(undefined)) {
      if (ref === 0 || !this.#mustStay(ref)) return ref;
      order.moveToFront(ref);
    }
    const kept = this.#oldestKept();
    if (kept !== 0 || this.#isSearchPaused) return kept;
    // The spared keys alone fill the store.
    this.spared?.clear();
    if (chosen === this.#pinned) order.moveToFront(chosen);
    const oldest = this.#oldest();
    return oldest === this.#pinned ? 0 : oldest;
  }

  hashOf(ref: Ref): number {
    return this.arena.wordsOf(ref)[this.arena.wordAt(ref) + HASH];
  }

  cellsOf(ref: Ref): number {
    return 1 + this.bodies.fragmentsOf(ref);
  }

  /** The memory of an entry, including its share of the index and of the list of lifetimes. */
  bytesOf(ref: Ref): number {
    return this.bodies.cellBytesOf(ref) + (this.isPersistent(ref) ? TABLE_BYTES : 2 * TABLE_BYTES);
  }

  /** Like `bytesOf` for a persistent entry, but faster if it is small. */
  #persistentBytesOf(ref: Ref, large: number): number {
    const { arena } = this;
    return (large ? this.bodies.cellBytesOf(ref) : arena.classes.cellBytes[arena.classAt(ref)]) + TABLE_BYTES;
  }

  #reserve(cellClass: number, fragments: number, inserts: boolean, expires: boolean): boolean {
    const { arena, index, lifetimes } = this;
    const largest = arena.classes.largest;
    for (;;) {
      let pages = (inserts && index.growsBySegment ? 1 : 0) + (expires && lifetimes.growsBySegment ? 1 : 0);
      if (cellClass === largest) pages += arena.pagesFor(largest, fragments + 1);
      else pages += arena.pagesFor(cellClass, 1) + (fragments === 0 ? 0 : arena.pagesFor(largest, fragments));
      if (pages === 0 || pages <= arena.pagesLeft) return true;
      let rich = arena.richClass(cellClass, fragments === 0 ? cellClass : largest);
      if (rich < 0 && this.#canSpare(largest, cellClass === largest ? fragments + 1 : fragments))
        rich = largest;
      if (rich < 0 && cellClass !== largest && this.#canSpare(cellClass, 1)) rich = cellClass;
      if (rich >= 0) this.cellsMoved += arena.compact(rich, this.#moved);
      else if (this.evictOne() === 0 && !this.#raiseLimit()) return false;
    }
  }

  #mostPages(): number {
    return Math.max(this.arena.pages.limit, this.budgetPages);
  }

  /** Allows more pages when nothing can be evicted, or returns false. The ghosts give way, so that the same values fit as under LRU. */
  #raiseLimit(): boolean {
    const { pages, pageBytes } = this.arena;
    // The largest stores have no addresses to spare, so the search goes on at once.
    if (this.#isSearchPaused && pages.limit * pageBytes > MAX_ARENA_BYTES * (1 - MAX_EXCESS_SHARE))
      return true;
    if (this.keepsPersistent || this.#isSearchPaused) {
      pages.limit++;
      return true;
    }
    if (pages.limit >= this.budgetPages) return false;
    this.s3fifo?.dropGhosts();
    pages.limit = this.budgetPages;
    return true;
  }

  /** Whether a class has a page's worth of free cells besides the `cells` that are needed. */
  #canSpare(cellClass: number, cells: number): boolean {
    return this.arena.freeCells[cellClass] >= this.arena.classes.perPage[cellClass] + cells;
  }

  /** Moves an entry to a cell of another shape. Common fragments are kept, the rest is copied. */
  #transfer(
    from: Ref,
    to: Ref,
    state: number,
    keyLength: number,
    valueLength: number,
    oldFragments: number,
    fragments: number,
  ): void {
    const { arena, bodies, lifetimes } = this;
    const oldBytes = bodies.cellBytesOf(from);
    copyBytes(arena.blockOf(to), arena.byteAt(to), arena.blockOf(from), arena.byteAt(from), HEADER_BYTES);
    const words = arena.wordsOf(to);
    const at = arena.wordAt(to);
    const oldState = words[at + STATE];
    words[at + STATE] = state;
    const oldBody = keyLength + bodies.valueLength(from);
    bodies.setLengths(to, keyLength, valueLength);
    const shared = Math.min(oldFragments, fragments);
    const first = oldFragments > 0 ? bodies.firstFragment(from) : 0;
    let last = to;
    if (shared > 0) {
      last = bodies.tables.find(first, shared - 1);
      bodies.setFirstFragment(to, first);
    }
    this.#copyAttributes(from, to);
    const surplus = shared === 0 ? first : bodies.next(last);
    const kept = shared * bodies.fragmentBytes;
    if (fragments > oldFragments) bodies.appendFragments(to, last, fragments - oldFragments);
    const copied = Math.min(oldBody, keyLength + valueLength) - kept;
    if (copied > 0) bodies.copy(from, kept, to, kept, copied);
    if (shared > 0) {
      bodies.largeMoved(to);
      if (oldFragments > fragments) arena.wordsOf(last)[arena.wordAt(last) + NEXT] = 0;
    }
    if (oldFragments > fragments) bodies.freeFragments(surplus);
    this.index.replace(from, to);
    const newBytes = bodies.cellBytesOf(to);
    this.order.replace(from, to, newBytes - oldBytes);
    if ((oldState & EXPIRES) === 0) this.persistentBytes -= oldBytes + TABLE_BYTES;
    if ((state & EXPIRES) === 0) this.persistentBytes += newBytes + TABLE_BYTES;
    if (oldState & state & EXPIRES) {
      words[at + POSITION] = arena.wordsOf(from)[arena.wordAt(from) + POSITION];
      lifetimes.replace(to);
    } else if (state & EXPIRES) {
      lifetimes.add(to);
    } else if (oldState & EXPIRES) {
      lifetimes.remove(from);
    }
    arena.free(from);
  }

  #copyAttributes(from: Ref, to: Ref): void {
    const { arena } = this;
    const fromState = arena.wordsOf(from)[arena.wordAt(from) + STATE];
    const toState = arena.wordsOf(to)[arena.wordAt(to) + STATE];
    if ((fromState & toState & ATTRIBUTED) === 0) return;
    const at = arena.byteAt(to) + attributesAt(toState);
    copyBytes(
      arena.blockOf(to),
      at,
      arena.blockOf(from),
      arena.byteAt(from) + attributesAt(fromState),
      ATTRIBUTES_BYTES,
    );
  }

  #cellMoved(from: Ref, to: Ref): void {
    const state = this.arena.wordsOf(to)[this.arena.wordAt(to) + STATE];
    if (state & FRAGMENT) {
      this.bodies.fragmentMoved(to);
      return;
    }
    this.index.replace(from, to);
    this.order.replace(from, to, 0);
    if (state & EXPIRES) this.lifetimes.replace(to);
    if (state & LARGE) this.bodies.largeMoved(to);
    if (this.#pinned === from) this.#pinned = to;
  }
}
