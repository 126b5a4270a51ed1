export { DEFAULT_STOP_MS } from '../cluster/index.js';
export { CLIENT_NAME_ADVICE, DELETE_DELAY_REMEDY } from './acknowledgements/delete-delays.js';
export { loadUsers } from './acl/load-users.js';
export type { BusStatus } from './bus/bus.js';
export { busTlsModes } from './bus/bus-security.js';
export { MIN_SECRET_LENGTH } from './bus/cluster-secret.js';
export type { ResizeOptions } from './cluster/cluster-admin.js';
export {
  busTlsProblem,
  type ClusterOptions,
  clusterDefaults,
  type ResolvedClusterOptions,
  runtimeProblems,
} from './cluster/cluster-options.js';
export { JoinError } from './cluster/join-error.js';
export { type SendableExitNotice, sendExitNotice } from './cluster/send-exit-notice.js';
export type {
  ClusterStatus,
  CopyStatus,
  FollowerStatus,
  MemberStatus,
  MoveStatus,
} from './cluster/serving/cluster-status.js';
export type { EntryWithEvent, StatusWithEvents, TimelineEvent } from './cluster/timeline.js';
export { AddressSpace } from './config/address-space.js';
export { availableCores } from './config/available-cores.js';
export {
  DEFAULT_MEMORY_SHARE,
  defaultMemoryBytes,
  type MemoryLimit,
  memoryLimit,
} from './config/available-memory.js';
export type { Parameter } from './config/config-parameter.js';
export { parameters as configParameters } from './config/config-table.js';
export {
  type AckWrites,
  ackWrites,
  areMetricsPrefixes,
  type Clock,
  defaults,
  type Log,
  METRICS_PREFIXES_FORM,
  type NodeOptions,
  OptionsError,
  type OutputLimit,
  type OutputLimits,
  optionRanges,
  type ResolvedNodeOptions,
  resolve,
  systemClock,
} from './config/options.js';
export { type SecurityUpdate, withSecurityUpdate } from './config/security-update.js';
export { isAnyAddress, isLoopback } from './connection/addresses.js';
export { certificateWarnings, EXPIRY_WARNING_DAYS } from './connection/certificate-chain.js';
export {
  type ClientCertificates,
  clientCertificates,
  type TlsOptions,
  type TlsProblem,
  tlsProblems,
} from './connection/tls-options.js';
export { makeFolder } from './data-directory/create-directory.js';
export { areEventClasses, EVENT_CLASSES_FORM } from './keyspace/keyspace-notifications.js';
export {
  type ClusterControl,
  followExitNotice,
  type NodeTraffic,
  type RunningNode,
  setHostReport,
  startNode,
} from './node.js';
export type { HostReport } from './observe/host-report.js';
export { FULL_COLLECTION_REMEDY, OUT_OF_MEMORY_REMEDY } from './observe/refused-writes.js';
