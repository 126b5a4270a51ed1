/**
 * All options of `nuthatch start`. The flags, the environment variables, the keys of the configuration file, `--help`
 * and docs/reference/configuration.md are all derived from this table:
 *
 *   max-memory  ──>  --max-memory   NUTHATCH_MAX_MEMORY   max-memory = "2gb"
 *
 * Limits and defaults come from src/server/config/options.ts.
 */
import {
  ackWrites,
  areEventClasses,
  areMetricsPrefixes,
  busTlsModes,
  clientCertificates,
  clusterDefaults,
  DEFAULT_MEMORY_SHARE,
  defaults,
  EVENT_CLASSES_FORM,
  METRICS_PREFIXES_FORM,
  MIN_SECRET_LENGTH,
  optionRanges,
} from '../../server/index.js';
import { evictionPolicies } from '../../store/index.js';
import { MAX_ZONE_LENGTH } from '../../topology/index.js';
import { logLevels } from './log-levels.js';
import {
  choice,
  directory,
  duration,
  file,
  host,
  integer,
  knownPort,
  list,
  memory,
  nodeAddresses,
  outputLimit,
  port,
  secret,
  size,
  text,
  toggle,
  word,
} from './option-kinds.js';
import { type OptionSpec, option, pemFile } from './option-spec.js';

/** The values of the option `processes` that are not a number of processes. */
export const processesWords = { auto: -1, off: 0 } as const;
/** A cluster has at most 1,024 nodes, so this limit leaves room for four machines. */
export const MAX_PROCESSES = 256;

export const optionsTable = {
  port: option({
    kind: port(),
    default: defaults.port,
    group: 'Network',
    help: 'TCP port to listen on',
  }),
  host: option({
    kind: host(),
    default: defaults.host,
    group: 'Network',
    help: 'Address to listen on. Use 0.0.0.0 for all IPv4 addresses, or :: for all addresses. If other machines can reach the address, you must also set a password',
  }),
  'http-port': option({
    kind: port({ off: -1 }),
    default: defaults.httpPort,
    group: 'Network',
    help: 'Port on which to serve /metrics for Prometheus, and the health checks /healthz and /readyz. It uses plain HTTP without a password, and listens on `host`. With `processes`, the nodes use consecutive ports',
  }),
  'free-port': option({
    kind: toggle(),
    default: false,
    group: 'Network',
    help: 'Listen on another free port if the configured port is already in use',
  }),
  'tcp-keepalive': option({
    kind: duration('ms', optionRanges.tcpKeepAliveMs, { off: 0 }),
    default: defaults.tcpKeepAliveMs,
    group: 'Network',
    help: 'How long a connection may be idle before the node sends TCP keep-alive probes to find out whether it is dead',
  }),
  backlog: option({
    kind: integer(optionRanges.backlog),
    default: defaults.backlog,
    group: 'Network',
    help: 'Maximum number of connections that are waiting to be accepted',
  }),
  'public-sockets-only': option({
    kind: toggle(),
    default: defaults.publicSocketsOnly,
    group: 'Network',
    help: 'Use only the documented socket APIs of Node.js. This is slower, but keeps working if a Node.js release changes the internal APIs that Nuthatch normally uses',
  }),

  cluster: option({
    kind: toggle(),
    default: false,
    group: 'Cluster',
    help: 'Run as a cluster node. After starting the nodes, create the cluster with `nuthatch cluster init`. Setting `processes`, `join` or `voter` turns this option on too',
  }),
  processes: option({
    kind: integer({ min: 1, max: MAX_PROCESSES }, processesWords),
    default: processesWords.off,
    group: 'Cluster',
    help: 'Run this many cluster nodes, each in its own process, and restart those that exit or hang. "auto" runs one node per CPU core that the machine or container may use. The nodes listen on consecutive ports that begin at `port`, share `max-memory` equally, and each get a subdirectory of `data`',
  }),
  'liveness-port': option({
    kind: knownPort({ off: -1 }),
    default: -1,
    group: 'Cluster',
    help: 'Port on which the supervisor of `processes` answers the HTTP liveness probe of a container. The probe fails only if the supervisor cannot replace a node that hangs. The port needs no password, and listens on `host`',
  }),
  join: option({
    kind: nodeAddresses(),
    default: [],
    group: 'Cluster',
    help: 'Addresses of other nodes in the cluster, with their client ports. Only one of these nodes needs to be reachable. If the bus port of a node is not its client port + 10000, append @BUSPORT to its address',
  }),
  'bus-port': option({
    kind: port({ auto: -1 }),
    default: -1,
    defaultNote: 'the client port + 10000',
    group: 'Cluster',
    help: 'Port of the cluster bus, over which the nodes talk to each other. You must set it if `port` is above 55535',
  }),
  'announce-host': option({
    kind: host(),
    default: '',
    defaultNote: 'the value of `host`',
    group: 'Cluster',
    help: 'Address or host name that clients and other nodes use to reach this node. If `host` is 0.0.0.0 or ::, you must either set this option, or list the address of this machine in `join`',
  }),
  'cluster-secret': option({
    kind: secret(MIN_SECRET_LENGTH),
    default: clusterDefaults.secret,
    group: 'Cluster',
    help: `Secret with which the nodes authenticate each other. It must be the same on all nodes and have at least ${MIN_SECRET_LENGTH} characters; \`openssl rand -hex 32\` generates one. The secret is required if other machines can reach this node. Flags are visible in the process list, so prefer the environment variable or \`cluster-secret-file\``,
  }),
  'cluster-secret-file': option({
    kind: file(),
    default: '',
    group: 'Cluster',
    help: 'File that contains the cluster secret. A line break at the end of the file is ignored',
  }),
  'secondary-cluster-secret': option({
    kind: secret(MIN_SECRET_LENGTH),
    default: clusterDefaults.secondarySecret,
    group: 'Cluster',
    help: 'Second cluster secret, which the node accepts from other nodes but never uses for its own connections. Set it while you change the secret of a running cluster',
  }),
  'secondary-cluster-secret-file': option({
    kind: file(),
    default: '',
    group: 'Cluster',
    help: 'File that contains the secondary cluster secret. An empty file means that there is none',
  }),
  'bus-tls': option({
    kind: choice(busTlsModes, {
      required: 'require',
      on: 'require',
      yes: 'require',
      true: 'require',
      no: 'off',
      false: 'off',
    }),
    default: clusterDefaults.busTls,
    group: 'Cluster',
    help: 'Whether the connections between nodes use TLS, with the certificate of `tls-cert` and the authorities of `tls-ca`. Use "require" for a new cluster. In a running cluster, go through "accept", which also accepts TLS, and "dial", which also connects with TLS',
  }),
  data: option({
    kind: directory(),
    default: '',
    defaultNote: './nuthatch-data/PORT',
    group: 'Cluster',
    help: 'Data directory, in which the node saves its identity and its votes on failovers. Cached keys are never written to disk. Each node needs its own directory, which must be kept across restarts',
  }),
  zone: option({
    kind: word(MAX_ZONE_LENGTH),
    default: clusterDefaults.zone,
    group: 'Cluster',
    help: 'Name of the rack or data center in which this node runs. The cluster places the primary and the replicas of a shard in different zones where it can',
  }),
  voter: option({
    kind: toggle(),
    default: clusterDefaults.isWitness,
    group: 'Cluster',
    help: 'Run as a witness, which is a node that votes on failovers but stores no keys. A cluster of two data nodes needs a witness to fail over',
  }),
  'ack-writes': option({
    kind: choice(ackWrites),
    default: defaults.ackWrites,
    group: 'Cluster',
    help: 'Controls when a write is acknowledged. With "primary", the node replies as soon as it has applied the write. With "replica", it replies only after all in-sync replicas have the write too. Deletes and locks such as SET NX always wait for the in-sync replicas. Writes to a hot key also wait if clients read that key from replicas',
  }),
  'max-stale': option({
    kind: duration('ms', optionRanges.maxStaleMs, { always: -1 }),
    default: defaults.maxStaleMs,
    group: 'Cluster',
    help: 'How long a node keeps answering reads after it has lost contact with the cluster. This is also the maximum staleness of the values that it returns',
  }),

  'max-memory': option({
    kind: memory(optionRanges.maxMemoryBytes, MAX_PROCESSES),
    default: { percent: DEFAULT_MEMORY_SHARE * 100 },
    defaultNote: 'of the memory of the machine or container',
    group: 'Memory',
    help: 'Maximum memory for the cache, including keys, values, the index and fragmentation. When the cache is full, keys are evicted. With `processes`, this is the total for all nodes',
  }),
  eviction: option({
    kind: choice(evictionPolicies, { 's3-fifo': 's3fifo', 'allkeys-lru': 'lru', 'allkeys-lfu': 's3fifo' }),
    default: defaults.eviction,
    group: 'Memory',
    help: 'Which keys are evicted when the cache is full. "lru" evicts the least recently used key. "s3fifo" prefers to keep keys that are read repeatedly, which usually causes fewer misses. Keep "lru" for keys that are written once and read much later, such as login state. "volatile-lru" evicts only keys that have a TTL, and refuses writes when none is left. Under every policy, sets and sorted sets are evicted last while they fit into half of the memory',
  }),
  'max-value': option({
    kind: size(optionRanges.maxBulkBytes),
    default: defaults.maxBulkBytes,
    group: 'Memory',
    help: 'Maximum size of a value, including a hash, a set or a sorted set, and of any other argument of a command. APPEND, SETRANGE, SETBIT and BITFIELD cannot grow a value beyond this size. A value must also fit into `max-clients-memory`',
  }),
  'script-max-memory': option({
    kind: size(optionRanges.scriptMaxMemoryBytes),
    default: defaults.scriptMaxMemoryBytes,
    group: 'Memory',
    help: 'Stop a Lua script whose memory or reply exceeds this size. This memory is used only while the script runs, and is not a part of `max-memory`. A script that reads a large collection gets more',
  }),
  'tracking-table-max-bytes': option({
    kind: size(optionRanges.trackingTableBytes, { auto: 0 }),
    default: defaults.trackingTableBytes,
    defaultNote: '1/32 of `max-memory`',
    group: 'Memory',
    help: 'Maximum memory for the CLIENT TRACKING table, which records the keys that each client has read. The table can use at most half of `max-memory`. On a replica, the table uses memory in addition to `max-memory`. On other nodes, it counts toward `max-memory`',
  }),

  password: option({
    kind: secret(),
    default: defaults.password,
    group: 'Authentication and TLS',
    help: 'Password that clients must send. If it ends in whitespace, clients may omit the whitespace. Flags are visible in the process list, so prefer the environment variable or `password-file`',
  }),
  'password-file': option({
    kind: file(),
    default: '',
    group: 'Authentication and TLS',
    help: 'File that contains the password. A line break at the end of the file is ignored',
  }),
  'secondary-password': option({
    kind: secret(),
    default: defaults.secondaryPassword,
    group: 'Authentication and TLS',
    help: 'Second password that clients may send. Set it to the old password while you move your applications to a new one',
  }),
  'secondary-password-file': option({
    kind: file(),
    default: '',
    group: 'Authentication and TLS',
    help: 'File that contains the secondary password. An empty file means that there is none',
  }),
  'acl-file': option({
    kind: file(),
    default: defaults.aclFile,
    group: 'Authentication and TLS',
    help: 'File that defines users with their passwords and permissions, in the ACL format of Redis. Send SIGHUP or ACL LOAD to reload the file',
  }),
  'auth-timeout': option({
    kind: duration('ms', optionRanges.authTimeoutMs, { off: 0 }),
    default: defaults.authTimeoutMs,
    group: 'Authentication and TLS',
    help: 'Close an unauthenticated connection after it has been idle for this long',
  }),
  'tls-cert': pemFile(
    'PEM file with the certificate of this node, followed by its chain. If you set this option, the port accepts only TLS connections. Send SIGHUP to reload the file',
  ),
  'tls-key': pemFile('PEM file with the private key of the certificate. The key must not have a passphrase'),
  'tls-ca': pemFile(
    'PEM file with the certificate authorities against which the certificates of clients and of other nodes are verified',
  ),
  'tls-clients': option({
    // The values of the Redis option tls-auth-clients are accepted too.
    kind: choice(clientCertificates, {
      yes: 'required',
      true: 'required',
      false: 'no',
      off: 'no',
      none: 'no',
    }),
    default: 'no',
    group: 'Authentication and TLS',
    help: 'Whether clients must present a certificate. With "optional", the node rejects clients whose certificate is invalid. With "required", it also rejects clients that have none',
  }),

  'max-clients': option({
    kind: integer(optionRanges.maxClients),
    default: defaults.maxClients,
    group: 'Clients',
    help: 'Maximum number of client connections. Further connections are rejected with an error. If the limit on open files (ulimit -n) is too low, the node reduces the maximum number of connections and logs a warning',
  }),
  'max-clients-memory': option({
    kind: size(optionRanges.maxClientsBytes, { off: 0, auto: -1 }),
    default: defaults.maxClientsBytes,
    defaultNote: 'half of `max-memory`, but at least 128mb',
    group: 'Clients',
    help: 'Maximum total memory for the buffers of all clients, in addition to `max-memory`. If this limit is exceeded, the node disconnects the client with the largest buffers',
  }),
  'script-time-limit': option({
    kind: duration('ms', optionRanges.scriptTimeLimitMs),
    default: defaults.scriptTimeLimitMs,
    group: 'Clients',
    help: 'Stop a Lua script that runs for longer than this. In a cluster, the limit is at most a third of the write lease. That makes 500 ms with the default lease. A script that reads a large collection gets more time',
  }),
  'notify-keyspace-events': option({
    kind: text('<letters>', 'a valid list of event classes', EVENT_CLASSES_FORM, areEventClasses),
    default: defaults.notifyKeyspaceEvents,
    group: 'Clients',
    help: 'Which keyspace notifications the node publishes. The letters are those of Redis, and have no effect without K or E. For example, "Ex" publishes the names of expired keys',
  }),
  'idle-timeout': option({
    kind: duration('ms', optionRanges.idleTimeoutMs, { off: 0 }),
    default: defaults.idleTimeoutMs,
    group: 'Clients',
    help: 'Close a connection after it has been idle for this long. This does not apply to subscribers and blocked clients',
  }),
  'max-query-buffer': option({
    kind: size(optionRanges.maxQueryBytes),
    default: defaults.maxQueryBytes,
    group: 'Clients',
    help: 'Maximum total size of the commands from one client that are waiting to be executed. A client that exceeds this limit is disconnected',
  }),
  'output-pause': option({
    kind: size(optionRanges.outputPauseBytes),
    default: defaults.outputPauseBytes,
    group: 'Clients',
    help: 'Stop executing commands from a client while its unread replies exceed this size',
  }),
  'output-limit-normal': option({
    kind: outputLimit(),
    default: defaults.outputLimits.normal,
    group: 'Clients',
    help: 'Output buffer limit for ordinary clients. A client is disconnected if its unread replies exceed the first size, or stay above the second size for the given duration',
  }),
  'output-limit-pubsub': option({
    kind: outputLimit(),
    default: defaults.outputLimits.pubsub,
    group: 'Clients',
    help: 'Output buffer limit for subscribers and for clients that receive invalidation messages. It works like `output-limit-normal`',
  }),
  'output-limit-replica': option({
    kind: outputLimit(),
    default: defaults.outputLimits.replica,
    group: 'Clients',
    help: 'Output buffer limit for clients that run MONITOR. It works like `output-limit-normal`',
  }),

  'log-level': option({
    // The log levels of Redis are accepted too.
    kind: choice(logLevels, {
      verbose: 'debug',
      notice: 'info',
      information: 'info',
      warning: 'warn',
      err: 'error',
    }),
    default: 'info',
    group: 'Logging',
    help: 'Log only messages of this level or a more severe one',
  }),
  'log-format': option({
    kind: choice(['auto', 'human', 'json']),
    default: 'auto',
    group: 'Logging',
    help: 'Format of the log, which is written to standard output. "json" writes one object per line. "auto" chooses "human" on a terminal and "json" otherwise',
  }),
  status: option({
    kind: toggle(),
    default: false,
    group: 'Logging',
    help: 'Show traffic statistics. On a terminal, the statistics appear in a line that is updated every second. Otherwise, and with `processes`, they are logged every 10 seconds',
  }),

  'slowlog-threshold': option({
    kind: duration('us', { ...optionRanges.slowlogThresholdUs, min: 0, max: 3_600_000_000 }, { off: -1 }),
    default: defaults.slowlogThresholdUs,
    group: 'Diagnostics',
    help: 'Record commands that take at least this long in the slow log (SLOWLOG). A value of 0 records every command',
  }),
  'slowlog-max-entries': option({
    kind: integer(optionRanges.slowlogMaxEntries),
    default: defaults.slowlogMaxEntries,
    group: 'Diagnostics',
    help: 'Maximum number of commands that the slow log keeps',
  }),
  'metrics-prefixes': option({
    kind: list('<prefixes>', METRICS_PREFIXES_FORM, areMetricsPrefixes),
    default: defaults.metricsPrefixes,
    group: 'Diagnostics',
    help: 'Key prefixes whose memory, hits, misses and evictions appear in /metrics, such as "shop:,search:"',
  }),
  'latency-threshold': option({
    kind: duration('ms', optionRanges.latencyThresholdMs, { off: 0 }),
    default: defaults.latencyThresholdMs,
    group: 'Diagnostics',
    help: 'Record events that block the node for at least this long, so that the LATENCY command can report them',
  }),

  'drain-timeout': option({
    kind: duration('ms', optionRanges.drainTimeoutMs),
    default: defaults.drainTimeoutMs,
    group: 'Startup and shutdown',
    help: 'How long the node waits during a shutdown for clients to read their remaining replies',
  }),
  'stop-timeout': option({
    kind: duration('ms', { min: 1_000, max: optionRanges.drainTimeoutMs.max }, { auto: -1 }),
    default: -1,
    defaultNote: '8s, or 25s under Kubernetes or systemd, but at least 3s more than `drain-timeout`',
    group: 'Startup and shutdown',
    help: 'Maximum duration of a shutdown, including the time that a primary needs to hand its shard over to a replica. Keep it shorter than the grace period of your process manager (10s for Docker), or the node may be killed first',
  }),
  config: option({
    kind: file(),
    default: '',
    group: 'Startup and shutdown',
    help: 'Configuration file in TOML format, with one option per line, such as max-memory = "2gb"',
    inFile: false,
  }),
} as const satisfies Readonly<Record<string, OptionSpec>>;

export type OptionName = keyof typeof optionsTable;

/** The value of every option. */
export type Settings = {
  readonly [N in OptionName]: (typeof optionsTable)[N] extends OptionSpec<infer T> ? T : never;
};

export const optionNames = Object.keys(optionsTable) as readonly OptionName[];

export function optionSpec(name: OptionName): OptionSpec {
  return optionsTable[name];
}

export function flagOf(name: OptionName): string {
  return `--${name}`;
}
