/**
 * One connection to PostgreSQL through the package `pg`. It runs one query at a time, and is closed when a query fails or
 * makes no progress. A query that is still running then is cancelled. It never keeps the process alive.
 *
 * `pg.Client` only logs in. The queries are sent on its protocol connection, because tracers wrap `client.query`. They would
 * record each of our periodic queries as a trace, add comments that replication commands do not allow, and overwrite the
 * `application_name` by which followers recognize each other. The application's type parsers and query timeouts do not
 * apply there either.
 */

import { Socket } from 'node:net';
import { promisify } from 'node:util';
import type { Client, ClientConfig } from 'pg';
import { checkFramework } from '../../adapters/index.js';
import { hostTime } from '../../engines/index.js';
import { digestOf } from '../catalog/digests.js';
import { CONNECTION_NAME } from '../database/server-queries.js';
import { setupError } from '../problems/failures.js';
import { cancellerOf } from './cancel-request.js';
import { IsStandby, targetOfOption, tryInTurn } from './connection-target.js';
import { sendStatements, type WireStatement } from './extended-protocol.js';
import { internalsOf, type Wire } from './pg-internals.js';

/** A server that is silent for longer is treated as unreachable. */
const DEADLINE_MS = 5_000;
/** A younger query is not cancelled. It is probably about to end, and PostgreSQL would log an error at many a shutdown. */
const CANCEL_AFTER_MS = 1_000;

/** The messages that make up a result. `pg.Client` would treat them as errors, because it has not sent the query. */
const RESULT_MESSAGES = ['parseComplete', 'rowDescription', 'dataRow', 'copyData', 'commandComplete'];

/**
 * The timeouts end a query even if this process has died, or its cancel request is lost. With many tables, PostgreSQL would compile a query
 * of the catalog, which takes far longer than running it.
 */
const LIMITS = { statement_timeout: DEADLINE_MS, lock_timeout: DEADLINE_MS, jit: 'off' };

/** A query whose time grows with the catalog, or which can wait for a lock. */
export interface CostlyQuery {
  readonly text: string;
  readonly values?: readonly string[];
  /** They apply to this query alone, and override LIMITS. Names and values consist of word characters. */
  readonly settings?: Readonly<Record<string, string | number>>;
  /** True if the query should be planned only once. */
  readonly isRepeated?: boolean;
  /** Receives the first column of each row on its arrival. If it throws, the connection is closed. */
  readonly onValue?: (value: string) => void;
}

let lentPg: { Client: typeof Client } | undefined;

export class PgConnection {
  /** Set once the connection has been closed. */
  failure: Error | undefined;
  #socket: Socket | undefined;
  /** Resolves when the login has succeeded. */
  readonly #opened: Promise<Wire>;
  /** The names of the statements that have been prepared. */
  readonly #prepared = new Set<string>();
  readonly #onSent: (statements: number) => void;
  #wire: Wire | undefined;
  #isStreaming = false;
  #unfinishedRequests = 0;
  #lastRequest: Promise<unknown>;
  #rejectCurrent: (error: Error) => void = () => {};
  /** When the current operation began, or received its latest row. */
  #progressMs = 0;
  /** When the running query was sent. It is undefined for a stream, which notices a closed connection by itself. */
  #sentMs: number | undefined;
  #cancel: ((onDone: () => void) => void) | undefined;

  /** @param onSent Receives the number of statements in each request. A string with several commands counts as one. */
  constructor(url: string, config: object, onSent: (statements: number) => void = () => {}) {
    this.#onSent = onSent;
    this.#opened = this.#until(() => this.#connect(url, config), DEADLINE_MS);
    this.#lastRequest = this.#opened.catch(() => {});
  }

  /** True from the end of the login until the connection is closed. */
  get isOpen(): boolean {
    return this.#wire !== undefined && this.failure === undefined;
  }

  /** True if a query would have to wait for an earlier one. */
  get isBusy(): boolean {
    return this.#unfinishedRequests > 0;
  }

  /**
   * Returns the first column of the first row, as text. Without `values`, the string can contain several statements, and the
   * result is that of the last one.
   */
  query(text: string, values: readonly string[] = [], deadlineMs = DEADLINE_MS): Promise<string | undefined> {
    return this.#firstValue(1, deadlineMs, (wire) =>
      values.length === 0 ? wire.query(text) : sendStatements(wire, [{ text, values }]),
    );
  }

  /** Works like `query`, but PostgreSQL is told the limits first, in the same transaction. */
  queryCostly({
    text,
    values = [],
    settings,
    isRepeated,
    onValue,
  }: CostlyQuery): Promise<string | undefined> {
    const calls = Object.entries({ ...LIMITS, ...settings }).map(
      ([name, value]) => `set_config('${name}', '${value}', true)`,
    );
    const statements = [
      { text: `SELECT ${calls.join(', ')}`, values: [] },
      { text, values },
    ];
    return this.#firstValue(statements.length, DEADLINE_MS, (wire) => {
      if (onValue !== undefined)
        wire.once('commandComplete', () =>
          wire.on('dataRow', ({ fields }) => this.#pass(onValue, fields[0] ?? '')),
        );
      sendStatements(wire, isRepeated ? statements.map((one) => this.#asPrepared(one)) : statements);
    });
  }

  /** A name is a digest of its text, so it means the same on every connection to which a pooler may pass it. */
  #asPrepared(statement: WireStatement): WireStatement {
    const name = `${CONNECTION_NAME}_${digestOf(statement.text)}`;
    const isPrepared = this.#prepared.has(name);
    this.#prepared.add(name);
    return { ...statement, name, isPrepared };
  }

  #pass<T>(listener: (data: T) => void, data: T): void {
    try {
      if (this.isOpen) listener(data);
    } catch (error) {
      this.close(error as Error);
    }
  }

  #firstValue(
    statements: number,
    deadlineMs: number,
    send: (wire: Wire) => void,
  ): Promise<string | undefined> {
    return this.#request(deadlineMs, (wire, resolve) => {
      let firstRow: readonly (string | null)[] | undefined;
      let result: string | undefined;
      wire.on('dataRow', ({ fields }) => {
        firstRow ??= fields;
        this.#progressMs = hostTime.now();
      });
      wire.on('commandComplete', () => {
        result = firstRow?.[0] ?? undefined;
        firstRow = undefined;
      });
      wire.once('readyForQuery', () => {
        this.#sentMs = undefined;
        resolve(result);
      });
      this.#sentMs = hostTime.now();
      this.#onSent(statements);
      send(wire);
    });
  }

  /** Runs a command that streams data, and rejects when the stream ends. If `onData` throws, the connection is closed. */
  stream(command: string, onData: (chunk: Buffer) => void): Promise<never> {
    return this.#request(undefined, (wire) => {
      wire.on('copyData', ({ chunk }) => {
        this.#isStreaming = true;
        this.#pass(onData, chunk);
      });
      wire.on('commandComplete', () => this.close(new Error('The server has ended the stream.')));
      wire.query(command);
    });
  }

  /** Sends data to the server during a stream. The data is dropped if the server has not started to stream yet. */
  sendToStream(chunk: Buffer): void {
    if (this.isOpen && this.#isStreaming) this.#wire?.sendCopyFromChunk(chunk);
  }

  close(failure = new Error('The connection has been closed.')): void {
    if (this.failure !== undefined) return;
    this.failure = failure;
    this.#rejectCurrent(failure);
    const isAbandoned = this.#sentMs !== undefined && hostTime.now() - this.#sentMs >= CANCEL_AFTER_MS;
    // A pooler passes a cancel request on only while its client is still connected.
    if (isAbandoned) this.#cancel?.(() => this.#disconnect());
    else this.#disconnect();
  }

  /** `client.end()` would wait for the server. This still says goodbye, so that PostgreSQL logs no error. */
  #disconnect(): void {
    if (this.#wire?.stream.writable) this.#wire.end();
    hostTime.later(() => this.#socket?.destroy(), 0, false);
  }

  /** Calls `send` when the earlier requests have finished. Only its listeners receive the messages of the result. */
  #request<T>(
    deadlineMs: number | undefined,
    send: (wire: Wire, resolve: (result: T) => void) => void,
  ): Promise<T> {
    const result = this.#lastRequest.then(async () => {
      const wire = await this.#opened;
      for (const name of RESULT_MESSAGES) wire.removeAllListeners(name);
      return this.#until(() => new Promise<T>((resolve) => send(wire, resolve)), deadlineMs);
    });
    const onFinished = (): number => this.#unfinishedRequests--;
    this.#unfinishedRequests++;
    this.#lastRequest = result.then(onFinished, onFinished);
    return result;
  }

  /** Runs one operation, and rejects as soon as the connection is closed. */
  #until<T>(operation: () => Promise<T>, deadlineMs: number | undefined): Promise<T> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    let timer: { cancel(): void } | undefined;
    const watch = (): void => {
      if (deadlineMs === undefined) return;
      const leftMs = this.#progressMs + deadlineMs - hostTime.now();
      if (leftMs > 0) timer = hostTime.later(watch, leftMs, false);
      else this.close(new Error(`The server did not answer within ${deadlineMs} ms.`));
    };
    this.#progressMs = hostTime.now();
    watch();
    return new Promise<T>((resolve, reject) => {
      this.#rejectCurrent = reject;
      operation().then(resolve, (error) => this.close(error));
    }).finally(() => timer?.cancel());
  }

  async #connect(url: string, config: ClientConfig): Promise<Wire> {
    const target = targetOfOption(url);
    if (typeof target === 'string') throw setupError(`The connection string ${target}`);
    const hosts = target.addresses.length;
    // A host that does not answer must leave time for the others.
    const share = hosts > 1 ? { connectionTimeoutMillis: DEADLINE_MS / hosts } : {};
    return tryInTurn(target, (one) => this.#logIn(one, { ...share, ...config }, hosts > 1));
  }

  async #logIn(url: string, config: ClientConfig, needsPrimary: boolean): Promise<Wire> {
    const pg = await loadPg();
    if (this.failure !== undefined) throw this.failure;
    this.#socket?.destroy();
    this.#socket = new Socket().unref();
    // pg lets a URL override all other options, even with an empty password. It is therefore parsed separately.
    const { user, database, host, port, password, ssl, options, sslnegotiation } = internalsOf(
      new pg.Client({ ...config, connectionString: url }),
    ).connectionParameters;
    const client = new pg.Client({
      fallback_application_name: CONNECTION_NAME,
      ...config,
      ...{ user, database, host, port, options, sslnegotiation, connectionString: undefined },
      password: config.password ?? password,
      ssl: config.ssl ?? ssl,
      // Before version 8.9, pg accepts only the socket itself, and not a function that returns it.
      stream: this.#socket as never,
    });
    const wire = internalsOf(client).connection;
    let isStandby = false;
    wire.on('parameterStatus', ({ parameterName, parameterValue }) => {
      if (parameterName === 'in_hot_standby') isStandby = parameterValue === 'on';
    });
    // The client also reports the errors of our queries here, because it has no query of its own to pass them to.
    client.on('error', (error) => {
      if (wire !== this.#wire) return;
      this.#sentMs = undefined;
      this.close(error);
    });
    // Tracers wrap `connect`, and would record a trace for each check of an address (see address-watch.ts).
    await promisify(internalsOf(client)._connect ?? client.connect).call(client);
    if (needsPrimary && isStandby) {
      wire.end();
      throw new IsStandby();
    }
    this.#cancel = cancellerOf(client);
    this.#wire = wire;
    return wire;
  }
}

/** Checks the option `connection` of `followPostgres`. */
export function checkConnectionOption(connection: unknown, problems: string[]): void {
  if (typeof connection !== 'object' || connection === null)
    problems.push('connection must be an object with options for pg.Client, such as { ssl: { ca } }.');
  else if ('stream' in connection)
    problems.push('connection.stream is not supported. Connect through a local proxy instead.');
}

/** Offers a copy of `pg` that the library may not be able to import, because it is in a bundle or belongs to another package. */
export function lendPg(type: typeof Client): void {
  lentPg = { Client: type };
}

/** @throws {ClientError} `OPTIONS` if `pg` is missing or too old. */
export function checkPg(): void {
  if (lentPg === undefined) checkFramework('nuthatch/postgres', 'pg', 8);
}

/** The package is optional. Because of the `try`, bundlers do not insist on it either. */
async function loadPg(): Promise<{ Client: typeof Client }> {
  try {
    const loaded = await import('pg');
    // In older versions of pg, an ES module sees only the default export.
    return loaded.default ?? loaded;
  } catch (error) {
    if (lentPg !== undefined) return lentPg;
    const message = `nuthatch/postgres could not load the package pg. Run npm install pg, and exclude it from your bundle if you have one. ${(error as Error).message}`;
    throw setupError(message, error);
  }
}
