/**
 * Turns a connection string of psql into URLs that `pg` understands, and tries those in turn.
 *
 *   string + PG* variables + files of the user ──> for each host, one URL for each way of using TLS ──> the first primary that answers
 *
 * In the options of `followPostgres`, a URL keeps the meaning that `pg` gives to its `sslmode`, which is stricter than that of psql.
 * A URL that `pg` can read is even passed on as it is.
 */
import { existsSync } from 'node:fs';
import { homedir, userInfo } from 'node:os';
import { join } from 'node:path';
import {
  credentialsOf,
  ENCODE_PASSWORD,
  parseConnectionString,
  SUPPORTED,
  UNSUPPORTED,
  URL_SCHEME,
} from './connection-string.pure.js';
import { fieldsOfError } from './pg-failures.js';

export interface Target {
  /** The `host:port` of each server, as in a URL. The port is left out if none was given. */
  readonly addresses: readonly string[];
  /** The URLs for each server. A later one is tried only if TLS is what has failed. */
  readonly urls: readonly (readonly string[])[];
  /** The parameters that have no effect, although they would have one in psql. */
  readonly ignored: readonly string[];
  /** See `ConnectionString`. */
  readonly foreign: readonly string[];
}

/** An attempt throws this to move on to the next host. */
export class IsStandby extends Error {
  constructor() {
    super('All of the hosts are standbys.');
  }
}

type Parameters = Record<string, string | undefined>;

const DEFAULT_PORT = '5432';
/** These are the defaults of Debian and Red Hat, and of other builds. */
const SOCKET_DIRECTORIES = ['/var/run/postgresql', '/tmp'];
const DEFAULT_FILES = { sslrootcert: 'root.crt', sslcert: 'postgresql.crt', sslkey: 'postgresql.key' };
const SSL_MODES = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full', 'no-verify'];
const MODES_OF_SSL: Parameters = { true: 'require', 1: 'require', false: 'disable', 0: 'disable' };

/** Reads `url`, or one of `replicas`. A problem continues a sentence about the option. */
export function targetOfOption(text: string): Target | string {
  if (!isForPg(text)) return targetOf(text, false);
  // With a Unix socket, the host is empty, which `URL` does not accept after a user name.
  const withHost = text.replace('@/', '@localhost/');
  if (!URL.canParse(withHost)) return ENCODE_PASSWORD;
  const { hostname, port, pathname, searchParams } = new URL(withHost);
  // After a raw / in the password, its rest would be taken for the name of the database, and appear in messages.
  if (/@.*[:/]/.test(pathname)) return ENCODE_PASSWORD;
  const address = `${searchParams.get('host') ?? hostname.toLowerCase()}:${searchParams.get('port') ?? (port || DEFAULT_PORT)}`;
  return { addresses: [address], urls: [[text]], ignored: [], foreign: [] };
}

/** Reads the argument of a command as psql would. The first URL always verifies the server, to find out whether that is possible. */
export function targetOfCommand(text: string): Target | string {
  return targetOf(text, true);
}

/** Resolves to the result of the first attempt that succeeds. Otherwise, it rejects with the error that says the most. */
export async function tryInTurn<T>({ urls }: Target, attempt: (url: string) => Promise<T>): Promise<T> {
  const failures: unknown[] = [];
  for (const [at, urlsOfHost] of urls.entries()) {
    for (const url of urlsOfHost) {
      try {
        return await attempt(url);
      } catch (error) {
        failures[at] = error;
        if (!isTlsFailure(error)) break;
      }
    }
  }
  const errors = failures.filter((error) => !(error instanceof IsStandby));
  throw errors.find((error) => !/^E[A-Z_]+$/.test(fieldsOfError(error).code)) ?? errors[0] ?? failures[0];
}

function isTlsFailure(error: unknown): boolean {
  const { code, reason } = fieldsOfError(error);
  return /CERT|SIGNATURE/.test(code) || /support SSL|pg_hba.*SSL encryption/i.test(reason);
}

/** False for pairs, and for a URL with several hosts, `sslrootcert=system`, or a raw `?` or `#` in its password. */
function isForPg(text: string): boolean {
  if (!URL_SCHEME.test(text)) return false;
  const url = text.replace(URL_SCHEME, '');
  const credentials = credentialsOf(url);
  const onlyPsql = /^[^/?]*,|[?&](?:host=[^&]*,|password=[^&]*#|sslrootcert=system(?:&|$))/;
  return !/[?#]/.test(credentials) && !onlyPsql.test(url.slice(credentials.length));
}

function targetOf(text: string, isCommand: boolean): Target | string {
  const parsed = parseConnectionString(text);
  if (typeof parsed === 'string') return parsed;
  const given: Parameters = Object.fromEntries(parsed.parameters);
  const isLikePsql = isCommand || parsed.form === 'pairs';
  if (given['ssl'] !== undefined && isLikePsql)
    given['sslmode'] ??= MODES_OF_SSL[given['ssl']] ?? given['ssl'];
  const all = isLikePsql ? { ...defaults(), ...given } : given;
  const { host = '', hostaddr = '', port = '' } = all;
  const [hosts, ports] = [host || hostaddr, port].map((list) => list.split(','));
  const ignored = UNSUPPORTED.filter((key) => !/^(|0|disable|allow|prefer)$/.test(all[key] ?? ''));
  if (host && hostaddr) ignored.push('hostaddr beside host');

  if (given['service'] || (process.env['PGSERVICE'] && !given['host']))
    return 'refers to a service, but pg_service.conf is not read. Pass its host, port, dbname and user instead.';
  // Hosts put such parameters into their URLs, which pg accepts. The command then only mentions them.
  if (ignored.length > 0 && !isForPg(text)) return `has ${ignored.join(' and ')}, which pg does not support.`;
  const problem = problemOf(hosts, ports, all);
  if (problem !== undefined) return problem;

  const servers = hosts.map((name, at) => ({ name, port: ports[at] ?? ports[0] }));
  const urls = servers.flatMap(({ name, port }) =>
    (name === '' && isLikePsql ? [...defaultSockets(port), name] : [name]).map((one) => {
      const ways = one.startsWith('/') ? [NO_TLS] : isLikePsql ? tlsOfPsql(all, isCommand) : [tlsOfPg(all)];
      return ways.map((tls) => urlOf(addressOf(one, port), all, tls));
    }),
  );
  const addresses = servers.map(({ name, port }) => addressOf(name, port));
  return { addresses, urls, ignored, foreign: parsed.foreign };
}

/** Returns what is wrong with the ports, the SSL mode or the name of the database, if anything. */
function problemOf(
  hosts: readonly string[],
  ports: readonly string[],
  { dbname = '', sslmode = 'prefer' }: Parameters,
): string | undefined {
  if (!ports.every((one) => /^\d{0,5}$/.test(one) && Number(one) < 65_536))
    return 'has a port that is not a number up to 65535.';
  if (ports.length > 1 && ports.length !== hosts.length) return 'must have one port, or one for each host.';
  if (!SSL_MODES.includes(sslmode)) return `has an sslmode other than ${SSL_MODES.join(', ')}.`;
  if (/[?#]/.test(dbname)) return 'has a ? or a # in the name of the database, which pg cannot take.';
  return undefined;
}

/** Returns what psql takes from its environment and from the user's files. `pg` reads PGPASSFILE by itself. */
function defaults(): Parameters {
  const files = Object.entries(DEFAULT_FILES).map(([key, name]) => [
    key,
    join(homedir(), '.postgresql', name),
  ]);
  const variables = [...SUPPORTED, ...UNSUPPORTED]
    .filter((key) => key !== 'passfile')
    .map((key) => [
      key,
      process.env[key === 'dbname' ? 'PGDATABASE' : `PG${key.replaceAll('_', '').toUpperCase()}`],
    ]);
  return Object.fromEntries([
    ['user', nameOfUser()],
    ...files.filter(([, path]) => existsSync(path)),
    ...variables.filter(([, value]) => value),
  ]);
}

/** A user in a container may have no name. */
function nameOfUser(): string | undefined {
  try {
    return userInfo().username;
  } catch {
    return undefined;
  }
}

function defaultSockets(port: string): string[] {
  return SOCKET_DIRECTORIES.filter((path) => existsSync(join(path, `.s.PGSQL.${port || DEFAULT_PORT}`)));
}

const NO_TLS: Parameters = { sslmode: 'disable' };

/** Without a file of authorities, `pg` trusts those that Node.js trusts. */
function tlsOfPg({
  ssl,
  sslmode,
  sslrootcert,
  sslcert,
  sslkey,
  sslnegotiation,
  uselibpqcompat,
}: Parameters): Parameters {
  const common = { sslcert, sslkey, sslnegotiation };
  return sslrootcert === 'system'
    ? { sslmode: 'verify-full', ...common }
    : { ssl, sslmode, sslrootcert, uselibpqcompat, ...common };
}

function tlsOfPsql(all: Parameters, triesToVerify: boolean): Parameters[] {
  const { sslmode = 'prefer', sslrootcert } = all;
  const way = (mode: string, uselibpqcompat?: string): Parameters =>
    tlsOfPg({ ...all, ssl: undefined, sslmode: mode, uselibpqcompat });
  if (sslmode === 'disable') return [NO_TLS];
  if (sslmode === 'no-verify') return [way(sslmode)];
  if (sslmode === 'verify-full' || sslrootcert === 'system' || (sslmode === 'verify-ca' && !sslrootcert))
    return [way('verify-full')];
  return [
    ...(triesToVerify ? [way('verify-full')] : []),
    sslrootcert ? way('verify-ca', 'true') : way('no-verify'),
    ...(sslmode === 'prefer' || sslmode === 'allow' ? [NO_TLS] : []),
  ];
}

function addressOf(host: string, port: string): string {
  const name = /^[\da-f.]*:[\da-f.:]*$/i.test(host) ? `[${host}]` : encodeURIComponent(host || 'localhost');
  return port === '' ? name : `${name}:${port}`;
}

function urlOf(
  address: string,
  { user = '', password = '', dbname = '', options }: Parameters,
  tls: Parameters,
): string {
  const query = Object.entries({ ...tls, options }).filter((entry): entry is [string, string] =>
    Boolean(entry[1]),
  );
  const credentials = `${encodeURIComponent(user)}:${encodeURIComponent(password)}`;
  return `postgres://${credentials}@${address}/${encodeURI(dbname)}?${new URLSearchParams(query)}`;
}
