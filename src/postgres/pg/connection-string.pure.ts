/**
 * Reads the two forms of connection string that psql takes: a URL, and pairs such as `host=db dbname='my shop'`.
 * See "Connection Strings" in the manual of libpq. No problem quotes a value, or a word that may be a piece of a password.
 */

export interface ConnectionString {
  readonly form: 'url' | 'pairs';
  /** The values by the keywords of libpq. Several hosts, and their ports, are separated by commas. */
  readonly parameters: ReadonlyMap<string, string>;
  /** The keywords in a URL that psql refuses, such as those of Prisma. Those that follow a password are left out. */
  readonly foreign: readonly string[];
}

/** These ask for a check, or provide a secret, in a way that `pg` lacks. */
export const UNSUPPORTED = [
  ...['channel_binding', 'gssencmode', 'require_auth', 'requirepeer', 'requiressl', 'passfile'],
  ...['sslcertmode', 'sslcrl', 'sslcrldir', 'sslpassword', 'ssl_min_protocol_version'],
  ...['oauth_issuer', 'oauth_client_id', 'oauth_client_secret', 'oauth_scope'],
  ...['scram_client_key', 'scram_server_key'],
];

/** These say where to connect to, and how. */
export const SUPPORTED = [
  ...['host', 'hostaddr', 'port', 'dbname', 'user', 'password', 'options'],
  ...['sslmode', 'sslrootcert', 'sslcert', 'sslkey', 'sslnegotiation'],
];

/** The library has its own names and deadlines for connections, and always looks for the primary. */
const IRRELEVANT = [
  ...['application_name', 'fallback_application_name', 'client_encoding', 'replication'],
  ...['connect_timeout', 'tcp_user_timeout', 'target_session_attrs', 'load_balance_hosts'],
  ...['keepalives', 'keepalives_idle', 'keepalives_interval', 'keepalives_count'],
  ...['sslcompression', 'sslsni', 'sslkeylogfile', 'ssl_max_protocol_version'],
  ...['krbsrvname', 'gsslib', 'gssdelegation', 'min_protocol_version', 'max_protocol_version'],
];

const KEYWORDS = new Set([...SUPPORTED, ...UNSUPPORTED, ...IRRELEVANT, 'service', 'ssl']);

export const URL_SCHEME = /^postgres(?:ql)?:\/\//i;
export const ENCODE_PASSWORD =
  'is not a valid URL. Encode characters such as / and @ in the password, as %2F and %40.';

const PAIR = /\s*([^\s=]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|(?!')((?:[^\s\\]|\\.)*))/gsy;

/** Returns a problem, which continues a sentence about the string, if psql and `pg` would both refuse it. */
export function parseConnectionString(text: string): ConnectionString | string {
  if (URL_SCHEME.test(text)) return parseUrl(text.replace(URL_SCHEME, ''));
  if (text === '' || /^\w+\s*=/.test(text)) return parsePairs(text);
  return "must look like postgres://user:password@host:5432/database, or like 'host=db dbname=shop'.";
}

/**
 * Returns the user and the password of a URL without its scheme, including the final `@`. As in psql, a password may contain `?` and `#`.
 * As in `pg`, it may contain `@`, and so may a parameter.
 */
export function credentialsOf(url: string): string {
  const [credentials = ''] = /^[^@/]*@(?:[^/?]*@)?/.exec(url) ?? [];
  const query = /^[^@?]*(\?.*)/s.exec(credentials)?.[1] ?? '';
  return [...query.matchAll(/[?&](\w+)=/g)].some(([, keyword]) => KEYWORDS.has(keyword)) ? '' : credentials;
}

function parseUrl(url: string): ConnectionString | string {
  const credentials = credentialsOf(url);
  const [, user = '', password = ''] = /^([^:]*):?(.*)@$/s.exec(credentials) ?? [];
  const [, addresses, dbname, query] =
    /^([^/?]*)\/?([^?]*)\??(.*)$/s.exec(url.slice(credentials.length)) ?? [];
  const servers = addresses.split(',').map((address) => /^(?:\[(.+)\]|([^:]*))(?::(\d*))?$/.exec(address));
  const pairs = query.split('&').map((pair) => /^([^=]*)=?(.*)$/s.exec(pair)?.slice(1) ?? []);
  // After a raw / in the password, its beginning would be taken for the address, and appear in messages.
  if (
    servers.includes(null) ||
    [dbname, ...pairs.map(([keyword]) => keyword)].some((part) => part.includes('@'))
  )
    return ENCODE_PASSWORD;
  const host = servers.map((server) => server?.[1] ?? server?.[2]).join();
  const port = servers.some((server) => server?.[3]) ? servers.map((server) => server?.[3]).join() : '';
  const entries = [...Object.entries({ user, password, host, port, dbname }), ...pairs]
    .filter(([, value]) => value !== '')
    // For pg, a + is a space, which only the options of the server can need.
    .map(
      ([key, value]) =>
        [decoded(key), decoded(key === 'options' ? value.replaceAll('+', ' ') : value)] as const,
    );
  const foreign = beforePassword(pairs.map(([keyword]) => decoded(keyword))).filter(
    (keyword) => keyword !== '' && !KEYWORDS.has(keyword),
  );
  return { form: 'url', parameters: new Map(entries), foreign };
}

function parsePairs(text: string): ConnectionString | string {
  const pairs = [...text.matchAll(PAIR)];
  const keywords = pairs.map(([, keyword]) => keyword);
  const unknown = keywords.find((keyword) => !KEYWORDS.has(keyword));
  const quoting = "Put a value with spaces in single quotes, and write \\' and \\\\ for ' and \\.";
  if (unknown !== undefined)
    return beforePassword(keywords).includes(unknown)
      ? `has the keyword ${unknown}, which psql does not know.`
      : `has an unknown keyword after the password. ${quoting}`;
  if (pairs.map(([pair]) => pair).join('') !== text)
    return `is not a list of keyword=value from its ${pairs.length === 0 ? 'start' : `${keywords.at(-1)} on`}. ${quoting}`;
  const entries = pairs.map(
    ([, key, quoted, bare]) => [key, (quoted ?? bare).replace(/\\(.)/gs, '$1')] as const,
  );
  return { form: 'pairs', parameters: new Map(entries), foreign: [] };
}

/** The other keywords may be pieces of a password that lacks its quotes or its encoding. */
function beforePassword(keywords: readonly string[]): readonly string[] {
  const at = keywords.findIndex((keyword) => keyword.endsWith('password'));
  return at === -1 ? keywords : keywords.slice(0, at);
}

/** Like `pg`, this leaves a `%` alone if it encodes nothing. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
