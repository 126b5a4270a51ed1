/** Times are on the clock that reads use. */
export interface NearEntry<H> {
  /** Readers must not be able to change it: freezer.pure.ts. */
  readonly handle: H;
  /** Size on the heap, from the `Freezer`. Bytes must be a copy, no part of a larger buffer. */
  readonly valueBytes: number;
  /** From 0 to 1023: see `flushNode`. */
  readonly node: number;
  readonly freshUntilMs: number;
  /** Default: never. */
  readonly refreshAtMs?: number;
  /** Whether a refresh has to load the value, which ends at its node too. Default false. */
  readonly needsLoad?: boolean;
}

/** Counts since the start; `entries` and `bytes` are current. */
export interface NearStats {
  readonly hits: number;
  readonly misses: number;
  /** @deprecated Always 0: the near cache serves no stale values. */
  readonly staleHits: number;
  readonly entries: number;
  readonly bytes: number;
  readonly maxBytes: number;
  readonly evictions: number;
  readonly expirations: number;
  /** Calls, also those for keys without an entry; `invalidateAll` counts as one. */
  readonly invalidations: number;
  readonly flushes: number;
  /** Values that were invalidated while they were read. */
  readonly refusedTickets: number;
  /** Values larger than an eighth of `maxBytes`. */
  readonly refusedSizes: number;
}
