/** What a loader learns about a value or an error that it has read. */
export interface Lineage {
  /** The names of the tags, or undefined if they are unknown. */
  readonly tags: readonly string[] | undefined;
  /** True if the value may contain data that has been invalidated or has expired. */
  readonly isStale: boolean;
}

/** Returns the lineage of a hit. `staleMs` is set if it comes from a replica, or from a primary that may have been replaced. */
export function lineageOfHit(hit: {
  readonly tags: Lineage['tags'];
  readonly staleMs: number | undefined;
}): Lineage {
  return { tags: hit.tags, isStale: hit.staleMs !== undefined };
}

export const STALE: Lineage = Object.freeze({ tags: undefined, isStale: true });
export const UNTAGGED: Lineage = Object.freeze({ tags: Object.freeze([]), isStale: false });
