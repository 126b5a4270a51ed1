/** The metrics that every node has. A test compares them with the tables of docs/reference/metrics.md. */
import { getHeapStatistics } from 'node:v8';
import { allKeysPolicies, MEMORY_FACTORS } from '../../store/index.js';
import type { Command } from '../dispatch/command.js';
import type { CommandNode } from '../dispatch/command-node.js';
import { certificateState } from '../observe/certificate-state.js';
import { everyCommand } from '../observe/info-sections.js';
import { prefixReport } from '../observe/prefixes.js';
import { residentBytes } from '../observe/process-facts.js';
import { NUTHATCH_VERSION } from '../version.js';
import { counter, gauge, labelled, labelsText, type Metric, type Sample } from './exposition.js';

/** The upper bounds of the buckets for the durations of commands, in microseconds. */
const DURATION_BOUNDS_US = [1, 2.5, 5, 10, 25, 100, 250, 1_000, 2_500, 10_000, 25_000, 100_000, 250_000];

export interface NodeState {
  readonly node: CommandNode;
  readonly isReady: boolean;
}

export const nodeMetrics: readonly Metric<NodeState>[] = [
  gauge('nuthatch_node_info', 'Always 1, with the version of Nuthatch as a label', () =>
    labelled('version', [[NUTHATCH_VERSION, 1]]),
  ),
  gauge('nuthatch_node_ready', '1 if this node is ready, otherwise 0', ({ isReady }) => isReady),
  gauge(
    'nuthatch_node_role',
    'Always 1, with the role as a label: standalone, primary, replica, spare or witness',
    ({ node }) => labelled('role', [[roleOf(node), 1]]),
  ),
  gauge('nuthatch_node_keys', 'Keys that the node holds', ({ node }) => node.keyCount),
  gauge(
    'nuthatch_node_memory_usage_bytes',
    'Memory that counts toward the memory limit',
    ({ node }) => node.store.usedBytes,
  ),
  gauge(
    'nuthatch_node_memory_limit_bytes',
    'The memory limit, at which the node evicts keys',
    ({ node }) => node.store.maxBytes,
  ),
  gauge(
    'nuthatch_node_eviction_policy',
    'Always 1, with the policy as a label: lru, s3fifo or volatile-lru',
    ({ node }) => labelled('policy', [[node.store.eviction, 1]]),
  ),
  gauge(
    'nuthatch_node_estimated_miss_ratio',
    'The recent miss ratio that the node would have had, by policy and by memory, which is a multiple of its limit',
    ({ node }) => missCurve(node),
  ),
  gauge(
    'nuthatch_node_flooded',
    '1 if the keys with one prefix are pushing out the others, otherwise 0',
    ({ node }) => node.store.prefixes?.mayBeFlooded === true && prefixReport(node)?.flooding !== undefined,
  ),
  gauge('nuthatch_node_clients', 'Open client connections', ({ node }) => node.sessions.size),
  gauge(
    'nuthatch_node_client_limit',
    'How many client connections the node accepts',
    ({ node }) => node.config.maxClients,
  ),
  gauge(
    'nuthatch_node_blocked_clients',
    'Clients that wait in a blocking command or a pause',
    ({ node }) => node.waits.count + node.pauses.waitingCount,
  ),
  gauge(
    'nuthatch_node_client_memory_bytes',
    'Memory for the buffers of all clients',
    ({ node }) => node.limits.clientsBytes,
  ),
  gauge(
    'nuthatch_node_tracked_keys',
    'Keys that clients hold in near caches, according to the tracking table',
    ({ node }) => node.tracking.table.keys,
  ),
  gauge(
    'nuthatch_node_client_delete_delay_seconds',
    'For each of up to 10 connections that have delayed deletes within the last 5 minutes, the total length of its delays, by client name and address',
    ({ node }) =>
      node.deleteDelays.clients.map(
        ({ name, address, totalMs }): Sample => [
          labelsText({ client: name, address }),
          Math.round(totalMs) / 1000,
        ],
      ),
  ),
  gauge(
    'nuthatch_node_load_leases',
    'Load leases that the node has on record',
    ({ node }) => node.leases.table.records.count,
  ),
  gauge('nuthatch_node_hot_keys', 'Keys that are hot now', ({ node }) => node.hotKeys.list().length),
  gauge(
    'nuthatch_node_busy_keys',
    '1 if a single key keeps the node busy, otherwise 0',
    ({ node }) => node.hotKeys.busyKey.found !== undefined,
  ),
  gauge(
    'nuthatch_node_certificate_expiry_timestamp_seconds',
    'When the TLS certificate of the node expires, or another one in its chain if that is earlier, in Unix time',
    ({ node }) => certificateState(node)?.expirySeconds,
  ),
  gauge(
    'nuthatch_node_certificate_chain_expires_first',
    "1 if an intermediate or root certificate expires more than a day before the node's own, otherwise 0",
    ({ node }) => certificateState(node)?.isCutShort,
  ),
  gauge(
    'nuthatch_node_certificate_unusable',
    '1 if the certificate of the node is not valid yet, or was not issued for a server, otherwise 0',
    ({ node }) => certificateState(node)?.isUnusable,
  ),
  gauge(
    'nuthatch_node_certificate_covers_announced_host',
    'On a cluster node, 1 if its certificate lists the address that it announces, otherwise 0',
    ({ node }) => certificateState(node)?.coversAnnouncedHost,
  ),
  gauge(
    'nuthatch_node_reload_refused',
    '1 if the last reload of the settings was refused, otherwise 0',
    ({ node }) => node.hostReport().isReloadRefused || node.users.isReloadRefused,
  ),
  counter(
    'nuthatch_node_restarts_total',
    'Times that the supervisor of `--processes` has restarted this node after a crash or a hang, since the last clean shutdown of the node',
    ({ node }) => node.hostReport().restarts,
  ),
  counter(
    'nuthatch_node_dropped_log_lines_total',
    'Lines that were dropped because the log could not be written',
    ({ node }) => node.hostReport().droppedLogLines,
  ),
  gauge(
    'nuthatch_node_last_log_drop_timestamp_seconds',
    'When a line of the log was last dropped, in Unix time, or 0 if none has been',
    ({ node }) => Math.floor(node.hostReport().lastLogDropMs / 1000),
  ),
  gauge(
    'nuthatch_node_time_seconds',
    "The time on the node's clock, in Unix time",
    ({ node }) => Math.round(node.clock.wallMs()) / 1000,
  ),
  counter(
    'nuthatch_node_busy_seconds_total',
    'Time during which the thread that executes commands was not idle',
    () => performance.eventLoopUtilization().active / 1000,
  ),
  counter('process_cpu_seconds_total', 'CPU time of the process, in user and system mode', () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }),
  gauge('process_resident_memory_bytes', 'Resident memory of the process', residentBytes),
  gauge(
    'process_start_time_seconds',
    'When the process started, in Unix time',
    () => Math.round(performance.timeOrigin) / 1000,
  ),
  gauge(
    'nodejs_heap_size_used_bytes',
    'Memory that is in use on the JavaScript heap, which holds no keys or values',
    () => getHeapStatistics().used_heap_size,
  ),
];

/** The counters that CONFIG RESETSTAT resets in the node. */
export const statisticsMetrics: readonly Metric<CommandNode>[] = [
  counter('nuthatch_node_hits_total', 'Key lookups that found a value', ({ store }) => store.stats.hits),
  counter('nuthatch_node_misses_total', 'Key lookups that found no value', ({ store }) => store.stats.misses),
  counter(
    'nuthatch_node_near_cache_hits_total',
    'Reads that clients report to have served from their near caches. A client may report to any node, so add up all nodes',
    ({ stats }) => stats.nearCacheHits,
  ),
  counter(
    'nuthatch_node_delete_delays_total',
    'Times that a client has kept deletes waiting for its near cache for more than 50 ms',
    ({ stats }) => stats.deleteDelays,
  ),
  counter(
    'nuthatch_node_evicted_keys_total',
    'Keys that were evicted to make room',
    ({ store }) => store.stats.evicted,
  ),
  counter(
    'nuthatch_node_evicted_sets_total',
    'Sets and sorted sets that were evicted to make room, by type: set or zset',
    ({ stats }) =>
      labelled('type', [
        ['set', stats.evictedSets],
        ['zset', stats.evictedSortedSets],
      ]),
  ),
  counter(
    'nuthatch_node_refused_writes_total',
    'Writes that were refused for lack of room, by reason: out_of_memory or full_collection',
    ({ stats }) =>
      labelled('reason', [
        ['out_of_memory', stats.outOfMemoryWrites],
        ['full_collection', stats.fullCollectionWrites],
      ]),
  ),
  counter(
    'nuthatch_node_expired_keys_total',
    'Keys that were removed because they had expired',
    ({ store }) => store.stats.expired,
  ),
  counter('nuthatch_node_commands_total', 'Commands that were executed, by command', (node) =>
    byCommand(node, ({ calls }) => calls),
  ),
  counter(
    'nuthatch_node_command_time_seconds_total',
    'Time that was spent on executing commands, by command',
    (node) => byCommand(node, ({ times }) => times.totalUs / 1e6),
  ),
  {
    name: 'nuthatch_node_command_duration_seconds',
    type: 'histogram',
    help: 'Execution time of all commands, as a histogram',
    read: durationHistogram,
  },
  counter(
    'nuthatch_node_error_replies_total',
    'Error replies, by code, such as ERR, MOVED or CLUSTERDOWN',
    // With one series from the start, a graph shows 0 instead of no data.
    ({ stats }) => labelled('code', new Map([['ERR', 0], ...stats.errorKinds])),
  ),
  counter(
    'nuthatch_node_unsupported_commands_total',
    'Commands of Redis that clients have sent and that Nuthatch does not have, by command',
    ({ stats }) => labelled('command', stats.unsupportedCommands),
  ),
  counter(
    'nuthatch_node_stopped_scripts_total',
    'Scripts that were stopped because they had exceeded a limit',
    ({ stats }) => stats.stoppedScripts,
  ),
  counter(
    'nuthatch_node_access_denials_total',
    'Failed logins, denied requests and refused TLS handshakes, by reason: auth, command, key, channel or tls',
    ({ stats }) => labelled('reason', Object.entries(stats.aclDenials)),
  ),
  counter(
    'nuthatch_node_secondary_password_logins_total',
    'Logins with a password other than the first one of a user',
    ({ stats }) => stats.secondaryPasswordLogins,
  ),
  counter(
    'nuthatch_node_connections_total',
    'Client connections that were accepted',
    ({ stats }) => stats.connections,
  ),
  counter(
    'nuthatch_node_rejected_connections_total',
    'Client connections that were rejected because there were too many',
    ({ stats }) => stats.rejectedConnections,
  ),
  counter(
    'nuthatch_node_disconnected_clients_total',
    'Clients that the node disconnected, by reason: output_limit, query_limit, memory_limit or protocol_error',
    ({ stats }) =>
      labelled('reason', [
        ['output_limit', stats.outputLimitCloses],
        ['query_limit', stats.queryLimitCloses],
        ['memory_limit', stats.evictedClients],
        ['protocol_error', stats.protocolErrors],
      ]),
  ),
  counter(
    'nuthatch_node_received_bytes_total',
    'Bytes that were received from clients',
    ({ stats }) => stats.bytesIn,
  ),
  counter(
    'nuthatch_node_sent_bytes_total',
    'Bytes that were sent to clients',
    ({ outbox }) => outbox.bytesOut,
  ),
  counter(
    'nuthatch_node_load_lease_events_total',
    'Uses of load leases, by event: grant, wait, fill, refusal of a fill, or overflow of their memory',
    ({ stats }) =>
      labelled('event', [
        ['grant', stats.leaseGrants],
        ['wait', stats.leaseWaits],
        ['fill', stats.leaseFills],
        ['refusal', stats.leaseRefusals],
        ['overflow', stats.leaseOverflows],
      ]),
  ),
  counter(
    'nuthatch_node_dropped_publications_total',
    'Published messages that were not forwarded to another node',
    ({ stats }) => stats.publicationsDropped,
  ),
];

function roleOf({ gate }: CommandNode): string {
  if (gate === undefined) return 'standalone';
  const { role, self } = gate.member;
  if (role !== 'none') return role;
  return self.holdsData ? 'spare' : 'witness';
}

/** Returns undefined while there is too little data. */
function missCurve({ store }: CommandNode): Sample[] | undefined {
  const ratios = store.estimateMisses()?.ratios;
  return (
    ratios &&
    allKeysPolicies.flatMap((policy) =>
      MEMORY_FACTORS.map(
        (factor, i): Sample => [`{policy="${policy}",memory="${factor}"}`, ratios[policy][i]],
      ),
    )
  );
}

function usedCommands(node: CommandNode): Command[] {
  return everyCommand(node).filter(({ calls }) => calls > 0);
}

function byCommand(node: CommandNode, read: (command: Command) => number): Sample[] {
  return labelled(
    'command',
    usedCommands(node).map((command) => [command.name, read(command)]),
  );
}

function durationHistogram(node: CommandNode): Sample[] {
  const counts = DURATION_BOUNDS_US.map(() => 0);
  let calls = 0;
  let totalUs = 0;
  for (const { times } of usedCommands(node)) {
    for (const [i, count] of times.callsUpTo(DURATION_BOUNDS_US).entries()) counts[i] += count;
    calls += times.calls;
    totalUs += times.totalUs;
  }
  return [
    ...DURATION_BOUNDS_US.map((us, i): Sample => [`_bucket{le="${us / 1e6}"}`, counts[i]]),
    ['_bucket{le="+Inf"}', calls],
    ['_sum', totalUs / 1e6],
    ['_count', calls],
  ];
}
