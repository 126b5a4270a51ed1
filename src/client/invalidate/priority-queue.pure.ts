/**
 * A binary heap of scheduled items, soonest first. Items know their index, so any of them can be moved or removed.
 * `first` is O(1), all else O(log n).
 */

export interface Scheduled {
  /** Changed by the queue only. */
  dueMs: number;
  place: number;
}

export class PriorityQueue<T extends Scheduled> {
  readonly #items: T[] = [];

  get size(): number {
    return this.#items.length;
  }

  get first(): T | undefined {
    return this.#items[0];
  }

  add(item: T): void {
    this.#items.push(item);
    this.#rise(item, this.#items.length - 1);
  }

  move(item: T, dueMs: number): void {
    item.dueMs = dueMs;
    this.#settle(item, item.place);
  }

  remove(item: T): void {
    const last = this.#items.pop() as T;
    if (last !== item) this.#settle(last, item.place);
  }

  #settle(item: T, place: number): void {
    this.#sink(item, place);
    this.#rise(item, item.place);
  }

  #rise(item: T, place: number): void {
    while (place > 0) {
      const above = (place - 1) >>> 1;
      if (this.#items[above].dueMs <= item.dueMs) break;
      this.#put(this.#items[above], place);
      place = above;
    }
    this.#put(item, place);
  }

  #sink(item: T, place: number): void {
    const count = this.#items.length;
    for (let below = 2 * place + 1; below < count; below = 2 * place + 1) {
      if (below + 1 < count && this.#items[below + 1].dueMs < this.#items[below].dueMs) below++;
      if (item.dueMs <= this.#items[below].dueMs) break;
      this.#put(this.#items[below], place);
      place = below;
    }
    this.#put(item, place);
  }

  #put(item: T, place: number): void {
    this.#items[place] = item;
    item.place = place;
  }
}
