/** Tells whether a key has been used recently, and when, in a fixed amount of memory. */

/** The latest call with this key has not used the cache. */
export const PASSED = Number.NEGATIVE_INFINITY;

/** Remembers the recent keys of all statements by a hash of 32 bits. A key replaces the one that had its slot. */
export class SeenKeys {
  readonly #hashes: Int32Array;
  readonly #usedMs: Float64Array;

  /** @param slots A power of two. Each slot takes 12 bytes. */
  constructor(slots = 2 ** 16) {
    this.#hashes = new Int32Array(slots);
    this.#usedMs = new Float64Array(slots);
  }

  /** Returns when the key last used the cache, or PASSED, or undefined if it is new. */
  usedMs(hash: number): number | undefined {
    const slot = this.#slotOf(hash);
    return this.#hashes[slot] === hash ? this.#usedMs[slot] : undefined;
  }

  note(hash: number, usedMs: number): void {
    const slot = this.#slotOf(hash);
    this.#hashes[slot] = hash;
    this.#usedMs[slot] = usedMs;
  }

  #slotOf(hash: number): number {
    return (hash ^ (hash >>> 16)) & (this.#hashes.length - 1);
  }
}

/** Continues the hash FNV-1a with a string. */
export function extendHash(hash: number, text: string): number {
  let result = hash;
  for (let at = 0; at < text.length; at++) result = Math.imul(result ^ text.charCodeAt(at), 0x01000193);
  return result;
}
