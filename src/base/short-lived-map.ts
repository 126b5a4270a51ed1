/**
 * A Map for entries that exist only briefly, such as the calls in flight.
 *
 * Frequent insertions and deletions make V8 replace the hash table of a Map all the time. Once one table has reached the old
 * generation, all later ones are allocated there. Each keeps its entries alive until the next full collection, together with
 * their requests and values, which the collector then has to copy twice. This class avoids that by starting a new Map every so often.
 */
const MIN_DELETES = 64;

export class ShortLivedMap<K, V> {
  #map = new Map<K, V>();
  #deletesLeft = MIN_DELETES;

  get size(): number {
    return this.#map.size;
  }

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  set(key: K, value: V): void {
    this.#map.set(key, value);
  }

  delete(key: K): boolean {
    if (!this.#map.delete(key)) return false;
    if (--this.#deletesLeft > 0) return true;
    const previous = this.#map;
    this.#map = new Map();
    previous.forEach((value, other) => void this.#map.set(other, value));
    this.#deletesLeft = MIN_DELETES + 2 * previous.size;
    return true;
  }

  /** This and `values` return snapshots, in the order of insertion. */
  keys(): K[] {
    return [...this.#map.keys()];
  }

  values(): V[] {
    return [...this.#map.values()];
  }
}
