import { ShortLivedMap } from '../../../../base/index.js';

/**
 * A map that forgets entries which have not been used recently. It keeps the N most recently used entries, where N is
 * the `least` parameter, and never holds more than 2N entries.
 *
 * It consists of two Maps, a young generation and an old generation. When the young Map is full, it replaces the old
 * one. An entry in the old Map moves back to the young Map when it is used. A single Map would be too slow: deleting
 * its oldest entry takes 20 µs, because V8 has to skip all deleted entries to find it.
 */
export class RecentMap<V extends {}> {
  readonly #least: number;
  #young = new ShortLivedMap<string, V>();
  #old = new ShortLivedMap<string, V>();

  constructor(least: number) {
    this.#least = least;
  }

  get isEmpty(): boolean {
    return this.#young.size === 0 && this.#old.size === 0;
  }

  get(key: string): V | undefined {
    const young = this.#young.get(key);
    if (young !== undefined) return young;
    const old = this.#old.get(key);
    if (old !== undefined) this.set(key, old);
    return old;
  }

  set(key: string, value: V): void {
    this.#old.delete(key);
    this.#young.set(key, value);
    if (this.#young.size < this.#least) return;
    this.#old = this.#young;
    this.#young = new ShortLivedMap();
  }

  /** Returns true if the map had the key. A key is never in both generations. */
  delete(key: string): boolean {
    return this.#young.delete(key) || this.#old.delete(key);
  }

  /** Deletes an entry, and returns its value. */
  take(key: string): V | undefined {
    const value = this.#young.get(key) ?? this.#old.get(key);
    if (value !== undefined) this.delete(key);
    return value;
  }

  *values(): Generator<V> {
    yield* this.#young.values();
    yield* this.#old.values();
  }
}
