/** The counters of a cache, and what `cache.stats()` returns. */
import type { CacheContext } from './cache-context.js';
import type { ClusterStats } from './drivers/engine.js';
import type { RegionStats } from './invalidate/region.js';
import { keyOf } from './key-names.js';
import type { LoaderGroupStats } from './limit/concurrency-limit.pure.js';
import type { NearStats } from './near/near-entry.pure.js';
import type { StalenessStats } from './near/near-staleness.pure.js';

export class CacheCounts {
  hits = 0;
  staleHits = 0;
  misses = 0;
  loads = 0;
  loadErrors = 0;
  /** Reads rejected with LOAD_FAILED, the error of another process. */
  sharedErrors = 0;
  earlyRefreshes = 0;
  waits = 0;
  fills = 0;
  refusedFills = 0;
  /** Reads answered with what this process loaded within the last second, because the node could store nothing. */
  keptHits = 0;
  shed = 0;
  /** Reads that loaded without the cache: it could not be reached, or an invalidation of the key was pending. */
  around = 0;
  cacheErrors = 0;
  /** Cache errors because the server did not answer within the deadline. */
  deadlineMisses = 0;
  invalidations = 0;
}

/** A key that this process reads often. Rates are those of the last seconds. */
export interface HotKeyStats {
  readonly key: string;
  /** How long it has been hot. */
  readonly hotMs: number;
  /** Reads a second that were answered near. */
  readonly nearPerSecond: number;
  /** Reads a second that went to the server. */
  readonly remotePerSecond: number;
}

export interface CacheStats extends Readonly<CacheCounts> {
  readonly nearHits: number;
  /** Undefined without a near cache, and by default unless a Nuthatch node is connected. */
  readonly near: (NearStats & StalenessStats) | undefined;
  /** The keys that this process reads often, so that their values are kept near. The hottest first. */
  readonly hot: readonly HotKeyStats[];
  readonly groups: Readonly<Record<string, LoaderGroupStats>>;
  /** Undefined unless the cache is over a cluster whose topology is known. */
  readonly cluster: ClusterStats | undefined;
  /** The servers that cannot be reached now. */
  readonly unreachable: readonly string[];
  readonly loading: number;
  readonly pendingInvalidations: number;
  /** The caches of `alsoInvalidate`, by URL. */
  readonly regions: Readonly<Record<string, RegionStats>>;
}

export function statsOf(context: CacheContext, pendingInvalidations: number): CacheStats {
  const { away, counts, engine, groups, regions, table } = context;
  const near = context.near?.stats();
  const cluster = engine.cluster?.stats();
  return {
    ...counts,
    nearHits: near?.hits ?? 0,
    near: context.near?.isUsed ? near : undefined,
    hot: hotKeysOf(context),
    groups: Object.fromEntries([...groups].map(([name, group]) => [name, group.stats()])),
    cluster,
    unreachable: cluster?.away ?? away.nodes.map((node) => node ?? engine.description),
    loading: table.size,
    pendingInvalidations,
    regions: regions?.stats() ?? {},
  };
}

function hotKeysOf(context: CacheContext): HotKeyStats[] {
  const nowMs = context.time.now();
  const keys = context.near?.hotKeys() ?? [];
  return keys.map(({ key, sinceMs, nearPerSecond, remotePerSecond }) => ({
    key: keyOf(context, key),
    hotMs: nowMs - sinceMs,
    nearPerSecond,
    remotePerSecond,
  }));
}
