import type { Batch } from './retry-queue.pure.js';

/** Tracks the keys of the `deleteMany` calls that are waiting to be retried as a whole. */
export class BatchedKeys {
  /**
   * The keys that a retry still has to delete, and whose reads bypass the cache until then. The Dispatcher removes a key when
   * this cache stores a value in it, so that no retry undoes that write.
   */
  readonly unwritten = new Set<string>();
  /** The keys of each batch, by the name of the batch. */
  readonly #batches = new Map<string, readonly string[]>();
  /** The number of batches that have each key. It has an entry for every key in `unwritten`. */
  readonly #counts = new Map<string, number>();

  /** @param unwritten The keys for which this cache has not stored a value since the call deleted them. */
  add({ name: batch, keys }: Batch, unwritten: ReadonlySet<string>): void {
    for (const name of keys) if (unwritten.has(name)) this.unwritten.add(name);
    if (this.#batches.has(batch)) return;
    this.#batches.set(batch, [...keys]);
    for (const name of keys) this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }

  delete(batch: string): void {
    for (const name of this.#batches.get(batch) ?? []) {
      const others = (this.#counts.get(name) as number) - 1;
      if (others > 0) this.#counts.set(name, others);
      else if (this.#counts.delete(name)) this.unwritten.delete(name);
    }
    this.#batches.delete(batch);
  }

  /** Call this when a delete is queued. The value that this cache has stored is then gone, and a stale one can take its place. */
  deleted(name: string): void {
    if (this.#counts.has(name)) this.unwritten.add(name);
  }
}
