/** The sections of INFO, with all fields that known tools read. */
import { type as osType, release, totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { Block } from '../../base/index.js';
import { allKeysPolicies, DATABASE_COUNT, MEMORY_FACTORS } from '../../store/index.js';
import { Access, type User } from '../acl/user.js';
import { replicationSection } from '../cluster/replication/replication-section.js';
import { redisPolicyNames } from '../config/policy-names.js';
import { connectionBytes } from '../connection/limits.js';
import type { Command } from '../dispatch/command.js';
import type { CommandNode } from '../dispatch/command-node.js';
import { quotedKey } from '../quoting.js';
import { COMPATIBLE_VERSION, NUTHATCH_VERSION } from '../version.js';
import { certificateState } from './certificate-state.js';
import { prefixFields } from './prefixes.js';
import { cpuCount, residentBytes } from './process-facts.js';

type Fields = Record<string, string | number>;

const SECONDS_PER_DAY = 86_400;

export const infoSections = {
  server: serverSection,
  clients: clientsSection,
  memory: memorySection,
  persistence: persistenceSection,
  stats: statsSection,
  replication: replicationSection,
  cpu: cpuSection,
  modules: (): Fields => ({}),
  commandstats: commandSection,
  errorstats: errorSection,
  unsupported: unsupportedSection,
  latencystats: latencySection,
  hotkeys: hotKeysSection,
  eviction: evictionSection,
  delays: delaysSection,
  prefixes: (node: CommandNode, user: User): Fields =>
    prefixFields(node, user, mayRun(node, user, 'hotkeys|top')),
  cluster: (node: CommandNode): Fields => ({ cluster_enabled: node.gate === undefined ? 0 : 1 }),
  keyspace: keyspaceSection,
} as const;

export type SectionName = keyof typeof infoSections;

function serverSection(node: CommandNode, user: User): Fields {
  const uptime = Math.floor((node.clock.monotonicMs() - node.startedMs) / 1000);
  const host = node.hostReport();
  return {
    redis_version: COMPATIBLE_VERSION,
    nuthatch_version: NUTHATCH_VERSION,
    redis_mode: node.gate === undefined ? 'standalone' : 'cluster',
    ...(node.gate?.view !== undefined && { nuthatch_cluster_id: node.gate.view.topology.clusterId }),
    os: `${osType()} ${release()} ${process.arch}`,
    arch_bits: 64,
    multiplexing_api: 'libuv',
    node_version: process.versions.node,
    process_id: process.pid,
    process_supervised: 'no',
    run_id: node.runId,
    tcp_port: node.port,
    server_time_usec: Math.floor(node.clock.wallMs() * 1000),
    uptime_in_seconds: uptime,
    uptime_in_days: Math.floor(uptime / SECONDS_PER_DAY),
    hz: 10,
    configured_hz: 10,
    executable: process.execPath,
    config_file: '',
    io_threads_active: 0,
    available_cpus: cpuCount(),
    supervisor_restarts: host.restarts,
    reload_refused: Number(host.isReloadRefused || node.users.isReloadRefused),
    dropped_log_lines: host.droppedLogLines,
    last_log_drop_time: Math.floor(host.lastLogDropMs / 1000),
    acl_list_allowed: Number(mayRun(node, user, 'acl|list')),
    scan_allowed: Number(mayRun(node, user, 'scan')),
    ...certificateFields(node),
  };
}

function certificateFields(node: CommandNode): Fields {
  const state = certificateState(node);
  if (state === undefined) return {};
  const { expirySeconds, isCutShort, isUnusable, coversAnnouncedHost } = state;
  return {
    tls_expiry_time: expirySeconds,
    tls_chain_expires_first: Number(isCutShort),
    tls_certificate_unusable: Number(isUnusable),
    ...(coversAnnouncedHost !== undefined && { tls_covers_announced_host: Number(coversAnnouncedHost) }),
  };
}

function clientsSection(node: CommandNode): Fields {
  return {
    connected_clients: node.sessions.size,
    cluster_connections: 0,
    maxclients: node.config.maxClients,
    client_memory_bytes: node.limits.clientsBytes,
    blocked_clients: node.waits.count + node.pauses.waitingCount,
    tracking_clients: node.tracking.clientCount,
    clients_in_timeout_table: node.waits.timedCount,
    secondary_password: (node.users.default.rules.passwords?.length ?? 0) > 1 ? 1 : 0,
    secondary_password_clients: node.users.secondaryPasswordSessions,
    secondary_password_logins: node.stats.secondaryPasswordLogins,
  };
}

function memorySection(node: CommandNode): Fields {
  const { store, stats, limits } = node;
  const used = store.usedBytes;
  const rss = residentBytes();
  const heap = getHeapStatistics();
  const peak = Math.max(stats.peakMemoryBytes, used);
  return {
    used_memory: used,
    used_memory_human: humanBytes(used),
    used_memory_rss: rss,
    used_memory_rss_human: humanBytes(rss),
    used_memory_peak: peak,
    used_memory_peak_human: humanBytes(peak),
    used_memory_peak_perc: percent(used, peak),
    used_memory_overhead: used - store.liveBytes,
    used_memory_startup: 0,
    used_memory_dataset: store.liveBytes,
    used_memory_dataset_perc: percent(store.liveBytes, used),
    used_memory_without_ttl: store.persistentBytes,
    used_memory_heap: heap.used_heap_size,
    used_memory_heap_total: heap.total_heap_size,
    // The store is its own allocator.
    allocator_allocated: used,
    allocator_active: used,
    allocator_resident: store.residentBytes,
    used_memory_lua: node.scripts.interpreterBytes,
    used_memory_scripts: node.scripts.cache.usedBytes,
    number_of_cached_scripts: node.scripts.cache.count,
    ...zeros('number_of_functions number_of_libraries'),
    total_system_memory: totalmem(),
    total_system_memory_human: humanBytes(totalmem()),
    maxmemory: store.maxBytes,
    maxmemory_human: humanBytes(store.maxBytes),
    maxmemory_policy: redisPolicyNames[store.eviction],
    allocator_frag_ratio: '1.00',
    allocator_frag_bytes: 0,
    allocator_rss_ratio: (store.residentBytes / used).toFixed(2),
    allocator_rss_bytes: store.residentBytes - used,
    rss_overhead_ratio: used === 0 ? '0.00' : (rss / used).toFixed(2),
    rss_overhead_bytes: rss - used,
    mem_fragmentation_ratio: used === 0 ? '0.00' : (rss / used).toFixed(2),
    mem_fragmentation_bytes: rss - used,
    mem_not_counted_for_evict: 0,
    mem_replication_backlog: node.shardStore?.backlog.bytes ?? 0,
    mem_total_replication_buffers: node.shardStore?.backlog.bytes ?? 0,
    mem_clients_slaves: 0,
    mem_clients_normal: limits.clientsBytes,
    mem_connections: node.sessions.size * connectionBytes(node.options) + node.outbox.freeBytes,
    mem_cluster_links: 0,
    mem_tracking_table: node.tracking.usedBytes,
    mem_load_leases: node.leases.accountedBytes,
    mem_aof_buffer: 0,
    mem_allocator: 'nuthatch-slab',
    ...zeros('active_defrag_running lazyfree_pending_objects lazyfreed_objects'),
  };
}

function persistenceSection(node: CommandNode): Fields {
  return {
    ...zeros('loading async_loading rdb_changes_since_last_save rdb_bgsave_in_progress'),
    rdb_last_save_time: Math.floor(node.startedWallMs / 1000),
    rdb_last_bgsave_status: 'ok',
    aof_enabled: 0,
    aof_rewrite_in_progress: 0,
    aof_last_bgrewrite_status: 'ok',
    aof_last_write_status: 'ok',
  };
}

function statsSection(node: CommandNode, user: User): Fields {
  const { stats, store, pubsub, tracking, outbox } = node;
  return {
    total_connections_received: stats.connections,
    total_commands_processed: node.commandCount,
    instantaneous_ops_per_sec: Math.round(stats.commandRate.perSecond),
    total_net_input_bytes: stats.bytesIn,
    total_net_output_bytes: outbox.bytesOut,
    instantaneous_input_kbps: kilobytes(stats.inputRate.perSecond),
    instantaneous_output_kbps: kilobytes(stats.outputRate.perSecond),
    rejected_connections: stats.rejectedConnections,
    sync_full: stats.fullSyncs,
    sync_partial_ok: stats.partialSyncs,
    sync_partial_err: stats.refusedPartialSyncs,
    expired_keys: store.stats.expired,
    expired_time_cap_reached_count: stats.expireBudgetReached,
    expire_cycle_cpu_milliseconds: Math.round(stats.expireCycleMs),
    instantaneous_expired_per_sec: Math.round(stats.expiryRate.perSecond),
    evicted_keys: store.stats.evicted,
    evicted_sets: stats.evictedSets,
    evicted_sorted_sets: stats.evictedSortedSets,
    instantaneous_evicted_per_sec: Math.round(stats.evictionRate.perSecond),
    refused_writes_out_of_memory: stats.outOfMemoryWrites,
    refused_writes_full_collection: stats.fullCollectionWrites,
    last_full_collection: keyFor(node, user, stats.lastFullCollection),
    evicted_clients: stats.evictedClients,
    keyspace_hits: store.stats.hits,
    keyspace_misses: store.stats.misses,
    near_cache_hits: stats.nearCacheHits,
    delete_delays: stats.deleteDelays,
    pubsub_channels: pubsub.channelCount('channel'),
    pubsub_patterns: pubsub.patternCount,
    pubsubshard_channels: pubsub.channelCount('shard'),
    cluster_publications_sent: stats.publicationsSent,
    cluster_publications_received: stats.publicationsReceived,
    cluster_publications_dropped: stats.publicationsDropped,
    latest_fork_usec: 0,
    total_forks: 0,
    tracking_total_keys: tracking.table.keys,
    tracking_total_items: tracking.table.items,
    tracking_total_prefixes: tracking.prefixCount,
    stopped_scripts: stats.stoppedScripts,
    load_leases: node.leases.table.records.count,
    load_lease_grants: stats.leaseGrants,
    load_lease_waits: stats.leaseWaits,
    load_lease_fills: stats.leaseFills,
    load_lease_refusals: stats.leaseRefusals,
    load_lease_overflows: stats.leaseOverflows,
    unexpected_error_replies: 0,
    total_error_replies: stats.errorReplies,
    client_query_buffer_limit_disconnections: stats.queryLimitCloses,
    client_output_buffer_limit_disconnections: stats.outputLimitCloses,
    protocol_errors: stats.protocolErrors,
    acl_access_denied_auth: stats.aclDenials.auth,
    acl_access_denied_cmd: stats.aclDenials.command,
    acl_access_denied_key: stats.aclDenials.key,
    acl_access_denied_channel: stats.aclDenials.channel,
  };
}

function cpuSection(): Fields {
  const { user, system } = process.cpuUsage();
  return {
    used_cpu_sys: (system / 1e6).toFixed(6),
    used_cpu_user: (user / 1e6).toFixed(6),
    used_cpu_sys_children: '0.000000',
    used_cpu_user_children: '0.000000',
  };
}

/** Times are partly estimated from samples. */
function commandSection(node: CommandNode): Fields {
  const fields: Fields = {};
  for (const command of everyCommand(node)) {
    const { calls, rejected, failed } = command;
    if (calls === 0 && rejected === 0) continue;
    const { totalUs } = command.times;
    const perCall = calls === 0 ? 0 : totalUs / calls;
    fields[`cmdstat_${command.name}`] =
      `calls=${calls},usec=${Math.round(totalUs)},usec_per_call=${perCall.toFixed(2)},rejected_calls=${rejected},failed_calls=${failed}`;
  }
  return fields;
}

function errorSection(node: CommandNode): Fields {
  const fields: Fields = {};
  for (const [kind, count] of [...node.stats.errorKinds].sort())
    fields[`errorstat_${kind}`] = `count=${count}`;
  return fields;
}

function unsupportedSection({ stats }: CommandNode): Fields {
  const fields: Fields = {};
  for (const [name, calls] of [...stats.unsupportedCommands].sort())
    fields[`unsupported_${name}`] = `calls=${calls}`;
  return fields;
}

function latencySection(node: CommandNode): Fields {
  const fields: Fields = {};
  for (const { name, calls, times } of everyCommand(node)) {
    if (calls === 0) continue;
    const at = (share: number): string => times.percentileUs(share).toFixed(3);
    fields[`latency_percentiles_usec_${name}`] = `p50=${at(0.5)},p99=${at(0.99)},p99.9=${at(0.999)}`;
  }
  return fields;
}

/** The first two as in Valkey. */
function hotKeysSection({ hotKeys }: CommandNode, user: User): Fields {
  const { samples, seconds, operations } = hotKeys.basis;
  const { found } = hotKeys.busyKey;
  const busy = found !== undefined && user.maySee(found.key.key) ? found : undefined;
  return {
    hotkeys_last_window_samples: samples,
    hotkeys_last_window_duration_ms: Math.round(1000 * seconds),
    hotkeys_ops_per_sec: Math.round(operations),
    hotkeys_hot: hotKeys.list().length,
    hotkeys_busy_key: busy === undefined ? '' : quotedKey(busy.key.key),
    hotkeys_busy_with: busy?.by ?? '',
  };
}

function evictionSection({ store }: CommandNode): Fields {
  const estimate = store.estimateMisses();
  const fields: Fields = {
    eviction_policy: store.eviction,
    miss_curve_status: estimate ? 'ok' : 'too_little_data',
  };
  if (estimate === undefined) return fields;
  fields['miss_curve_reads'] = Math.round(estimate.reads);
  for (const policy of allKeysPolicies)
    fields[`miss_curve_${policy}`] = MEMORY_FACTORS.map(
      (factor, i) => `${factor}x=${estimate.ratios[policy][i].toFixed(6)}`,
    ).join(',');
  return fields;
}

/** The name comes last, because it may contain commas. */
function delaysSection(node: CommandNode, user: User): Fields {
  const fields: Fields = {};
  const maySeeClients = mayRun(node, user, 'client|list');
  for (const [
    i,
    { id, name, address, delays, totalMs, lastDelayMs },
  ] of node.deleteDelays.clients.entries()) {
    const secondsAgo = Math.floor((node.clock.monotonicMs() - lastDelayMs) / 1000);
    const connected = Number(node.sessions.find(id) !== undefined);
    const identity = maySeeClients ? `,addr=${address},name=${name}` : '';
    fields[`delaying_client_${i}`] =
      `delays=${delays},total_ms=${Math.round(totalMs)},seconds_ago=${secondsAgo},connected=${connected}${identity}`;
  }
  return fields;
}

function keyspaceSection(node: CommandNode): Fields {
  const fields: Fields = {};
  for (let db = 0; db < DATABASE_COUNT; db++) {
    const keys = node.store.count(db);
    if (keys === 0) continue;
    fields[`db${db}`] =
      `keys=${keys},expires=${node.store.expiringCount(db)},avg_ttl=${node.store.averageTtl(db)}`;
  }
  return fields;
}

export function everyCommand(node: CommandNode): Command[] {
  return node.commands.list.flatMap((command) => [command, ...command.children]);
}

/** Returns the quoted key, or '' if the user may not see it. */
function keyFor(node: CommandNode, user: User, key: string | undefined): string {
  if (key === undefined || !mayRun(node, user, 'hotkeys|top')) return '';
  return user.mayAccess(Block.of(key), 0, key.length, Access.NAME) ? quotedKey(key) : '';
}

function mayRun(node: CommandNode, user: User, name: string): boolean {
  return everyCommand(node).some((command) => command.name === name && user.mayRun(command));
}

/** Fields that have no meaning here. */
function zeros(names: string): Fields {
  return Object.fromEntries(names.split(' ').map((name) => [name, 0]));
}

/** In the form of Redis: `919.08K`. */
function humanBytes(bytes: number): string {
  const units = ['B', 'K', 'M', 'G', 'T'];
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return unit === 0 ? `${bytes}B` : `${value.toFixed(2)}${units[unit]}`;
}

function kilobytes(bytes: number): string {
  return (bytes / 1024).toFixed(2);
}

function percent(part: number, whole: number): string {
  return whole === 0 ? '0.00%' : `${((100 * part) / whole).toFixed(2)}%`;
}
