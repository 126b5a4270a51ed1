import type { NodeOptions, TlsOptions } from '../../server/index.js';
import type { Settings } from '../settings/options-table.js';

/** Converts the settings to the options of `startNode`. See `clusterOptions` for those of a cluster. */
export function nodeOptions(settings: Settings, tls: TlsOptions | undefined, maxMemoryBytes: number) {
  return {
    host: settings.host,
    port: settings.port,
    httpPort: settings['http-port'],
    backlog: settings.backlog,
    maxMemoryBytes,
    password: settings.password,
    secondaryPassword: settings['secondary-password'],
    aclFile: settings['acl-file'],
    maxClients: settings['max-clients'],
    idleTimeoutMs: settings['idle-timeout'],
    tcpKeepAliveMs: settings['tcp-keepalive'],
    authTimeoutMs: settings['auth-timeout'],
    maxBulkBytes: settings['max-value'],
    maxQueryBytes: settings['max-query-buffer'],
    outputPauseBytes: settings['output-pause'],
    outputLimits: {
      normal: settings['output-limit-normal'],
      replica: settings['output-limit-replica'],
      pubsub: settings['output-limit-pubsub'],
    },
    maxClientsBytes: settings['max-clients-memory'],
    trackingTableBytes: settings['tracking-table-max-bytes'],
    notifyKeyspaceEvents: settings['notify-keyspace-events'],
    slowlogThresholdUs: settings['slowlog-threshold'],
    slowlogMaxEntries: settings['slowlog-max-entries'],
    scriptTimeLimitMs: settings['script-time-limit'],
    scriptMaxMemoryBytes: settings['script-max-memory'],
    latencyThresholdMs: settings['latency-threshold'],
    publicSocketsOnly: settings['public-sockets-only'],
    metricsPrefixes: settings['metrics-prefixes'],
    eviction: settings.eviction,
    ackWrites: settings['ack-writes'],
    maxStaleMs: settings['max-stale'],
    drainTimeoutMs: settings['drain-timeout'],
    tls,
  } satisfies Required<Omit<NodeOptions, 'clock' | 'cluster' | 'log' | 'onShutdown'>>;
}
