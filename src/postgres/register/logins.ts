/** Describes where a client of the application connects to, in a form in which the library can connect there too. */
import type { Client } from 'pg';
import { ClientOptionsError } from '../../client/index.js';
import { STATUS } from '../database/server-queries.js';
import type { ServerStatus } from '../database/server-rules.pure.js';
import { targetOfOption } from '../pg/connection-target.js';
import { PgConnection } from '../pg/pg-connection.js';
import { internalsOf } from '../pg/pg-internals.js';

export interface Login {
  readonly database: string;
  /** The host, the port and the database, for comparisons and messages. */
  readonly address: string;
  /** These two are the options of `followPostgres` that lead there. */
  readonly url: string;
  readonly connection: object;
}

/** Call this before the client connects, because it then replaces a password function by its result. */
export function loginOf(client: Client): Login {
  const {
    host = '',
    port,
    database = '',
    user = '',
    password,
    ssl,
  } = internalsOf(client).connectionParameters;
  // A socket's directory and an IPv6 address go into a parameter, which early versions of pg 8 do not take for the other parts.
  const [name, query] = /^[\w.-]+$/.test(host)
    ? [host, '']
    : ['localhost', `?host=${encodeURIComponent(host)}`];
  return {
    database,
    address: `${host.toLowerCase()}:${port}/${database}`,
    url: `postgres://${encodeURIComponent(user)}@${name}:${port}/${encodeURI(database)}${query}`,
    connection: { password, ssl },
  };
}

/**
 * Returns the login of NUTHATCH_POSTGRES_URL. If that lists several hosts, the address is that of the first.
 *
 * @throws {ClientOptionsError} If the connection string is invalid.
 */
export function loginAt(url: string, type: typeof Client): Login {
  const target = targetOfOption(url);
  if (typeof target === 'string') throw new ClientOptionsError([`NUTHATCH_POSTGRES_URL ${target}`]);
  return { ...loginOf(new type({ connectionString: target.urls[0][0] })), url, connection: {} };
}

/** Asks on a connection of its own, which it closes again. */
export async function statusOf({ url, connection }: Login, publication: string): Promise<ServerStatus> {
  const own = new PgConnection(url, connection);
  try {
    return JSON.parse((await own.query(STATUS, [publication])) ?? '');
  } finally {
    own.close();
  }
}
