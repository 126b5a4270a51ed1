/**
 * Runs the calls of one connection one at a time, and decides for each whether it goes to the cache (queries/cached-queries.ts).
 * It also notices when the connection commits a write, and delays the answer until every process will read it.
 *
 * A connection without a cache comes through here too if it is a single client, or while the tracker has borrowed it.
 */
import type { Client } from 'pg';
import { atIterationEnd } from '../../engines/index.js';
import { onDelivery, runOutside } from '../pools/query-contexts.js';
import { type Effect, effectOfText, isWrite, type Write } from '../queries/effects.pure.js';
import { AlterationWatch } from './alteration-watch.js';
import type { Callback } from './bound-callback.js';
import { CachedCall } from './cached-call.js';
import { ClientCall, type PoolCall } from './client-call.js';
import { internalsOf } from './pg-internals.js';
import type { TrackedClient } from './tracked-client.js';

/** A hit in the near cache needs no I/O, so a loop of queries would otherwise block timers, sockets and its own invalidation. */
const HITS_PER_YIELD = 64;

export class CachingClient {
  /** The pool sets this just before `pool.query` makes its call. */
  nextPoolCall: PoolCall | undefined;
  readonly alterations: AlterationWatch;
  readonly #tracked: TrackedClient;
  /** What the connection may have written since its last wait. */
  #written: Write | undefined;
  /** The last command that has completed, and whether the current call has committed before that. */
  #command = '';
  #hasCommitted = false;
  #hits = 0;

  constructor(tracked: TrackedClient) {
    const { client } = tracked;
    this.#tracked = tracked;
    this.alterations = new AlterationWatch(tracked);
    // Ignore 'error' events. If the connection drops while a call waits for the cache, pg emits one, and an event without a listener
    // crashes the process.
    client.on('error', () => {});
    if (internalsOf(client).pipeline) endAfterCalls(tracked);
    // A notification arrives with its commit, so its listener could still read the rows from before.
    client.prependListener('notification', () => tracked.source.cache?.writes.skip('rows'));
    client.connection.on('parameterStatus', ({ parameterName }) => {
      // OpenTelemetry can put the ID of a trace into this setting before each query, and no miss would ever be stored.
      if (parameterName !== 'application_name') tracked.session.forget();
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
    const call = ClientCall.of(this.#tracked, given);
    if (call === undefined) return this.#tracked.forward(given);
    call.poolCall = poolCall;
    this.#tracked.calls.take(() => this.#start(call));
    return call.result;
  }

  /** Passes a call to the database, and answers it. */
  send(call: ClientCall, effect: Effect): void {
    if (isWrite(effect) && this.#written !== 'schema') this.#written = effect;
    call.send(undefined, (...results) => this.#onEnd(call, results));
    if (effect !== 'none') this.#tracked.session.forget();
  }

  /** Answers a call from the cache. */
  serve(call: ClientCall, resultsOf: () => readonly unknown[]): void {
    const answer = (): void => {
      // A loader may receive this result through a batcher, and must not take it for that of a query.
      onDelivery(0);
      this.answer(call, resultsOf());
    };
    if (++this.#hits % HITS_PER_YIELD === 0) atIterationEnd(answer);
    else answer();
  }

  /** Ends a call, and starts the next one. */
  answer(call: ClientCall, results: readonly unknown[]): void {
    this.#tracked.calls.end(() => call.answer(results));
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
    const tracked = this.#tracked;
    const { cache } = tracked.source;
    if (cache === undefined) return void this.send(call, 'none');
    const text = tracked.textOf(call.config.cursor ?? call.config);
    const read = cache.statements.readOf(text);
    if (read === undefined) this.send(call, effectOfText(text));
    else cache.answer(new CachedCall(this, tracked, call, text), read);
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
    if (call.poolCall !== undefined || wait === undefined) this.answer(call, results);
    else runOutside(() => void wait.then(() => this.answer(call, results)));
  }
}

/** In pipeline mode, `end` waits for the queries that `pg` knows. It must also wait for the calls in our queue. */
function endAfterCalls({ client, calls }: TrackedClient): void {
  const end = client.end.bind(client) as Callback;
  client.end = ((callback?: Callback) => {
    const ended = new Promise((resolve) => calls.take(() => calls.end(() => resolve(end(callback)))));
    return callback === undefined ? ended : undefined;
  }) as Client['end'];
}
