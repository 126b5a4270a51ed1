/**
 * A list of things that are in progress, such as loads. Adding and removing one costs a small object and no hashing. A Set would
 * also keep them alive for too long (see short-lived-map.ts).
 */

/** The place of a value in its list. Pass it to `remove`. */
export class ListEntry<T> {
  readonly value: T;
  older: ListEntry<T> | undefined = undefined;
  newer: ListEntry<T> | undefined = undefined;

  constructor(value: T) {
    this.value = value;
  }
}

export class LinkedList<T> {
  #newest: ListEntry<T> | undefined;
  #oldest: ListEntry<T> | undefined;

  get isEmpty(): boolean {
    return this.#newest === undefined;
  }

  get oldest(): T | undefined {
    return this.#oldest?.value;
  }

  /** @param isLater Selects the newest values before which this one is inserted. */
  add(value: T, isLater?: (other: T) => boolean): ListEntry<T> {
    const entry = new ListEntry(value);
    let older = this.#newest;
    for (; isLater !== undefined && older !== undefined && isLater(older.value); older = older.older)
      entry.newer = older;
    entry.older = older;
    if (older === undefined) this.#oldest = entry;
    else older.newer = entry;
    if (entry.newer === undefined) this.#newest = entry;
    else entry.newer.older = entry;
    return entry;
  }

  /** Returns false if there is no such entry, as when it has been removed before. */
  remove(entry: ListEntry<T> | undefined): boolean {
    if (entry === undefined || (entry.newer === undefined && entry !== this.#newest)) return false;
    const { older, newer } = entry;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    entry.older = entry.newer = undefined;
    return true;
  }

  /** Returns a snapshot, with the oldest value first. */
  values(): T[] {
    const values: T[] = [];
    for (let entry = this.#newest; entry !== undefined; entry = entry.older) values.push(entry.value);
    return values.reverse();
  }
}
