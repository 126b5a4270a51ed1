/**
 * Sixteen databases in one store, with common memory and one eviction order.
 *
 * A database has an inner number, which is eight bits of an entry's STATE and a salt of its hash. SWAPDB exchanges the
 * inner numbers of two databases. FLUSHDB gives a database a new one: entries with the old number cannot be found any more,
 * and are removed later.
 */
import { assert } from '../base/index.js';
import { MAX_DATABASE } from './layout.js';

export const DATABASE_COUNT = 16;
const INNER_COUNT = MAX_DATABASE + 1;

export class Databases {
  /** The inner number of each database. */
  readonly inner = new Uint8Array(DATABASE_COUNT);
  /** By inner number, as all below: `bytes` are those of keys and values. */
  readonly entries = new Float64Array(INNER_COUNT);
  readonly expiring = new Float64Array(INNER_COUNT);
  readonly bytes = new Float64Array(INNER_COUNT);
  /** Flushed entries that still take memory. */
  flushedEntries = 0;
  readonly #isFlushed = new Uint8Array(INNER_COUNT);

  constructor() {
    for (let i = 0; i < DATABASE_COUNT; i++) this.inner[i] = i;
  }

  nameOf(inner: number): number {
    return this.inner.indexOf(inner);
  }

  isFlushed(inner: number): boolean {
    return this.#isFlushed[inner] === 1;
  }

  swap(a: number, b: number): void {
    const inner = this.inner[a];
    this.inner[a] = this.inner[b];
    this.inner[b] = inner;
  }

  /** Whether a database can be flushed. If not, some flushed entries must be removed first. */
  get canFlush(): boolean {
    return this.#unused() >= 0;
  }

  flush(database: number): void {
    const fresh = this.#unused();
    assert(fresh >= 0, 'a database is flushed only when a number is free');
    this.flushedEntries += this.entries[this.inner[database]];
    this.#isFlushed[this.inner[database]] = 1;
    this.#isFlushed[fresh] = 0;
    this.inner[database] = fresh;
  }

  clear(): void {
    this.flushedEntries = 0;
    this.entries.fill(0);
    this.expiring.fill(0);
    this.bytes.fill(0);
  }

  /** The sum over all databases, without what is flushed. */
  total(counts: Float64Array): number {
    let sum = 0;
    for (const inner of this.inner) sum += counts[inner];
    return sum;
  }

  /** -1: all numbers are in use, or have flushed entries. */
  #unused(): number {
    return this.entries.findIndex((count, inner) => count === 0 && !this.inner.includes(inner));
  }
}
