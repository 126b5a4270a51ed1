export type { CircuitOptions, CircuitState, CircuitTicket } from './circuit.js';
export { Circuit, circuitDefaults } from './circuit.js';
export type {
  ClusterNode,
  ClusterTopology,
  LearntTopology,
  ReadsFrom,
  RoutedNode,
  RoutedShard,
  ShardRoute,
} from './cluster-routes.js';
export { ClusterRoutes, READS_FROM, serverName } from './cluster-routes.js';
export { drawRefreshAt, jitteredTtl, refreshesEarly, refreshLeadMs } from './early-refresh.js';
export { FleetSize } from './fleet-size.js';
export { Freezer, type Frozen } from './freezer.js';
export { type HotKey, HotKeys, type HotKeysHost } from './hot-keys.js';
export { JsonCopier } from './json-copier.js';
export { KEPT_MS, KeptLoads, type LoadStart } from './kept-loads.js';
export { KnownHotKeys } from './known-hot-keys.js';
export { type Load, type LoadCaller, type LoadEnding, LoadTable, type Settled } from './load-table.js';
export type { LoadAdmission, LoaderGroupOptions, LoaderGroupStats } from './loader-group.js';
export { LoaderGroup, MAX_QUEUED_LOADS } from './loader-group.js';
export { MIN_NEAR_BYTES, NearCache } from './near-cache.js';
export type { NearEntry, NearStats } from './near-entry.js';
export { NearStaleness, type StalenessStats } from './near-staleness.js';
export type { Ticket } from './near-tickets.js';
export type {
  InvalidationAttempt,
  InvalidationKind,
  InvalidationScope,
  PendingInvalidationsOptions,
} from './pending-invalidations.js';
export { ALL_NODES, PendingInvalidations, pendingInvalidationsDefaults } from './pending-invalidations.js';
export { PendingTags } from './pending-tags.js';
