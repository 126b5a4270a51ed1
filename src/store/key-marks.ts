/**
 * Remembers which keys a loader has read, so that a write of such a key can also invalidate the values that were built from it
 * (engines/drivers/key-marks.ts).
 *
 * The marks are a table of times, indexed by the hash of the key. A collision marks a key needlessly, but no mark is lost before
 * its time, whatever is evicted. The table is allocated with the first mark, and is not replicated.
 */

/** One cell of 4 bytes for every 4 KB of memory, within these limits. */
const BYTES_PER_CELL = 4096;
const [MIN_CELLS, MAX_CELLS] = [2 ** 14, 2 ** 22];
/** This is the number of caches that one node can serve without repeating their resets. */
const MAX_RESET_CACHES = 1_000;

export class KeyMarks {
  /** It is raised whenever marks may be missing, because another node has served some of the keys. */
  era = 1;
  /** The second on the monotonic clock at which each mark ends. */
  #untilSeconds: Uint32Array | undefined;
  /** The caches that have deleted all their values with marks from earlier eras. */
  readonly #reset = new Set<string>();

  mark(hash: number, ms: number, nowMs: number, storeBytes: number): void {
    this.#untilSeconds ??= new Uint32Array(
      Math.min(MAX_CELLS, Math.max(MIN_CELLS, Math.ceil(storeBytes / BYTES_PER_CELL))),
    );
    const at = (hash >>> 0) % this.#untilSeconds.length;
    this.#untilSeconds[at] = Math.max(this.#untilSeconds[at], Math.ceil((nowMs + ms) / 1000));
  }

  get isEmpty(): boolean {
    return this.#untilSeconds === undefined;
  }

  isMarked(hash: number, nowMs: number): boolean {
    const cells = this.#untilSeconds;
    return cells !== undefined && cells[(hash >>> 0) % cells.length] * 1000 >= nowMs;
  }

  /** Call this when the node takes over keys. */
  lose(): void {
    this.era++;
    this.#reset.clear();
  }

  /** @param isOfRing True if other nodes may hold values that were built from the keys of this node's previous process. */
  mayLack(cache: string, isOfRing: boolean): boolean {
    return (this.era > 1 || isOfRing) && !this.#reset.has(cache);
  }

  noteReset(cache: string, era: number): void {
    if (this.#reset.size >= MAX_RESET_CACHES) this.#reset.clear();
    if (era === this.era) this.#reset.add(cache);
  }
}
