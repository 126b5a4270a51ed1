/** The options of a node, their defaults, and `resolve`, which checks them and reports all problems together. */
import { evictionPolicies, KEY_HEAD_BYTES, MAX_STORE_BYTES } from '../../store/index.js';
import {
  type ClusterOptions,
  type ResolvedClusterOptions,
  resolveCluster,
} from '../cluster/cluster-options.js';
import { isLoopback } from '../connection/addresses.js';
import { type TlsOptions, tlsProblems } from '../connection/tls-options.js';
import { areEventClasses, EVENT_CLASSES_FORM } from '../keyspace/keyspace-notifications.js';

/** The limits on unsent output for one class of clients, like `client-output-buffer-limit` in Redis. */
export interface OutputLimit {
  /** A client whose unsent output exceeds this is disconnected immediately. 0 means no limit. */
  readonly hardBytes: number;
  /** A client whose unsent output stays above this for `softSeconds` is disconnected. 0 means no limit. */
  readonly softBytes: number;
  /** How many seconds a client's unsent output may stay above `softBytes`. */
  readonly softSeconds: number;
}

/** The limits on unsent output for each class of clients. */
export interface OutputLimits {
  /** The limits for ordinary clients. */
  readonly normal: OutputLimit;
  /** The limits for clients that run MONITOR, which Redis puts in the same class as replicas. */
  readonly replica: OutputLimit;
  /** The limits for clients that have subscribed to channels. */
  readonly pubsub: OutputLimit;
}

/**
 * A logger for a node. Each method receives a message and, for some messages, an object with further details.
 *
 * @example
 * const node = await startNode({ log: console });
 */
export interface Log {
  /** Logs a detail that helps with debugging, such as a step of an election. */
  debug(message: string, facts?: Readonly<Record<string, unknown>>): void;
  /** Logs a normal but notable event, such as a proposed change of the topology. */
  info(message: string, facts?: Readonly<Record<string, unknown>>): void;
  /** Logs something that may need attention, such as a client that was disconnected for exceeding a limit. */
  warn(message: string, facts?: Readonly<Record<string, unknown>>): void;
  /** Logs a failure, such as a failed write to disk. */
  error(message: string, facts?: Readonly<Record<string, unknown>>): void;
  /** Called when a client sends `CONFIG SET loglevel`. */
  setLevel?(level: 'debug' | 'info' | 'warn'): void;
}

/** The clocks that a node reads. Tests can pass their own to control time. */
export interface Clock {
  /** Returns the number of milliseconds since the Unix epoch, as an integer. */
  wallMs(): number;
  /** Returns the time of a monotonic clock in milliseconds. The node uses it to measure durations. */
  monotonicMs(): number;
  /**
   * Returns the CPU time that has been used, in milliseconds. The time limits of scripts and slow commands are based on it.
   * Without this method, they are based on `monotonicMs`.
   */
  cpuMs?(): number;
}

export const ackWrites = ['primary', 'replica'] as const;
/**
 * Determines when a write is acknowledged. With `'primary'`, a write is acknowledged as soon as the primary has applied
 * it. With `'replica'`, all in-sync replicas must have applied it too.
 */
export type AckWrites = (typeof ackWrites)[number];

/** The options of `startNode`. Clients can change some of them at run time with CONFIG SET. */
export interface NodeOptions {
  /** The address to listen on. Any address other than loopback requires a `password` or an `aclFile`. Default: `'127.0.0.1'`. */
  host?: string;
  /** The TCP port, from 0 to 65535. Pass 0 for any free port. Default: 6379. */
  port?: number;
  /**
   * The port on which the node serves `/metrics`, `/healthz` and `/readyz`. It uses plain HTTP without authentication,
   * and listens on `host`. Pass 0 for any free port. Default: -1, which means that there is no HTTP port.
   */
  httpPort?: number;
  /** The length of the kernel's queue of connections that have not been accepted yet. Default: 511. */
  backlog?: number;
  /**
   * The memory limit for keys, values, indexes and all overhead, at least 2 MiB. Default: 0, which means half of the
   * memory that the machine or its cgroup allows.
   */
  maxMemoryBytes?: number;
  /**
   * Determines which keys are evicted when the memory is full. `'lru'` evicts the least recently used key. `'s3fifo'`
   * prefers to keep keys that are read repeatedly, which usually causes fewer misses. `'volatile-lru'` evicts only keys
   * that have a TTL, and refuses writes when none is left. Under every policy, sets and sorted sets are evicted last while they fit
   * into half of the memory. Default: `'lru'`.
   */
  eviction?: 'lru' | 's3fifo' | 'volatile-lru';
  /** The password of the user `default`. Default: `''`, which means that no password is required. */
  password?: string;
  /**
   * A second valid password of the user `default`. Set it to the old password while you move your applications to a new
   * one. Default: `''`, which means none.
   */
  secondaryPassword?: string;
  /**
   * The path of an ACL file in the format of Redis, which defines users and their permissions. The node reads it again
   * on ACL LOAD and `updateSecurity`. Default: `''`, which means that there is only the user `default`.
   */
  aclFile?: string;
  /** The maximum number of connections. Further clients receive an error and are disconnected. Default: 10,000. */
  maxClients?: number;
  /**
   * Clients that are idle for longer than this are disconnected, except for subscribers and blocked clients. Default:
   * 0, which means no limit.
   */
  idleTimeoutMs?: number;
  /** The time between TCP keep-alive probes. Pass 0 to turn them off. Default: 300,000. */
  tcpKeepAliveMs?: number;
  /**
   * How long a client that has not authenticated may stay idle before it is disconnected. Pass 0 for no limit. Default:
   * 10,000.
   */
  authTimeoutMs?: number;
  /** The maximum size of an argument, and therefore of a value, from 1 MiB to 512 MiB. Default: 512 MiB. */
  maxBulkBytes?: number;
  /**
   * The maximum total size of one client's queued requests, from 1 MiB to 1 GiB. Default: 1 GiB.
   */
  maxQueryBytes?: number;
  /** The node stops executing a client's requests while its unsent output exceeds this. Default: 16 MiB. */
  outputPauseBytes?: number;
  /**
   * The limits on unsent output. A client that exceeds its limit is disconnected. By default, normal clients have no
   * limit. A monitor is disconnected above 256 MiB, or after 60 seconds above 64 MiB. A subscriber is disconnected
   * above 32 MiB, or after 60 seconds above 8 MiB.
   */
  outputLimits?: OutputLimits;
  /**
   * The memory limit for the input, output and state of all clients together. When it is exceeded, the client that uses
   * the most is disconnected. Pass 0 for no limit. Default: -1, which means half of `maxMemoryBytes`, but at least 128
   * MiB.
   */
  maxClientsBytes?: number;
  /**
   * The memory limit of the tracking table, which records the keys that each client has cached. It counts towards
   * `maxMemoryBytes`, and must be between 1 MiB and half of `maxMemoryBytes`. Default: 0, which means 1/32 of
   * `maxMemoryBytes`.
   */
  trackingTableBytes?: number;
  /**
   * The keyspace notifications that the node publishes, in the letters of the Redis option `notify-keyspace-events`. For
   * example, `'Ex'` publishes the names of expired keys. Default: `''`, which means none.
   */
  notifyKeyspaceEvents?: string;
  /**
   * Commands that take at least this many microseconds are added to the slow log. Pass 0 to log all commands, or -1 to
   * log none. Default: 10,000.
   */
  slowlogThresholdUs?: number;
  /** The number of entries that the slow log keeps. Default: 128. */
  slowlogMaxEntries?: number;
  /** Up to 32 key prefixes whose memory, hits, misses and evictions appear in the metrics. Default: none. */
  metricsPrefixes?: readonly string[];
  /** Events that take at least this long are recorded for the LATENCY command. Default: 0, which records none. */
  latencyThresholdMs?: number;
  /**
   * A Lua script that runs for longer than this is stopped. In a cluster, the limit is at most a third of the write
   * lease. That makes 500 ms with the default lease. A script that reads a large collection gets more time. Default: 5,000.
   */
  scriptTimeLimitMs?: number;
  /**
   * A Lua script is stopped if its memory or its reply exceeds this, from 16 MiB to 1 GiB. This memory is used only
   * while the script runs, and does not count towards `maxMemoryBytes`. A script that reads a large collection gets more. Default: 64 MiB.
   */
  scriptMaxMemoryBytes?: number;
  /** If true, the node uses only documented socket APIs of Node.js, which is a little slower. Default: false. */
  publicSocketsOnly?: boolean;
  /**
   * Determines when a cluster acknowledges a write such as SET. With `'primary'`, the primary replies without waiting
   * for its replicas. With `'replica'`, it waits for all in-sync replicas. Deletes and locks such as SET NX always
   * wait for the in-sync replicas. Default: `'primary'`.
   */
  ackWrites?: AckWrites;
  /**
   * How long a node keeps serving reads after it has been partitioned from its cluster. This limits how stale those
   * reads can be. Pass -1 for no limit. Default: 30,000.
   */
  maxStaleMs?: number;
  /** How long `drain` waits for clients to read their replies. Default: 5,000. */
  drainTimeoutMs?: number;
  /** If set, the client port accepts only TLS 1.2 or later. By default, connections are not encrypted. */
  tls?: TlsOptions | undefined;
  /** If set, the node runs as a member of a cluster. By default, it is a standalone node. */
  cluster?: ClusterOptions | undefined;
  /** The logger that receives the node's messages. By default, nothing is logged. */
  log?: Log;
  /** The clocks that the node reads. Default: the clocks of the machine. */
  clock?: Clock;
  /** A function that is called when a client sends SHUTDOWN, before the node drains. */
  onShutdown?: () => void;
}

export type ResolvedNodeOptions = Readonly<Required<Omit<NodeOptions, 'cluster' | 'tls'>>> & {
  readonly tls: TlsOptions | undefined;
  readonly cluster: ResolvedClusterOptions | undefined;
};

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;

/** For the fixed parts of a store and a few pages of data. */
const MIN_MEMORY_BYTES = 2 * MIB;
const MAX_BULK_BYTES = 512 * MIB;
const MAX_CLIENTS = 1_000_000;
const MAX_CLIENTS_BYTES = 1024 * GIB;
/** The limit of timers in Node.js. */
const MAX_TIME_MS = 2_147_483_647;

/** Each sampled key is compared with all of them. */
const MAX_METRICS_PREFIXES = 32;
export const METRICS_PREFIXES_FORM = `up to ${MAX_METRICS_PREFIXES} prefixes of 1 to ${KEY_HEAD_BYTES} bytes without wildcards`;

const silent: Log = Object.freeze({ debug() {}, info() {}, warn() {}, error() {} });

export const systemClock: Clock = Object.freeze({
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  cpuMs() {
    // Older versions of Node.js report only the sum of all threads.
    const { threadCpuUsage } = process as { threadCpuUsage?: () => { user: number; system: number } };
    const { user, system } = threadCpuUsage?.() ?? process.cpuUsage();
    return (user + system) / 1000;
  },
});

export const defaults: ResolvedNodeOptions = Object.freeze({
  host: '127.0.0.1',
  port: 6379,
  httpPort: -1,
  backlog: 511,
  maxMemoryBytes: 0,
  eviction: 'lru',
  password: '',
  secondaryPassword: '',
  aclFile: '',
  maxClients: 10_000,
  idleTimeoutMs: 0,
  tcpKeepAliveMs: 300_000,
  authTimeoutMs: 10_000,
  maxBulkBytes: MAX_BULK_BYTES,
  maxQueryBytes: GIB,
  outputPauseBytes: 16 * MIB,
  outputLimits: Object.freeze({
    normal: Object.freeze({ hardBytes: 0, softBytes: 0, softSeconds: 0 }),
    replica: Object.freeze({ hardBytes: 256 * MIB, softBytes: 64 * MIB, softSeconds: 60 }),
    pubsub: Object.freeze({ hardBytes: 32 * MIB, softBytes: 8 * MIB, softSeconds: 60 }),
  }),
  maxClientsBytes: -1,
  trackingTableBytes: 0,
  notifyKeyspaceEvents: '',
  slowlogThresholdUs: 10_000,
  slowlogMaxEntries: 128,
  metricsPrefixes: Object.freeze([]),
  latencyThresholdMs: 0,
  scriptTimeLimitMs: 5_000,
  scriptMaxMemoryBytes: 64 * MIB,
  publicSocketsOnly: false,
  ackWrites: 'primary',
  maxStaleMs: 30_000,
  drainTimeoutMs: 5_000,
  tls: undefined,
  cluster: undefined,
  log: silent,
  clock: systemClock,
  onShutdown: () => {},
});

/**
 * The error for invalid options of a node or a test cluster. It lists all problems that were found.
 *
 * @example
 * try {
 *   await startNode({ port: -1 });
 * } catch (error) {
 *   if (error instanceof OptionsError) console.error(error.problems);
 * }
 */
export class OptionsError extends Error {
  /** A stable code that identifies this error. */
  readonly code = 'NUTHATCH_OPTIONS';
  /** Always false, because the same options would fail again. */
  readonly retryable = false;
  /** One message for each problem that was found. */
  readonly problems: readonly string[];

  /** @param problems One message for each problem. */
  constructor(problems: readonly string[]) {
    super(`The node cannot start with these options:\n${problems.map((line) => `  - ${line}`).join('\n')}`);
    this.name = 'OptionsError';
    this.problems = problems;
  }
}

/** Adds the defaults and checks every value. Throws an OptionsError that names all problems. */
export function resolve(options: NodeOptions = {}): ResolvedNodeOptions {
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  const plain: ResolvedNodeOptions = { ...defaults, ...given, cluster: undefined };
  const problems = [...unknownNames(given), ...numberProblems(plain), ...otherProblems(plain)];
  const cluster = options.cluster && resolveCluster(options.cluster, plain, problems);
  if (problems.length > 0) throw new OptionsError(problems);
  return Object.freeze({ ...plain, cluster });
}

export type NumberOption = {
  [K in keyof ResolvedNodeOptions]: ResolvedNodeOptions[K] extends number ? K : never;
}[keyof ResolvedNodeOptions];

/** Inclusive ranges; `also` is a valid value outside of the range. */
export const optionRanges: Readonly<Record<NumberOption, { min: number; max: number; also?: number }>> = {
  port: { min: 0, max: 65_535 },
  httpPort: { min: 0, max: 65_535, also: -1 },
  backlog: { min: 1, max: 65_535 },
  maxMemoryBytes: { min: MIN_MEMORY_BYTES, max: MAX_STORE_BYTES, also: 0 },
  maxClients: { min: 1, max: MAX_CLIENTS },
  idleTimeoutMs: { min: 0, max: MAX_TIME_MS },
  tcpKeepAliveMs: { min: 0, max: MAX_TIME_MS },
  authTimeoutMs: { min: 0, max: MAX_TIME_MS },
  maxBulkBytes: { min: MIB, max: MAX_BULK_BYTES },
  maxQueryBytes: { min: MIB, max: GIB },
  outputPauseBytes: { min: 1, max: GIB },
  maxClientsBytes: { min: MIB, max: MAX_CLIENTS_BYTES, also: 0 },
  trackingTableBytes: { min: MIB, max: MAX_STORE_BYTES, also: 0 },
  slowlogThresholdUs: { min: -1, max: Number.MAX_SAFE_INTEGER },
  slowlogMaxEntries: { min: 0, max: 1_000_000 },
  latencyThresholdMs: { min: 0, max: MAX_TIME_MS },
  scriptTimeLimitMs: { min: 50, max: MAX_TIME_MS },
  scriptMaxMemoryBytes: { min: 16 * MIB, max: GIB },
  maxStaleMs: { min: 0, max: MAX_TIME_MS, also: -1 },
  drainTimeoutMs: { min: 0, max: MAX_TIME_MS },
};

function numberProblems(options: ResolvedNodeOptions): string[] {
  const problems: string[] = [];
  for (const name of Object.keys(optionRanges) as NumberOption[]) {
    const { min, max, also } = optionRanges[name];
    const value: unknown = options[name];
    if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) continue;
    if (value === also || (name === 'maxClientsBytes' && value === -1)) continue;
    const besides = also === undefined ? '' : `, or ${also}`;
    problems.push(`${name} must be an integer from ${min} to ${max}${besides}, but is ${String(value)}.`);
  }
  return problems;
}

function otherProblems(options: ResolvedNodeOptions): string[] {
  const problems: string[] = [];
  if (typeof options.host !== 'string' || options.host === '') {
    problems.push(
      `host must be an address such as '127.0.0.1' or '::1', but is ${JSON.stringify(options.host)}.`,
    );
  } else if (!isLoopback(options.host) && options.password === '' && options.aclFile === '') {
    problems.push(
      `host ${options.host} can be reached from other machines, so a password is required. Set password, or listen on 127.0.0.1.`,
    );
  }
  for (const [name, choices] of [
    ['ackWrites', ackWrites],
    ['eviction', evictionPolicies],
  ] as const)
    if (!choices.some((choice) => choice === options[name]))
      problems.push(`${name} must be ${choices.join(' or ')}, but is ${JSON.stringify(options[name])}.`);
  if (typeof options.password !== 'string') problems.push('password must be a string.');
  if (typeof options.secondaryPassword !== 'string') problems.push('secondaryPassword must be a string.');
  else if (options.secondaryPassword !== '' && options.password === '')
    problems.push('secondaryPassword requires password.');
  else if (options.secondaryPassword !== '' && options.secondaryPassword === options.password)
    problems.push(
      'The secondary password is the same as the password. Set it to the old password, or remove it.',
    );
  if (typeof options.aclFile !== 'string') problems.push('aclFile must be the path of a file.');
  const events = options.notifyKeyspaceEvents;
  if (typeof events !== 'string' || !areEventClasses(events))
    problems.push(`notifyKeyspaceEvents must be ${EVENT_CLASSES_FORM}, but is ${JSON.stringify(events)}.`);
  if (!areMetricsPrefixes(options.metricsPrefixes))
    problems.push(
      `metricsPrefixes must be an array of ${METRICS_PREFIXES_FORM}, but is ${JSON.stringify(options.metricsPrefixes)}.`,
    );
  const missing = (['debug', 'info', 'warn', 'error'] as const).filter(
    (level) => typeof options.log?.[level] !== 'function',
  );
  if (missing.length > 0)
    problems.push(
      `log must have the methods debug, info, warn and error, as console does, but it lacks ${missing.join(', ')}.`,
    );
  if (options.tls !== undefined)
    problems.push(...tlsProblems(options.tls).map(({ field, problem }) => `tls.${field} ${problem}.`));
  for (const [name, limit] of Object.entries(options.outputLimits))
    problems.push(...limitProblems(name, limit));
  return problems;
}

export function areMetricsPrefixes(value: unknown): boolean {
  const isPrefix = (one: unknown): boolean =>
    typeof one === 'string' && /^[^*]+$/.test(one) && Buffer.byteLength(one) <= KEY_HEAD_BYTES;
  return Array.isArray(value) && value.length <= MAX_METRICS_PREFIXES && value.every(isPrefix);
}

function limitProblems(name: string, limit: OutputLimit): string[] {
  return Object.entries(limit)
    .filter(([, value]) => !Number.isSafeInteger(value) || value < 0)
    .map(
      ([field, value]) =>
        `outputLimits.${name}.${field} must be an integer of 0 or more, but is ${String(value)}.`,
    );
}

function unknownNames(given: Readonly<Record<string, unknown>>): string[] {
  return Object.keys(given)
    .filter((name) => !Object.hasOwn(defaults, name))
    .map(
      (name) => `${name} is not an option of a node. The options are ${Object.keys(defaults).join(', ')}.`,
    );
}
