/**
 * The order in which entries are evicted: strict LRU, kept as a doubly linked list through the entries.
 *
 *   newest <-> ... <-> oldest      the word NEWER points to the left, OLDER to the right
 *
 * This file only keeps the order. `Entries` in entries.ts decides when to evict: whenever a reservation needs a page
 * that compaction cannot free. `LiveEntries.evictOldest` in live-entries.ts then removes the oldest entry, and counts
 * it as evicted, or as expired if it had expired already.
 *
 * Using an entry moves it to the front of the list, which writes to three entries.
 *
 * Entries that are copied from another shard are *cold*: they are put at the old end, so that they evict each other and
 * not the entries that clients are using.
 *
 * A walk goes from the oldest entry to the one that was the newest when the walk began. Its two ends are updated when
 * their entries are moved or removed. Entries that are used during the walk are marked, since it will not reach them.
 */
import { assert } from '../base/index.js';
import type { Arena } from './arena.js';
import { UseTimes } from './last-access-times.js';
import { MARKED, NEWER, OLDER, type Ref, STATE, USED_IN_WALK } from './layout.js';

/** From `next` to `last`, both included; 0: nothing is left. */
export interface LruWalk {
  next: Ref;
  last: Ref;
  /** Whether an entry has been marked since the walk began. */
  hasMarks: boolean;
}

export class LruEvictionOrder {
  newest: Ref = 0;
  oldest: Ref = 0;
  /** The newest of the cold entries, or 0 if there are none. */
  #newestCold: Ref = 0;
  readonly #times: UseTimes;
  #untilMark = 0;
  /** Uses until the next sample, if a section has begun before it. */
  #untilSample = 0;
  readonly #arena: Arena;
  readonly #walks: LruWalk[] = [];

  constructor(arena: Arena) {
    this.#arena = arena;
    this.#times = new UseTimes(arena);
  }

  set now(ms: number) {
    if (!this.#times.setNow(ms) || this.#untilMark === 0) return;
    this.#untilSample = this.#untilMark;
    this.#untilMark = 0;
  }

  /** In ms since the epoch: see UseTimes. */
  lastUse(ref: Ref): number {
    return this.#times.lastUse(ref);
  }

  add(ref: Ref): void {
    const words = this.#arena.wordsOf(ref);
    this.#addFirst(ref, words, this.#arena.wordAt(ref));
  }

  remove(ref: Ref): void {
    const words = this.#arena.wordsOf(ref);
    this.#unlink(ref, words, this.#arena.wordAt(ref));
  }

  touch(ref: Ref): void {
    if (ref === this.newest && this.#untilMark > 0) return;
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    this.#unlink(ref, words, at);
    this.#addFirst(ref, words, at);
    if (this.#walks.length === 0) return;
    words[at + STATE] |= USED_IN_WALK;
    for (const walk of this.#walks) walk.hasMarks = true;
  }

  /** Moves the newest entry to the old end, where it is the newest of the cold entries. */
  makeNewestCold(): void {
    const ref = this.newest;
    const words = this.#arena.wordsOf(ref);
    const at = this.#arena.wordAt(ref);
    const older = this.#newestCold;
    if (older !== ref && older !== words[at + OLDER]) {
      this.#unlink(ref, words, at);
      const newer = older === 0 ? this.oldest : this.#arena.wordsOf(older)[this.#arena.wordAt(older) + NEWER];
      words[at + NEWER] = newer;
      words[at + OLDER] = older;
      this.#setOlder(newer, ref);
      this.#setNewer(older, ref);
    }
    this.#newestCold = ref;
  }

  /** The next cold entry will be the oldest of all. */
  endCold(): void {
    this.#newestCold = 0;
  }

  /** The entry was moved, with its words. */
  replace(from: Ref, to: Ref): void {
    const words = this.#arena.wordsOf(to);
    const at = this.#arena.wordAt(to);
    this.#setOlder(words[at + NEWER], to);
    this.#setNewer(words[at + OLDER], to);
    if (words[at + STATE] & MARKED) this.#times.moved(from, to);
    if (from === this.#newestCold) this.#newestCold = to;
    for (const walk of this.#walks) {
      if (walk.next === from) walk.next = to;
      if (walk.last === from) walk.last = to;
    }
  }

  clear(): void {
    this.newest = 0;
    this.oldest = 0;
    this.#newestCold = 0;
    this.#times.clear();
    for (const walk of this.#walks) setEnds(walk, 0, 0);
  }

  get walks(): number {
    return this.#walks.length;
  }

  beginWalk(): LruWalk {
    const walk = { next: this.oldest, last: this.newest, hasMarks: false };
    this.#walks.push(walk);
    return walk;
  }

  advance(walk: LruWalk): void {
    if (walk.next === walk.last) setEnds(walk, 0, 0);
    else walk.next = this.#arena.wordsOf(walk.next)[this.#arena.wordAt(walk.next) + NEWER];
  }

  endWalk(walk: LruWalk): void {
    const place = this.#walks.indexOf(walk);
    if (place >= 0) this.#walks.splice(place, 1);
  }

  verify(most: number): number {
    let count = 0;
    let marked = 0;
    let newer = 0;
    for (let ref = this.newest; ref !== 0; count++) {
      assert(count <= most, 'the recency list has no cycle');
      const words = this.#arena.wordsOf(ref);
      const at = this.#arena.wordAt(ref);
      assert(words[at + NEWER] === newer, 'the recency list is linked in both directions');
      if (this.#times.verify(ref)) marked++;
      newer = ref;
      ref = words[at + OLDER];
    }
    assert(marked === this.#times.markedEntries, 'times are kept of entries that exist');
    assert(marked <= UseTimes.mostMarked(count), 'times are kept of few entries');
    assert(this.oldest === newer, 'the recency list ends with the oldest entry');
    return count;
  }

  #addFirst(ref: Ref, words: Int32Array, at: number): void {
    const older = this.newest;
    words[at + NEWER] = 0;
    words[at + OLDER] = older;
    this.#setNewer(older, ref);
    this.newest = ref;
    if (--this.#untilMark < 0) {
      this.#untilMark = this.#times.used(ref, older, this.#untilSample);
      this.#untilSample = 0;
    }
  }

  #unlink(ref: Ref, words: Int32Array, at: number): void {
    const newer = words[at + NEWER];
    const older = words[at + OLDER];
    if (this.#walks.length > 0) this.#leave(ref, newer, older);
    if (words[at + STATE] & MARKED) this.#times.left(ref, older);
    if (ref === this.#newestCold) this.#newestCold = older;
    this.#setOlder(newer, older);
    this.#setNewer(older, newer);
  }

  /** Ends of walks that are at a removed entry move to its neighbor. */
  #leave(ref: Ref, newer: Ref, older: Ref): void {
    for (const walk of this.#walks) {
      if (walk.next === ref) setEnds(walk, walk.last === ref ? 0 : newer, walk.last === ref ? 0 : walk.last);
      else if (walk.last === ref) walk.last = older;
    }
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

function setEnds(walk: LruWalk, next: Ref, last: Ref): void {
  walk.next = next;
  walk.last = last;
}
