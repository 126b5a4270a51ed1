/**
 * All options of `nuthatch start`. Flags, variables, keys of the configuration file, `--help` and
 * docs/configuration.md are derived from this table:
 *
 *   max-memory  ──>  --max-memory   NUTHATCH_MAX_MEMORY   max-memory = "2gb"
 *
 * Limits and defaults come from src/server/config/options.ts.
 */
import {
  ackWrites,
  clientCertificates,
  clusterDefaults,
  DEFAULT_MEMORY_SHARE,
  defaults,
  MIN_SECRET_LENGTH,
  optionRanges,
} from '../server/index.js';
import { MAX_ZONE_LENGTH } from '../topology/index.js';
import {
  choice,
  duration,
  file,
  folder,
  host,
  integer,
  memory,
  nodeAddresses,
  outputLimit,
  port,
  secret,
  size,
  toggle,
  word,
} from './option-kinds.js';
import { type OptionSpec, option, pemFile } from './option-spec.js';
import { logLevels } from './start/log.js';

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
    help: 'Address to listen on; 0.0.0.0 means all IPv4 addresses, :: all. An address that other machines can reach requires a password',
  }),
  'free-port': option({
    kind: toggle(),
    default: false,
    group: 'Network',
    help: 'If the port is taken, use another free one',
  }),
  'tcp-keepalive': option({
    kind: duration('ms', optionRanges.tcpKeepAliveMs, { off: 0 }),
    default: defaults.tcpKeepAliveMs,
    group: 'Network',
    help: 'Interval of TCP keep-alive probes, which find dead connections',
  }),
  backlog: option({
    kind: integer(optionRanges.backlog),
    default: defaults.backlog,
    group: 'Network',
    help: 'Maximum number of connections that wait to be accepted',
  }),
  'public-sockets-only': option({
    kind: toggle(),
    default: defaults.publicSocketsOnly,
    group: 'Network',
    help: 'Use only the documented socket interfaces of Node.js: slower, but works if a Node.js release changes the internal ones',
  }),

  cluster: option({
    kind: toggle(),
    default: false,
    group: 'Cluster',
    help: 'Run as a node of a cluster, which `nuthatch cluster init` creates. Implied by join and voter',
  }),
  join: option({
    kind: nodeAddresses(),
    default: [],
    group: 'Cluster',
    help: 'Client addresses of other nodes of the cluster; one that answers is enough. Add @BUSPORT if the bus port of a node is not its port + 10000',
  }),
  'bus-port': option({
    kind: port({ auto: -1 }),
    default: -1,
    defaultNote: 'port + 10000',
    group: 'Cluster',
    help: 'Port for the other nodes. Required if port is above 55535',
  }),
  'announce-host': option({
    kind: host(),
    default: '',
    defaultNote: 'host',
    group: 'Cluster',
    help: 'Address or name that other nodes and clients use for this node. Required if host means all addresses',
  }),
  'cluster-secret': option({
    kind: secret(MIN_SECRET_LENGTH),
    default: clusterDefaults.secret,
    group: 'Cluster',
    help: `Secret that all nodes of the cluster share, at least ${MIN_SECRET_LENGTH} characters (openssl rand -hex 32). Required if other machines can reach this node. A flag is visible in the process list`,
  }),
  'cluster-secret-file': option({
    kind: file(),
    default: '',
    group: 'Cluster',
    help: 'File with the cluster secret; a line break at its end is ignored',
  }),
  data: option({
    kind: folder(),
    default: '',
    defaultNote: './nuthatch-data/PORT',
    group: 'Cluster',
    help: 'Folder for the identity and the votes of this node; it holds no keys. Give each node its own, and keep it across restarts',
  }),
  zone: option({
    kind: word(MAX_ZONE_LENGTH),
    default: clusterDefaults.zone,
    group: 'Cluster',
    help: 'Name of the rack or data center of this node. Copies of a shard are placed in different zones',
  }),
  voter: option({
    kind: toggle(),
    default: clusterDefaults.isWitness,
    group: 'Cluster',
    help: 'Run as a witness, which votes and holds no data. With a witness, a cluster of two data nodes can fail over',
  }),
  'ack-writes': option({
    kind: choice(ackWrites),
    default: defaults.ackWrites,
    group: 'Cluster',
    help: 'When a write is confirmed: once the primary has it, or once all in-sync replicas have it too. Deletes, and writes of hot keys that are read from replicas, always wait for the in-sync replicas',
  }),
  'max-stale': option({
    kind: duration('ms', optionRanges.maxStaleMs, { always: -1 }),
    default: defaults.maxStaleMs,
    group: 'Cluster',
    help: 'How long a node without contact to the cluster continues to answer reads. They may be stale by this much',
  }),

  'max-memory': option({
    kind: memory(optionRanges.maxMemoryBytes),
    default: { percent: DEFAULT_MEMORY_SHARE * 100 },
    defaultNote: 'of the machine, or of its cgroup',
    group: 'Memory',
    help: 'Maximum memory of the cache: keys, values, index and fragmentation. When it is full, the least recently used keys are evicted',
  }),
  'max-value': option({
    kind: size(optionRanges.maxBulkBytes),
    default: defaults.maxBulkBytes,
    group: 'Memory',
    help: 'Maximum size of a value, also after APPEND, SETRANGE, SETBIT and BITFIELD, and of any argument of a command. It must fit into max-clients-memory, too',
  }),
  'tracking-table-max-bytes': option({
    kind: size(optionRanges.trackingTableBytes, { auto: 0 }),
    default: defaults.trackingTableBytes,
    defaultNote: '1/32 of max-memory',
    group: 'Memory',
    help: 'Maximum memory for remembering which client read which key (CLIENT TRACKING), at most half of max-memory. It is part of max-memory; on a replica it comes on top',
  }),

  password: option({
    kind: secret(),
    default: defaults.password,
    group: 'Access',
    help: 'Password for clients, who may leave out white space at its end. A flag is visible in the process list: prefer the variable or password-file',
  }),
  'password-file': option({
    kind: file(),
    default: '',
    group: 'Access',
    help: 'File with the password; a line break at its end is ignored',
  }),
  'auth-timeout': option({
    kind: duration('ms', optionRanges.authTimeoutMs, { off: 0 }),
    default: defaults.authTimeoutMs,
    group: 'Access',
    help: 'Close connections that are silent for this long and have not authenticated',
  }),
  'tls-cert': pemFile(
    'Certificate of this node with its chain, in PEM form. The port then accepts only TLS. SIGHUP reloads the file',
  ),
  'tls-key': pemFile('Private key of the certificate, in PEM form, without a passphrase'),
  'tls-ca': pemFile('Authorities that sign the certificates of clients, in PEM form'),
  'tls-clients': option({
    // The values of Redis' tls-auth-clients work, too.
    kind: choice(clientCertificates, {
      yes: 'required',
      true: 'required',
      false: 'no',
      off: 'no',
      none: 'no',
    }),
    default: 'no',
    group: 'Access',
    help: 'Whether clients need a certificate: optional refuses invalid ones, required also clients without one',
  }),

  'max-clients': option({
    kind: integer(optionRanges.maxClients),
    default: defaults.maxClients,
    group: 'Clients',
    help: 'Maximum number of client connections; further ones are refused with an error. It is lowered, with a warning, to fit the limit on open files (ulimit -n)',
  }),
  'max-clients-memory': option({
    kind: size(optionRanges.maxClientsBytes, { off: 0, auto: -1 }),
    default: defaults.maxClientsBytes,
    defaultNote: 'half of max-memory, at least 128mb',
    group: 'Clients',
    help: 'Maximum memory for the buffers of all clients, on top of max-memory. Above it, the client with the largest buffers is closed',
  }),
  'idle-timeout': option({
    kind: duration('ms', optionRanges.idleTimeoutMs, { off: 0 }),
    default: defaults.idleTimeoutMs,
    group: 'Clients',
    help: 'Close connections that are silent for this long, except subscribers and blocked clients',
  }),
  'max-query-buffer': option({
    kind: size(optionRanges.maxQueryBytes),
    default: defaults.maxQueryBytes,
    group: 'Clients',
    help: 'Maximum input of one client that waits to be executed; above it, the client is closed',
  }),
  'output-pause': option({
    kind: size(optionRanges.outputPauseBytes),
    default: defaults.outputPauseBytes,
    group: 'Clients',
    help: "Size of a client's unread replies above which its next commands wait",
  }),
  'output-limit-normal': option({
    kind: outputLimit(),
    default: defaults.outputLimits.normal,
    group: 'Clients',
    help: 'Close an ordinary client when its unread replies exceed the first size, or the second size for the given time',
  }),
  'output-limit-pubsub': option({
    kind: outputLimit(),
    default: defaults.outputLimits.pubsub,
    group: 'Clients',
    help: 'The same for subscribers and clients that receive invalidations',
  }),
  'output-limit-replica': option({
    kind: outputLimit(),
    default: defaults.outputLimits.replica,
    group: 'Clients',
    help: 'The same for clients that run MONITOR',
  }),

  'log-level': option({
    // The levels of Redis work, too.
    kind: choice(logLevels, {
      verbose: 'debug',
      notice: 'info',
      information: 'info',
      warning: 'warn',
      err: 'error',
    }),
    default: 'info',
    group: 'Logs and traffic',
    help: 'Lowest level of messages to log',
  }),
  'log-format': option({
    kind: choice(['auto', 'human', 'json']),
    default: 'auto',
    group: 'Logs and traffic',
    help: 'Format of the log on standard output: auto is human on a terminal, otherwise json, one object a line',
  }),
  status: option({
    kind: toggle(),
    default: false,
    group: 'Logs and traffic',
    help: 'Show the traffic: a line updated every second on a terminal, otherwise a log message every 10 seconds',
  }),

  'slowlog-threshold': option({
    kind: duration('us', { ...optionRanges.slowlogThresholdUs, min: 0, max: 3_600_000_000 }, { off: -1 }),
    default: defaults.slowlogThresholdUs,
    group: 'Diagnosis',
    help: 'Commands that take at least this long are kept for SLOWLOG; 0 keeps all',
  }),
  'slowlog-max-entries': option({
    kind: integer(optionRanges.slowlogMaxEntries),
    default: defaults.slowlogMaxEntries,
    group: 'Diagnosis',
    help: 'Number of commands that SLOWLOG keeps',
  }),
  'latency-threshold': option({
    kind: duration('ms', optionRanges.latencyThresholdMs, { off: 0 }),
    default: defaults.latencyThresholdMs,
    group: 'Diagnosis',
    help: 'Events that block the node for at least this long are kept for LATENCY',
  }),

  'drain-timeout': option({
    kind: duration('ms', optionRanges.drainTimeoutMs),
    default: defaults.drainTimeoutMs,
    group: 'Running',
    help: 'At shutdown, how long to wait for clients to read their last replies',
  }),
  'stop-timeout': option({
    kind: duration('ms', { min: 1_000, max: optionRanges.drainTimeoutMs.max }, { auto: -1 }),
    default: -1,
    defaultNote: '8s, 25s under Kubernetes or systemd; at least 3s more than drain-timeout',
    group: 'Running',
    help: 'Maximum time of a shutdown, including the hand-over of a shard to a replica. Keep it shorter than the time after which the process manager kills (Docker: 10s)',
  }),
  config: option({
    kind: file(),
    default: '',
    group: 'Running',
    help: 'File with options in TOML, one a line: max-memory = "2gb"',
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
