/**
 * The metrics of a cache, read from `cache.stats()`. docs/reference/metrics.md has the same table, and a test compares them.
 *
 * Names are those of OpenTelemetry. The name in Prometheus follows by the rules of the OpenTelemetry Collector, so that
 * a metric has one name there, however it arrives:
 *
 *   nuthatch.cache.near.usage, unit By, gauge   ->   nuthatch_cache_near_usage_bytes
 *   nuthatch.cache.hits, unit {hit}, counter    ->   nuthatch_cache_hits_total
 */
import type { CachedQueryStats, CacheStats, PostgresStats } from '../client/index.js';

export interface MetricName {
  readonly name: string;
  /** Gauges that are added up over processes are `upDownCounter`. */
  readonly kind: 'counter' | 'upDownCounter' | 'gauge' | 'histogram';
  /** A unit of UCUM, or in braces what is counted. */
  readonly unit: string;
  readonly help: string;
}

export interface CacheMetric extends MetricName {
  readonly kind: 'counter' | 'upDownCounter' | 'gauge';
  /** What the names in a record of values are, from the outermost record to the innermost. */
  readonly labels?: readonly (
    | 'layer'
    | 'group'
    | 'region'
    | 'part'
    | 'outcome'
    | 'publication'
    | 'role'
    | 'reason'
    | 'table'
  )[];
  /** Undefined: this cache has no such value. */
  readonly read: (stats: CacheStats) => MetricValues | undefined;
}

export type MetricValues = number | { readonly [label: string]: MetricValues };

export const cacheMetrics: readonly CacheMetric[] = [
  {
    name: 'nuthatch.cache.hits',
    kind: 'counter',
    unit: '{hit}',
    help: 'Reads that found a value, by layer: near (in this process), remote (on the server), stale (past its ttl)',
    labels: ['layer'],
    read: ({ nearHits: near, hits: remote, staleHits: stale }) => ({ near, remote, stale }),
  },
  {
    name: 'nuthatch.cache.misses',
    kind: 'counter',
    unit: '{miss}',
    help: 'Reads that found no value to serve',
    read: (stats) => stats.misses,
  },
  {
    name: 'nuthatch.cache.bypasses',
    kind: 'counter',
    unit: '{read}',
    help: 'Reads that bypassed the cache and ran their loader, mostly because the server could not be reached',
    read: (stats) => stats.around,
  },
  {
    name: 'nuthatch.cache.waits',
    kind: 'counter',
    unit: '{wait}',
    help: 'Times that a read waited for a load in another process',
    read: (stats) => stats.waits,
  },
  {
    name: 'nuthatch.cache.part.reads',
    kind: 'counter',
    unit: '{read}',
    help: 'Keys that were read through a named part, by part and outcome',
    labels: ['part', 'outcome'],
    read: (stats) => stats.parts,
  },
  {
    name: 'nuthatch.cache.loads',
    kind: 'counter',
    unit: '{load}',
    help: 'Loaders that were started',
    read: (stats) => stats.loads,
  },
  {
    name: 'nuthatch.cache.load_errors',
    kind: 'counter',
    unit: '{error}',
    help: 'Loaders that failed',
    read: (stats) => stats.loadErrors,
  },
  {
    name: 'nuthatch.cache.shared_errors',
    kind: 'counter',
    unit: '{error}',
    help: 'Reads rejected because a loader of another process had just failed',
    read: (stats) => stats.sharedErrors,
  },
  {
    name: 'nuthatch.cache.early_refreshes',
    kind: 'counter',
    unit: '{refresh}',
    help: 'Refreshes of popular values before they expired',
    read: (stats) => stats.earlyRefreshes,
  },
  {
    name: 'nuthatch.cache.running_loads',
    kind: 'upDownCounter',
    unit: '{load}',
    help: 'Loaders that are running now, by group',
    labels: ['group'],
    read: ({ groups }) => valuesOf(groups, ({ running }) => running),
  },
  {
    name: 'nuthatch.cache.queued_loads',
    kind: 'upDownCounter',
    unit: '{load}',
    help: 'Loads that are queued at the concurrency limit, by group',
    labels: ['group'],
    read: ({ groups }) => valuesOf(groups, ({ queued }) => queued),
  },
  {
    name: 'nuthatch.cache.load_limit',
    kind: 'upDownCounter',
    unit: '{load}',
    help: 'How many loaders this process may run at once, by group',
    labels: ['group'],
    read: ({ groups }) => valuesOf(groups, ({ share }) => share),
  },
  {
    name: 'nuthatch.cache.shed_loads',
    kind: 'counter',
    unit: '{load}',
    help: 'Loads that the concurrency limit rejected, by group',
    labels: ['group'],
    read: ({ groups }) => valuesOf(groups, ({ shed, expired }) => shed + expired),
  },
  {
    name: 'nuthatch.cache.fills',
    kind: 'counter',
    unit: '{fill}',
    help: 'Loaded values that the server stored',
    read: (stats) => stats.fills,
  },
  {
    name: 'nuthatch.cache.refused_fills',
    kind: 'counter',
    unit: '{fill}',
    help: 'Loaded values that were not stored, because the key was invalidated meanwhile',
    read: (stats) => stats.refusedFills,
  },
  {
    name: 'nuthatch.cache.invalidations',
    kind: 'counter',
    unit: '{invalidation}',
    help: 'Invalidations by this process',
    read: (stats) => stats.invalidations,
  },
  {
    name: 'nuthatch.cache.pending_invalidations',
    kind: 'upDownCounter',
    unit: '{invalidation}',
    help: 'Invalidations that no server has acknowledged yet: other processes may read the old values',
    read: (stats) => stats.pendingInvalidations,
  },
  {
    name: 'nuthatch.cache.region.pending_invalidations',
    kind: 'upDownCounter',
    unit: '{invalidation}',
    help: 'Invalidations that another region has not acknowledged yet, by region',
    labels: ['region'],
    read: ({ regions }) => valuesOf(regions, (region) => region.pendingInvalidations),
  },
  {
    name: 'nuthatch.cache.region.staleness',
    kind: 'gauge',
    unit: 's',
    help: 'Age of the oldest invalidation that another region has not acknowledged, by region',
    labels: ['region'],
    read: ({ regions }) => valuesOf(regions, (region) => region.oldestPendingMs / 1000),
  },
  {
    name: 'nuthatch.cache.errors',
    kind: 'counter',
    unit: '{error}',
    help: 'Operations of the cache that failed',
    read: (stats) => stats.cacheErrors,
  },
  {
    name: 'nuthatch.cache.deadline_misses',
    kind: 'counter',
    unit: '{error}',
    help: 'Operations of the cache that the server did not answer in time',
    read: (stats) => stats.deadlineMisses,
  },
  {
    name: 'nuthatch.cache.unreachable_servers',
    kind: 'gauge',
    unit: '{server}',
    help: 'Servers that this process cannot reach now',
    read: (stats) => stats.unreachable.length,
  },
  {
    name: 'nuthatch.cache.near.misses',
    kind: 'counter',
    unit: '{miss}',
    help: 'Reads that the near cache could not answer',
    read: (stats) => stats.near?.misses,
  },
  {
    name: 'nuthatch.cache.near.entries',
    kind: 'upDownCounter',
    unit: '{entry}',
    help: 'Values in the near cache',
    read: (stats) => stats.near?.entries,
  },
  {
    name: 'nuthatch.cache.near.evictions',
    kind: 'counter',
    unit: '{entry}',
    help: 'Values that the near cache dropped for lack of room',
    read: (stats) => stats.near?.evictions,
  },
  {
    name: 'nuthatch.cache.near.usage',
    kind: 'upDownCounter',
    unit: 'By',
    help: 'Memory that the near cache uses',
    read: (stats) => stats.near?.bytes,
  },
  {
    name: 'nuthatch.cache.near.limit',
    kind: 'upDownCounter',
    unit: 'By',
    help: 'Memory that the near cache may use',
    read: (stats) => stats.near?.maxBytes,
  },
  {
    name: 'nuthatch.cache.near.hot_keys',
    kind: 'gauge',
    unit: '{key}',
    help: 'Hot keys whose values this process keeps in its near cache',
    read: ({ near, hot }) => near && hot.length,
  },
  {
    name: 'nuthatch.cache.near.staleness',
    kind: 'gauge',
    unit: 's',
    help: 'How far values in the near cache may lag behind the server now',
    read: ({ near }) => near && near.stalenessMs / 1000,
  },
  {
    name: 'nuthatch.cache.cluster.nodes',
    kind: 'gauge',
    unit: '{node}',
    help: 'Nodes of the cluster that hold data',
    read: (stats) => stats.cluster?.nodes.length,
  },
  {
    name: 'nuthatch.cache.cluster.changes',
    kind: 'counter',
    unit: '{change}',
    help: 'Changes of the topology, such as failovers',
    read: (stats) => stats.cluster?.changes,
  },
  {
    name: 'nuthatch.cache.postgres.role',
    kind: 'upDownCounter',
    unit: '{process}',
    help: 'Is 1 for the role of this process in following PostgreSQL, and 0 for the others: reader, spare, waiting',
    labels: ['publication', 'role'],
    read: ofPostgres(({ role }) => ({ reader: 0, spare: 0, waiting: 0, [role]: 1 })),
  },
  {
    name: 'nuthatch.cache.postgres.lag',
    kind: 'gauge',
    unit: 's',
    help: 'How far the cache may lag behind PostgreSQL now, which is normally up to 1.5 seconds',
    labels: ['publication'],
    read: ofPostgres(({ lagMs }) => lagMs / 1000),
  },
  {
    name: 'nuthatch.cache.postgres.behind',
    kind: 'upDownCounter',
    unit: '{process}',
    help: 'Is 1 while this process caches values for a second at most, because the lag exceeds maxLag',
    labels: ['publication'],
    read: ofPostgres(({ current }) => (current ? 0 : 1)),
  },
  {
    name: 'nuthatch.cache.postgres.problems',
    kind: 'gauge',
    unit: '{problem}',
    help: 'Failures and set-up mistakes that this process knows of now',
    labels: ['publication'],
    read: ofPostgres(({ problems }) => problems.length),
  },
  {
    name: 'nuthatch.cache.postgres.changed_rows',
    kind: 'counter',
    unit: '{row}',
    help: "Changed rows that this process has read from PostgreSQL's log",
    labels: ['publication'],
    read: ofPostgres(({ changedRows }) => changedRows),
  },
  {
    name: 'nuthatch.cache.postgres.resets',
    kind: 'counter',
    unit: '{reset}',
    help: 'Times that this process invalidated all values of a table, or of all tables',
    labels: ['publication'],
    read: ofPostgres(({ resets }) => resets),
  },
  {
    name: 'nuthatch.cache.postgres.untrusted_reads',
    kind: 'counter',
    unit: '{read}',
    help: 'Calls that could not use the cached values, because the lag exceeded maxLag',
    labels: ['publication'],
    read: ofPostgres(({ untrustedReads }) => untrustedReads),
  },
  {
    name: 'nuthatch.cache.postgres.statements',
    kind: 'counter',
    unit: '{statement}',
    help: 'SELECT statements of caching pools, by outcome: served (without a query), missed (run in order to be stored), passed (sent to the database without using the cache)',
    labels: ['publication', 'outcome'],
    read: ofCachedQueries(({ served, missed, passed }) => ({ served, missed, passed })),
  },
  {
    name: 'nuthatch.cache.postgres.passed_statements',
    kind: 'counter',
    unit: '{statement}',
    help: 'SELECT statements that caching pools have sent to the database without using the cache, by reason',
    labels: ['publication', 'reason'],
    read: ofCachedQueries(({ passedBy }) => passedBy),
  },
  {
    name: 'nuthatch.cache.postgres.other_statements',
    kind: 'counter',
    unit: '{statement}',
    help: 'Statements of caching pools other than SELECT, such as writes and BEGIN',
    labels: ['publication'],
    read: ofCachedQueries(({ others }) => others ?? {}),
  },
  {
    name: 'nuthatch.cache.postgres.own_statements',
    kind: 'counter',
    unit: '{statement}',
    help: 'Statements that the library has sent to PostgreSQL for itself',
    labels: ['publication'],
    read: ofPostgres(({ ownStatements }) => ownStatements ?? {}),
  },
  {
    name: 'nuthatch.cache.postgres.net_saved_statements',
    kind: 'upDownCounter',
    unit: '{statement}',
    help: "Served statements minus the library's own. Add up all processes, because the reader works for the others",
    labels: ['publication'],
    read: ofCachedQueries(({ netSaved }) => netSaved ?? {}),
  },
  {
    name: 'nuthatch.cache.postgres.reloads',
    kind: 'counter',
    unit: '{statement}',
    help: 'Misses of cached queries that are attributed to the changes of a table',
    labels: ['publication', 'table'],
    read: ofCachedQueries(({ reloads }) => reloads),
  },
  {
    name: 'nuthatch.cache.postgres.unconfirmed_writes',
    kind: 'counter',
    unit: '{statement}',
    help: 'Writes of caching pools that resolved before the cache had caught up, so that other processes could still miss them',
    labels: ['publication'],
    read: ofPostgres(({ cachedQueries }) => cachedQueries?.unconfirmedWrites ?? {}),
  },
  {
    name: 'nuthatch.cache.postgres.verified_hits',
    kind: 'counter',
    unit: '{hit}',
    help: 'Hits that the option verify has compared with PostgreSQL',
    labels: ['publication'],
    read: ofPostgres(({ verified }) => verified?.checked ?? {}),
  },
  {
    name: 'nuthatch.cache.postgres.stale_values',
    kind: 'counter',
    unit: '{hit}',
    help: 'Verified hits whose value had changed without an invalidation',
    labels: ['publication'],
    read: ofPostgres(({ verified }) => verified?.stale ?? {}),
  },
];

/** From the event `load`; the others are read when they are asked for. */
export const loadDuration: MetricName = {
  name: 'nuthatch.cache.load.duration',
  kind: 'histogram',
  unit: 's',
  help: 'Duration of the loads that returned a value, as a histogram, by named part',
};

/** Upper bounds of the histogram, in seconds. */
export const durationBounds: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30,
];

const unitSuffixes: Readonly<Record<string, string>> = { s: '_seconds', By: '_bytes' };

export function prometheusName({ name, unit, kind }: MetricName): string {
  return `${name.replaceAll('.', '_')}${unitSuffixes[unit] ?? ''}${kind === 'counter' ? '_total' : ''}`;
}

function ofPostgres(read: (stats: PostgresStats) => MetricValues): CacheMetric['read'] {
  return ({ postgres }) => postgres && valuesOf(postgres, read);
}

function ofCachedQueries(read: (stats: CachedQueryStats) => MetricValues): CacheMetric['read'] {
  return ofPostgres(({ cachedQueries }) => (cachedQueries === undefined ? {} : read(cachedQueries)));
}

function valuesOf<T>(parts: Readonly<Record<string, T>>, read: (part: T) => MetricValues): MetricValues {
  return Object.fromEntries(Object.entries(parts).map(([name, part]) => [name, read(part)]));
}
