/**
 * Sends the library's own statements on a connection of the application. Each request is one round trip without `BEGIN`, so no failure
 * can leave a transaction open or a setting changed. The application's `query_timeout` does not apply, because `pg` would abandon a request
 * that is still running, or close the connection.
 */
import type { Client, FieldDef } from 'pg';
import { hostTime, realNextTick } from '../../engines/index.js';
import type { OwnQuery } from '../analysis/analysis.pure.js';
import type { Callback } from './bound-callback.js';
import { sendStatements, type WireStatement } from './extended-protocol.js';
import { internalsOf, type QueryInternals, queuedQueriesOf } from './pg-internals.js';
import { type ResultClasses, sentValues } from './pg-values.js';

/** `pg` takes 0 for the limit of the pool, and this is the longest delay of a timer. */
const NO_TIMEOUT_MS = 2 ** 31 - 1;

/** A statement without values is only parsed. */
export type OwnStatement = Pick<OwnQuery, 'text'> & Partial<OwnQuery>;
/** `text` is the first column of the first row of the last statement, or '' if there is none. It must not throw. */
export type OnAnswer = (error: Error | undefined, text: string) => void;

export class OwnQueries {
  /** They are known once the connection has answered a request. */
  resultClasses: ResultClasses | undefined;
  inFlight = 0;
  /** When the latest request was passed to `pg`. */
  sentMs = Number.NEGATIVE_INFINITY;
  /** True while a request is being written to the socket. */
  isWriting = false;
  readonly #client: Client;
  readonly #send: Callback;
  readonly #onSent: (statements: number) => void;

  /** @param send The original `client.query`. */
  constructor(client: Client, send: Callback, onSent: (statements: number) => void) {
    this.#client = client;
    this.#send = send;
    this.#onSent = onSent;
  }

  /** Sends a request. Unlike `ask`, it creates no promise, for which a loader would seem to wait. */
  send(statements: readonly OwnStatement[], onAnswer: OnAnswer): void {
    let hasEnded = false;
    const end: OnAnswer = (error, text) => {
      if (hasEnded) return;
      hasEnded = true;
      this.inFlight--;
      onAnswer(error, text);
    };
    this.inFlight++;
    this.sentMs = hostTime.now();
    try {
      this.sendQuietly([this.#queryOf(statements, end)]);
    } catch (error) {
      realNextTick(() => end(error as Error, ''));
    }
  }

  ask(...statements: OwnStatement[]): Promise<string> {
    return new Promise((resolve, reject) =>
      this.send(statements, (error, text) => (error === undefined ? resolve(text) : reject(error))),
    );
  }

  /** Calls `client.query`. `pg` warns if it finds other queries in its queue. Ours must not cause that, so they are hidden for a moment. */
  sendQuietly(given: unknown[]): unknown {
    const queue = queuedQueriesOf(this.#client);
    // A client that is ready would start the new query before the hidden ones.
    const hidden = internalsOf(this.#client).readyForQuery ? [] : queue.splice(0);
    try {
      return this.#send(...given);
    } finally {
      queue.unshift(...hidden);
    }
  }

  /** This is public so that a mutant can override it. */
  liftTimeout(query: QueryInternals): void {
    if (internalsOf(this.#client).connectionParameters.query_timeout) query.query_timeout = NO_TIMEOUT_MS;
  }

  #queryOf(statements: readonly OwnStatement[], end: OnAnswer): object {
    const internals = internalsOf(this.#client);
    const converted = statements.map((statement) => this.#converted(statement));
    let field: FieldDef | undefined;
    let [current, last]: (string | undefined)[] = [];
    // A client in pipeline mode accepts only its own class of queries.
    const query = new internals.constructor.Query(statements.at(-1)?.text ?? '', (error, result) => {
      if (field !== undefined && result !== undefined)
        this.resultClasses ??= { Result: result.constructor, Field: field.constructor } as ResultClasses;
      end(error ?? undefined, last ?? '');
    });
    // OpenTelemetry replaces a query without a name by a plain copy.
    query.name = '';
    this.liftTimeout(query);
    query.submit = (wire) => {
      this.#onSent(converted.length);
      this.isWriting = true;
      sendStatements(wire, converted);
      this.isWriting = false;
    };
    query.handleRowDescription = ({ fields }) => void ([field] = fields);
    query.handleDataRow = ({ fields }) => void (current ??= fields[0] ?? '');
    query.handleCommandComplete = () => void ([last, current] = [current, undefined]);
    return query;
  }

  #converted({ text, values }: OwnStatement): WireStatement {
    if (values === undefined) return { text };
    const sent = sentValues(this.#client, values);
    if (sent === undefined) throw new Error('A parameter could not be converted.');
    return { text, values: sent };
  }
}
