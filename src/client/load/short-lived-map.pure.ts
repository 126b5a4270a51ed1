/**
 * A Map for entries that exist only briefly, such as the reads that are in flight.
 *
 * Frequent insertions and deletions in an ordinary Map make V8 replace the Map's hash table repeatedly. Each old table
 * references the next one, so they all stay in memory until the next full garbage collection. This makes reads about 20
 * % slower. To avoid this, `delete` only sets the entry to undefined. When the Map has grown past a limit, the entries
 * that are still in use are moved to a new Map. As a result, up to MIN_ENTRIES keys stay in memory even after all
 * entries have been deleted.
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
    if (this.#map.size > this.#limit) this.#compact();
  }

  /** Deletes an entry. If you pass `value`, the entry is only deleted if it has that value. */
  delete(key: string, value?: V): void {
    const current = this.#map.get(key);
    if (current !== undefined && (value === undefined || current === value)) this.#map.set(key, undefined);
  }

  *keys(): Generator<string> {
    for (const [key, value] of this.#map) if (value !== undefined) yield key;
  }

  #compact(): void {
    const map = new Map<string, V | undefined>();
    for (const [key, value] of this.#map) if (value !== undefined) map.set(key, value);
    this.#map = map;
    this.#limit = Math.max(MIN_ENTRIES, 2 * map.size);
  }
}
