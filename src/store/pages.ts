/**
 * Pages of memory in chunks, with a table of facts by page number. A chunk is allocated with its first page. Page 0 is
 * never used, so that ref 0 means none.
 *
 *   chunk   [in use][free][in use][free][free][untouched ...]
 *
 * The operating system provides a page when it is first touched, but takes memory back only in whole chunks. To return
 * free pages, the store therefore *drains* a chunk: no more pages are taken from it, the contents of its pages move to
 * other chunks, and then it is dropped. The next garbage collection frees it. Detaching its buffer would do that at
 * once, but V8 would then check every access to every typed array of the thread.
 */
import { assert, Block } from '../base/index.js';
import { GRANULE_BYTES } from './size-classes.js';

/** The owner of a page: a size class from 0 on, or one of these. */
export const FREE_PAGE = 255;
export const TABLE_PAGE = 254;

/** What the tables below take per page. They count as used memory. */
export const PAGE_TABLE_BYTES = 15;

const FIRST_ROOM = 64;

/**
 * If the other chunks have too few free pages, a drain may also use untouched ones, up to this share of the drained
 * chunk. The process grows by that much until the chunk has been freed.
 */
const FRESH_SHARE = 1 / 4;

/** Cells of a page have 16-bit numbers. */
const MAX_PAGE_BYTES = 512 * 1024;

export interface PagesOptions {
  readonly pageBytes: number;
  /** A power of two, at least a page. */
  readonly chunkBytes: number;
  /** From 1 on. Tests begin at high addresses. */
  readonly firstPage: number;
}

interface Chunk {
  /** Its position in `words` and `blocks`. */
  readonly index: number;
  /** The pages from `first` to before `end` have been touched. */
  readonly first: number;
  end: number;
  inUse: number;
  /** The first page in its list of free pages, or 0. */
  free: number;
}

const NO_BLOCK = Block.ofLength(0);
const NO_WORDS = new Int32Array(0);

export class Pages {
  /** By chunk: the same memory as words and as bytes. */
  readonly words: Int32Array[] = [];
  readonly blocks: Block[] = [];
  inUse = 0;
  /** Most pages in use. */
  limit = 0;
  /** By page, as all below: size class, FREE_PAGE or TABLE_PAGE. */
  owner = new Uint8Array(FIRST_ROOM);
  /** Live cells; cells ever used; the first free cell. */
  live = new Uint16Array(FIRST_ROOM);
  used = new Uint16Array(FIRST_ROOM);
  freeCell = new Uint16Array(FIRST_ROOM);
  previous = new Int32Array(FIRST_ROOM);
  next = new Int32Array(FIRST_ROOM);
  /** The pages that take memory, which are those in use and those that have been released. */
  touched = 0;
  /** How many chunks have been left to the garbage collector. */
  droppedChunks = 0;
  readonly #firstPage: number;
  readonly #chunkBytes: number;
  readonly #pagesPerChunk: number;
  readonly #maxChunks: number;
  /** The chunks that are allocated, in the order in which their pages are taken. */
  protected readonly chunks: Chunk[] = [];
  readonly #byIndex: (Chunk | undefined)[] = [];
  /** The chunk that is being emptied, and how many untouched pages may still be taken instead of its free ones. */
  #drain: { readonly chunk: Chunk; freshPages: number } | undefined = undefined;

  constructor(options: PagesOptions) {
    const { pageBytes, chunkBytes } = options;
    assert(
      isPowerOfTwo(pageBytes) && pageBytes <= MAX_PAGE_BYTES,
      'a page is a power of two, at most 512 KB',
    );
    assert(isPowerOfTwo(chunkBytes) && chunkBytes >= pageBytes, 'a chunk is a power of two, at least a page');
    this.#firstPage = options.firstPage;
    this.#chunkBytes = chunkBytes;
    this.#pagesPerChunk = chunkBytes / pageBytes;
    this.#maxChunks = MAX_ARENA_BYTES / chunkBytes;
  }

  take(owner: number): number {
    assert(this.inUse < this.limit, 'a page is taken only when one is left');
    const chunk = this.#chunkWithRoom();
    let page = chunk.free;
    if (page === 0) page = this.#takeFresh(chunk);
    else chunk.free = this.next[page];
    this.owner[page] = owner;
    chunk.inUse++;
    this.inUse++;
    return page;
  }

  release(page: number): void {
    const chunk = this.chunkOf(page);
    this.owner[page] = FREE_PAGE;
    this.next[page] = chunk.free;
    chunk.free = page;
    chunk.inUse--;
    this.inUse--;
  }

  /** Releases all pages, and drops all chunks but one. */
  clear(): void {
    for (const chunk of this.chunks.slice(1)) this.#drop(chunk);
    this.#drain = undefined;
    for (const page of [...this.allInUse()].reverse()) this.release(page);
  }

  get isDraining(): boolean {
    return this.#drain !== undefined;
  }

  /** Whether a chunk can be drained once this many of the touched pages are free. */
  canDrain(freePages: number): boolean {
    return this.chunks.some((chunk) => this.#canDrain(chunk, freePages));
  }

  /** Begins to drain the chunk that needs the fewest moves. `canDrain` must be true for the pages that are free now. */
  beginDrain(): void {
    const chunk = this.chunks
      .filter((one) => this.#canDrain(one, this.touched - this.inUse))
      .reduce((best, one) => (one.inUse < best.inUse ? one : best));
    this.#drain = { chunk, freshPages: this.#freshPagesFor(chunk) };
  }

  /** Returns a page that must be emptied next. If none is left, the drained chunk is dropped, and the result is 0. */
  continueDrain(): number {
    assert(this.#drain !== undefined, 'a drain has begun');
    const { chunk } = this.#drain;
    for (let page = chunk.first; page < chunk.end; page++) if (this.owner[page] !== FREE_PAGE) return page;
    this.#drain = undefined;
    this.#drop(chunk);
    return 0;
  }

  *allInUse(): Generator<number> {
    for (const { first, end } of this.chunks) {
      for (let page = first; page < end; page++) if (this.owner[page] !== FREE_PAGE) yield page;
    }
  }

  /** Free pages are preferred to untouched ones, since they take memory already. */
  #chunkWithRoom(): Chunk {
    const drain = this.#drain;
    for (const chunk of this.chunks) if (chunk.free !== 0 && chunk !== drain?.chunk) return chunk;
    if (drain !== undefined && drain.freshPages-- === 0) {
      // The store is growing again, so it needs the chunk after all.
      this.#drain = undefined;
      return this.#chunkWithRoom();
    }
    for (const chunk of this.chunks) {
      if (chunk.end < (chunk.index + 1) * this.#pagesPerChunk && chunk !== drain?.chunk) return chunk;
    }
    return this.#addChunk();
  }

  #takeFresh(chunk: Chunk): number {
    const page = chunk.end++;
    this.touched++;
    if (page >= this.owner.length) this.#grow(page + 1);
    return page;
  }

  #canDrain(chunk: Chunk, freePages: number): boolean {
    return freePages + this.#freshPagesFor(chunk) >= chunk.end - chunk.first;
  }

  #freshPagesFor(chunk: Chunk): number {
    // Refs cannot address another chunk.
    if (this.#vacantIndex() >= this.#maxChunks) return 0;
    return Math.floor(FRESH_SHARE * (chunk.end - chunk.first));
  }

  protected chunkOf(page: number): Chunk {
    return this.#byIndex[Math.floor(page / this.#pagesPerChunk)] as Chunk;
  }

  #vacantIndex(): number {
    let index = Math.floor(this.#firstPage / this.#pagesPerChunk);
    while (this.#byIndex[index] !== undefined) index++;
    return index;
  }

  #addChunk(): Chunk {
    const buffer = new ArrayBuffer(this.#chunkBytes);
    const index = this.#vacantIndex();
    while (this.blocks.length <= index) {
      this.blocks.push(NO_BLOCK);
      this.words.push(NO_WORDS);
      this.#byIndex.push(undefined);
    }
    this.blocks[index] = new Block(new Uint8Array(buffer));
    this.words[index] = new Int32Array(buffer);
    const first = Math.max(this.#firstPage, index * this.#pagesPerChunk);
    const chunk = { index, first, end: first, inUse: 0, free: 0 };
    this.#byIndex[index] = chunk;
    this.chunks.push(chunk);
    return chunk;
  }

  #drop(chunk: Chunk): void {
    this.blocks[chunk.index] = NO_BLOCK;
    this.words[chunk.index] = NO_WORDS;
    this.#byIndex[chunk.index] = undefined;
    this.chunks.splice(this.chunks.indexOf(chunk), 1);
    this.touched -= chunk.end - chunk.first;
    this.inUse -= chunk.inUse;
    this.droppedChunks++;
  }

  #grow(least: number): void {
    const length = Math.max(least, this.owner.length * 2);
    this.owner = copied(this.owner, new Uint8Array(length));
    this.live = copied(this.live, new Uint16Array(length));
    this.used = copied(this.used, new Uint16Array(length));
    this.freeCell = copied(this.freeCell, new Uint16Array(length));
    this.previous = copied(this.previous, new Int32Array(length));
    this.next = copied(this.next, new Int32Array(length));
  }
}

export const MAX_ARENA_BYTES = 2 ** 32 * GRANULE_BYTES;

function isPowerOfTwo(value: number): boolean {
  return Number.isInteger(Math.log2(value));
}

function copied<T extends Uint8Array | Uint16Array | Int32Array>(table: T, larger: T): T {
  larger.set(table);
  return larger;
}
