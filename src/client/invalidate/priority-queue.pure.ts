/**
 * A binary heap of items, ordered by the time at which they are due. Each item stores its index in the heap, so that
 * any item can be rescheduled or removed. Reading `first` takes O(1) time, and every change takes O(log n).
 */

export interface Scheduled {
  /** The time at which the item is due. While the item is queued, change it only through `move`. */
  dueMs: number;
  /** The index of the item in the heap, which the queue maintains. */
  heapIndex: number;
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
    this.#siftUp(item, this.#items.length - 1);
  }

  move(item: T, dueMs: number): void {
    item.dueMs = dueMs;
    this.#reposition(item, item.heapIndex);
  }

  remove(item: T): void {
    const last = this.#items.pop() as T;
    if (last !== item) this.#reposition(last, item.heapIndex);
  }

  #reposition(item: T, index: number): void {
    this.#siftDown(item, index);
    this.#siftUp(item, item.heapIndex);
  }

  #siftUp(item: T, index: number): void {
    while (index > 0) {
      const parent = (index - 1) >>> 1;
      if (this.#items[parent].dueMs <= item.dueMs) break;
      this.#put(this.#items[parent], index);
      index = parent;
    }
    this.#put(item, index);
  }

  #siftDown(item: T, index: number): void {
    const count = this.#items.length;
    for (let child = 2 * index + 1; child < count; child = 2 * index + 1) {
      if (child + 1 < count && this.#items[child + 1].dueMs < this.#items[child].dueMs) child++;
      if (item.dueMs <= this.#items[child].dueMs) break;
      this.#put(this.#items[child], index);
      index = child;
    }
    this.#put(item, index);
  }

  #put(item: T, index: number): void {
    this.#items[index] = item;
    item.heapIndex = index;
  }
}
