/** Tells whether a key has been used recently, and when, in a fixed amount of memory. */

const SLOTS = 2 ** 16;

/** The latest call with this key has not used the cache. */
export const PASSED = Number.NEGATIVE_INFINITY;

/** Remembers the recent keys of all statements by a hash of 32 bits. A key replaces the one that had its slot. */
export class SeenKeys {
  readonly #hashes = new Int32Array(SLOTS);
  readonly #usedMs = new Float64Array(SLOTS);

  /** Returns when the key last used the cache, or PASSED, or undefined if it is new. */
  usedMs(hash: number): number | undefined {
    return this.#hashes[slotOf(hash)] === hash ? this.#usedMs[slotOf(hash)] : undefined;
  }

  note(hash: number, usedMs: number): void {
    this.#hashes[slotOf(hash)] = hash;
    this.#usedMs[slotOf(hash)] = usedMs;
  }
}

/** Continues the hash FNV-1a with a string. */
export function extendHash(hash: number, text: string): number {
  let result = hash;
  for (let at = 0; at < text.length; at++) result = Math.imul(result ^ text.charCodeAt(at), 0x01000193);
  return result;
}

function slotOf(hash: number): number {
  return (hash ^ (hash >>> 16)) & (SLOTS - 1);
}
