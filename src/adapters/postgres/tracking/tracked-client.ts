/**
 * Records the queries of one connection of a tracked pool, together with their session and the start of their transaction.
 * Arguments, results and errors pass through unchanged.
 *
 * The only addition is a question about the session. It is sent before the first read of a loader, and again after a statement
 * that may have changed the answer.
 */
import { AsyncResource } from 'node:async_hooks';
import type { Client } from 'pg';
import type { Statement } from '../analysis/analysis.pure.js';
import { describeText } from '../analysis/query-text.pure.js';
import { SERVER_IDENTITY } from '../queries.js';
import {
  asOwnWork,
  currentContext,
  loaderContext,
  nextMoment,
  onDelivery,
  runOutside,
} from './query-contexts.js';
import type { QuerySource, SessionFacts } from './sent-query.js';

export type Callback = (...results: unknown[]) => unknown;

/** The first argument of `client.query`, if it is not a string. A cursor or a stream has the method `submit`. */
interface QueryConfig {
  readonly text?: unknown;
  readonly values?: unknown;
  readonly name?: string;
  readonly callback?: unknown;
  readonly submit?: unknown;
  readonly cursor?: QueryConfig;
}

const sessionQuery = (
  temporary: string,
): string => `SELECT json_build_object('server', ${SERVER_IDENTITY}, 'role', current_user,
  'searchPath', current_setting('search_path'), 'temporary', ${temporary})::text`;
/** A failure would abort the application's transaction, so this reads no table. It has null if the second question is needed. */
const SESSION = sessionQuery(
  `CASE WHEN pg_my_temp_schema() = 0 OR NOT has_table_privilege('pg_catalog.pg_class', 'SELECT') THEN '[]'::json END`,
);
const SESSION_WITH_TABLES = sessionQuery(
  `ARRAY(SELECT relname FROM pg_catalog.pg_class WHERE relnamespace = pg_my_temp_schema() AND relkind IN ('r', 'p', 'v'))`,
);
/** The type parsers of the application must not apply to our results. */
const AS_TEXT = { getTypeParser: () => String };

export class TrackedClient {
  /** The original `client.query`. */
  readonly send: Callback;
  readonly #client: Client;
  readonly #source: QuerySource;
  /** The transaction status of the latest ReadyForQuery message. It is 'I' outside of transactions. */
  #status: string;
  #isBeginInFlight = false;
  /** See `SentQuery`. */
  #since = 0;
  #session: { answer: SessionFacts | undefined } | undefined;
  /** True if the end of the current transaction, or a rollback to a savepoint, may change the session again. */
  #mayRevert = false;
  #wasAsked = false;
  /** `pg` warns if several queries are queued, so those that follow our question wait here. */
  #held: (() => void)[] | undefined;

  /** Changes the client in place. */
  constructor(client: Client, source: QuerySource) {
    this.#client = client;
    this.#source = source;
    this.#status = Reflect.get(client, '_txStatus') ?? 'I';
    this.send = client.query.bind(client) as Callback;
    client.query = ((...given: unknown[]) => this.#query(given)) as Client['query'];
    client.connection.prependListener('errorMessage', () => onDelivery(this.#since));
    client.connection.prependListener('readyForQuery', ({ status }) => {
      this.#status = status;
      onDelivery(this.#since);
    });
    client.on('drain', () => {
      this.#isBeginInFlight = false;
    });
  }

  get mayBeInTransaction(): boolean {
    return this.#status !== 'I' || this.#isBeginInFlight;
  }

  /** Sends a query of our own, and returns the first column of its first row. */
  ask(statement: Statement, done: (error: Error | undefined, text: string) => void): void {
    const config = { text: statement.text, values: statement.values, rowMode: 'array', types: AS_TEXT };
    this.send(config, (error: Error | null, result?: { rows?: string[][] }) =>
      done(error ?? undefined, result?.rows?.[0]?.[0] ?? ''),
    );
  }

  /** Resolves to undefined if the connection has failed. */
  async session(): Promise<SessionFacts | undefined> {
    if (this.#session === undefined && this.#held === undefined) this.#askSession();
    if (this.#held !== undefined) await new Promise<void>((resolve) => this.#held?.push(resolve));
    return this.#session?.answer;
  }

  /** This is public so that a mutant can override it. */
  forgetSession(): void {
    this.#session = undefined;
    this.#mayRevert = true;
  }

  #query(given: unknown[]): unknown {
    if (given[0] === undefined || given[0] === null) return this.send(...given);
    const config: QueryConfig = typeof given[0] === 'string' ? { text: given[0] } : given[0];
    const isSubmittable = typeof config.submit === 'function';
    if (!isSubmittable && typeof config.callback === 'function' && !given.some(isCallback))
      given[2] = config.callback;
    const callbackAt = given.findLastIndex(isCallback);
    if (callbackAt > 0) given[callbackAt] = boundToCaller(given[callbackAt] as Callback);
    this.#record(config.cursor ?? config, given[1]);
    if (this.#held === undefined) return asOwnWork(() => this.send(...given));

    // The caller may reuse its objects as soon as this call returns.
    if (Object.getPrototypeOf(given[0]) === Object.prototype && !isSubmittable)
      given[0] = { ...config, values: copied(config.values) };
    if (given.length > 1) given[1] = copied(given[1]);
    const result = asOwnWork(() => this.#sendAfterQuestion(given));
    if (isSubmittable) return config;
    return callbackAt > 0 ? undefined : result;
  }

  #record(config: QueryConfig, values: unknown): void {
    const text = this.#textOf(config);
    const { kind, mayChangeSession, mayBegin } = describeText(text);
    const isRead = kind === 'read';
    const sentAt = nextMoment();
    if (!this.mayBeInTransaction) this.#since = sentAt;
    const context = isRead ? currentContext() : loaderContext();
    if (context !== undefined && kind !== 'control') {
      // Any read may be borrowed by a loader, but other callers pay for the question only once.
      if (isRead && this.#session === undefined && (!this.#wasAsked || loaderContext() !== undefined))
        this.#askSession();
      const list = Array.isArray(values) ? values : config.values;
      const parameters = Array.isArray(list) ? list.map(copied) : [];
      context.add({
        source: this.#source,
        text,
        parameters,
        isRead,
        sender: context.startedAt,
        sentAt,
        since: this.#since,
        session: this.#session,
      });
    }
    this.#isBeginInFlight ||= mayBegin;
    if (kind === 'other') this.#since = 0;
    if (mayChangeSession || (!isRead && this.#mayRevert)) this.forgetSession();
  }

  /** A statement that has been prepared can be run by its name alone. */
  #textOf({ text, name = '' }: QueryConfig): string {
    const found = text || Reflect.get(this.#client.connection, 'parsedStatements')?.[name];
    return typeof found === 'string' ? found : 'EXECUTE';
  }

  #askSession(): void {
    const session: { answer: SessionFacts | undefined } = { answer: undefined };
    const held: (() => void)[] = [];
    const onAnswer = (error: Error | undefined, text: string): void => {
      const answer = error === undefined ? JSON.parse(text) : undefined;
      if (answer?.temporary === null)
        return void this.ask({ text: SESSION_WITH_TABLES, values: [] }, onAnswer);
      session.answer = answer;
      if (answer === undefined && this.#session === session) this.#session = undefined;
      if (this.#held === held) this.#held = undefined;
      for (const start of held.splice(0)) start();
    };
    const ask = (): void => runOutside(() => this.ask({ text: SESSION, values: [] }, onAnswer));
    if (this.#held === undefined) ask();
    else this.#held.push(ask);
    this.#held = held;
    this.#wasAsked = true;
    this.#session = session;
    this.#mayRevert &&= this.mayBeInTransaction;
  }

  #sendAfterQuestion(given: unknown[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const start = (): void => {
        try {
          resolve(asOwnWork(() => this.send(...given)));
        } catch (error) {
          reject(error);
        }
      };
      // Tracers take the parent of a query's span from the async context.
      this.#held?.push(AsyncResource.bind(start));
    });
  }
}

/**
 * `pg` runs a callback in the context of the socket, or in that of whoever has just released a connection. A query that the
 * callback sends would then be credited to the wrong loader.
 */
export function boundToCaller(callback: Callback): Callback {
  const caller = loaderContext() && new AsyncResource('NuthatchQuery');
  return function (this: unknown, ...results) {
    if (caller !== undefined) return caller.runInAsyncScope(callback, this, ...results);
    return runOutside(() => callback.apply(this, results));
  };
}

function isCallback(value: unknown): boolean {
  return typeof value === 'function';
}

function copied(value: unknown): unknown {
  return Array.isArray(value) ? [...value] : value;
}
