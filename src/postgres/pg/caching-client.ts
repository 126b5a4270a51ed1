/**
 * Runs the calls of one connection one at a time, and decides for each whether it goes to the cache (queries/cached-queries.ts).
 * It also notices when the connection commits a write, and delays the answer until every process will read it.
 *
 * A single tracked client without a cache comes through here too, so that an analysis can borrow it between two of its calls.
 */
import type { Client, QueryResult } from 'pg';
import { currentLoader } from '../../client/adapter-api.js';
import { atIterationEnd, hostTime } from '../../engines/index.js';
import { onDelivery, runOutside } from '../pools/query-contexts.js';
import type { SessionFacts } from '../pools/sent-query.js';
import type { CachedQueries, QueryConnection } from '../queries/cached-queries.js';
import { type Effect, effectOfText, isWrite, type Write } from '../queries/effects.pure.js';
import * as reasons from '../queries/pass-reasons.pure.js';
import type { Read } from '../queries/statements.js';
import type { RawResult } from '../queries/stored-results.pure.js';
import { ClientCall, type PoolCall } from './client-call.js';
import { AS_TEXT, rawResultOf, replay, sentValues } from './pg-values.js';
import type { Callback, TrackedClient } from './tracked-client.js';

/** Reloading the server's configuration changes a session without any statement, so its facts are not used for longer than this. */
const MAX_SESSION_AGE_MS = 30_000;
/** A hit in the near cache needs no I/O, so a loop of queries would otherwise block timers, sockets and its own invalidation. */
const HITS_PER_YIELD = 64;
const MS_PER_UNIT: Readonly<Record<string, number>> = { ms: 1, s: 1e3, min: 6e4, h: 3.6e6, d: 8.64e7 };

/** The session of the connection, as the cache uses it. */
interface Session {
  readonly facts: SessionFacts;
  readonly untilMs: number;
  /** The shorter of `statement_timeout` and `lock_timeout`. */
  readonly timeoutMs: number;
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
  #hits = 0;
  #session: Session | undefined;

  constructor(tracked: TrackedClient) {
    const { client } = tracked;
    this.#client = client;
    this.#tracked = tracked;
    // While a call waits, pg has no query to which it could report a lost connection, and would end the process instead.
    client.on('error', () => {});
    endAfterCalls(tracked);
    // A notification arrives with its commit, so its listener could still read the rows from before.
    client.prependListener('notification', () => tracked.source.cache?.writes.skip('rows'));
    client.connection.on('parameterStatus', ({ parameterName }) => {
      // OpenTelemetry can put the ID of a trace into this setting before each query, and no miss would ever be stored.
      if (parameterName !== 'application_name') tracked.forgetSession();
    });
    client.connection.on('commandComplete', ({ text }) => {
      this.#command = text;
      this.#hasCommitted ||= text === 'COMMIT';
    });
  }

  /** Takes the arguments of `client.query`, and returns its result. */
  query(given: unknown[]): unknown {
    const poolCall = this.nextPoolCall;
    this.nextPoolCall = undefined;
    const call = ClientCall.of(this.#client, given);
    if (call === undefined) return this.#tracked.forward(given);
    call.poolCall = poolCall;
    this.#tracked.calls.take(() => this.#start(call));
    return call.result;
  }

  /** This is public so that a mutant can override it. */
  obstacleOf({ config, values, isSubmittable }: ClientCall, { text }: Read): reasons.Pass | undefined {
    // A loader must not store a value that is built from a result which is about to be invalidated.
    if (currentLoader() !== undefined) return reasons.LOADER;
    if (this.#tracked.isInTransaction) return reasons.TRANSACTION;
    const { name, rows, portal, binary, types } = config;
    // A hit would not prepare the statement, which the application may later run by its name alone.
    const isUnprepared = name && this.#tracked.textOf({ name }) !== text;
    const isSpecial = isSubmittable || rows || portal || binary || Reflect.get(this.#client, 'binary');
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

  #start(call: ClientCall): void {
    const { source } = this.#tracked;
    const { cache } = source;
    if (cache === undefined) return void this.#send(call, 'none');
    const text = this.#tracked.textOf(call.config.cursor ?? call.config);
    const read = cache.statements.readOf(text);
    if (read === undefined) return void this.#send(call, effectOfText(text));
    if (!cache.needsVerdict(read)) return void this.#read(call, cache, read);
    const judge = (session: SessionFacts | undefined): void => {
      if (session !== undefined) runOutside(() => cache.judge(read, source, session));
      this.#read(call, cache, read);
    };
    // A loader must not wait for anything but its queries, and a cursor expects to be submitted at once.
    if (currentLoader() !== undefined || call.isSubmittable) judge(this.#tracked.lastSession);
    else this.#withSession(call, (session) => judge(session?.facts));
  }

  #read(call: ClientCall, cache: CachedQueries, read: Read): void {
    const pass = (reason: reasons.Pass): void => {
      cache.statements.countPass(read.statement, reason);
      this.#send(call, cache.effectOf(read));
    };
    const obstacle = cache.obstacleOf(read) ?? this.obstacleOf(call, read);
    if (obstacle !== undefined) return void pass(obstacle);
    const parameters = (call.values || []) as unknown[];
    const values = sentValues(this.#client, parameters);
    if (values === undefined) return void pass(reasons.CALL);
    call.values = values;
    const admission = cache.admit(read, JSON.stringify(values));
    if ('label' in admission) return void pass(admission);
    // The connection may still be logging in, or finishing a query that has failed. The answer to the question comes after that.
    if (!this.#tracked.isReady) this.#tracked.forgetSession();
    this.#withSession(call, (session) => {
      const late = this.obstacleOf(call, read);
      if (session === undefined || late !== undefined) pass(late ?? reasons.UNANSWERED);
      else cache.lookUp(admission, this.#connectionFor(call, session, parameters));
    });
  }

  /** `next` receives undefined if the connection cannot tell. */
  #withSession(call: ClientCall, next: (session: Session | undefined) => void): void {
    const tracked = this.#tracked;
    const known = this.#session;
    if (known !== undefined && known.facts === tracked.knownSession) {
      if (hostTime.now() < known.untilMs) return void next(known);
      tracked.forgetSession();
    }
    const onFacts = (facts: SessionFacts): void => {
      const untilMs = hostTime.now() + MAX_SESSION_AGE_MS;
      this.#session = { facts, untilMs, timeoutMs: shortestMs(facts.timeouts) };
      next(this.#session);
    };
    tracked.session().then(onFacts, (error) => next(call.noteFailure(error)));
  }

  #connectionFor(
    call: ClientCall,
    { facts, timeoutMs }: Session,
    parameters: readonly unknown[],
  ): QueryConnection {
    const tracked = this.#tracked;
    const replayed = (result: RawResult): unknown[] =>
      replay(this.#client, call.config, result, tracked.resultClasses);
    return {
      source: tracked.source,
      session: facts,
      parameters,
      // The other half is left for the query, which fails with the error of the database if it takes too long.
      maxWaitMs: Math.min(call.timeoutMs, timeoutMs) / 2,
      ask: (statement) => tracked.ask(statement).catch((error) => call.noteFailure(error)),
      serve: (result) => {
        const answer = (): void => {
          // A loader may receive this result through a batcher, and must not take it for that of a query.
          onDelivery(0);
          this.#answer(call, replayed(result));
        };
        if (++this.#hits % HITS_PER_YIELD === 0) atIterationEnd(answer);
        else answer();
      },
      pass: (effect) => this.#send(call, effect),
      reload: () =>
        new Promise((resolve) => {
          const config = { text: tracked.textOf(call.config), values: call.values, ...AS_TEXT };
          tracked.send(config, (error: Error | null, result: QueryResult) =>
            resolve(error ? undefined : rawResultOf(result)),
          );
        }),
      run: () =>
        new Promise((resolve) =>
          call.send(tracked, AS_TEXT, (...results) => {
            const [error, result] = results;
            const raw = error ? undefined : rawResultOf(result as QueryResult);
            resolve(facts === tracked.knownSession ? raw : undefined);
            this.#answer(call, raw === undefined ? results : replayed(raw));
          }),
        ),
    };
  }

  #send(call: ClientCall, effect: Effect): void {
    if (isWrite(effect) && this.#written !== 'schema') this.#written = effect;
    call.send(this.#tracked, undefined, (...results) => this.#onEnd(call, results));
    if (effect !== 'none') this.#tracked.forgetSession();
  }

  #onEnd(call: ClientCall, results: readonly unknown[]): void {
    const { source, isInTransaction } = this.#tracked;
    const [error] = results;
    // A call that fails may have committed nonetheless. Its error is never delayed, because it may have ended the connection.
    const write = error ? this.#written : this.takeCommitted(isInTransaction);
    let wait: Promise<void> | undefined;
    if (write !== undefined && (error || call.isCursor)) source.cache?.writes.skip(write);
    else if (write !== undefined) wait = source.cache?.writes.wait(write);
    if (call.poolCall !== undefined) call.poolCall.wait = wait;
    if (call.poolCall !== undefined || wait === undefined) this.#answer(call, results);
    else runOutside(() => void wait.then(() => this.#answer(call, results)));
  }

  #answer(call: ClientCall, results: readonly unknown[]): void {
    this.#tracked.calls.end(() => call.answer(results));
  }
}

/** `pg` knows only the call that is running. It must neither report `drain`, nor end a pipeline, before the waiting calls have run. */
function endAfterCalls(tracked: TrackedClient): void {
  const { client, calls } = tracked;
  const emit = client.emit.bind(client);
  client.emit = (event, ...details) => {
    if (event !== 'drain' || calls.isFree) return emit(event, ...details);
    tracked.onDrain();
    return false;
  };
  calls.onFree = () => tracked.isDrained && emit('drain');
  if (!Reflect.get(client, 'pipeline')) return;
  const end = client.end.bind(client) as Callback;
  client.end = ((callback?: Callback) => {
    const ended = new Promise((resolve) => calls.take(() => calls.end(() => resolve(end(callback)))));
    return callback === undefined ? ended : undefined;
  }) as Client['end'];
}

/** @param timeouts Settings such as '200ms' or '1min'. The value '0' means that there is no limit. */
function shortestMs(timeouts: readonly string[]): number {
  const ms = timeouts.map((text) => Number.parseInt(text, 10) * MS_PER_UNIT[text.replace(/^\d+/, '')]);
  return Math.min(...ms.filter((value) => value > 0));
}
