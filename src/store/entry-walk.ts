/**
 * Visits all entries of database 0 in their eviction order, so that a copy evicts in about the same order.
 *
 *   1  the eviction order as it was when the walk began, from the oldest entry to the newest
 *   2  the index, for the entries that have moved to the front since then, which are marked; skipped if there are none
 *
 * An entry that exists during the whole walk is visited once or twice, one that is added meanwhile perhaps not. The walk
 * ends even if entries are used all the time. The store may change between two calls of `next`. A mark that another walk
 * has left causes a second visit.
 */

import type { OrderWalk } from './eviction-order.js';
import { type Ref, STATE, USED_IN_WALK } from './layout.js';
import type { LiveEntries } from './live-entries.js';
import { MOST_LOADED, Prefetch } from './prefetch.js';

const STEPS_AT_ONCE = 1024;

export class EntryWalk {
  readonly #live: LiveEntries;
  readonly #inOrder: OrderWalk;
  readonly #prefetch: Prefetch;
  #visitedBuckets = 0;
  /** In the second part; undefined before it. */
  #cursor: number | undefined;
  #isOver = false;

  constructor(live: LiveEntries) {
    this.#live = live;
    this.#prefetch = new Prefetch(live.entries);
    this.#inOrder = live.entries.order.beginWalk();
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /**
   * Visits some more entries, also expired ones. `visit` must not change the store. It returns whether it wants more;
   * if not, it still gets the rest of the current bucket.
   */
  next(visit: (ref: Ref) => boolean): void {
    let wantsMore = true;
    for (let step = 0; step < STEPS_AT_ONCE && wantsMore && !this.#isOver; step++) {
      wantsMore =
        this.#cursor === undefined ? this.#visitNext(visit) : this.#visitMarked(this.#cursor, visit);
    }
  }

  /** Must be called if the walk is not over. */
  end(): void {
    this.#isOver = true;
    this.#live.entries.order.endWalk(this.#inOrder);
  }

  #visitNext(visit: (ref: Ref) => boolean): boolean {
    const ref = this.#live.entries.order.advance(this.#inOrder);
    if (ref === 0) {
      if (this.#inOrder.hasMarks) this.#cursor = 0;
      else this.end();
      return true;
    }
    return this.#isVisible(ref) ? visit(ref) : true;
  }

  #visitMarked(cursor: number, visit: (ref: Ref) => boolean): boolean {
    const { arena, index, order } = this.#live.entries;
    if (this.#visitedBuckets++ % MOST_LOADED === 0) this.#prefetch.loadForWalk(cursor);
    // Another walk may still need the marks.
    const clears = order.walks === 1;
    let wantsMore = true;
    this.#cursor = index.walk(cursor, (ref) => {
      const words = arena.wordsOf(ref);
      const at = arena.wordAt(ref);
      if ((words[at + STATE] & USED_IN_WALK) === 0) return;
      if (clears) words[at + STATE] &= ~USED_IN_WALK;
      if (this.#isVisible(ref) && !visit(ref)) wantsMore = false;
    });
    if (this.#cursor === 0) this.end();
    return wantsMore;
  }

  #isVisible(ref: Ref): boolean {
    return this.#live.databaseOf(ref) === this.#live.databases.inner[0];
  }
}
