/** Tracks the keys of the `deleteMany` calls that are waiting to be retried as a whole. */
export class BatchedKeys {
  /**
   * The keys that a retry still has to delete. The Dispatcher removes a key when this cache stores a value in it, so that no
   * retry undoes that write.
   */
  readonly unwritten = new Set<string>();
  /**
   * True if a call has resolved because of `allowPending`, so that reads of the unwritten keys must bypass the cache. A call that
   * has rejected promises nothing, and its keys on healthy nodes should go on sparing the database.
   */
  areBypassed = false;
  /** The keys of each batch, by the name of the batch. */
  readonly #batches = new Map<string, Set<string>>();
  /** The number of batches that have each key. It has an entry for every key in `unwritten`. */
  readonly #counts = new Map<string, number>();

  /** @param unwritten The keys for which this cache has not stored a value since the call deleted them. */
  add(batch: string, keys: Iterable<string>, unwritten: ReadonlySet<string>): void {
    const known = this.#batches.get(batch) ?? new Set();
    this.#batches.set(batch, known);
    for (const name of keys) {
      if (unwritten.has(name)) this.unwritten.add(name);
      if (!known.has(name)) this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
      known.add(name);
    }
  }

  delete(batch: string): void {
    for (const name of this.#batches.get(batch) ?? []) {
      const others = (this.#counts.get(name) as number) - 1;
      if (others > 0) this.#counts.set(name, others);
      else if (this.#counts.delete(name)) this.unwritten.delete(name);
    }
    this.#batches.delete(batch);
    if (this.#batches.size === 0) this.areBypassed = false;
  }

  /** Call this when a delete is queued. The value that this cache has stored is then gone, and a stale one can take its place. */
  deleted(name: string): void {
    if (this.#counts.has(name)) this.unwritten.add(name);
  }
}
