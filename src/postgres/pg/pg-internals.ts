/**
 * Declares the fields of `pg` that we use although they are private, or missing from its types. No other file reaches past those types.
 * Any release of `pg` may change these fields, so `track` checks that they exist.
 */
import type { Client, ClientConfig, Connection, FieldDef, Pool } from 'pg';

/** Private methods by which the classes of `pg` can be recognized. `pg-native` has a client of its own. */
export const MARKING_METHODS = {
  client: '_pulseQueryQueue',
  javaScriptClient: '_attachListeners',
  /** It creates a client, and connects it. */
  pool: 'newClient',
} as const;

export interface ClientInternals {
  /** It is undefined before the login, and false while a query is running. */
  readonly readyForQuery: boolean | undefined;
  /** False once the connection has failed. */
  readonly _queryable: boolean;
  /** True once `end` has been called. */
  readonly _ending: boolean;
  /** The queries that have not been sent yet. Older versions call it `queryQueue`. */
  readonly _queryQueue?: unknown[];
  readonly queryQueue?: unknown[];
  /** The queries that have been sent behind the running one in pipeline mode. */
  readonly _sentQueryQueue?: readonly unknown[];
  /** The status of the transaction. Older versions lack it. */
  readonly _txStatus?: string | null;
  /** The type parsers. */
  readonly _types: unknown;
  /** Unlike `connect`, it is not wrapped by tracers. */
  readonly _connect?: Client['connect'];
  /** These two identify the session in a request to cancel its query. */
  readonly processID: number | null;
  readonly secretKey: number | null;
  readonly binary: unknown;
  readonly pipeline?: boolean;
  /** The options, merged with the URL, the environment and the defaults. */
  readonly connectionParameters: ClientConfig & {
    readonly sslnegotiation?: never;
    readonly replication?: unknown;
  };
  readonly connection: Wire;
  readonly constructor: { readonly Query: QueryClass };
}

/** The protocol connection of a client. */
export interface Wire extends Connection {
  /** The texts of the prepared statements, by their names. */
  readonly parsedStatements: Readonly<Record<string, string | undefined>>;
  sendCopyFromChunk(chunk: Buffer): void;
}

export type QueryClass = new (
  config: object | string,
  callback?: (error: Error | null, result?: object) => void,
) => QueryInternals;

/** The methods through which a client runs a query. */
export interface QueryInternals {
  submit(connection: Wire): void;
  handleRowDescription(message: { readonly fields: readonly FieldDef[] }): void;
  handleDataRow(message: { readonly fields: readonly (string | null)[] }): void;
  handleCommandComplete(): void;
  handleError(error: unknown, connection: Connection): void;
  handleReadyForQuery(connection: Connection): void;
  name?: string;
  query_timeout?: number;
}

/** The fields and methods by which `pg` fills a result. */
export interface ResultInternals {
  _parsers: unknown;
  /** Older versions lack it. */
  _prebuiltEmptyResultObject?: unknown;
  addFields(fields: FieldDef[]): void;
  parseRow(values: readonly (string | null)[]): unknown;
  addRow(row: unknown): void;
  addCommandComplete(message: { text: string }): void;
}

interface PoolInternals {
  readonly _pendingQueue: object[];
  readonly _idle: readonly { readonly client: Client; readonly timeoutId?: NodeJS.Timeout }[];
}

function internalsOfPool(pool: Pool): PoolInternals {
  return pool as unknown as PoolInternals;
}

export function internalsOf(client: Client): ClientInternals {
  return client as unknown as ClientInternals;
}

/** Returns the queries that a client has not sent yet. */
export function queuedQueriesOf(client: Client): unknown[] {
  const internals = internalsOf(client);
  return internals._queryQueue ?? (internals.queryQueue as unknown[]);
}

/** Returns the callers that are waiting for a connection of a pool. */
export function queuedCallersOf(pool: Pool): object[] {
  return internalsOfPool(pool)._pendingQueue;
}

/** Returns true if `connect` and `query` are those of `pg` itself. A patch of the prototype leaves no other trace, so they are known by their messages. */
export function hasPlainMethods({ connect, query }: Pool): boolean {
  return (
    String(connect).includes('a pool after calling end') && String(query).includes('as the first parameter')
  );
}

/** Returns the idle connection that a pool would hand out next. */
export function nextIdleOf(pool: Pool): PoolInternals['_idle'][number] | undefined {
  return internalsOfPool(pool)._idle.at(-1);
}

/** Returns the timer that will close an idle connection of a pool. */
export function idleTimerOf(pool: Pool, client: Client): NodeJS.Timeout | undefined {
  return internalsOfPool(pool)._idle.find((idle) => idle.client === client)?.timeoutId;
}

/** Returns the name of a field that a client lacks. */
export function missingInClient(client: Client): string | undefined {
  const internals = internalsOf(client);
  const checks = {
    _queryable: typeof internals._queryable === 'boolean',
    _ending: typeof internals._ending === 'boolean',
    _queryQueue: Array.isArray(queuedQueriesOf(client)),
    _types: internals._types !== undefined,
    connectionParameters: internals.connectionParameters !== undefined,
    parsedStatements: internals.connection.parsedStatements !== undefined,
    Query: typeof internals.constructor.Query === 'function',
  };
  return Object.entries(checks).find(([, isThere]) => !isThere)?.[0];
}

/** Returns the name of a field that a pool lacks. */
export function missingInPool(pool: Pool): string | undefined {
  return (['_pendingQueue', '_idle'] as const).find((field) => !Array.isArray(internalsOfPool(pool)[field]));
}

export function describeMissing(field: string): string {
  return `track needs the field ${field} of the package pg, which this pool or client lacks. Use version 8 of pg itself, or upgrade Nuthatch if your version of pg is newer.`;
}
