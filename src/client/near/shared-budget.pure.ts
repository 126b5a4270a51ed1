/**
 * Limits the memory of several caches together. When they exceed the limit, the largest one evicts its oldest entry. A
 * single busy cache can therefore use the whole budget, and several busy ones end up with equal shares.
 */

export interface BudgetMember {
  readonly bytes: number;
  /** Returns false if there is no entry left. */
  evictOldest(nowMs: number): boolean;
}

export class SharedBudget {
  readonly maxBytes: number;
  readonly members = new Set<BudgetMember>();

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  /** Returns how large a member can grow before any entry is evicted. */
  limitOf(member: BudgetMember): number {
    let free = this.maxBytes;
    for (const { bytes } of this.members) free -= bytes;
    return member.bytes + Math.max(0, free);
  }

  /** Call this after a member has grown. Each eviction takes one step per member. */
  enforce(nowMs: number): void {
    for (;;) {
      let bytes = 0;
      let largest: BudgetMember | undefined;
      for (const member of this.members) {
        bytes += member.bytes;
        if (largest === undefined || member.bytes > largest.bytes) largest = member;
      }
      if (bytes <= this.maxBytes || largest?.evictOldest(nowMs) !== true) return;
    }
  }
}
