import type { OwnQuery } from '../analysis/analysis.pure.js';
import type { QuerySource } from '../pools/sent-query.js';
import type { SessionFacts } from '../pools/session-facts.js';
import type { Reach } from '../reach/reach.pure.js';
import type { Pass } from './pass-reasons.pure.js';
import type { RawResult } from './stored-results.pure.js';

/** One read of the application, which has its connection until `serve` or `finish` is called. pg/cached-call.ts implements it. */
export interface QueryCall {
  readonly source: QuerySource;
  readonly parameters: readonly unknown[];
  /** False if the query has to be sent synchronously. Such a call always has an obstacle. */
  readonly mayWait: boolean;
  /** What the connection has last said about its session, even if that no longer holds. */
  readonly latestSession: SessionFacts | undefined;
  /** The time limit that the driver sets for the query, or infinity. */
  readonly timeoutMs: number;
  /** Returns why this call or its connection cannot use the cache. */
  obstacle(): Pass | undefined;
  /** Returns the parameters as they will be sent. The result is undefined if the driver rejects one of them. */
  convertParameters(): readonly unknown[] | undefined;
  /** Asks the connection, unless its session is known. It resolves to undefined if that fails. */
  session(): SessionFacts | Promise<SessionFacts | undefined>;
  /** Sends a statement of the library. It resolves to undefined if that fails. */
  ask(query: OwnQuery): Promise<string | undefined>;
  /** Sends the query, and keeps its result or error for `finish`. It resolves to undefined if it has failed, or the session has changed. */
  run(session: SessionFacts): Promise<RawResult | undefined>;
  /** Sends the query only for the library. It resolves to undefined if it has failed, or the call has ended. */
  reload(): Promise<RawResult | undefined>;
  /** Answers the caller from the cache. */
  serve(result: RawResult): void;
  /** Answers the caller from the database, and sends the query unless it has run. It does nothing if the call has ended. */
  finish(reach: Reach): void;
}
