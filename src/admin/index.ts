/**
 * Administers running nodes. This layer reads no flags and prints nothing: it returns data, which src/cli formats.
 *
 * The files in connection/ and text/ are not listed here. The command line imports them directly, because a bundle that
 * imports this file loads the whole layer and the server, which would slow down `nuthatch call`.
 */
export type { AdminRefusal, Missing, UnusableNode } from './changes/admin-refusal.js';
export { clockProblem, handOver, planHandOver } from './changes/failover.js';
export { type ForgottenNode, forget, prepareForget } from './changes/forget.js';
export { init, initiatorAmong, planInit, waitUntilServed } from './changes/init.js';
export { recover } from './changes/recover.js';
export { carryOut, prepareResize } from './changes/resize.js';
export { type PlannedMove, planResize, type ResizePlan, type ResizeRequest } from './changes/resize-plan.js';
export {
  type Dashboard,
  type DashboardAdvice,
  type DashboardOptions,
  startDashboard,
} from './dashboard/dashboard.js';
export { operationsOf } from './dashboard/node-reading.js';
export { needsLogin } from './dashboard/visitors.js';
export { causesFirst } from './doctor/causes-first.js';
export { examine } from './doctor/doctor.js';
export { type Finding, findingAlerts } from './doctor/finding.js';
export { NODE_SECTIONS, nodeFindings } from './doctor/node-findings.js';
export {
  type HotKeyRates,
  type HotKeysQuery,
  type HotKeysView,
  hotKeyRemedies,
  readHotKeys,
} from './hot-keys/read-hot-keys.js';
export { PREFIX_COUNT, readPrefixes } from './prefixes/prefix-table.js';
export { queryFindings } from './queries/query-views.js';
export { readSummaries, type Summaries } from './queries/summary-watch.js';
export {
  type ClusterSummary,
  type CopySummary,
  type NodeSummary,
  type ShardSummary,
  summarize,
} from './view/cluster-summary.js';
export {
  type ClusterView,
  primariesOf,
  statusOf,
  type ViewOptions,
  viewCluster,
  viewStandalone,
} from './view/cluster-view.js';
export { missForecast, type NodeEviction } from './view/miss-forecast.js';
export { type ResizeSummary, resizeSentence } from './view/resize-summary.js';
export { type HistoryEntry, mainEntries, mergeTimelines } from './view/timeline.js';
