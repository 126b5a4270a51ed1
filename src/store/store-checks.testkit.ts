/**
 * Checks that all structures of a store agree with each other, and throws an InvariantError if they do not. It visits
 * every entry and every page. The members in brackets are `protected`, which TypeScript lets a test read in this way.
 */
import { assert } from '../base/index.js';
import { type Arena, NO_CELL } from './arena.js';
import type { Entries } from './entries.js';
import type { KeyIndex } from './key-index.js';
import { MAX_SECTIONS, SAMPLED_ONE_OF } from './last-access-times.js';
import {
  BEFORE,
  CHAIN,
  EXPIRES,
  FRAGMENT,
  FRESH,
  HASH,
  KEPT,
  LARGE,
  LIVE,
  MAIN,
  MARKED,
  NEWER,
  NEXT,
  OLDER,
  POSITION,
  QUEUE_MASK,
  type Ref,
  STATE,
  TRIAL,
} from './layout.js';
import type { LiveEntries } from './live-entries.js';
import { FREE_PAGE, type Pages, TABLE_PAGE } from './pages.js';
import { GRANULE_BYTES } from './size-classes.js';
import type { Store } from './store.js';

export function verifyStore(store: Store): void {
  const live = store['live'];
  const { entries } = live;
  const refs = verifyIndex(entries.index, entries.arena);
  const cells = verifyBodies(entries, refs);
  verifyOrder(entries);
  verifyUseTimes(entries, refs);
  verifyLifetimes(entries, refs);
  verifyPersistent(entries, refs);
  verifyArena(entries.arena, cells, entries.index.pages + entries.lifetimes.pages);
  verifyPages(entries.arena.pages);
  verifyDatabases(live, refs);
  store.verify();
}

export function verifyPages(pages: Pages): void {
  let touched = 0;
  for (const chunk of pages['chunks']) {
    touched += chunk.end - chunk.first;
    let free = chunk.end - chunk.first - chunk.inUse;
    for (let page = chunk.free; page !== 0 && free >= 0; page = pages.next[page]) {
      assert(
        pages.owner[page] === FREE_PAGE && pages['chunkOf'](page) === chunk,
        'a chunk lists its own free pages',
      );
      free--;
    }
    assert(free === 0, 'free pages are in the list of free pages');
  }
  assert(pages.touched === touched, 'touched pages are counted');
  assert(pages.inUse === [...pages.allInUse()].length, 'pages in use are counted');
}

/** Returns all entries. */
function verifyIndex(index: KeyIndex, arena: Arena): Ref[] {
  const refs: Ref[] = [];
  const segments = index['segments'];
  const perSegment = arena.pageBytes / 4;
  assert(segments.length === Math.ceil(index.buckets / perSegment), 'the index holds the segments it needs');
  for (let bucket = 0; bucket < index.buckets; bucket++) {
    const head = segments[Math.floor(bucket / perSegment)][bucket % perSegment];
    for (let ref = head; ref !== 0; ref = wordOf(arena, ref, CHAIN)) {
      assert(index.chainOf(wordOf(arena, ref, HASH)) === head, 'an entry is in the bucket of its hash');
      assert(refs.push(ref) <= index.entries, 'chains have no cycle');
    }
  }
  assert(refs.length === index.entries, 'the index holds the entries it counts');
  return refs;
}

/** Returns the number of cells that the entries and their fragments take. */
function verifyBodies(entries: Entries, refs: readonly Ref[]): number {
  const { arena, bodies } = entries;
  let cells = 0;
  for (const ref of refs) {
    const state = wordOf(arena, ref, STATE);
    assert((state & LIVE) !== 0 && (state & FRAGMENT) === 0, 'the index holds live entries');
    bodies.shapeOf(bodies.keyLength(ref) + bodies.valueLength(ref), state);
    assert(arena.classes.classOf(bodies.cellBytes) === arena.classAt(ref), 'a cell is of the class it needs');
    cells += 1 + bodies.fragments;
    if (state & LARGE) verifyFragments(entries, ref, bodies.fragments);
  }
  return cells;
}

function verifyFragments({ arena, bodies }: Entries, ref: Ref, count: number): void {
  let before = ref;
  let fragment = bodies.firstFragment(ref);
  for (let i = 0; i < count; i++) {
    assert(fragment !== 0, 'a large entry has the fragments it needs');
    assert(wordOf(arena, fragment, STATE) === (LIVE | FRAGMENT), 'a fragment is live');
    assert(wordOf(arena, fragment, BEFORE) === before, 'a fragment points back');
    before = fragment;
    fragment = wordOf(arena, fragment, NEXT);
  }
  assert(fragment === 0, 'a large entry has no more fragments than it needs');
}

function verifyOrder({ arena, bodies, index, order }: Entries): void {
  let [count, newer, queue, freshBytes, trialBytes, keptBytes] = [0, 0, MAIN, 0, 0, 0];
  for (let ref = order.newest; ref !== 0; count++) {
    assert(count <= index.entries, 'the eviction order has no cycle');
    assert(wordOf(arena, ref, NEWER) === newer, 'the eviction order is linked in both directions');
    if (ref === order['behindMain']) queue = FRESH;
    if (ref === order['newestTrial']) queue = TRIAL;
    if (ref === order['newestKept']) queue = KEPT;
    assert((wordOf(arena, ref, STATE) & QUEUE_MASK) === queue, 'an entry knows its queue');
    if (queue === FRESH) freshBytes += bodies.cellBytesOf(ref);
    if (queue === TRIAL) trialBytes += bodies.cellBytesOf(ref);
    if (queue === KEPT) keptBytes += bodies.cellBytesOf(ref);
    newer = ref;
    ref = wordOf(arena, ref, OLDER);
  }
  assert(freshBytes === order.freshBytes && trialBytes === order.trialBytes, 'queues count their bytes');
  assert(keptBytes === order.keptBytes, 'the bytes of the kept sets are counted');
  assert(order.oldest === newer, 'the eviction order ends with the oldest entry');
  assert(count === index.entries, 'the eviction order holds every entry');
}

function verifyUseTimes({ arena, order }: Entries, refs: readonly Ref[]): void {
  const times = order['times'];
  const timed = new Set([...times['sections'].keys(), ...times['samples'].keys()]);
  let marked = 0;
  for (const ref of refs) {
    const isMarked = (wordOf(arena, ref, STATE) & MARKED) !== 0;
    assert(isMarked === timed.has(ref), 'a marked entry has a time');
    if (isMarked) marked++;
  }
  assert(marked === timed.size, 'times are kept of entries that exist');
  assert(marked <= 2 * MAX_SECTIONS + (4 * refs.length) / SAMPLED_ONE_OF, 'times are kept of few entries');
}

function verifyLifetimes({ arena, lifetimes }: Entries, refs: readonly Ref[]): void {
  const expires = (ref: Ref): boolean => (wordOf(arena, ref, STATE) & EXPIRES) !== 0;
  assert(lifetimes.count === refs.filter(expires).length, 'the list of lifetimes holds what expires');
  for (let place = 0; place < lifetimes.count; place++) {
    const ref = lifetimes.at(place);
    assert(expires(ref), 'what is in the list of lifetimes expires');
    assert(wordOf(arena, ref, POSITION) === place, 'an entry knows its place in the list of lifetimes');
  }
}

function verifyPersistent(entries: Entries, refs: readonly Ref[]): void {
  const bytes = refs.reduce((sum, ref) => sum + (entries.isPersistent(ref) ? entries.bytesOf(ref) : 0), 0);
  assert(bytes === entries.persistentBytes, 'the memory of persistent entries is counted');
}

function verifyArena(arena: Arena, cells: number, tablePages: number): void {
  const { pages } = arena;
  const free = new Int32Array(arena.freeCells.length);
  let live = 0;
  let tables = 0;
  for (const page of pages.allInUse()) {
    const owner = pages.owner[page];
    if (owner === TABLE_PAGE) {
      tables++;
      continue;
    }
    verifyCells(arena, page, owner);
    live += pages.live[page];
    free[owner] += arena.classes.perPage[owner] - pages.live[page];
  }
  assert(live === cells, 'the arena holds the cells its owner knows of');
  assert(tables === tablePages, 'the arena holds the tables its owner knows of');
  for (let i = 0; i < free.length; i++) verifyClass(arena, i, free[i]);
}

function verifyCells(arena: Arena, page: number, cellClass: number): void {
  const { pages } = arena;
  const granules = arena.classes.cellBytes[cellClass] / GRANULE_BYTES;
  const start = (page * (arena.pageBytes / GRANULE_BYTES)) | 0;
  let live = 0;
  for (let i = 0; i < pages.used[page]; i++) if (wordOf(arena, start + i * granules, STATE) & LIVE) live++;
  assert(live === pages.live[page] && live > 0, 'a page counts its live cells, and has one');
  let freed = 0;
  for (let cell = pages.freeCell[page]; cell !== NO_CELL; freed++) {
    assert(freed < pages.used[page] && cell % granules === 0, 'a list of free cells is consistent');
    cell = wordOf(arena, start + cell, 0);
  }
  assert(live + freed === pages.used[page], 'a cell that was used is live or free');
}

function verifyClass(arena: Arena, cellClass: number, free: number): void {
  const { pages } = arena;
  const perPage = arena.classes.perPage[cellClass];
  assert(arena.freeCells[cellClass] === free, 'free cells of a class are counted');
  const isRich = (arena['rich'][cellClass >>> 5] & (1 << cellClass)) !== 0;
  assert(isRich === free >= perPage, 'a class with a page of free cells is rich');
  let listed = 0;
  let previous = 0;
  for (let page = arena['first'][cellClass]; page !== 0; page = pages.next[page]) {
    assert(
      pages.owner[page] === cellClass && pages.previous[page] === previous,
      'a list of pages is consistent',
    );
    listed += perPage - pages.live[page];
    assert(listed <= free, 'a list of pages has no cycle');
    previous = page;
  }
  assert(arena['last'][cellClass] === previous && listed === free, 'pages with a free cell are listed');
}

function verifyDatabases(live: LiveEntries, refs: readonly Ref[]): void {
  const { databases } = live;
  const { bodies } = live.entries;
  const entries = databases.entries.map(() => 0);
  const [expiring, bytes] = [entries.slice(), entries.slice()];
  let flushed = 0;
  for (const ref of refs) {
    const inner = live.databaseOf(ref);
    entries[inner]++;
    if (live.isFlushed(ref)) flushed++;
    if (live.state(ref) & EXPIRES) expiring[inner]++;
    bytes[inner] += bodies.keyLength(ref) + bodies.valueLength(ref);
  }
  assert(flushed === databases.flushedEntries, 'flushed entries are counted');
  for (let inner = 0; inner < entries.length; inner++) {
    assert(entries[inner] === databases.entries[inner], 'entries of a database are counted');
    assert(expiring[inner] === databases.expiring[inner], 'entries that expire are counted');
    assert(bytes[inner] === databases.bytes[inner], 'bytes of a database are counted');
  }
}

function wordOf(arena: Arena, ref: Ref, word: number): number {
  return arena.wordsOf(ref)[arena.wordAt(ref) + word];
}
