/**
 * Runs the calls of one connection one at a time, and decides for each whether it goes to the cache (queries/cached-queries.ts).
 * It also notices when the connection commits a write, and delays the answer until every process will read it.
 *
 * A single tracked client without a cache comes through here too, so that an analysis can borrow it between two of its calls.
 */
import { AsyncResource } from 'node:async_hooks';
import type { Client, QueryResult } from 'pg';
import { currentLoader } from '../../client/adapter-api.js';
import { hostTime, realNextTick, type Timer } from '../../engines/index.js';
import { asOwnWork, onDelivery, runOutside } from '../pools/query-contexts.js';
import type { SessionFacts } from '../pools/sent-query.js';
import type { CachedQueries, QueryConnection } from '../queries/cached-queries.js';
import { type Effect, effectOfText, isWrite, type Write } from '../queries/effects.pure.js';
import * as reasons from '../queries/pass-reasons.pure.js';
import type { Read } from '../queries/statements.js';
import type { RawResult } from '../queries/stored-results.pure.js';
import {
  AS_TEXT,
  copied,
  keyOfValues,
  rawResultOf,
  replay,
  type SentValue,
  sentValues,
} from './pg-values.js';
import type { Callback, QueryConfig, TrackedClient } from './tracked-client.js';

/** Reloading the server's configuration changes a session without any statement, so its facts are not used for longer than this. */
const MAX_SESSION_AGE_MS = 30_000;
const NO_LIMIT = Number.POSITIVE_INFINITY;
const MS_PER_UNIT: Readonly<Record<string, number>> = { ms: 1, s: 1e3, min: 6e4, h: 3.6e6, d: 8.64e7 };

/** `pool.query` releases its connection before the wait of a write, which it finds here. */
export interface PoolCall {
  wait?: Promise<void> | undefined;
}

interface Call {
  readonly config: QueryConfig;
  readonly poolCall: PoolCall | undefined;
  /** Passes a cursor, a stream or a `Query` object to `pg`, which must then call `onEnd` with an error or with null. */
  readonly submit: ((onEnd: Callback) => void) | undefined;
  answer: Callback;
  /** It applies `query_timeout` until the query is sent. */
  timeout: { readonly timer: Timer; readonly endMs: number; readonly ms: number } | undefined;
  /** The query would have failed with this error by now, so it is no longer sent. */
  failure: unknown;
}

/** The methods of a cursor, a stream or a `Query` object through which `pg` ends it. */
interface Submittable extends QueryConfig {
  readonly read?: unknown;
  handleError: Callback;
  handleReadyForQuery: Callback;
}

export class CachingClient {
  /** The pool sets this just before `pool.query` makes its call. */
  nextPoolCall: PoolCall | undefined;
  readonly #client: Client;
  readonly #tracked: TrackedClient;
  /** What the connection may have written since its last wait. */
  #written: Write | undefined;
  /** The last command that has completed, and whether the current call has committed before that. */
  #command = '';
  #hasCommitted = false;
  #session:
    | { readonly facts: SessionFacts; readonly untilMs: number; readonly timeoutMs: number }
    | undefined;

  constructor(tracked: TrackedClient) {
    const { client } = tracked;
    this.#client = client;
    this.#tracked = tracked;
    // While a call waits, pg has no query to which it could report a lost connection, and would end the process instead.
    client.on('error', () => {});
    // A notification arrives with its commit, so its listener could still read the rows from before.
    client.prependListener('notification', () => tracked.source.cache?.writes.skip('rows'));
    client.connection.on('parameterStatus', () => tracked.forgetSession());
    client.connection.on('commandComplete', ({ text }) => {
      this.#command = text;
      this.#hasCommitted ||= text === 'COMMIT';
    });
  }

  /** Takes the arguments of `client.query`, and returns its result. */
  query(given: unknown[]): unknown {
    const [first, second, third] = given as [QueryConfig | string | undefined, unknown, unknown];
    const poolCall = this.nextPoolCall;
    this.nextPoolCall = undefined;
    if (typeof first === 'object' && typeof first?.submit === 'function') {
      this.#tracked.calls.take(() => this.#submit(first as Submittable, given, poolCall));
      return first;
    }
    const options: QueryConfig = typeof first === 'string' ? { text: first } : Object(first);
    const callback = third || (typeof second === 'function' ? second : options.callback);
    // pg throws for these at once.
    if (first === undefined || first === null || (callback && typeof callback !== 'function'))
      return this.#tracked.forward(given);
    const values = (typeof second !== 'function' && second) || options.values;
    const config = copyOf(options, values);
    if (callback) return void this.#enqueue(config, poolCall, inLoaderContext(callback as Callback));
    let answer!: Callback;
    const result = asOwnWork(() =>
      new Promise((resolve, reject) => {
        answer = (error, value) => (error ? reject(error) : resolve(value));
      }).catch(rethrowFromCaller),
    );
    this.#enqueue(config, poolCall, answer);
    return result;
  }

  /** This is public so that a mutant can override it. */
  obstacleOf({ config, submit }: Pick<Call, 'config' | 'submit'>, { text }: Read): reasons.Pass | undefined {
    // A loader must not store a value that is built from a result which is about to be invalidated.
    if (currentLoader() !== undefined) return reasons.LOADER;
    if (this.#tracked.isInTransaction) return reasons.TRANSACTION;
    const { name, values, rows, portal, binary, types } = config;
    // A hit would not prepare the statement, which the application may later run by its name alone.
    const isUnprepared = name && this.#tracked.textOf({ name }) !== text;
    const isSpecial = submit || rows || portal || binary || Reflect.get(this.#client, 'binary');
    const isOdd = Array.isArray(types) || (values && !Array.isArray(values));
    return isUnprepared || isSpecial || isOdd ? reasons.CALL : undefined;
  }

  /** Returns what the call that has just ended has committed. This is public so that a mutant can override it. */
  takeCommitted(isInTransaction: boolean): Write | undefined {
    const [written, hasCommitted] = [this.#written, this.#hasCommitted];
    this.#hasCommitted = false;
    // After COMMIT AND CHAIN, or several statements in one string, the next transaction may already have written.
    if (isInTransaction) return hasCommitted ? written : undefined;
    this.#written = undefined;
    return hasCommitted || this.#command !== 'ROLLBACK' ? written : undefined;
  }

  #enqueue(config: QueryConfig, poolCall: PoolCall | undefined, answer: Callback): void {
    const call: Call = {
      config,
      poolCall,
      submit: undefined,
      answer,
      timeout: undefined,
      failure: undefined,
    };
    const ms = Number(
      config.query_timeout || Reflect.get(this.#client, 'connectionParameters').query_timeout,
    );
    if (ms > 0) {
      const timer = hostTime.later(() => onTimeout(call), ms, true);
      call.timeout = { timer, endMs: hostTime.now() + ms, ms };
    }
    this.#tracked.calls.take(() => this.#start(call));
  }

  /** Such an object finds out about its end through its methods, so they are replaced until then. */
  #submit(query: Submittable, given: unknown[], poolCall: PoolCall | undefined): void {
    const { handleError, handleReadyForQuery } = query;
    const restore = (): unknown => Object.assign(query, { handleError, handleReadyForQuery });
    const submit = (onEnd: Callback): void => {
      query.handleError = (error) => restore() && onEnd(error);
      query.handleReadyForQuery = () => restore() && onEnd(null);
      this.#tracked.forward(given);
    };
    const { connection } = this.#client;
    const answer: Callback = (error) =>
      error ? query.handleError(error, connection) : query.handleReadyForQuery(connection);
    this.#start({ config: query, poolCall, submit, answer, timeout: undefined, failure: undefined });
  }

  #start(call: Call): void {
    const { source } = this.#tracked;
    const { cache } = source;
    if (cache === undefined) return void this.#send(call, call.config, 'none');
    const text = this.#tracked.textOf(call.config.cursor ?? call.config);
    const read = cache.statements.readOf(text);
    if (read === undefined) return void this.#send(call, call.config, effectOfText(text));
    if (!cache.needsVerdict(read)) return void this.#read(call, cache, read);
    const judge = (session: SessionFacts | undefined): void => {
      if (session !== undefined) runOutside(() => cache.judge(read, source, session));
      this.#read(call, cache, read);
    };
    // A loader must not wait for anything but its queries, and those ask about the session themselves.
    if (currentLoader() === undefined && call.submit === undefined) this.#withSession(call, judge);
    else judge(this.#tracked.lastSession);
  }

  #read(call: Call, cache: CachedQueries, read: Read): void {
    const pass = (reason: reasons.Pass, config = call.config): void => {
      cache.statements.countPass(read.statement, reason);
      this.#send(call, config, cache.effectOf(read));
    };
    const obstacle = cache.obstacleOf(read) ?? this.obstacleOf(call, read);
    if (obstacle !== undefined) return void pass(obstacle);
    const values = sentValues(this.#client, (call.config.values || []) as unknown[]);
    if (values === undefined) return void pass(reasons.CALL);
    const config = { ...call.config, values };
    const admission = cache.admit(read, keyOfValues(values));
    if ('label' in admission) return void pass(admission, config);
    // The connection may still be logging in, or finishing a query that has failed. The answer to the question comes after that.
    if (!this.#tracked.isReady) this.#tracked.forgetSession();
    this.#withSession(call, (session) => {
      const late = this.obstacleOf(call, read);
      if (session === undefined || late !== undefined) pass(late ?? reasons.UNANSWERED, config);
      else
        cache.lookUp(
          admission,
          this.#connectionFor(call, config, session, () => cache.effectOf(read)),
        );
    });
  }

  /** `next` receives undefined if the connection cannot tell. */
  #withSession(call: Call, next: (session: SessionFacts | undefined) => void): void {
    const tracked = this.#tracked;
    const known = this.#session;
    if (known !== undefined && known.facts === tracked.knownSession) {
      if (hostTime.now() < known.untilMs) return void next(known.facts);
      tracked.forgetSession();
    }
    const onSession = (facts: SessionFacts): void => {
      this.#session = {
        facts,
        untilMs: hostTime.now() + MAX_SESSION_AGE_MS,
        timeoutMs: shortestMs(facts.timeouts),
      };
      next(facts);
    };
    tracked.session().then(onSession, (error) => next(noteFailure(call, error)));
  }

  #connectionFor(
    call: Call,
    config: QueryConfig & { readonly values: readonly SentValue[] },
    session: SessionFacts,
    effect: () => Effect,
  ): QueryConnection {
    const tracked = this.#tracked;
    const given = (call.config.values || []) as unknown[];
    const replayed = (result: RawResult): unknown[] =>
      replay(this.#client, config, result, tracked.fieldClass);
    const limitMs = Math.min(call.timeout?.ms ?? NO_LIMIT, this.#session?.timeoutMs ?? NO_LIMIT);
    return {
      source: tracked.source,
      session,
      // The analysis looks into arrays, which are sent as strings.
      parameters: given.map((value, at) => (Array.isArray(value) ? copied(value) : config.values[at])),
      // The other half is left for the query, which fails with the error of the database if it takes too long.
      maxWaitMs: limitMs / 2,
      ask: (statement) => tracked.ask(statement).catch((error) => noteFailure(call, error)),
      serve: (result) => {
        // A loader may receive this result through a batcher, and must not take it for that of a query.
        onDelivery(0);
        this.#answer(call, replayed(result));
      },
      pass: () => this.#send(call, config, effect()),
      run: () =>
        new Promise((resolve) =>
          this.#forward(call, { ...config, ...AS_TEXT }, (error, result) => {
            const raw = error ? undefined : rawResultOf(result as QueryResult);
            resolve(session === tracked.knownSession ? raw : undefined);
            this.#answer(call, raw === undefined ? [error] : replayed(raw));
          }),
        ),
    };
  }

  #send(call: Call, config: QueryConfig, effect: Effect): void {
    if (isWrite(effect) && this.#written !== 'schema') this.#written = effect;
    this.#forward(call, config, (...results) => this.#onEnd(call, results));
    if (effect !== 'none') this.#tracked.forgetSession();
  }

  /** `pg` can end a query twice, as when it cannot convert a parameter. */
  #forward({ submit, timeout, failure }: Call, config: QueryConfig, onEnd: Callback): void {
    let hasEnded = false;
    const once: Callback = (...results) => {
      if (hasEnded) return;
      hasEnded = true;
      onEnd(...results);
    };
    timeout?.timer.cancel();
    const leftMs = timeout && Math.max(1, Math.ceil(timeout.endMs - hostTime.now()));
    try {
      if (failure !== undefined) realNextTick(() => once(failure));
      else if (submit !== undefined) submit(once);
      else this.#tracked.forward([leftMs ? { ...config, query_timeout: leftMs } : config, undefined, once]);
    } catch (error) {
      realNextTick(() => once(error));
    }
  }

  #onEnd(call: Call, results: unknown[]): void {
    const { config, poolCall } = call;
    const { source, isInTransaction } = this.#tracked;
    // A call that fails may have committed nonetheless. Its error is never delayed, because it may have ended the connection.
    const write = results[0] ? this.#written : this.takeCommitted(isInTransaction);
    if (write === undefined || source.cache === undefined) return void this.#answer(call, results);
    // A cursor has already delivered its rows.
    if (results[0] || typeof (config as Submittable).read === 'function') {
      source.cache.writes.skip(write);
      return void this.#answer(call, results);
    }
    const wait = source.cache.writes.wait(write);
    if (poolCall !== undefined) poolCall.wait = wait;
    if (poolCall !== undefined || wait === undefined) return void this.#answer(call, results);
    runOutside(() => void wait.then(() => this.#answer(call, results)));
  }

  #answer({ answer, timeout }: Call, results: unknown[]): void {
    timeout?.timer.cancel();
    this.#tracked.calls.end(() => answer(...results));
  }
}

/** The caller is answered at once, but the call keeps its turn until whatever it waits for has ended. */
function onTimeout(call: Call): void {
  const { answer } = call;
  call.failure = new Error('Query read timeout');
  call.answer = () => {};
  answer(call.failure);
}

/** If a statement of our own has met the end of the connection, the caller gets that error, as it would have without the cache. */
function noteFailure(call: Call, error: unknown): undefined {
  const { severity, code } = Object(error);
  // The severity may be translated, but only the errors of PostgreSQL have one. The class 57P is that of shutdowns.
  if (severity === undefined || /^(08|57P)/.test(code)) call.failure ??= error;
}

/** The caller may reuse its objects as soon as its call returns. Fields can also be inherited, as in a tagged template. */
function copyOf(options: QueryConfig, values: unknown): QueryConfig {
  const { text, name, rowMode, types, rows, portal, binary, queryMode, query_timeout } = options;
  return {
    text,
    name,
    rowMode,
    types,
    rows,
    portal,
    binary,
    queryMode,
    query_timeout,
    values: copied(values),
  };
}

/** The queries that a loader sends from a callback must still count as its own. */
function inLoaderContext(callback: Callback): Callback {
  if (currentLoader() === undefined) return (...results) => runOutside(() => callback(...results));
  const caller = new AsyncResource('NuthatchQuery');
  return (...results) => caller.runInAsyncScope(callback, undefined, ...results);
}

/** Like pg, this replaces the stack of the socket with one that leads back to the application. */
function rethrowFromCaller(error: unknown): never {
  if (typeof error === 'object' && error !== null) Error.captureStackTrace(error);
  throw error;
}

/** @param timeouts Settings such as '200ms' or '1min'. The value '0' means that there is no limit. */
function shortestMs(timeouts: readonly string[]): number {
  const ms = timeouts.map((text) => Number.parseInt(text, 10) * MS_PER_UNIT[text.replace(/^\d+/, '')]);
  return Math.min(...ms.filter((value) => value > 0));
}
