/** The options of a `Connection`, with their defaults and their validation. */
import { isIP } from 'node:net';
import { createSecureContext, type ConnectionOptions as TlsConnectionOptions } from 'node:tls';
import { addressText, type RandomSource } from '../../base/index.js';
import { type Reply, type ReplyLimits, replyLimits } from '../../resp/index.js';
import { ClientOptionsError } from '../errors/errors.js';
import { shown } from '../errors/option-problems.js';
import { createRandom } from '../time/random.js';
import { hostTime, type TimeSource } from '../time/time-source.js';
import type { Argument } from './command-encoder.js';
import type { Connection } from './connection.js';
import type { ConnectionEvent } from './connection-event.js';
import type { Endpoint, ServerPlace } from './endpoint.js';
import type { TranslateAddress } from './nat-map.js';

/**
 * The TLS options of a connection. They are a subset of the options of `tls.connect` in Node.js.
 *
 * @example
 * createCache({ url: 'rediss://cache.example.com', connection: { tls: { ca: readFileSync('ca.pem') } } });
 */
export type TlsOptions = Pick<
  TlsConnectionOptions,
  | 'ca'
  | 'cert'
  | 'key'
  | 'passphrase'
  | 'servername'
  | 'rejectUnauthorized'
  | 'minVersion'
  | 'checkServerIdentity'
>;

/**
 * A function that returns the password for each new connection. Use it for credentials that expire, such as IAM tokens.
 *
 * @example
 * createCache({ url: 'rediss://app@cache.example.com', connection: { password: () => fetchToken() } });
 */
export type PasswordSource = () => string | Promise<string>;

/** The address of a server and the credentials for it. These are the settings that a URL can contain. */
export interface ServerAddress {
  /** A host name, an IP address, or the absolute path of a Unix socket. Default: `'127.0.0.1'`. */
  host?: string;
  /** The TCP port. Default: `6379`. */
  port?: number;
  /** The user to log in as. If you set it, you must also set a password. Default: `'default'`. */
  username?: string;
  /** The password. By default, the client does not log in. */
  password?: string;
  /** The number of the database to select. Default: `0`. */
  database?: number;
  /**
   * Set this to `true` or to an object with TLS options to enable TLS. The server's certificate is verified unless
   * `rejectUnauthorized` is `false`. Default: `false`.
   */
  tls?: boolean | TlsOptions;
}

/** The options of a {@link Connection}. */
export interface ConnectionOptions extends Omit<ServerAddress, 'password'> {
  /**
   * The password, or a function that returns it. The function may be async. The function is called for every attempt to
   * connect, and the time that it takes counts towards `connectDeadlineMs`. By default, the client does not log in.
   */
  password?: string | PasswordSource;
  /**
   * An object that tracks which server is the primary, such as a `SentinelGroup`. It lets the connection switch to the
   * new primary after a failover. All connections to the same primary should share one endpoint. Default: none.
   */
  endpoint?: Endpoint;
  /**
   * A cache sets this option if the server's address comes from a cluster or a Sentinel. `translate` applies the cache's
   * `natMap`, and `seedHost` is the host through which the cache found the cluster. `sentinelHosts` are the hosts of
   * the configured Sentinels. `node` identifies the cluster node that must answer. Default: none.
   */
  announcement?: {
    readonly translate: TranslateAddress | undefined;
    readonly seedHost?: string | undefined;
    readonly sentinelHosts?: readonly string[] | undefined;
    readonly node?: {
      /** Returns the id of the node, or undefined while the topology does not list it. */
      id(): string | undefined;
      /** The command that asks a server for its id. */
      readonly command: readonly string[];
      /** Returns the ids of the nodes that the server stands for, given its reply. Only a proxy has more than one. */
      idsIn(reply: string): readonly string[];
    };
  };
  /**
   * The name of the connection in `CLIENT LIST`. A Nuthatch node also reports this name if the process delays the
   * deletes of others. It must be printable ASCII without spaces. Default: none.
   */
  clientName?: string;
  /**
   * Commands that are sent after every connect and reconnect, before any call. If the server rejects one of them, the
   * attempt to connect fails. Default: none.
   */
  setup?: readonly (readonly Argument[])[];
  /**
   * Commands that are sent after the `setup` commands. If one of them fails, the error reply is ignored. Default: none.
   */
  optionalSetup?: readonly (readonly Argument[])[];
  /**
   * An extra command that is pipelined with the handshake to save a round trip. Its reply or error is available as
   * `connection.server.answer`. Default: none.
   */
  question?: readonly Argument[];
  /**
   * An existing connection whose socket this connection should reuse. If the existing connection is ready, `connect()`
   * takes over its socket and then closes the old connection. Both connections must have the same options, except for
   * the setup commands and the callbacks. Default: none.
   */
  predecessor?: Connection;
  /**
   * How long a call waits for its reply, in milliseconds. A call can override this with its own deadline. Default:
   * `200`.
   */
  deadlineMs?: number;
  /**
   * How long an attempt to connect may take, including TLS and login. This is also the timeout of `ready()`. It is a
   * positive integer, in milliseconds. Default: `2000`.
   */
  connectDeadlineMs?: number;
  /**
   * If the server sends no data for this long while a command is in flight, the client considers it unreachable and
   * reconnects. If the oldest command has a longer deadline, that deadline applies instead. It is a positive integer,
   * in milliseconds. Default: `1000`.
   */
  maxSilenceMs?: number;
  /**
   * The maximum number of commands in flight, from 1 to 16,777,216. A command that has timed out still counts towards
   * this limit until its reply arrives. At the limit, further commands of a cache wait for as long as the server makes
   * progress. The queue holds a million commands or 1 GiB, and a read bypasses the cache once it has waited there for 10 s.
   * A cache raises a limit below 10 to 10,
   * because it has to send some commands together. Default: `65536`.
   */
  maxPendingCalls?: number;
  /**
   * The maximum total size of the commands in flight, as a number of bytes from 1 KiB to 1 GiB. No single command can
   * be larger. At the limit, calls wait as they do for `maxPendingCalls`. A cache raises a limit below 16 KiB to 16 KiB,
   * because its Lua scripts must fit. Default: 64 MiB.
   */
  maxPendingBytes?: number;
  /**
   * The longest delay before the first attempt to reconnect, in milliseconds. The actual delay is a random value up to
   * this limit. The limit doubles after each failure. Default: `50`.
   */
  firstRetryMs?: number;
  /** The longest delay between any two attempts to reconnect, in milliseconds. Default: `2000`. */
  maxRetryMs?: number;
  /**
   * The longest delay before reconnecting after a non-retryable error, such as a wrong password. The actual delay is
   * random, between half of this value and the full value. The unit is milliseconds. Default: `30000`.
   */
  refusedRetryMs?: number;
  /** The limits that the server's replies must stay within. Default: the limits of the RESP parser. */
  replyLimits?: ReplyLimits;
  /**
   * Called for each RESP3 push message. The argument is an array that holds the kind of the message and then its
   * content. Strings are decoded as UTF-8. Pushes and replies are handled in the order in which the server sent them.
   * If this function throws, the client reconnects. By default, push messages are ignored.
   */
  onPush?: (items: Reply<string>[]) => void;
  /**
   * Called after the socket has connected and before the handshake. It is also called when a Sentinel has reported the
   * server's address. The function must not throw.
   */
  onReached?: () => void;
  /**
   * Called when the connection becomes ready, breaks or is closed. If the event causes calls to be rejected, this
   * function runs before their callers see the rejection. The function must not throw.
   */
  onEvent?: (event: ConnectionEvent) => void;
  /** The clock and timers to use. Default: the real ones. */
  time?: TimeSource;
  /** The source of randomness for the delays between attempts. Default: a randomly seeded generator. */
  random?: RandomSource;
}

type Optional =
  | 'password'
  | 'clientName'
  | 'random'
  | 'endpoint'
  | 'announcement'
  | 'question'
  | 'predecessor';

type CheckedOptions = Required<Omit<ConnectionOptions, Optional>> & {
  password: string | PasswordSource | undefined;
  endpoint: Endpoint | undefined;
  announcement: ConnectionOptions['announcement'];
  question: readonly Argument[] | undefined;
  predecessor: Connection | undefined;
  clientName: string | undefined;
  random: RandomSource | undefined;
};

export type ResolvedConnectionOptions = Readonly<
  Omit<CheckedOptions, 'tls' | 'random'> & {
    random: RandomSource;
    /** The server's address as it appears in error messages. */
    address: string;
    /** The options for `tls.connect`, or `undefined` for a plain connection. */
    tls: TlsConnectionOptions | undefined;
  }
>;

const MIB = 1024 * 1024;
/** The longest delay that a Node.js timer supports. */
const MAX_TIME_MS = 2_147_483_647;
const MIN_TIME_MS = 1;

export const connectionDefaults: Readonly<CheckedOptions> = Object.freeze({
  host: '127.0.0.1',
  port: 6379,
  username: 'default',
  password: undefined,
  endpoint: undefined,
  announcement: undefined,
  database: 0,
  tls: false,
  clientName: undefined,
  setup: Object.freeze([]),
  optionalSetup: Object.freeze([]),
  question: undefined,
  predecessor: undefined,
  deadlineMs: 200,
  connectDeadlineMs: 2_000,
  maxSilenceMs: 1_000,
  maxPendingCalls: 65_536,
  maxPendingBytes: 64 * MIB,
  firstRetryMs: 50,
  maxRetryMs: 2_000,
  refusedRetryMs: 30_000,
  replyLimits,
  onPush: () => {},
  onReached: () => {},
  onEvent: () => {},
  time: hostTime,
  random: undefined,
});

const ranges = {
  port: [1, 65_535],
  database: [0, 2 ** 31 - 1],
  deadlineMs: [MIN_TIME_MS, MAX_TIME_MS],
  connectDeadlineMs: [MIN_TIME_MS, MAX_TIME_MS],
  maxSilenceMs: [MIN_TIME_MS, MAX_TIME_MS],
  maxPendingCalls: [1, 2 ** 24],
  maxPendingBytes: [1024, 2 ** 30],
  firstRetryMs: [MIN_TIME_MS, MAX_TIME_MS],
  maxRetryMs: [MIN_TIME_MS, MAX_TIME_MS],
  refusedRetryMs: [MIN_TIME_MS, MAX_TIME_MS],
} as const satisfies Partial<Record<keyof ConnectionOptions, readonly [number, number]>>;

/**
 * Validates the options and applies their defaults.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export function resolveConnectionOptions(options: ConnectionOptions = {}): ResolvedConnectionOptions {
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  const all = { ...connectionDefaults, ...given } as CheckedOptions;
  const problems = [
    ...unknownNames(given),
    ...numberProblems(all),
    ...stringProblems(all),
    ...setupProblems('setup', all.setup),
    ...setupProblems('optionalSetup', all.optionalSetup),
  ];
  const tls = resolveTls(all, problems);
  if (problems.length > 0) throw new ClientOptionsError(problems);
  const random = all.random ?? createRandom();
  return Object.freeze({
    ...all,
    tls,
    random,
    address: all.endpoint?.name ?? formatAddress(all.host, all.port),
  });
}

/** Returns a copy of the options with the address replaced by the one that the endpoint found. */
export function optionsAt(
  options: ResolvedConnectionOptions,
  { host, port }: ServerPlace,
): ResolvedConnectionOptions {
  return { ...options, host, port, address: `${formatAddress(host, port)} (${options.address})` };
}

/** Formats an address for messages, such as "10.0.0.1:6379", "[::1]:6379" or "/run/redis.sock". */
export function formatAddress(host: string, port: number): string {
  return isSocketPath(host) ? host : addressText(host, port);
}

export function isSocketPath(host: string): boolean {
  return host.startsWith('/');
}

function unknownNames(given: Readonly<Record<string, unknown>>): string[] {
  const known = Object.keys(connectionDefaults);
  return Object.keys(given)
    .filter((name) => !known.includes(name))
    .map((name) => `${name} is not a connection option. The options are ${known.join(', ')}.`);
}

function numberProblems(options: CheckedOptions): string[] {
  const problems: string[] = [];
  for (const [name, [min, max]] of Object.entries(ranges)) {
    const value = options[name as keyof typeof ranges];
    if (Number.isInteger(value) && value >= min && value <= max) continue;
    problems.push(`${name} must be an integer from ${min} to ${max}, but is ${shown(value)}.`);
  }
  if (options.maxRetryMs < options.firstRetryMs) {
    problems.push(
      `maxRetryMs must be at least firstRetryMs (${options.firstRetryMs}), but is ${options.maxRetryMs}.`,
    );
  }
  return problems;
}

function stringProblems(options: CheckedOptions): string[] {
  const problems: string[] = [];
  const { host, username, password, clientName } = options;
  if (typeof host !== 'string' || !/^([^\s/@]+|\/[^\0]+)$/.test(host))
    problems.push(`host must be a host name or an IP address such as '10.0.0.1', but is ${shown(host)}.`);
  else if (host.includes(':') && isIP(host) === 0 && !isSocketPath(host))
    problems.push(`host must not include a port, but is ${shown(host)}. Pass the port in the port option.`);
  if (typeof username !== 'string')
    problems.push(`username must be a string, but is of type ${typeof username}.`);
  if (password !== undefined && typeof password !== 'string' && typeof password !== 'function')
    problems.push(`password must be a string or a function, but is of type ${typeof password}.`);
  if (username !== connectionDefaults.username && password === undefined)
    problems.push(`username is '${String(username)}', but there is no password. Pass both or neither.`);
  if (clientName !== undefined && !/^[!-~]+$/.test(clientName))
    problems.push(`clientName must be printable ASCII without spaces, but is ${shown(clientName)}.`);
  return problems;
}

function setupProblems(name: string, setup: unknown): string[] {
  const isList = Array.isArray(setup) && setup.every((args) => Array.isArray(args) && args.length > 0);
  return isList ? [] : [`${name} must be an array of commands, such as [['CLIENT', 'TRACKING', 'ON']].`];
}

function resolveTls({ tls }: CheckedOptions, problems: string[]): TlsConnectionOptions | undefined {
  if (tls === false) return undefined;
  if (tls !== true && (typeof tls !== 'object' || tls === null)) {
    problems.push(`tls must be a boolean or an object with options for tls.connect, but is ${String(tls)}.`);
    return undefined;
  }
  const given = tls === true ? {} : tls;
  try {
    // Creating the context here validates the certificate and the key, and lets every reconnection reuse it.
    return { ...given, secureContext: createSecureContext(given) };
  } catch (error) {
    problems.push(`tls is invalid (${(error as Error).message}). Check ca, cert, key and passphrase.`);
    return undefined;
  }
}
