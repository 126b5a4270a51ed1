/**
 * Records the queries of one connection of a tracked pool, together with their session and the start of their transaction.
 * Arguments, results and errors pass through unchanged. With the option `cache`, each call first goes to caching-client.ts.
 *
 * A loader's read can be preceded by its probe. The only other addition is a question about the session. It is sent before the first read of a loader, and again after a statement
 * that may have changed the answer. If the pool's queries read settings of the session, it is sent before each read of a loader.
 */
import type { Client, QueryResult } from 'pg';
import { currentLoader, type LoaderRun } from '../../client/adapter-api.js';
import { processWide } from '../../engines/index.js';
import type { OwnQuery } from '../analysis/analysis.pure.js';
import { describeText } from '../analysis/query-text.pure.js';
import { SERVER_IDENTITY } from '../database/server-queries.js';
import {
  asOwnWork,
  currentContext,
  loaderContext,
  nextMoment,
  onDelivery,
  runOutside,
} from '../pools/query-contexts.js';
import type { SentQuery, SessionFacts, SessionQuestion } from '../pools/sent-query.js';
import { boundToCaller } from './bound-callback.js';
import { CachingClient } from './caching-client.js';
import { CallQueue } from './call-queue.js';
import { AS_TEXT, classesOf, copied, fixedValues, type ResultClasses, type RowOptions } from './pg-values.js';
import type { TrackedSource } from './tracked-source.js';

export type Callback = (...results: unknown[]) => unknown;

/** The first argument of `client.query`, if it is not a string. A cursor or a stream has the method `submit`. */
export interface QueryConfig extends RowOptions {
  readonly text?: unknown;
  readonly values?: unknown;
  readonly name?: string | undefined;
  readonly rows?: unknown;
  readonly portal?: unknown;
  readonly binary?: unknown;
  readonly queryMode?: unknown;
  readonly query_timeout?: unknown;
  readonly callback?: unknown;
  readonly submit?: unknown;
  readonly close?: unknown;
  readonly cursor?: QueryConfig;
}

/** These settings change what a statement means, or how a value is printed. */
const FORMATS = `TimeZone DateStyle IntervalStyle timezone_abbreviations extra_float_digits bytea_output client_encoding lc_monetary
  lc_numeric lc_time xmlbinary xmloption quote_all_identifiers default_text_search_config gin_fuzzy_search_limit array_nulls
  standard_conforming_strings transform_null_equals row_security pg_trgm.similarity_threshold pg_trgm.word_similarity_threshold
  pg_trgm.strict_word_similarity_threshold`;
/** A role can be renamed, and another one can then take its name. */
const ROLES = `current_user::text, to_regrole(quote_ident(current_user))::oid::text, session_user::text`;
const FOR_CACHE = `'signature', ARRAY[${ROLES}, ${settingsIn(`search_path ${FORMATS}`)}],
  'timeouts', ARRAY[${settingsIn('statement_timeout lock_timeout')}], 'hasTemporarySchema', pg_my_temp_schema() <> 0`;

function settingsIn(names: string): string[] {
  return names.split(/\s+/).map((name) => `current_setting('${name}', true)`);
}

function sessionQuery(temporary: string, settings: ReadonlySet<string>): string {
  const pairs = [...settings].map((name) => `'${name}', current_setting('${name}', true)`);
  return `SELECT json_build_object('server', ${SERVER_IDENTITY}, 'role', current_user, 'login', session_user,
  'searchPath', current_setting('search_path'), 'settings', json_build_object(${pairs}), 'temporary', ${temporary},
  ${FOR_CACHE})::text`;
}
/** A failure would abort the application's transaction, so this reads no table. If it finds a temporary schema, the other form replaces it. */
const NO_TEMPORARY_TABLES = `CASE WHEN pg_my_temp_schema() = 0 OR NOT has_table_privilege('pg_catalog.pg_class', 'SELECT') THEN '[]'::json END`;
const TEMPORARY_TABLES = `ARRAY(SELECT relname FROM pg_catalog.pg_class WHERE relnamespace = pg_my_temp_schema() AND relkind IN ('r', 'p', 'v'))`;

const trackedClients = processWide('trackedClients', () => new WeakMap<object, TrackedClient>());

export class TrackedClient {
  readonly client: Client;
  readonly source: TrackedSource;
  readonly calls = new CallQueue();
  /** They are known once the connection has answered a question. */
  resultClasses!: ResultClasses;
  /** False from a query of the application until `onDrain`. */
  isDrained = true;
  /** The original `client.query`. */
  readonly send: Callback;
  /** It exists from the first query of a loader or of the tracker until the connection is released. */
  #checkout: object | undefined;
  /** The loader that has sent the latest statement, or has taken the connection from its pool since. */
  #user: LoaderRun | undefined;
  /** True if the connection may have been passed on to another request since the caller of that loader has aborted. */
  #mayServeOthers = false;
  #caching: CachingClient | undefined;
  /** The transaction status of the latest ReadyForQuery message. It is 'I' outside of transactions. */
  #status: string;
  #isBeginInFlight = false;
  /** See `SentQuery`. */
  #since = 0;
  #session: SessionQuestion | undefined;
  /** True if the end of the current transaction, or a rollback to a savepoint, may change the session again. */
  #mayRevert = false;
  #temporary = NO_TEMPORARY_TABLES;
  /** True if a statement has set a watched setting since the latest question. */
  #hasNewSettings = false;
  /** The latest question, even if its answer no longer holds. */
  #lastAsked: SessionQuestion | undefined;
  #ownQueriesInFlight = 0;
  /** The outcome of the recorded queries that are in flight. */
  #outcome: { hasSucceeded: boolean } | undefined;

  static of(client: object): TrackedClient | undefined {
    return trackedClients.get(client);
  }

  /** Changes the client in place. */
  constructor(client: Client, source: TrackedSource) {
    trackedClients.set(client, this);
    this.client = client;
    this.source = source;
    this.#status = Reflect.get(client, '_txStatus') ?? 'I';
    this.send = client.query.bind(client) as Callback;
    client.query = ((...given: unknown[]) =>
      source.cache === undefined && source.isPooled && this.calls.isFree
        ? this.forward(given)
        : this.caching.query(given)) as Client['query'];
    client.connection.prependListener('errorMessage', () => {
      this.#outcome = undefined;
      onDelivery(this.#since);
    });
    client.connection.prependListener('readyForQuery', ({ status }) => {
      this.#status = status;
      onDelivery(this.#since);
    });
    client.on('drain', () => this.onDrain());
    if (!source.isPooled) this.#caching = new CachingClient(this);
  }

  get caching(): CachingClient {
    this.#caching ??= new CachingClient(this);
    return this.#caching;
  }

  get isInTransaction(): boolean {
    return this.#status !== 'I';
  }

  get mayBeInTransaction(): boolean {
    return this.isInTransaction || this.#isBeginInFlight;
  }

  /** True if the connection works, and has no query in flight. */
  get isReady(): boolean {
    const { readyForQuery, _queryable, _ending } = Object(this.client);
    return readyForQuery === true && _queryable && !_ending;
  }

  get isUsedByLoader(): boolean {
    return this.#user?.hasEnded === false;
  }

  /** It is undefined unless the connection has been asked since the latest statement that may have changed its session. */
  get knownSession(): SessionFacts | undefined {
    return this.#session?.answer;
  }

  /** The latest answer, even if it no longer holds. */
  get lastSession(): SessionFacts | undefined {
    return this.#lastAsked?.answer;
  }

  /** Sends a query of our own, and returns the first column of its first row. */
  readonly ask = (statement: OwnQuery): Promise<string> =>
    new Promise((resolve, reject) => {
      this.#checkout ??= {};
      this.#ask(statement, (error, text) => (error === undefined ? resolve(text) : reject(error)));
    });

  /** Call this when a loader has taken the connection from its pool, and with undefined once the loader no longer holds it. */
  giveTo(loader: LoaderRun | undefined): void {
    this.#user = loader;
    this.#mayServeOthers = false;
  }

  /** Call this when the connection is released. Returns whether a loader or the tracker has used it since the last time. */
  endCheckout(): boolean {
    const wasUsed = this.#checkout !== undefined;
    this.#checkout = undefined;
    return wasUsed;
  }

  /** Rejects with the error of `pg` if the connection cannot answer. */
  async session(): Promise<SessionFacts> {
    const session = this.#session ?? this.#askSession();
    await session.inFlight;
    if (session.answer === undefined) throw session.error;
    return session.answer;
  }

  /** Called when `pg` has run all the queries that it was given. */
  onDrain(): void {
    this.isDrained = true;
    this.#isBeginInFlight = false;
    if (this.#outcome !== undefined) this.#outcome.hasSucceeded = true;
    this.#outcome = undefined;
  }

  forgetSession(): void {
    this.#session = undefined;
    this.#mayRevert = true;
  }

  #ask(statement: OwnQuery, done: (error: Error | undefined, text: string) => void): void {
    const config = { text: statement.text, values: statement.values, ...AS_TEXT };
    const onResult = (error: Error | null, result?: Partial<QueryResult<string[]>>) => {
      this.#ownQueriesInFlight--;
      this.resultClasses ??= classesOf(result) as ResultClasses;
      done(error ?? undefined, result?.rows?.[0]?.[0] ?? '');
    };
    this.#ownQueriesInFlight++;
    this.#sendQuietly([config, onResult]);
  }

  /** Records a call of `client.query`, and passes it to `pg`. */
  forward(given: unknown[]): unknown {
    if (given[0] === undefined || given[0] === null) return this.send(...given);
    const config: QueryConfig = typeof given[0] === 'string' ? { text: given[0] } : given[0];
    const isSubmittable = typeof config.submit === 'function';
    if (!isSubmittable && typeof config.callback === 'function' && !given.some(isCallback))
      given[2] = config.callback;
    const callbackAt = given.findLastIndex(isCallback);
    if (callbackAt > 0) given[callbackAt] = boundToCaller(given[callbackAt] as Callback);
    this.isDrained = false;
    this.#record(config.cursor ?? config, given[1]);
    if (this.#ownQueriesInFlight === 0) return asOwnWork(() => this.send(...given));

    if (isSubmittable) repeatEarlyClose(config.cursor ?? config);
    // The query is queued behind one of ours, but the caller may reuse its objects as soon as this call returns.
    if (Object.getPrototypeOf(given[0]) === Object.prototype && !isSubmittable)
      given[0] = { ...config, values: fixedValues(this.client, config.values) };
    if (given.length > 1) given[1] = fixedValues(this.client, given[1]);
    return asOwnWork(() => this.#sendQuietly(given));
  }

  #record(config: QueryConfig, values: unknown): void {
    const text = this.textOf(config);
    const { kind, mayChangeSession, mayBegin } = describeText(text);
    const isRead = kind === 'read';
    const sentAt = nextMoment();
    if (!this.mayBeInTransaction) this.#since = sentAt;
    this.#noteUser(currentLoader(), kind !== 'control');
    const context = isRead ? currentContext() : loaderContext();
    const list = Array.isArray(values) ? values : Array.isArray(config.values) ? config.values : [];
    const { settings } = this.source;
    const setsSettings = settings.watchSetBy(text, list);
    if (
      isRead &&
      !setsSettings &&
      (this.#hasNewSettings || settings.areRead) &&
      loaderContext() !== undefined
    )
      this.#session = undefined;
    if (context !== undefined && kind !== 'control') {
      // Any read may be borrowed by a loader, but other callers pay for the question only once.
      if (
        isRead &&
        this.#session === undefined &&
        (this.#lastAsked === undefined || loaderContext() !== undefined)
      )
        this.#askSession();
      if (loaderContext() !== undefined) this.#checkout ??= {};
      const checkout = this.#checkout;
      this.#outcome ??= { hasSucceeded: false };
      const query: SentQuery = {
        source: this.source,
        text,
        parameters: list.map(copied),
        isRead,
        sender: context.startedAt,
        sentAt,
        since: this.#since,
        session: this.#session,
        outcome: this.#outcome,
        heldConnection: () =>
          checkout && checkout === this.#checkout && !this.mayBeInTransaction ? this : undefined,
      };
      context.add(query);
      // A probe that fails must not abort a transaction of the application.
      if (isRead && !this.mayBeInTransaction) context.beforeRead?.(query, (...given) => this.#ask(...given));
    }
    this.#isBeginInFlight ||= mayBegin;
    this.#hasNewSettings ||= setsSettings;
    if (kind === 'other') this.#since = 0;
    if (mayChangeSession || (!isRead && this.#mayRevert)) this.forgetSession();
  }

  /**
   * After an abort, the caller's connection may go to a request of another tenant. If a loader begins or resumes using the connection
   * after the abort, its result is therefore not stored. A connection that the loader has taken from the pool itself is exempt while
   * the loader holds it.
   */
  #noteUser(loader: LoaderRun | undefined, isQuery: boolean): void {
    if (loader !== this.#user) this.#mayServeOthers = loader?.nested.owner.hasAborted() === true;
    this.#user = loader;
    if (isQuery && this.#mayServeOthers) runOutside(() => loader?.nested.keepPrivate());
  }

  /** A statement that has been prepared can be run by its name alone. Otherwise, an empty text is an empty statement. */
  textOf({ text, name = '' }: QueryConfig): string {
    const found = text || (Reflect.get(this.client.connection, 'parsedStatements')?.[name] ?? text);
    return typeof found === 'string' ? found : 'EXECUTE';
  }

  #askSession(): SessionQuestion {
    const session: SessionQuestion = { answer: undefined, inFlight: undefined };
    const ask = (resolve: () => void): void =>
      this.#ask(
        { text: sessionQuery(this.#temporary, this.source.settings.watched), values: [] },
        (error, text) => {
          session.inFlight = undefined;
          session.error = error;
          if (error === undefined) session.answer = JSON.parse(text);
          if (session.answer?.temporary === null) this.#temporary = TEMPORARY_TABLES;
          if (!session.answer?.temporary && this.#session === session) this.#session = undefined;
          resolve();
        },
      );
    session.inFlight = runOutside(() => asOwnWork(() => new Promise<void>(ask)));
    this.#session = this.#lastAsked = session;
    this.#hasNewSettings = false;
    this.#mayRevert &&= this.mayBeInTransaction;
    return session;
  }

  /** `pg` warns if it finds other queries in its queue. Our question must not cause that, so they are hidden for a moment. */
  #sendQuietly(given: unknown[]): unknown {
    const { _queryQueue: queue = [], readyForQuery } = Object(this.client);
    // A client that is ready would start the new query before the hidden ones.
    const hidden = readyForQuery ? [] : queue.splice(0);
    try {
      return this.send(...given);
    } finally {
      queue.unshift(...hidden);
    }
  }
}

/** A cursor ignores `close` while it is queued. It would then start, and occupy its connection for ever. */
function repeatEarlyClose(cursor: QueryConfig): void {
  const { close, submit } = cursor;
  if (typeof close !== 'function' || typeof submit !== 'function') return;
  let isClosed = false;
  Object.assign(cursor, {
    close(...given: unknown[]): unknown {
      isClosed = true;
      return close.apply(cursor, given);
    },
    submit(...given: unknown[]): unknown {
      const result = submit.apply(cursor, given);
      if (isClosed) close.call(cursor, () => {});
      return result;
    },
  });
}

function isCallback(value: unknown): boolean {
  return typeof value === 'function';
}
