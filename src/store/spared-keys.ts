/**
 * The hashes of the keys that a transaction or a script has looked up. Few of them cause an eviction, so the hashes are
 * only listed until one does, or until the list is full.
 */

/** This bounds the memory, and the number of entries that one eviction passes over. */
const MAX_SPARED_KEYS = 65_536;
const LISTED_KEYS = 256;

export class SparedKeys {
  readonly #listed = new Int32Array(LISTED_KEYS);
  #count = 0;
  #set: Set<number> | undefined = undefined;

  add(hash: number): void {
    if (this.#count === LISTED_KEYS) this.#toSet();
    this.#listed[this.#count++] = hash;
  }

  has(hash: number): boolean {
    return this.#toSet().has(hash);
  }

  clear(): void {
    this.#count = 0;
    this.#set = undefined;
  }

  #toSet(): Set<number> {
    this.#set ??= new Set();
    for (let i = 0; i < this.#count && this.#set.size < MAX_SPARED_KEYS; i++) this.#set.add(this.#listed[i]);
    this.#count = 0;
    return this.#set;
  }
}
