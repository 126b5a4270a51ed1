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
