/**
 * Remembers any number of keys in a fixed amount of memory, each until a given time. It is a Bloom filter whose cells hold
 * times instead of bits. It never forgets a key too early, but may report a key that was not added: about 1 in 100 while it
 * holds 50,000 keys, and 1 in 10 with 200,000. Its 4 MB are allocated when the first key is added.
 */

const CELL_BITS = 20;

export class DroppedKeys {
  /** The second until which each cell is set. */
  #cells: Uint32Array | undefined;

  add(key: string, untilMs: number): void {
    this.#cells ??= new Uint32Array(2 ** CELL_BITS);
    for (const cell of cellsOf(key))
      this.#cells[cell] = Math.max(this.#cells[cell], Math.ceil(untilMs / 1_000));
  }

  mayHave(key: string, nowMs: number): boolean {
    const cells = this.#cells;
    return cells !== undefined && cellsOf(key).every((cell) => nowMs < cells[cell] * 1_000);
  }
}

/** Derives two cells from the FNV-1a hash of the key. */
function cellsOf(key: string): number[] {
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return [0x9e3779b1, 0x85ebca6b].map((factor) => Math.imul(hash, factor) >>> (32 - CELL_BITS));
}
