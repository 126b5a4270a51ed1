/** A Map with at most `maxSize` entries. When it is full, a new key replaces the one that was set least recently. */
export class BoundedMap<K, V> extends Map<K, V> {
  readonly #maxSize: number;

  constructor(maxSize: number) {
    super();
    this.#maxSize = maxSize;
  }

  override set(key: K, value: V): this {
    if (!this.delete(key) && this.size >= this.#maxSize) this.delete(this.keys().next().value as K);
    return super.set(key, value);
  }
}
