/**
 * Parses the address of a server, in the forms that other Redis clients accept:
 *
 *   redis://[[user][:password]@]host[:port][/database][?parameters]    also valkey:// and tcp://
 *   rediss://..., the same with TLS                                    also valkeys:// and tls://
 *   host[:port][/database]
 *   redis+unix://[[user][:password]@]/path[?db=database]               also unix://, unix:/path, redis-socket://, /path
 *
 * Whitespace and quotes around the URL are ignored, because values from .env files often contain them. The query
 * parameters are handled in url-parameters.ts.
 *
 * Any part of the URL that the parser does not understand causes an error, so that no setting is lost silently. Error
 * messages never quote anything that could be a password. That requires care: if the special characters of a password
 * are not percent-encoded, pieces of the password can end up in any part of the URL.
 */
import { isIP } from 'node:net';
import { ClientOptionsError } from '../errors/errors.js';
import type { ServerAddress } from './connection-options.js';
import { readParameters } from './url-parameters.js';

const FORM = 'Use the form redis://user:password@host:port/database, or rediss:// for TLS.';
const UNIX_FORM = 'Use the form redis+unix://user:password@/run/redis.sock?db=0.';
const ENCODE = 'In a user name or password, write the characters @ : / ? # % as %40 %3A %2F %3F %23 %25.';

type Transport = 'plain' | 'tls' | 'unix';

const transports: Readonly<Record<string, Transport>> = {
  redis: 'plain',
  valkey: 'plain',
  tcp: 'plain',
  rediss: 'tls',
  valkeys: 'tls',
  'redis+ssl': 'tls',
  tls: 'tls',
  unix: 'unix',
  'redis+unix': 'unix',
  'valkey+unix': 'unix',
  'redis+socket': 'unix',
  'redis-socket': 'unix',
};

interface Parts {
  readonly username: string;
  readonly password: string;
  readonly host: string;
  readonly port: string;
  readonly path: string;
  readonly search: string;
  readonly hash: string;
}

/**
 * Parses a Redis URL into connection options. The result has only the settings that appear in the URL, without
 * defaults.
 *
 * @param text A `redis://`, `rediss://` or `redis+unix://` URL, or just `host:port`.
 * @throws {ClientOptionsError} If the URL is invalid. The message never contains the password.
 * @example
 * parseRedisUrl('rediss://:secret@cache.example.com:6380/2');
 * // { tls: true, host: 'cache.example.com', port: 6380, password: 'secret', database: 2 }
 */
export function parseRedisUrl(text: string): ServerAddress {
  return readServerUrl(text);
}

/**
 * Works like `parseRedisUrl`. Set `hasPassword` if the password is passed separately. In that case, the URL may contain
 * a user name without a password.
 */
export function readServerUrl(text: string, { hasPassword = false } = {}): ServerAddress {
  const [transport, rest] = splitScheme(unquoted(String(text)));
  const problems: string[] = [];
  const parts = transport === 'unix' ? unixParts(rest) : hostParts(rest);
  const { port, path, search, hash } = parts;
  const address: ServerAddress = {};
  if (transport === 'tls') address.tls = true;
  const host = decoded(transport === 'unix' ? path : parts.host, 'host', problems);
  if (/^(undefined|null|\d+)$/.test(host))
    problems.push(
      `The host in the URL is '${host}'. Check the variable from which the URL is built. ${FORM}`,
    );
  address.host = host;
  if (port !== '') address.port = Number(port);
  const username = decoded(parts.username, 'user name', problems);
  const password = decoded(parts.password, 'password', problems);
  if (username !== '') address.username = username;
  if (password !== '') address.password = password;
  if (`${path}${search}${hash}`.includes('@')) {
    problems.push(`The URL contains an @ after its host. ${ENCODE}`);
  } else {
    if (transport !== 'unix') readDatabase(path, address, problems);
    readParameters(search, hash, address, problems);
  }
  if (address.username !== undefined && address.password === undefined && !hasPassword)
    problems.push(
      'The URL has a user name but no password. Write user:password@, or :password@ for the default user.',
    );
  if (problems.length > 0) throw new ClientOptionsError(problems);
  return address;
}

/** Splits the value of NUTHATCH_URL. A comma counts only before a scheme, because a Sentinel URL or a password can contain one. */
export function splitUrls(text: string): string[] {
  return text.split(/(?<![\s,])[\s,]+(?=[a-z+]+:\/\/)/i);
}

export function unquoted(text: string): string {
  const trimmed = text.trim();
  return /^(["'])(.*)\1$/s.exec(trimmed)?.[2].trim() ?? trimmed;
}

function splitScheme(text: string): [transport: Transport, rest: string] {
  if (text === '') throw invalidUrl(`The URL is empty. ${FORM}`);
  const [, scheme, rest = ''] = /^([a-z][a-z0-9+.-]*):(?:\/\/(.*))?$/is.exec(text) ?? [];
  if (scheme === undefined) {
    const path = /^(?:[a-z]+\+)?unix:(\/.*)$/is.exec(text)?.[1];
    if (path !== undefined) return ['unix', path];
    if (text.startsWith('//')) return ['plain', text.slice(2)];
    return [text.startsWith('/') ? 'unix' : 'plain', text];
  }
  const transport = Object.hasOwn(transports, scheme.toLowerCase())
    ? transports[scheme.toLowerCase()]
    : undefined;
  if (transport === undefined && /sentinel$/i.test(scheme))
    throw invalidUrl(
      `A Sentinel URL (${scheme}://) cannot be used here. Pass it to createCache, or use the address of the server itself.`,
    );
  if (transport === undefined) throw invalidUrl(`The URL scheme ${scheme}:// is not supported. ${FORM}`);
  return [transport, rest];
}

function hostParts(rest: string): Parts {
  const authority = /^[^/?#]*/.exec(rest)?.[0] ?? '';
  const hostStart = authority.lastIndexOf('@') + 1;
  const hosts = authority.slice(hostStart);
  if (/,\s*\w+=/.test(hosts))
    throw invalidUrl(
      `The URL looks like a .NET connection string, which is not supported. ${FORM} ${ENCODE}`,
    );
  if (hosts.includes(','))
    throw invalidUrl(
      'The URL lists several servers. Pass a separate URL for each, as in { nodes: [URL, URL] } or NUTHATCH_URL=URL,URL.',
    );
  if (hosts === '' || /^:\d*$/.test(hosts)) throw invalidUrl(`The URL has no host. ${FORM} ${ENCODE}`);
  if (isIP(hosts) === 6)
    return hostParts(`${rest.slice(0, hostStart)}[${hosts}]${rest.slice(authority.length)}`);
  if (isIP(hosts.replace(/:\d+$/, '')) === 6)
    throw invalidUrl('An IPv6 address with a port needs brackets, as in redis://[::1]:6379.');
  try {
    const { username, password, hostname, port, pathname, search, hash } = new URL(`redis://${rest}`);
    const host = hostname.replace(/^\[(.*)\]$/, '$1');
    return { username, password, host, port, path: pathname, search, hash };
  } catch {
    // The original error is dropped, because it quotes the URL and may therefore contain the password.
    throw invalidUrl(`The URL cannot be parsed. ${FORM} ${ENCODE}`);
  }
}

function unixParts(rest: string): Parts {
  const found = /^(?:([^:@/?#]*)(?::([^@/?#]*))?@)?(\/[^?#]+)(\?[^#]*)?(#.*)?$/s.exec(rest);
  if (found === null)
    throw invalidUrl(`The URL of a Unix socket must contain an absolute path. ${UNIX_FORM} ${ENCODE}`);
  const [, username = '', password = '', path, search = '', hash = ''] = found;
  return { username, password, host: '', port: '', path, search, hash };
}

function invalidUrl(problem: string): ClientOptionsError {
  return new ClientOptionsError([problem]);
}

function decoded(part: string, name: string, problems: string[]): string {
  try {
    return decodeURIComponent(part);
  } catch {
    problems.push(`The ${name} in the URL contains an invalid % escape. ${ENCODE}`);
    return '';
  }
}

function readDatabase(path: string, address: ServerAddress, problems: string[]): void {
  if (path === '' || path === '/') return;
  const [, digits] = /^\/(\d{1,9})\/?$/.exec(path) ?? [];
  if (digits !== undefined) address.database = Number(digits);
  else
    problems.push(
      `The path${path.includes(':') ? '' : ` '${path}'`} in the URL is not a database number. Use a path such as /0, or omit the path. ${ENCODE}`,
    );
}
