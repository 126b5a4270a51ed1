/**
 * Reports removed entries to the user's `onEvict` after the operation that removed them. Within it the function, which
 * may read and delete, would find inconsistent structures.
 *
 * `set` throws within `onEvict`: it could evict again, without end.
 */
import type { EvictReason, OnEvict } from './lru.js';

export class Evictions<V, K> {
  readonly #tell: OnEvict<V, K>;
  #notes: [K, V, EvictReason][] = [];
  #telling = false;

  constructor(tell: OnEvict<V, K>) {
    this.#tell = tell;
  }

  note(key: K, value: V, reason: EvictReason): void {
    this.#notes.push([key, value, reason]);
  }

  /** In order. An error of the user's function is thrown; the rest is reported next time. */
  tell(): void {
    if (this.#notes.length === 0 || this.#telling) return;
    this.#telling = true;
    let told = 0;
    try {
      // The list may grow: a read within `onEvict` may find another expired entry.
      while (told < this.#notes.length) {
        const [key, value, reason] = this.#notes[told++] as [K, V, EvictReason];
        this.#tell(key, value, reason);
      }
    } finally {
      this.#telling = false;
      this.#notes = this.#notes.slice(told);
    }
  }

  /** Throws while `onEvict` runs. */
  refuseWithin(): void {
    if (this.#telling) {
      throw new Error(
        'set() must not be called from onEvict, because it could evict entries endlessly. Call it after onEvict has returned.',
      );
    }
  }
}
