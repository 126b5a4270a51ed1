/**
 * The options of a node, their defaults, and `resolve`, which checks all and reports all problems together.
 *
 * A limit of 0 means none, unless the field says otherwise. CONFIG SET can change some values later.
 */
import { MAX_STORE_BYTES } from '../../store/index.js';
import {
  type ClusterOptions,
  type ResolvedClusterOptions,
  resolveCluster,
} from '../cluster/cluster-options.js';
import { isLoopback } from '../connection/addresses.js';
import { type TlsOptions, tlsProblems } from '../connection/tls-options.js';

/** Limits of unsent output for a class of clients. */
export interface OutputLimit {
  /** A client above this is closed at once. */
  readonly hardBytes: number;
  /** A client that stays above this for `softSeconds` is closed. */
  readonly softBytes: number;
  readonly softSeconds: number;
}

export interface OutputLimits {
  readonly normal: OutputLimit;
  /** For MONITOR. */
  readonly replica: OutputLimit;
  readonly pubsub: OutputLimit;
}

export interface Log {
  debug(message: string, facts?: Readonly<Record<string, unknown>>): void;
  info(message: string, facts?: Readonly<Record<string, unknown>>): void;
  warn(message: string, facts?: Readonly<Record<string, unknown>>): void;
  error(message: string, facts?: Readonly<Record<string, unknown>>): void;
  /** For CONFIG SET loglevel. */
  setLevel?(level: 'debug' | 'info' | 'warn'): void;
}

export interface Clock {
  /** Milliseconds since 1970, an integer. */
  wallMs(): number;
  /** Never adjusted, unlike the wall clock. */
  monotonicMs(): number;
}

export const ackWrites = ['primary', 'replica'] as const;
export type AckWrites = (typeof ackWrites)[number];

export interface NodeOptions {
  /** Address to listen on. Addresses beyond loopback require a password. Default '127.0.0.1'. */
  host?: string;
  /** TCP port, 0 to 65535; 0 takes any free port. Default 6379. */
  port?: number;
  /** Length of the kernel's queue of new connections. Default 511. */
  backlog?: number;
  /**
   * Memory for keys, values, indexes and all overhead. At least 2 MiB. Default 0: half of what the machine or its
   * cgroup allows.
   */
  maxMemoryBytes?: number;
  /** The password of user `default`; '': none. Default ''. */
  password?: string;
  /** Further clients are answered with an error and closed. Default 10,000. */
  maxClients?: number;
  /** Clients idle for longer are closed, except subscribers and blocked ones; 0: never. Default 0. */
  idleTimeoutMs?: number;
  /** Time between TCP keep-alive probes; 0: none. Default 300,000. */
  tcpKeepAliveMs?: number;
  /** Clients that have not authenticated and are idle for longer are closed. Default 10,000. */
  authTimeoutMs?: number;
  /** Largest argument, and so the largest value. 1 MiB to 512 MiB. Default 512 MiB. */
  maxBulkBytes?: number;
  /** Limit of received bytes of one client that are not yet executed. 1 MiB to 1 GiB. Default 1 GiB. */
  maxQueryBytes?: number;
  /** A client's requests wait while its unsent output is larger. Default 16 MiB. */
  outputPauseBytes?: number;
  /**
   * A client is closed when its unsent output exceeds the limit of its class. Default: no limit for normal clients;
   * 256 MiB, or 64 MiB for 60 s, for monitors; 32 MiB, or 8 MiB for 60 s, for subscribers.
   */
  outputLimits?: OutputLimits;
  /**
   * Limit of input, output and state of all clients together; above it the largest client is closed. 0: no limit.
   * Default -1: half of `maxMemoryBytes`, at least 128 MiB.
   */
  maxClientsBytes?: number;
  /**
   * Memory for the keys that clients track, part of `maxMemoryBytes`. From 1 MiB to half of it. Default 0: 1/32 of it.
   */
  trackingTableBytes?: number;
  /** Commands that take at least this many microseconds go to the slow log; -1: none, 0: all. Default 10,000. */
  slowlogThresholdUs?: number;
  /** Length of the slow log. Default 128. */
  slowlogMaxEntries?: number;
  /** Events that take at least this many milliseconds go to LATENCY; 0: none. Default 0. */
  latencyThresholdMs?: number;
  /** Uses only documented interfaces of Node.js for sockets, which is a little slower. Default false. */
  publicSocketsOnly?: boolean;
  /**
   * In a cluster: which nodes must have a write over an existing value before it is answered, `primary` or `replica`
   * (all that are in sync). Deletes always wait for all of these. Default 'primary'.
   */
  ackWrites?: AckWrites;
  /**
   * In a cluster: for how long a node that is cut off answers reads, which may be stale by this time; -1: always.
   * Default 30,000.
   */
  maxStaleMs?: number;
  /** How long `drain` waits for clients to read their replies. Default 5,000. */
  drainTimeoutMs?: number;
  /** Accepts only TLS 1.2 or later on the port. Default: no encryption. */
  tls?: TlsOptions | undefined;
  /** Makes the node a member of a cluster. Default: none. */
  cluster?: ClusterOptions | undefined;
  /** Receives the messages of the node. Default: none. */
  log?: Log;
  /** Default: the clocks of the machine. */
  clock?: Clock;
  /** Called when a client sends SHUTDOWN, before the node drains. Default: does nothing. */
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

const silent: Log = Object.freeze({ debug() {}, info() {}, warn() {}, error() {} });

export const systemClock: Clock = Object.freeze({
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
});

export const defaults: ResolvedNodeOptions = Object.freeze({
  host: '127.0.0.1',
  port: 6379,
  backlog: 511,
  maxMemoryBytes: 0,
  password: '',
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
  slowlogThresholdUs: 10_000,
  slowlogMaxEntries: 128,
  latencyThresholdMs: 0,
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

/** `problems` has one sentence for each wrong option. */
export class OptionsError extends Error {
  readonly code = 'NUTHATCH_OPTIONS';
  readonly retryable = false;
  readonly problems: readonly string[];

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
    problems.push(`${name} is ${String(value)}; give an integer from ${min} to ${max}${besides}.`);
  }
  return problems;
}

function otherProblems(options: ResolvedNodeOptions): string[] {
  const problems: string[] = [];
  if (typeof options.host !== 'string' || options.host === '') {
    problems.push(`host is ${JSON.stringify(options.host)}; give an address such as '127.0.0.1' or '::1'.`);
  } else if (!isLoopback(options.host) && options.password === '') {
    problems.push(
      `host ${options.host} can be reached from other machines, so a password is required; set password, or listen on 127.0.0.1.`,
    );
  }
  if (!ackWrites.includes(options.ackWrites))
    problems.push(`ackWrites is ${JSON.stringify(options.ackWrites)}; give ${ackWrites.join(' or ')}.`);
  if (typeof options.password !== 'string')
    problems.push('password is not a string; give a string, or leave it out.');
  if (options.tls !== undefined)
    problems.push(...tlsProblems(options.tls).map(({ field, problem }) => `tls.${field} ${problem}.`));
  for (const [name, limit] of Object.entries(options.outputLimits))
    problems.push(...limitProblems(name, limit));
  return problems;
}

function limitProblems(name: string, limit: OutputLimit): string[] {
  return Object.entries(limit)
    .filter(([, value]) => !Number.isSafeInteger(value) || value < 0)
    .map(
      ([field, value]) => `outputLimits.${name}.${field} is ${String(value)}; give an integer of 0 or more.`,
    );
}

function unknownNames(given: Readonly<Record<string, unknown>>): string[] {
  return Object.keys(given)
    .filter((name) => !Object.hasOwn(defaults, name))
    .map(
      (name) => `${name} is not an option of a node; the options are ${Object.keys(defaults).join(', ')}.`,
    );
}
