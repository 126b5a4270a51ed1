/**
 * Limits the memory of several caches together. When they exceed the limit, the largest one evicts its oldest entry. A
 * single busy cache can therefore use the whole budget, and several busy ones end up with equal shares.
 *
 * Under LRU, a loop over slightly too many keys evicts each value just before it is needed, and has no hits at all. A full budget
 * therefore admits only some of the new values (Qureshi et al., "Adaptive Insertion Policies for High Performance Caching").
 */

/** A loop that is a fifth too large then keeps over 75 % of its hits, and a key that has become popular enters after a few reads. */
const ONE_ADMITTED_IN = 8;

export interface BudgetMember {
  readonly bytes: number;
  readonly size: number;
  /** Returns false if there is no entry left. */
  evictOldest(nowMs: number): boolean;
}

export class SharedBudget {
  readonly maxBytes: number;
  readonly #members = new Set<BudgetMember>();
  #refused = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  get bytes(): number {
    let bytes = 0;
    for (const member of this.#members) bytes += member.bytes;
    return bytes;
  }

  /** True if another entry of the average size would evict nothing. */
  get hasRoom(): boolean {
    const { bytes } = this;
    let entries = 0;
    for (const member of this.#members) entries += member.size;
    return entries === 0 || bytes + bytes / entries <= this.maxBytes;
  }

  /** Call this once for each new value that a member would like to keep. */
  admits(): boolean {
    return this.hasRoom || ++this.#refused % ONE_ADMITTED_IN === 0;
  }

  /** Returns how large a cache can grow before any entry is evicted. */
  limitOf(cache: BudgetMember): number {
    const othersBytes = this.bytes - (this.#members.has(cache) ? cache.bytes : 0);
    return Math.max(cache.bytes, this.maxBytes - othersBytes);
  }

  /** Call this after a cache has grown. It is a member from then on. Each eviction takes one step per member. */
  grew(cache: BudgetMember, nowMs: number): void {
    this.#members.add(cache);
    while (this.bytes > this.maxBytes) {
      let largest = cache;
      for (const member of this.#members) if (member.bytes > largest.bytes) largest = member;
      if (!largest.evictOldest(nowMs)) return;
    }
  }

  leave(cache: BudgetMember): void {
    this.#members.delete(cache);
  }
}
