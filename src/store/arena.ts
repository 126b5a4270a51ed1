/**
 * Memory in pages and cells, outside the JavaScript heap.
 *
 *   chunk (one ArrayBuffer)          [page][page][page]...
 *   page of a class (64 KB)          [cell][cell][cell]...[not yet used]
 *
 * A page belongs to a size class or to a table (index, list of lifetimes), or is free. A class is *rich* when its free
 * cells would fill a page. Then `compact` can empty one of its pages by moving the cells into the others, so at most a
 * page per class is lost to free cells. All operations are O(1); `compact` moves at most one page of cells, and its
 * caller corrects what pointed to them.
 */
import { assert, type Block } from '../base/index.js';
import { LIVE, type Ref, STATE } from './layout.js';
import { Pages, type PagesOptions, TABLE_PAGE } from './pages.js';
import { GRANULE_BYTES, SizeClasses } from './size-classes.js';

export const NO_CELL = 0xffff;

const PAGES_LOOKED_AT = 8;

export class Arena {
  readonly classes: SizeClasses;
  readonly pages: Pages;
  readonly pageBytes: number;
  /** By class, in the pages it has. */
  readonly freeCells: Int32Array;
  readonly #words: readonly Int32Array[];
  readonly #blocks: readonly Block[];
  // With `= 0` V8 knows that these are small integers: docs/internals/decisions/0028.
  readonly #chunkShift: number = 0;
  readonly #chunkMask: number = 0;
  readonly #pageShift: number = 0;
  readonly #pageMask: number = 0;
  /** First and last page of each class's list of pages with a free cell; 0: none. */
  protected readonly first: Int32Array;
  protected readonly last: Int32Array;
  protected readonly rich: Int32Array;

  constructor(options: PagesOptions) {
    this.classes = new SizeClasses(options.pageBytes);
    this.pages = new Pages(options);
    this.#words = this.pages.words;
    this.#blocks = this.pages.blocks;
    this.pageBytes = options.pageBytes;
    this.#chunkShift = Math.log2(options.chunkBytes / GRANULE_BYTES);
    this.#chunkMask = options.chunkBytes / GRANULE_BYTES - 1;
    this.#pageShift = Math.log2(options.pageBytes / GRANULE_BYTES);
    this.#pageMask = options.pageBytes / GRANULE_BYTES - 1;
    const classCount = this.classes.cellBytes.length;
    assert(classCount < TABLE_PAGE, 'size classes are numbered in a byte');
    this.freeCells = new Int32Array(classCount);
    this.first = new Int32Array(classCount);
    this.last = new Int32Array(classCount);
    this.rich = new Int32Array((classCount + 31) >>> 5);
  }

  /** The cell's first word is at `wordAt`. */
  wordsOf(ref: Ref): Int32Array {
    return this.#words[ref >>> this.#chunkShift];
  }

  wordAt(ref: Ref): number {
    return (ref & this.#chunkMask) << 1;
  }

  /** The cell's first byte is at `byteAt`. */
  blockOf(ref: Ref): Block {
    return this.#blocks[ref >>> this.#chunkShift];
  }

  byteAt(ref: Ref): number {
    return (ref & this.#chunkMask) << 3;
  }

  /** Reads a word at each of these refs into the CPU's cache. The result depends on all of them. */
  read(refs: Int32Array, count: number): number {
    const chunks = this.#words;
    const shift = this.#chunkShift | 0;
    const mask = this.#chunkMask | 0;
    let seen = 0;
    for (let i = 0; i < count; i++) seen ^= chunks[refs[i] >>> shift][(refs[i] & mask) << 1];
    return seen;
  }

  classAt(ref: Ref): number {
    return this.pages.owner[ref >>> this.#pageShift];
  }

  get pagesLeft(): number {
    return this.pages.limit - this.pages.inUse;
  }

  /** Pages needed for `cells` more cells of a class. */
  pagesFor(cellClass: number, cells: number): number {
    const missing = cells - this.freeCells[cellClass];
    return missing <= 0 ? 0 : Math.ceil(missing / this.classes.perPage[cellClass]);
  }

  /** If the class needs a page for it, one must be left. */
  allocate(cellClass: number): Ref {
    const page = this.first[cellClass] || this.#openPage(cellClass);
    const start = page << this.#pageShift;
    const cell = this.pages.freeCell[page];
    let ref: Ref;
    if (cell === NO_CELL) {
      ref = start + this.pages.used[page]++ * (this.classes.cellBytes[cellClass] >>> 3);
    } else {
      ref = start + cell;
      this.pages.freeCell[page] = this.wordsOf(ref)[this.wordAt(ref)];
    }
    const perPage = this.classes.perPage[cellClass];
    if (++this.pages.live[page] === perPage) this.#unlist(page, cellClass);
    this.#addFree(cellClass, -1);
    return ref | 0;
  }

  free(ref: Ref): void {
    const page = ref >>> this.#pageShift;
    const cellClass = this.pages.owner[page];
    const words = this.wordsOf(ref);
    const at = this.wordAt(ref);
    assert((words[at + STATE] & LIVE) !== 0, 'a cell is freed once');
    words[at + STATE] = 0;
    words[at] = this.pages.freeCell[page];
    this.pages.freeCell[page] = ref & this.#pageMask;
    const perPage = this.classes.perPage[cellClass];
    if (this.pages.live[page]-- === perPage) this.#list(page, cellClass);
    this.#addFree(cellClass, 1);
    if (this.pages.live[page] === 0) this.#closePage(page, cellClass);
  }

  takePage(): number {
    return this.pages.take(TABLE_PAGE);
  }

  pageWords(page: number): Int32Array {
    const block = this.blockOf(page << this.#pageShift);
    const at = block.bytes.byteOffset + this.byteAt(page << this.#pageShift);
    return new Int32Array(block.bytes.buffer, at, this.pageBytes >>> 2);
  }

  returnPage(page: number): void {
    assert(this.pages.owner[page] === TABLE_PAGE, 'only a table page is returned whole');
    this.pages.release(page);
  }

  /** If `page` is one of the `pages` of a table, moves that segment to another page. One page must be left. */
  moveSegment(page: number, pages: number[], segments: Int32Array[]): void {
    const at = pages.indexOf(page);
    if (at < 0) return;
    pages[at] = this.takePage();
    const words = this.pageWords(pages[at]);
    words.set(segments[at]);
    segments[at] = words;
    this.returnPage(page);
  }

  /** The pages that take memory, but would be free if all rich classes were compacted. */
  get sparePages(): number {
    return this.pages.touched - this.pages.inUse + this.compactablePages;
  }

  /** The pages that compacting all rich classes would free. */
  get compactablePages(): number {
    const { perPage } = this.classes;
    return this.freeCells.reduce((sum, cells, i) => sum + Math.floor(cells / perPage[i]), 0);
  }

  /** -1: none but the two given. */
  richClass(notThis: number, norThis: number): number {
    for (let i = 0; i < this.rich.length; i++) {
      let bits = this.rich[i];
      if (notThis >>> 5 === i) bits &= ~(1 << notThis);
      if (norThis >>> 5 === i) bits &= ~(1 << norThis);
      if (bits !== 0) return i * 32 + (31 - Math.clz32(bits));
    }
    return -1;
  }

  /**
   * Empties one page of a rich class into the others. `moved` is called after the bytes of a cell were copied. Returns
   * how many cells were moved.
   */
  compact(cellClass: number, moved: (from: Ref, to: Ref) => void): number {
    return this.moveCells(this.#emptiestPage(cellClass), moved);
  }

  /** Empties any page of cells, like `compact`. Unless its class is rich, one page must be left. */
  moveCells(page: number, moved: (from: Ref, to: Ref) => void): number {
    const cellClass = this.pages.owner[page];
    const granules = this.classes.cellBytes[cellClass] >>> 3;
    const start = page << this.#pageShift;
    let left = this.pages.live[page];
    const count = left;
    const own = this.classes.perPage[cellClass] - left;
    if (own > 0) this.#unlist(page, cellClass);
    this.#addFree(cellClass, -own);
    for (let i = 0; left > 0; i++) {
      const from = (start + i * granules) | 0;
      const source = this.wordsOf(from);
      const fromAt = this.wordAt(from);
      if ((source[fromAt + STATE] & LIVE) === 0) continue;
      const to = this.allocate(cellClass);
      this.#copyCell(source, fromAt, to, granules << 1);
      source[fromAt + STATE] = 0;
      moved(from, to);
      left--;
    }
    this.pages.live[page] = 0;
    this.pages.release(page);
    return count;
  }

  clear(): void {
    this.pages.clear();
    this.freeCells.fill(0);
    this.first.fill(0);
    this.last.fill(0);
    this.rich.fill(0);
  }

  #copyCell(source: Int32Array, fromAt: number, to: Ref, count: number): void {
    const target = this.wordsOf(to);
    const toAt = this.wordAt(to);
    if (target === source) target.copyWithin(toAt, fromAt, fromAt + count);
    else target.set(source.subarray(fromAt, fromAt + count), toAt);
  }

  #emptiestPage(cellClass: number): number {
    let best = this.last[cellClass];
    let page = best;
    for (let i = 1; i < PAGES_LOOKED_AT; i++) {
      page = this.pages.previous[page];
      if (page === 0) break;
      if (this.pages.live[page] < this.pages.live[best]) best = page;
    }
    return best;
  }

  #openPage(cellClass: number): number {
    const page = this.pages.take(cellClass);
    this.pages.live[page] = 0;
    this.pages.used[page] = 0;
    this.pages.freeCell[page] = NO_CELL;
    this.#list(page, cellClass);
    this.#addFree(cellClass, this.classes.perPage[cellClass]);
    return page;
  }

  #closePage(page: number, cellClass: number): void {
    this.#unlist(page, cellClass);
    this.#addFree(cellClass, -this.classes.perPage[cellClass]);
    this.pages.release(page);
  }

  #addFree(cellClass: number, cells: number): void {
    this.freeCells[cellClass] += cells;
    const bit = 1 << cellClass;
    if (this.freeCells[cellClass] >= this.classes.perPage[cellClass]) this.rich[cellClass >>> 5] |= bit;
    else this.rich[cellClass >>> 5] &= ~bit;
  }

  /** In front: pages in which a cell was just freed are nearly full, and are filled first. */
  #list(page: number, cellClass: number): void {
    const first = this.first[cellClass];
    this.pages.previous[page] = 0;
    this.pages.next[page] = first;
    if (first === 0) this.last[cellClass] = page;
    else this.pages.previous[first] = page;
    this.first[cellClass] = page;
  }

  #unlist(page: number, cellClass: number): void {
    const previous = this.pages.previous[page];
    const next = this.pages.next[page];
    if (previous === 0) this.first[cellClass] = next;
    else this.pages.next[previous] = next;
    if (next === 0) this.last[cellClass] = previous;
    else this.pages.previous[next] = previous;
  }
}
