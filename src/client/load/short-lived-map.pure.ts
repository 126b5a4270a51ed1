/**
 * A Map for entries that stay for a moment only, such as the reads under way.
 *
 * A Map that loses and gets many entries shrinks and grows its table each time, and in V8 an old table keeps all later
 * ones in memory until the next full garbage collection. Reads took a fifth longer for that. So `delete` only empties
 * an entry, and when most are empty, the others are copied to a new Map. Up to MIN_ENTRIES keys stay in memory.
 */
const MIN_ENTRIES = 1_024;

export class ShortLivedMap<V extends {}> {
  #map = new Map<string, V | undefined>();
  #limit = MIN_ENTRIES;

  get(key: string): V | undefined {
    return this.#map.get(key);
  }

  set(key: string, value: V): void {
    this.#map.set(key, value);
    if (this.#map.size > this.#limit) this.#copy();
  }

  /** `value`: deletes the entry only if it has this value. */
  delete(key: string, value?: V): void {
    const held = this.#map.get(key);
    if (held !== undefined && (value === undefined || held === value)) this.#map.set(key, undefined);
  }

  *keys(): Generator<string> {
    for (const [key, value] of this.#map) if (value !== undefined) yield key;
  }

  #copy(): void {
    const map = new Map<string, V | undefined>();
    for (const [key, value] of this.#map) if (value !== undefined) map.set(key, value);
    this.#map = map;
    this.#limit = Math.max(MIN_ENTRIES, 2 * map.size);
  }
}
