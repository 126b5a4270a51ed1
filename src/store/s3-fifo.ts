/**
 * The eviction policy S3-FIFO, on the queues of eviction-order.ts. A hit only raises a count in the entry, up to 3.
 *
 *   new ──> FRESH (5 %) ──> TRIAL (5 to 85 %) ──hit──> MAIN ──hit──> MAIN again, with one hit less
 *             │                 └── no hit: evicted      └── no hit: evicted
 *             └── evicted not long ago, or a tag ──> MAIN
 *
 * Hits in FRESH do not count, so that the reads right after a load do not make a key look popular. There, the count is 1
 * for a key that was evicted not long ago. Room is made in TRIAL while FRESH and TRIAL exceed their share, and otherwise
 * in MAIN. s3-fifo-rules.ts adapts that share.
 *
 * An evicted tag takes its entries with it. A tag therefore gets all 3 hits at once, pays one for a round whatever its
 * size, and is used whenever one of its entries is read, written, or stays for another round.
 *
 * Sources: Yang et al., FIFO queues are all you need for cache eviction (SOSP 2023). FRESH is the correlation window of
 * Clock2Q+ (2025).
 */
import type { Arena } from './arena.js';
import type { Bodies } from './bodies.js';
import type { EvictionOrder } from './eviction-order.js';
import type { KeyIndex } from './key-index.js';
import {
  FRESH,
  HASH,
  HITS_MASK,
  HITS_SHIFT,
  KEPT,
  MAIN,
  QUEUE_MASK,
  type Ref,
  STATE,
  TAG,
  TYPE_MASK,
  TYPE_SHIFT,
} from './layout.js';
import { FRESH_SHARE, MAX_HITS, MAX_MOVES, S3FifoRules } from './s3-fifo-rules.js';

/** A tag with hits is evicted only after this many moves. */
const MAX_TAG_MOVES = 16 * MAX_MOVES;

export interface S3FifoParts {
  readonly arena: Arena;
  readonly bodies: Bodies;
  readonly index: KeyIndex;
  readonly order: EvictionOrder;
  /** The memory of the pages that hold cells. */
  readonly cellPageBytes: number;
}

export class S3Fifo {
  readonly #rules = new S3FifoRules();
  readonly #parts: S3FifoParts;
  readonly #arena: Arena;
  readonly #order: EvictionOrder;
  readonly #isGone: (ref: Ref) => boolean;
  /** The number of keys for which a new table of ghosts is waiting for memory, or 0. */
  #plannedKeys = 0;

  /** `isGone` tells whether an entry has expired or was deleted. It also uses the entry's tags. */
  constructor(parts: S3FifoParts, isGone: (ref: Ref) => boolean) {
    this.#parts = parts;
    this.#arena = parts.arena;
    this.#order = parts.order;
    this.#isGone = isGone;
  }

  /** The memory that the ghosts take now. */
  get ghostBytes(): number {
    return this.#rules.bytes;
  }

  /** True while the store has to free `reservedBytes`, and then call `makeGhosts`. */
  get needsRoom(): boolean {
    return this.#plannedKeys !== 0;
  }

  get reservedBytes(): number {
    return this.ghostBytes + S3FifoRules.bytesFor(this.#plannedKeys);
  }

  makeGhosts(): void {
    this.#rules.resize(this.#plannedKeys);
    this.#plannedKeys = 0;
  }

  /** Frees the ghosts until the next eviction. */
  dropGhosts(): void {
    this.#plannedKeys = 0;
    this.#rules.resize(0);
  }

  /** Frees the ghosts if they were made for many more or fewer keys than there are now. */
  dropUnsuitableGhosts(): void {
    if (this.ghostBytes > 0 && !this.#rules.suits(this.#parts.index.entries)) this.dropGhosts();
  }

  /** Brings the ghosts of these keys into the CPU's cache. The result has no meaning. */
  readGhosts(hashes: Int32Array, count: number): number {
    return this.#rules.read(hashes, count);
  }

  add(ref: Ref, hash: number): void {
    const hasReturned = this.#rules.added(hash, this.#parts.index.entries);
    this.#trimFresh();
    this.#order.addToFresh(ref);
    if (hasReturned) this.#setHits(ref, 1);
  }

  /** A new entry has replaced one with this STATE. The write is a hit, which takes an entry from TRIAL to MAIN. */
  replaced(ref: Ref, state: number): void {
    if ((state & QUEUE_MASK) === FRESH) this.#setHits(ref, hitsOf(state));
    else this.#toMain(ref, (state & QUEUE_MASK) === MAIN ? Math.min(MAX_HITS, hitsOf(state) + 1) : 0);
  }

  hit(ref: Ref): void {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref) + STATE;
    const state = words[at];
    if ((state & HITS_MASK) === HITS_MASK) return;
    if ((state & FRESH) === 0) words[at] = isTag(state) ? state | HITS_MASK : state + (1 << HITS_SHIFT);
    else if ((state & QUEUE_MASK) === KEPT) this.#toMain(ref, 0);
  }

  /** Chooses the next entry to evict, which the caller must then remove. Returns 0 if there is none but `pinned`. */
  victim(pinned: Ref): Ref {
    const rules = this.#rules;
    const { bodies, index, cellPageBytes } = this.#parts;
    if (!rules.suits(index.entries)) {
      this.dropUnsuitableGhosts();
      this.#plannedKeys = index.entries;
    }
    this.#trimFresh();
    for (let moves = 0; ; moves++) {
      const ref = this.#candidate(pinned);
      if (ref === 0) return ref;
      const words = this.#arena.wordsOf(ref);
      const at = this.#arena.wordAt(ref);
      const state = words[at + STATE];
      // Clients cannot use a cold value, but their own values may depend on a cold tag.
      const isUsedTag = isTag(state) && hitsOf(state) > 0;
      if (this.#order.hasColdEntries && ref !== pinned && !isUsedTag) return ref;
      const isInMain = (state & QUEUE_MASK) === MAIN;
      const price = isTag(state) ? 1 : rules.price((bodies.cellBytesOf(ref) * index.entries) / cellPageBytes);
      const hitsLeft = hitsOf(state) - price;
      if (ref !== pinned) {
        if (hitsLeft < 0 || moves >= (isTag(state) ? MAX_TAG_MOVES : MAX_MOVES)) {
          rules.evicted(words[at + HASH], isInMain);
          return ref;
        }
        if (this.#isGone(ref)) return ref;
      }
      this.#toMain(ref, isInMain ? Math.max(0, hitsLeft) : 0);
    }
  }

  #capacityBytes(): number {
    return this.#arena.pages.limit * this.#arena.pageBytes;
  }

  /** Returns the oldest entry of the queue that has to make room. */
  #candidate(pinned: Ref): Ref {
    const order = this.#order;
    for (;;) {
      const trial = order.oldestInTrial;
      const isOverShare =
        order.freshBytes + order.trialBytes > this.#rules.probationShare * this.#capacityBytes();
      if (trial !== 0 && (isOverShare || order.hasColdEntries)) return trial;
      const main = order.oldestInMain;
      if (main !== 0 && (main !== pinned || main !== order.newest)) return main;
      if (trial !== 0 || order.freshBytes === 0) return trial;
      this.#leaveFresh();
    }
  }

  /** After the memory limit was lowered, FRESH takes several calls to get back to its share. */
  #trimFresh(): void {
    const maxBytes = FRESH_SHARE * this.#capacityBytes();
    for (let moves = 0; this.#order.freshBytes > maxBytes && moves < MAX_MOVES; moves++) this.#leaveFresh();
  }

  #leaveFresh(): void {
    const ref = this.#order.oldestInFresh;
    const state = this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + STATE];
    if (isTag(state)) this.#toMain(ref, MAX_HITS);
    else if (state & HITS_MASK) this.#toMain(ref, 0);
    else this.#order.moveToTrial(ref);
  }

  #toMain(ref: Ref, hits: number): void {
    this.#order.moveToFront(ref);
    this.#setHits(ref, hits);
  }

  #setHits(ref: Ref, hits: number): void {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref) + STATE;
    words[at] = (words[at] & ~HITS_MASK) | (hits << HITS_SHIFT);
  }
}

function hitsOf(state: number): number {
  return (state & HITS_MASK) >>> HITS_SHIFT;
}

function isTag(state: number): boolean {
  return (state & TYPE_MASK) === TAG << TYPE_SHIFT;
}
