/** A map with query texts as keys. Beyond either limit, it forgets the least recently used entries. */
const MAX_ENTRIES = 4_096;
const MAX_CHARACTERS = 8 * 2 ** 20;

export class RecentTexts<V> {
  readonly #entries = new Map<string, V>();
  readonly #charactersOf: (value: V) => number;
  #characters = 0;

  /** @param charactersOf Says how much a value counts toward the limit, in addition to its key. */
  constructor(charactersOf: (value: V) => number = () => 0) {
    this.#charactersOf = charactersOf;
  }

  get(text: string): V | undefined {
    const value = this.#entries.get(text);
    // Moving an entry to the end takes much longer than finding it, and the order does not matter while there is plenty of room.
    const isFilling = 2 * this.#entries.size > MAX_ENTRIES || 2 * this.#characters > MAX_CHARACTERS;
    if (value !== undefined && isFilling) this.set(text, value);
    return value;
  }

  values(): Iterable<V> {
    return this.#entries.values();
  }

  set(text: string, value: V): V {
    this.delete(text);
    this.#characters += text.length + this.#charactersOf(value);
    this.#entries.set(text, value);
    while (this.#entries.size > MAX_ENTRIES || this.#characters > MAX_CHARACTERS) {
      const [oldest] = this.#entries.keys();
      this.delete(oldest);
    }
    return value;
  }

  delete(text: string): void {
    const value = this.#entries.get(text) as V;
    if (this.#entries.delete(text)) this.#characters -= text.length + this.#charactersOf(value);
  }
}
