/** One read of a caching connection, as queries/cached-queries.ts sees it. The call has its connection until it has been answered. */
import type { QueryResult } from 'pg';
import { currentLoader } from '../../client/adapter-api.js';
import { hostTime } from '../../engines/index.js';
import type { OwnQuery } from '../analysis/analysis.pure.js';
import type { SessionFacts } from '../pools/session-facts.js';
import * as reasons from '../queries/pass-reasons.pure.js';
import type { QueryCall } from '../queries/query-call.js';
import type { RawResult } from '../queries/stored-results.pure.js';
import type { Reach } from '../reach/reach.pure.js';
import type { CachingClient } from './caching-client.js';
import type { ClientCall } from './client-call.js';
import { fieldsOfError } from './pg-failures.js';
import { AS_TEXT, rawResultOf, replay, sentValues } from './pg-values.js';
import { obstacleOf } from './recall.js';
import type { TrackedClient } from './tracked-client.js';
import type { TrackedSource } from './tracked-source.js';

const CANCELED = '57014';

export class CachedCall implements QueryCall {
  readonly source: TrackedSource;
  readonly parameters: readonly unknown[];
  readonly #caching: CachingClient;
  readonly #tracked: TrackedClient;
  readonly #call: ClientCall;
  readonly #text: string;
  /** Once the query has run, these are the arguments for the caller's callback. */
  #outcome: readonly unknown[] | undefined;
  #hasEnded = false;

  constructor(caching: CachingClient, tracked: TrackedClient, call: ClientCall, text: string) {
    this.source = tracked.source;
    this.parameters = Array.isArray(call.values) ? call.values : [];
    this.#caching = caching;
    this.#tracked = tracked;
    this.#call = call;
    this.#text = text;
  }

  /** A loader must not wait for anything but its queries, and a cursor expects to be submitted at once. */
  get mayWait(): boolean {
    return currentLoader() === undefined && !this.#call.isSubmittable;
  }

  get latestSession(): SessionFacts | undefined {
    return this.#tracked.session.latest;
  }

  get timeoutMs(): number {
    return this.#call.timeoutMs;
  }

  obstacle(): reasons.Pass | undefined {
    const tracked = this.#tracked;
    const { config, values } = this.#call;
    return tracked.isInTransaction && currentLoader() === undefined
      ? reasons.TRANSACTION
      : obstacleOf(tracked, config, values, this.#text);
  }

  convertParameters(): readonly unknown[] | undefined {
    const values = sentValues(this.#tracked.client, this.parameters);
    if (values !== undefined) this.#call.values = values;
    return values;
  }

  session(): SessionFacts | Promise<SessionFacts | undefined> {
    const { session, isReady, mayBeInTransaction } = this.#tracked;
    // The connection may still be logging in, or finishing a query that has failed. The answer to the question comes after that.
    if (!isReady) session.forget();
    this.#caching.alterations.expect(this.#text);
    return (
      this.#caching.session ??
      session.find(mayBeInTransaction).catch((error) => this.#call.noteFailure(error))
    );
  }

  ask(query: OwnQuery): Promise<string | undefined> {
    const { own, session } = this.#tracked;
    const dueMs = hostTime.now() + (session.latest?.timeoutMs ?? 0);
    return own.ask(query).catch((error) => {
      // A request to cancel was meant for the caller's query. A timeout has the same code, but says nothing about that query.
      if (fieldsOfError(error).code === CANCELED && hostTime.now() < dueMs) this.#call.fail(error);
      return this.#call.noteFailure(error);
    });
  }

  /** The query is sent as the caller has made it. Its rows are collected from the connection, which has them before they are parsed. */
  run(session: SessionFacts): Promise<RawResult | undefined> {
    const tracked = this.#tracked;
    const { connection } = tracked.client;
    const rows: RawResult['rows'][number][] = [];
    const onRow = ({ fields }: { readonly fields: (string | null)[] }): number => rows.push(fields);
    connection.on('dataRow', onRow);
    return new Promise((resolve) =>
      this.#call.send((...results) => {
        connection.off('dataRow', onRow);
        this.#outcome = results;
        const isShared = !results[0] && tracked.session.isUnchanged(session) && !this.source.altersStatements;
        resolve(isShared ? rawResultOf(results[1] as QueryResult, rows) : undefined);
      }),
    );
  }

  reload(): Promise<RawResult | undefined> {
    if (this.#hasEnded) return Promise.resolve(undefined);
    const config = { text: this.#text, values: this.#call.values, ...AS_TEXT };
    this.#tracked.source.onOwnSent(1);
    return new Promise((resolve) =>
      this.#tracked.send(config, (error: Error | null, result: QueryResult) =>
        resolve(error ? undefined : rawResultOf(result)),
      ),
    );
  }

  serve(result: RawResult): void {
    if (this.#end()) this.#caching.serve(this.#call, () => this.#replay(result));
  }

  finish(reach: Reach): void {
    if (!this.#end()) return;
    if (this.#outcome === undefined) this.#caching.send(this.#call, reach, this.#text);
    else this.#caching.answer(this.#call, this.#outcome);
  }

  /** Returns false if the call has already ended. */
  #end(): boolean {
    if (this.#hasEnded) return false;
    this.#hasEnded = true;
    this.#caching.alterations.expect(undefined);
    return true;
  }

  #replay(result: RawResult): unknown[] {
    const { client, own } = this.#tracked;
    return replay(client, this.#call.config, result, own.resultClasses);
  }
}
