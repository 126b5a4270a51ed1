/** An entry of the near cache. Its times use the same clock as the `nowMs` argument of `NearCache.get`. */
export interface NearEntry<H> {
  /** The object that a hit returns. Readers must not be able to modify it (see values/freezer.pure.ts). */
  readonly handle: H;
  /**
   * The size of the value on the heap, as estimated by the `Freezer`. Binary data must have a buffer of its own,
   * because a slice would keep a larger buffer in memory.
   */
  readonly valueBytes: number;
  /** The number of the node that the value came from, from 0 to 1023. `flushNode` selects entries by this number. */
  readonly node: number;
  readonly freshUntilMs: number;
  /** The time from which a hit triggers a refresh. By default, the entry is never refreshed. */
  readonly refreshAtMs?: number;
  /**
   * True if the value also expires on the node. A refresh must then run the loader instead of reading the value again.
   * The default is false.
   */
  readonly needsLoad?: boolean;
  /** The names of the value's tags. If they are unknown, which is the default, any tag invalidates the entry. */
  readonly tags?: readonly string[] | undefined;
  /** True if hits of the entry must be reported to its node (see used-keys.pure.ts). The default is false. */
  readonly isReported?: boolean;
}

/** Statistics about the near cache. The counters are totals since the cache was created, unless stated otherwise. */
export interface NearStats {
  /** The number of reads that were served from the near cache. */
  readonly hits: number;
  /** The number of reads that found no usable entry in the near cache. */
  readonly misses: number;
  /** @deprecated This is always 0, because the near cache never serves stale values. */
  readonly staleHits: number;
  /** The current number of entries. */
  readonly entries: number;
  /** The current estimated memory use in bytes, including keys and overhead. */
  readonly bytes: number;
  /** The limit for `bytes`. */
  readonly maxBytes: number;
  /** The number of entries that were removed to make room for others. */
  readonly evictions: number;
  /** The number of entries that were removed because they had expired. */
  readonly expirations: number;
  /** The number of invalidations, including those of keys that had no entry. Invalidating all keys counts as one. */
  readonly invalidations: number;
  /** The number of times that all entries from one node were discarded, for example after a lost connection. */
  readonly flushes: number;
  /** The number of values that were not stored because they may have been invalidated while they were being read. */
  readonly refusedTickets: number;
  /** The number of values that were not stored because they were larger than an eighth of `maxBytes`. */
  readonly refusedSizes: number;
}

/** Returns the statistics of two parts of a near cache together. */
export function addStats(one: NearStats, other: NearStats | undefined): NearStats {
  const sum = { ...one };
  for (const name of Object.keys(other ?? {}) as (keyof NearStats)[]) sum[name] += other?.[name] ?? 0;
  return sum;
}
