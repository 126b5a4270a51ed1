/**
 * Draws entries in proportion to their memory, so that one large value counts as surely as many small ones.
 *
 *   live cells, page after page   [    x ][x     ][   x  ][     x]     one random point in each stretch of equal size
 *
 * It reads the pages as they are now, so it does not matter how the entries got there, and writes keep no records for it.
 */
import { assert, type Random } from '../base/index.js';
import type { Entries } from './entries.js';
import { CHAIN, FRAGMENT, HASH, LARGE, LIVE, OWNER_HASH, type Ref, STATE } from './layout.js';
import { FREE_PAGE, TABLE_PAGE } from './pages.js';
import { GRANULE_BYTES } from './size-classes.js';

/** Keys with 5 % of the memory get 410 points, so an error of a fifth is more than four standard deviations. */
const POINTS = 8192;
/** If pages are so empty that it takes more tries than this to find a live cell, there are fewer points. */
const MAX_MEAN_TRIES = 32;

/**
 * `visit` gets an entry, possibly several times, and the memory that it stands for. It must not change the store.
 * The generator pauses after each page and each cell. The store may change then, but must not be cleared.
 */
export function* sampleMemory(
  entries: Entries,
  random: Random,
  visit: (ref: Ref, bytes: number) => void,
): Generator<void> {
  const { arena, bodies } = entries;
  const { pages } = arena;
  const { cellPages, stretchBytes } = yield* surveyPages(entries);
  const visitIfLive = (page: number, offset: number, bytes: number): boolean => {
    const cell = ((page * arena.pageBytes + offset) / GRANULE_BYTES) | 0;
    const state = wordOf(entries, cell, STATE);
    if ((state & LIVE) === 0) return false;
    const ref = state & FRAGMENT ? ownerOf(entries, cell) : cell;
    visit(ref, (bytes * entries.bytesOf(ref)) / bodies.cellBytesOf(ref));
    return true;
  };
  let stretches = 0;
  let point = random.fraction();
  for (const page of cellPages) {
    yield;
    // During any pause, the page can be released, or be given to another size class or to a table.
    const owner = pages.owner[page];
    if (owner === FREE_PAGE || owner === TABLE_PAGE) continue;
    const cellBytes = arena.classes.cellBytes[owner];
    if (cellBytes >= stretchBytes) {
      // Each of these cells would get a point anyway, so they are counted exactly.
      for (let position = 0; pages.owner[page] === owner && position < pages.used[page]; position++) {
        visitIfLive(page, position * cellBytes, cellBytes);
        yield;
      }
      continue;
    }
    stretches += (pages.live[page] * cellBytes) / stretchBytes;
    // This ends because a page without a live cell is released.
    while (pages.owner[page] === owner && point < stretches) {
      if (visitIfLive(page, random.below(pages.used[page]) * cellBytes, stretchBytes))
        point = Math.floor(point) + 1 + random.fraction();
      yield;
    }
  }
}

function* surveyPages({ arena }: Entries): Generator<void, { cellPages: number[]; stretchBytes: number }> {
  const { pages, classes } = arena;
  const cellPages: number[] = [];
  let [liveBytes, usedBytes] = [0, 0];
  for (const page of pages.allInUse()) {
    if (pages.owner[page] === TABLE_PAGE) continue;
    cellPages.push(page);
    liveBytes += pages.live[page] * classes.cellBytes[pages.owner[page]];
    usedBytes += pages.used[page] * classes.cellBytes[pages.owner[page]];
    yield;
  }
  return { cellPages, stretchBytes: Math.max(liveBytes, usedBytes / MAX_MEAN_TRIES) / POINTS };
}

/** Two large entries with the same 32-bit hash are mistaken for each other, which is too rare to affect an estimate. */
function ownerOf(entries: Entries, fragment: Ref): Ref {
  const hash = wordOf(entries, fragment, OWNER_HASH);
  for (let ref = entries.index.chainOf(hash); ; ref = wordOf(entries, ref, CHAIN)) {
    assert(ref !== 0, 'a fragment has the hash of its entry');
    if (wordOf(entries, ref, HASH) === hash && wordOf(entries, ref, STATE) & LARGE) return ref;
  }
}

function wordOf({ arena }: Entries, cell: Ref, word: number): number {
  return arena.wordsOf(cell)[arena.wordAt(cell) + word];
}
