/** The exports of `nuthatch/server`, which runs a node inside an application. Start with `startNode` in node.ts. */

export type { BusStatus } from './bus/bus.js';
export type { BusTls } from './bus/bus-security.js';
export type { FirstPlan, ResizeOptions } from './cluster/cluster-admin.js';
export type { ClusterOptions } from './cluster/cluster-options.js';
export { JoinError } from './cluster/join-error.js';
export type {
  ClusterStatus,
  CopyStatus,
  FollowerStatus,
  MemberStatus,
  MoveStatus,
  TimelineEntry,
} from './cluster/serving/cluster-status.js';
export {
  type AckWrites,
  type Clock,
  type Log,
  type NodeOptions,
  OptionsError,
  type OutputLimit,
  type OutputLimits,
} from './config/options.js';
export type { SecurityUpdate } from './config/security-update.js';
export type { CertificateFacts, ClientCertificates, TlsOptions } from './connection/tls-options.js';
export { type ClusterControl, type NodeTraffic, type RunningNode, startNode } from './node.js';
