/**
 * The order in which entries are evicted, kept as one doubly linked list through the entries. It has four queues:
 *
 *   newest [ MAIN ][ FRESH ][ TRIAL ][ KEPT ] oldest      the word NEWER points to the left, OLDER to the right
 *
 * Under LRU, every use moves an entry to the front of MAIN, which writes to three entries, and the oldest entry is
 * evicted. FRESH and TRIAL are for s3-fifo.ts. The list is valid under all policies at all times, so a change of
 * the policy moves no entry.
 *
 * KEPT holds the sets that the policy has chosen, but that may list the keys of a tag. The policies do not look at this
 * queue, and a use moves an entry from there to MAIN.
 *
 * Under `volatile-lru`, the search for the oldest entry with a TTL continues where it has ended, so it passes a persistent
 * entry only once for each use.
 *
 * This file only keeps the order. `Entries` in entries.ts decides when to evict.
 *
 * Entries that are copied from another shard are *cold*. Under all policies, they are put at the old end of TRIAL, so
 * that they evict each other and not the entries that clients are using.
 *
 * A walk visits the entries that existed when it began, the oldest first. It has one span for MAIN and one for the other
 * queues, because new entries arrive between the two. The ends of a span are updated when their entries are moved or
 * removed. An entry that goes to the front of MAIN or to KEPT, or becomes cold, during a walk is marked, because the walk will not reach it there.
 */
import type { Arena } from './arena.js';
import type { Bodies } from './bodies.js';
import { UseTimes } from './last-access-times.js';
import {
  EXPIRES,
  FRESH,
  HITS_MASK,
  KEPT,
  MARKED,
  NEWER,
  OLDER,
  QUEUE_MASK,
  type Ref,
  STATE,
  TRIAL,
  USED_IN_WALK,
} from './layout.js';

/** One search for an entry to evict passes at most this many others, which takes about a millisecond. */
export const MAX_PASSED = 16_384;

/** From `next` to `last`, both included. Both are 0 if nothing is left. */
interface Span {
  next: Ref;
  last: Ref;
}

export interface OrderWalk {
  readonly spans: readonly Span[];
  /** Whether an entry has been marked since the walk began. */
  hasMarks: boolean;
}

export class EvictionOrder {
  newest: Ref = 0;
  oldest: Ref = 0;
  /** The sizes of the cells in these queues. */
  freshBytes = 0;
  trialBytes = 0;
  keptBytes = 0;
  /**
   * The borders: the newest entry that is not in MAIN, the newest one in TRIAL, the newest cold one, and the newest one in KEPT. The border of
   * an empty part equals the next border, and the last one is 0 if KEPT is empty.
   */
  protected behindMain: Ref = 0;
  protected newestTrial: Ref = 0;
  #newestCold: Ref = 0;
  protected newestKept: Ref = 0;
  /** This entry and all older ones are persistent, cold or in KEPT. `oldestWithTtl` advances it. */
  #newestPassed: Ref = 0;
  protected readonly times: UseTimes;
  #untilMark = 0;
  /** Uses until the next sample, if a section has begun before it. */
  #untilSample = 0;
  readonly #arena: Arena;
  readonly #bodies: Bodies;
  readonly #walks: OrderWalk[] = [];

  constructor(arena: Arena, bodies: Bodies) {
    this.#arena = arena;
    this.#bodies = bodies;
    this.times = new UseTimes(arena);
  }

  set now(ms: number) {
    if (!this.times.setNow(ms) || this.#untilMark === 0) return;
    this.#untilSample = this.#untilMark;
    this.#untilMark = 0;
  }

  /** In ms since the epoch: see UseTimes. An entry outside of MAIN counts as being as old as the oldest one in it. */
  lastUse(ref: Ref): number {
    return this.times.lastUse(this.#word(ref, STATE) & QUEUE_MASK ? this.oldestInMain : ref);
  }

  /** This and the next three are 0 if the queue is empty. */
  get oldestInMain(): Ref {
    return this.#newerThan(this.behindMain);
  }

  get oldestInFresh(): Ref {
    return this.behindMain === this.newestTrial ? 0 : this.#newerThan(this.newestTrial);
  }

  get oldestInTrial(): Ref {
    return this.newestTrial === this.newestKept ? 0 : this.oldestOutsideKept;
  }

  get oldestInKept(): Ref {
    return this.newestKept === 0 ? 0 : this.oldest;
  }

  get oldestOutsideKept(): Ref {
    return this.#newerThan(this.newestKept);
  }

  /**
   * Returns 0 if there is no such entry among the next MAX_PASSED, and the next call then searches further. An entry that gains
   * or loses its TTL must be moved to the front, and a persistent entry must not be made cold.
   */
  oldestWithTtl(): Ref {
    if (this.hasColdEntries) return this.oldestOutsideKept;
    for (let passed = 0; passed < MAX_PASSED; passed++) {
      const ref = this.#newerThan(this.#newestPassed);
      if (ref === 0 || this.#word(ref, STATE) & EXPIRES) return ref;
      this.#newestPassed = ref;
    }
    return 0;
  }

  /** Whether `oldestWithTtl` has reached the newest entry. */
  get hasPassedAll(): boolean {
    return this.#newestPassed === this.newest;
  }

  get hasColdEntries(): boolean {
    return this.#newestCold !== this.newestKept;
  }

  /** Whether the cold entries take at least this much memory. It visits only as many of them as that needs. */
  hasColdBytes(bytes: number): boolean {
    let left = bytes;
    for (let ref = this.#newestCold; ref !== this.newestKept && left > 0; ref = this.#word(ref, OLDER))
      left -= this.#bodies.cellBytesOf(ref);
    return left <= 0;
  }

  addToMain(ref: Ref): void {
    const words = this.#arena.wordsOf(ref);
    this.#addFirst(ref, words, this.#arena.wordAt(ref));
  }

  addToFresh(ref: Ref): void {
    this.#insertAfter(this.behindMain, ref, FRESH);
    this.behindMain = ref;
    this.freshBytes += this.#bodies.cellBytesOf(ref);
  }

  remove(ref: Ref): void {
    const words = this.#arena.wordsOf(ref);
    this.#unlink(ref, words, this.#arena.wordAt(ref));
  }

  /** A use under LRU. */
  touch(ref: Ref): void {
    if (ref !== this.newest || this.#untilMark <= 0 || ref === this.newestKept) this.moveToFront(ref);
  }

  /** Makes an entry of any queue the newest of MAIN. */
  moveToFront(ref: Ref): void {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    this.#unlink(ref, words, at);
    this.#addFirst(ref, words, at);
    if (this.#walks.length > 0) this.#markForWalks(ref);
  }

  /** Makes the oldest entry of FRESH the newest of TRIAL. Only the border between the queues moves. */
  moveToTrial(ref: Ref): void {
    const bytes = this.#bodies.cellBytesOf(ref);
    this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + STATE] ^= FRESH ^ TRIAL;
    this.newestTrial = ref;
    this.freshBytes -= bytes;
    this.trialBytes += bytes;
  }

  /** Makes an entry that has just been written the newest of the cold entries. */
  makeCold(ref: Ref): void {
    this.remove(ref);
    this.#insertAtBorder(this.#newestCold, ref, TRIAL);
    this.trialBytes += this.#bodies.cellBytesOf(ref);
  }

  /** Makes an entry of any queue the newest of KEPT. */
  moveToKept(ref: Ref): void {
    this.remove(ref);
    if (this.#newestPassed === this.newestKept) this.#newestPassed = ref;
    this.#insertAtBorder(this.newestKept, ref, KEPT);
    this.newestKept = ref;
    this.keptBytes += this.#bodies.cellBytesOf(ref);
  }

  /** A use moves a cold entry to MAIN under LRU, and gives it a hit under S3-FIFO. */
  isStillCold(ref: Ref): boolean {
    return (this.#word(ref, STATE) & (QUEUE_MASK | HITS_MASK)) === TRIAL;
  }

  /** The next cold entry will be the oldest outside of KEPT, and the next search for an entry with a TTL starts there. */
  endCold(): void {
    this.#newestCold = this.#newestPassed = this.newestKept;
  }

  /** The entry was moved, with its words. Its cells have grown by `addedBytes`. */
  replace(from: Ref, to: Ref, addedBytes: number): void {
    const words = this.#arena.wordsOf(to);
    const at = this.#arena.wordAt(to);
    const state = words[at + STATE];
    this.#setOlder(words[at + NEWER], to);
    this.#setNewer(words[at + OLDER], to);
    if (from === this.#newestPassed) this.#newestPassed = to;
    if (state & MARKED) this.times.moved(from, to);
    if (state & QUEUE_MASK) this.#replaceOutsideMain(from, to, state, addedBytes);
    for (const { spans } of this.#walks)
      for (const span of spans) {
        if (span.next === from) span.next = to;
        if (span.last === from) span.last = to;
      }
  }

  clear(): void {
    this.newest = this.oldest = this.behindMain = this.newestTrial = this.newestKept = 0;
    this.endCold();
    this.freshBytes = this.trialBytes = this.keptBytes = 0;
    this.times.clear();
    for (const { spans } of this.#walks) for (const span of spans) finish(span);
  }

  get walks(): number {
    return this.#walks.length;
  }

  beginWalk(): OrderWalk {
    const spans = [
      { next: this.oldest, last: this.behindMain },
      { next: this.oldestInMain, last: this.newest },
    ];
    const walk = { spans: spans.filter(({ next, last }) => next !== 0 && last !== 0), hasMarks: false };
    this.#walks.push(walk);
    return walk;
  }

  /** Returns the next entry of a walk, or 0 at its end. */
  advance({ spans }: OrderWalk): Ref {
    for (const span of spans) {
      const ref = span.next;
      if (ref === 0) continue;
      if (ref === span.last) finish(span);
      else span.next = this.#word(ref, NEWER);
      return ref;
    }
    return 0;
  }

  endWalk(walk: OrderWalk): void {
    const place = this.#walks.indexOf(walk);
    if (place >= 0) this.#walks.splice(place, 1);
  }

  #addFirst(ref: Ref, words: Int32Array, at: number): void {
    const older = this.newest;
    words[at + NEWER] = 0;
    words[at + OLDER] = older;
    this.#setNewer(older, ref);
    this.newest = ref;
    if (--this.#untilMark < 0) {
      this.#untilMark = this.times.used(ref, older, this.#untilSample);
      this.#untilSample = 0;
    }
  }

  /** `older` is the border of the cold entries or of KEPT. The borders of the empty parts in front of it move along. */
  #insertAtBorder(older: Ref, ref: Ref, queue: number): void {
    this.#insertAfter(older, ref, queue);
    if (this.behindMain === older) this.behindMain = ref;
    if (this.newestTrial === older) this.newestTrial = ref;
    if (this.#newestCold === older) this.#newestCold = ref;
    if (this.#walks.length > 0) this.#markForWalks(ref);
  }

  /** If `older` is 0, the entry becomes the oldest. It has no hits afterwards. */
  #insertAfter(older: Ref, ref: Ref, queue: number): void {
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    const newer = this.#newerThan(older);
    words[at + STATE] = (words[at + STATE] & ~HITS_MASK) | queue;
    words[at + NEWER] = newer;
    words[at + OLDER] = older;
    this.#setOlder(newer, ref);
    this.#setNewer(older, ref);
  }

  #unlink(ref: Ref, words: Int32Array, at: number): void {
    const newer = words[at + NEWER];
    const older = words[at + OLDER];
    if (this.#walks.length > 0) this.#leaveWalks(ref, newer, older);
    if (ref === this.#newestPassed) this.#newestPassed = older;
    if (words[at + STATE] & (MARKED | QUEUE_MASK)) this.#leaveQueue(ref, words, at);
    this.#setOlder(newer, older);
    this.#setNewer(older, newer);
  }

  /** Split out of `#unlink`, because LRU rarely needs it. */
  #leaveQueue(ref: Ref, words: Int32Array, at: number): void {
    const state = words[at + STATE];
    const older = words[at + OLDER];
    words[at + STATE] = state & ~QUEUE_MASK;
    if (state & MARKED) this.times.left(ref, older);
    if (state & QUEUE_MASK) this.#replaceOutsideMain(ref, older, state, -this.#bodies.cellBytesOf(ref));
  }

  #replaceOutsideMain(from: Ref, to: Ref, state: number, addedBytes: number): void {
    if (from === this.behindMain) this.behindMain = to;
    if (from === this.newestTrial) this.newestTrial = to;
    if (from === this.#newestCold) this.#newestCold = to;
    if (from === this.newestKept) this.newestKept = to;
    const queue = state & QUEUE_MASK;
    if (queue === FRESH) this.freshBytes += addedBytes;
    else if (queue === TRIAL) this.trialBytes += addedBytes;
    else this.keptBytes += addedBytes;
  }

  #markForWalks(ref: Ref): void {
    this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + STATE] |= USED_IN_WALK;
    for (const walk of this.#walks) walk.hasMarks = true;
  }

  /** The ends of spans that are at a removed entry move to its neighbor. */
  #leaveWalks(ref: Ref, newer: Ref, older: Ref): void {
    for (const { spans } of this.#walks)
      for (const span of spans) {
        if (span.next === ref && span.last === ref) finish(span);
        else if (span.next === ref) span.next = newer;
        else if (span.last === ref) span.last = older;
      }
  }

  #newerThan(ref: Ref): Ref {
    return ref === 0 ? this.oldest : this.#word(ref, NEWER);
  }

  #word(ref: Ref, word: number): number {
    return this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + word];
  }

  #setOlder(ref: Ref, older: Ref): void {
    if (ref === 0) this.newest = older;
    else this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + OLDER] = older;
  }

  #setNewer(ref: Ref, newer: Ref): void {
    if (ref === 0) this.oldest = newer;
    else this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + NEWER] = newer;
  }
}

function finish(span: Span): void {
  span.next = 0;
  span.last = 0;
}
