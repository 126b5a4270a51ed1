/** Reads the URL of a database as people paste it, and derives the one for `followPostgres`. No message contains any part of it. */
import type { Destination } from './plan.pure.js';

/** The parameters that say how to reach the server. The others belong to the given user, or to an ORM. */
const ADDRESS_PARAMETERS = [
  'host',
  'port',
  'ssl',
  'sslmode',
  'sslrootcert',
  'sslnegotiation',
  'uselibpqcompat',
];
/** Prisma and pg accept these parameters, but psql refuses them. */
const UNKNOWN_TO_PSQL = [
  'schema',
  'connection_limit',
  'pool_timeout',
  'pgbouncer',
  'sslaccept',
  'uselibpqcompat',
];
/** `URL` does not accept a user name without a host, as in the URL of a Unix socket. */
const NO_HOST = 'no-host.invalid';

/** pg verifies the certificate in all of these modes. They are given the meaning that they have in psql, strictest first. */
const SSL_MODES: ReadonlyMap<string | null, readonly string[]> = new Map([
  ['require', ['verify-full', 'no-verify']],
  ['prefer', ['verify-full', 'no-verify', 'disable']],
  ['allow', ['verify-full', 'no-verify', 'disable']],
]);

export class DatabaseUrl {
  readonly #url: URL;

  /** Accepts quotes, and a whole line of a `.env` file. Returns undefined if the text is not a PostgreSQL URL. */
  static parse(given: string): DatabaseUrl | undefined {
    const text = given
      .trim()
      .replace(/^(export\s+)?\w+\s*=\s*/, '')
      .replace(/^(["'])(.*)\1$/s, '$2')
      .replace('@/', `@${NO_HOST}/`);
    if (!/^postgres(ql)?:\/\//i.test(text) || !URL.canParse(text)) return undefined;
    const url = new URL(text);
    // After an unencoded /, ? or # in the password, its beginning would be taken for the address, and appear in messages.
    const rest = [url.pathname, url.hash, ...url.searchParams.keys()];
    return rest.some((part) => part.includes('@')) ? undefined : new DatabaseUrl(url);
  }

  private constructor(url: URL) {
    this.#url = url;
  }

  get connectionString(): string {
    return this.#url.href.replace(NO_HOST, '');
  }

  /** The URLs to try in turn, for as long as TLS is what fails. */
  get attempts(): DatabaseUrl[] {
    const given = this.#url.searchParams;
    const modes = SSL_MODES.get(given.get('sslmode'));
    if (modes === undefined || given.has('sslrootcert') || given.has('uselibpqcompat')) return [this];
    return modes.map((mode) => {
      const url = new URL(this.#url);
      url.searchParams.set('sslmode', mode);
      return new DatabaseUrl(url);
    });
  }

  /** @param database The name of the database. Without it, a URL leads to the database that is named after its user. */
  destination(database: string): Destination {
    const { host, pathname, searchParams } = this.#url;
    const path = pathname.length > 1 ? pathname : `/${encodeURI(database)}`;
    const query = String(
      new URLSearchParams([...searchParams].filter(([key]) => ADDRESS_PARAMETERS.includes(key))),
    );
    const notes: string[] = [];
    const unknown = UNKNOWN_TO_PSQL.filter((key) => searchParams.has(key));
    if (unknown.length > 0)
      notes.push(
        `psql does not accept ${unknown.map((key) => `${key}=`).join(' or ')} in a URL, so leave that out there.`,
      );
    if (searchParams.has('pgbouncer') || /pooler|\.proxy-|:(6432|6543)$/.test(host))
      notes.push(
        'The URL seems to lead to a connection pooler. Give followPostgres the address of PostgreSQL itself.',
      );
    if (searchParams.get('sslmode') === 'no-verify')
      notes.push(
        "The server's certificate is not verified. To verify it, use sslmode=verify-full&sslrootcert=FILE.",
      );
    return { address: `${host.replace(NO_HOST, '')}${path}${query && `?${query}`}`, notes };
  }
}
