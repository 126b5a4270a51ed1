/**
 * The sampled keys of the miss curve. A key is known only by its hash, and has a *slot* for as long as one of the
 * miniature caches holds it. The arrays have one element for each slot. Slot 0 means none.
 */

/** More keys would make the estimates only a little better, and each sampled operation costs about a microsecond. */
export const SLOTS = 2048;
/** A sampled key does not notice the deletion of further tags. */
const TAGS_PER_KEY = 4;
/** Deleted tags are collected, so that one pass over all slots serves this many of them. */
const MAX_DELETED_TAGS = 1024;

export class KeySample {
  count = 0;
  readonly hashes = new Int32Array(SLOTS);
  /** The memory that the entry takes in the store. */
  readonly sizes = new Int32Array(SLOTS);
  /** The TTL with which the key was written, in the ticks of miss-curve.ts. */
  readonly ttls = new Int32Array(SLOTS);
  /** 1 if the store has missed the key since it was written, so that the next write is the result of a load. */
  readonly isLoading = new Uint8Array(SLOTS);
  readonly #holders = new Uint8Array(SLOTS);
  readonly #buckets = new Uint16Array(SLOTS);
  /** The next slot of the same bucket, or the next free slot. */
  readonly #next = new Uint16Array(SLOTS);
  #free = 0;
  #everUsed = 0;
  readonly #tags = new Int32Array(SLOTS * TAGS_PER_KEY);
  /** The value of `#tagDeletions` when the key got its tags. */
  readonly #taggedAt = new Uint16Array(SLOTS);
  /** Maps the hash of a tag to the value of `#tagDeletions` after it was deleted. */
  readonly #deletedTags = new Map<number, number>();
  #tagDeletions = 0;

  get isFull(): boolean {
    return this.count === SLOTS - 1;
  }

  find(hash: number): number {
    let slot = this.#buckets[hash & (SLOTS - 1)];
    while (slot !== 0 && this.hashes[slot] !== hash) slot = this.#next[slot];
    return slot;
  }

  /** Returns a slot that nobody holds yet. The sample must not be full. */
  add(hash: number): number {
    const slot = this.#free || ++this.#everUsed;
    if (slot === this.#free) this.#free = this.#next[slot];
    this.#next[slot] = this.#buckets[hash & (SLOTS - 1)];
    this.#buckets[hash & (SLOTS - 1)] = slot;
    this.hashes[slot] = hash;
    this.isLoading[slot] = 0;
    this.count++;
    return slot;
  }

  isUsed(slot: number): boolean {
    return this.#holders[slot] !== 0;
  }

  hold(slot: number): void {
    this.#holders[slot]++;
  }

  /** The slot becomes free when its last holder releases it. */
  release(slot: number): void {
    if (--this.#holders[slot] !== 0) return;
    let links = this.#buckets;
    let at = this.hashes[slot] & (SLOTS - 1);
    for (; links[at] !== slot; links = this.#next) at = links[at];
    links[at] = this.#next[slot];
    this.#next[slot] = this.#free;
    this.#free = slot;
    this.count--;
  }

  setTags(slot: number, hashes: readonly number[]): void {
    this.#taggedAt[slot] = this.#tagDeletions;
    for (let i = 0; i < TAGS_PER_KEY; i++)
      this.#tags[slot * TAGS_PER_KEY + i] = i < hashes.length ? hashes[i] : 0;
  }

  /** Returns true if the caller must now remove all keys that have lost a tag, and then call `forgetDeletedTags`. */
  deleteTag(hash: number): boolean {
    this.#deletedTags.set(hash, ++this.#tagDeletions);
    return this.#tagDeletions === MAX_DELETED_TAGS;
  }

  hasLostTag(slot: number): boolean {
    const end = this.#tagDeletions === 0 ? 0 : (slot + 1) * TAGS_PER_KEY;
    for (let at = slot * TAGS_PER_KEY; at < end && this.#tags[at] !== 0; at++)
      if ((this.#deletedTags.get(this.#tags[at]) ?? 0) > this.#taggedAt[slot]) return true;
    return false;
  }

  forgetDeletedTags(): void {
    this.#deletedTags.clear();
    this.#tagDeletions = 0;
    this.#taggedAt.fill(0);
  }
}
