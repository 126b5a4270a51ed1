import { isIP } from 'node:net';
import { createSecureContext, type ConnectionOptions as TlsConnectionOptions } from 'node:tls';
import { addressText, type RandomSource } from '../../base/index.js';
import { type Reply, type ReplyLimits, replyLimits } from '../../resp/index.js';
import { shown } from '../call-options.js';
import { ClientOptionsError } from '../errors.js';
import { createRandom } from '../random.js';
import { hostTime, type TimeSource } from '../time.js';
import type { Argument } from './command-encoder.js';
import type { Connection } from './connection.js';
import type { ConnectionEvent } from './connection-event.js';
import type { Endpoint, ServerPlace } from './endpoint.js';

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

/** Returns the password for a new connection, such as a token that expires. */
export type PasswordSource = () => string | Promise<string>;

/** What a URL can contain. */
export interface ServerAddress {
  /** Name, IP address, or path of a Unix socket, which begins with a slash. Default '127.0.0.1'. */
  host?: string;
  /** Default 6379. */
  port?: number;
  /** Default: the user `default`, if there is a password. */
  username?: string;
  /** Default: none. */
  password?: string;
  /** Default 0. */
  database?: number;
  /** Default false. The server's certificate is checked unless `rejectUnauthorized` is false. */
  tls?: boolean | TlsOptions;
}

export interface ConnectionOptions extends Omit<ServerAddress, 'password'> {
  /**
   * Password, or a function that returns it or a promise of it. The function is called for each attempt to connect, and
   * its time counts towards `connectDeadlineMs`. Default: none.
   */
  password?: string | PasswordSource;
  /** Shared by connections that follow one primary when it moves to another server. Default: none. */
  endpoint?: Endpoint;
  /** Name in CLIENT LIST: printable ASCII without blanks. Default: none. */
  clientName?: string;
  /** Commands that each new connection sends before any call. If one is refused, the attempt fails. */
  setup?: readonly (readonly Argument[])[];
  /** Further commands that each new connection sends. The server may refuse them. */
  optionalSetup?: readonly (readonly Argument[])[];
  /** A command that is sent with the handshake. The greeting has its answer or error. Default: none. */
  question?: readonly Argument[];
  /**
   * A ready connection with the same options but for the setup and the functions. `connect` takes its socket over, so
   * that no other is opened, and the given connection is closed. Default: none.
   */
  predecessor?: Connection;
  /** Default deadline of calls. Default 200. */
  deadlineMs?: number;
  /** How long an attempt to connect may take, with TLS and handshake, and how long `ready()` waits. Default 2,000. */
  connectDeadlineMs?: number;
  /**
   * A server that sends nothing for this long while a call waits counts as gone, unless the oldest call has a longer
   * deadline. Default 1,000.
   */
  maxSilenceMs?: number;
  /** Most calls without an answer, also after their deadline. Default 65,536. */
  maxPendingCalls?: number;
  /** Most bytes of commands without an answer, and so the largest command. Default 64 MiB. */
  maxPendingBytes?: number;
  /** Longest first wait before connecting again; the wait is random. It doubles each time. Default 50. */
  firstRetryMs?: number;
  /** Longest wait before connecting again. Default 2,000. */
  maxRetryMs?: number;
  /**
   * Longest wait after errors that retries rarely solve, such as a wrong password. At least half of it is waited.
   * Default 30,000.
   */
  refusedRetryMs?: number;
  /** Limits for replies. Default: those of the protocol reader. */
  replyLimits?: ReplyLimits;
  /**
   * Called with each push: its kind and its content, as UTF-8 text. It runs in the order of the stream, between the
   * answers before and after the push. If it throws, the connection is made again. Default: pushes are ignored.
   */
  onPush?: (items: Reply<string>[]) => void;
  /**
   * Called when the server has accepted a connection, before the handshake, and when a Sentinel has named the server.
   * Must not throw. Default: nothing.
   */
  onReached?: () => void;
  /** Called when the connection is ready, broken or closed, before calls are affected. Must not throw. */
  onEvent?: (event: ConnectionEvent) => void;
  /** Clock and timers. Default: those of Node.js. */
  time?: TimeSource;
  /** Randomness for waits. Default: seeded at random. */
  random?: RandomSource;
}

type Optional = 'password' | 'clientName' | 'random' | 'endpoint' | 'question' | 'predecessor';

type CheckedOptions = Required<Omit<ConnectionOptions, Optional>> & {
  password: string | PasswordSource | undefined;
  endpoint: Endpoint | undefined;
  question: readonly Argument[] | undefined;
  predecessor: Connection | undefined;
  clientName: string | undefined;
  random: RandomSource | undefined;
};

export type ResolvedConnectionOptions = Readonly<
  Omit<CheckedOptions, 'tls' | 'random'> & {
    random: RandomSource;
    /** The server as messages name it. */
    address: string;
    /** Undefined: no TLS. */
    tls: TlsConnectionOptions | undefined;
  }
>;

const MIB = 1024 * 1024;
/** The longest timer of Node.js. */
const MAX_TIME_MS = 2_147_483_647;
const MIN_TIME_MS = 1;

export const connectionDefaults: Readonly<CheckedOptions> = Object.freeze({
  host: '127.0.0.1',
  port: 6379,
  username: 'default',
  password: undefined,
  endpoint: undefined,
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

/** Throws a ClientOptionsError that lists all problems. */
export function resolveConnectionOptions(options: ConnectionOptions = {}): ResolvedConnectionOptions {
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  const all = { ...connectionDefaults, ...given } as CheckedOptions;
  const problems = [
    ...unknownNames(given),
    ...numberProblems(all),
    ...textProblems(all),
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
    address: all.endpoint?.name ?? serverText(all.host, all.port),
  });
}

/** The same options for the server to which the endpoint has led. */
export function optionsAt(
  options: ResolvedConnectionOptions,
  { host, port }: ServerPlace,
): ResolvedConnectionOptions {
  return { ...options, host, port, address: `${serverText(host, port)} (${options.address})` };
}

/** Such as "10.0.0.1:6379", "[::1]:6379" or "/run/redis.sock". */
export function serverText(host: string, port: number): string {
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

function textProblems(options: CheckedOptions): string[] {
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
    // Shared by all connections. Checks certificate and key.
    return { ...given, secureContext: createSecureContext(given) };
  } catch (error) {
    problems.push(`tls is invalid (${(error as Error).message}). Check ca, cert, key and passphrase.`);
    return undefined;
  }
}
