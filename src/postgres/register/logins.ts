/** Describes where a client of the application connects to, in a form in which the library can connect there too. */
import type { Client } from 'pg';
import { STATUS } from '../database/server-queries.js';
import type { ServerStatus } from '../database/server-rules.pure.js';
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

/** Asks on a connection of its own, which it closes again. */
export async function statusOf({ url, connection }: Login, publication: string): Promise<ServerStatus> {
  const own = new PgConnection(url, connection);
  try {
    return JSON.parse((await own.query(STATUS, [publication])) ?? '');
  } finally {
    own.close();
  }
}
