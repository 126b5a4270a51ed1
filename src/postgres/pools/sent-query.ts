/** What a tracked pool records about a query, and what it offers for analyzing that query later. */
import type { OwnQuery } from '../analysis/analysis.pure.js';
import type { Dependency } from '../catalog/dependencies.pure.js';
import type { PoolSettings } from './session-settings.pure.js';

export interface SentQuery {
  readonly source: QuerySource;
  readonly text: string;
  readonly parameters: readonly unknown[];
  /** False unless the text is a single statement that begins like a `SELECT`. */
  readonly isRead: boolean;
  /** The `startedAt` of the context that has sent the query. */
  readonly sender: number;
  /** A result of `nextMoment`. */
  readonly sentAt: number;
  /** The query sees every commit from before this moment. It is 0 if the query can see uncommitted changes. */
  readonly since: number;
  /** It is undefined if the connection was not asked. */
  readonly session: Readonly<SessionQuestion> | undefined;
  /** The queries that are queued on a connection together share this. It stays false if one of them fails. */
  readonly outcome: { readonly hasSucceeded: boolean };
  /** Returns the query's own connection, if its caller has not released it yet, and it is not in a transaction. */
  heldConnection(): Pick<SpareConnection, 'ask'> | undefined;
}

/** Queues a statement on the connection of a query, ahead of that query. It uses no promise, because a loader would seem to wait for it. */
export type AskFirst = (statement: OwnQuery, done: (error: Error | undefined, text: string) => void) => void;

/** The answer arrives before the result of any query that refers to it. It stays undefined if the connection fails. */
export interface SessionQuestion {
  answer: SessionFacts | undefined;
  error?: Error | undefined;
  /** It resolves when the question has been answered, and is undefined afterwards. */
  inFlight: Promise<void> | undefined;
}

/** What decides the meaning of a query's text on a connection. */
export interface SessionFacts {
  /** The result of SERVER_IDENTITY in server-queries.ts. */
  readonly server: string;
  readonly role: string;
  /** The role that has logged in. */
  readonly login: string;
  readonly searchPath: string;
  /** The values of the settings that the pool was watching. A value is null if it is not set. */
  readonly settings: Readonly<Record<string, string | null>>;
  /** The names of the connection's temporary tables and views, which hide others of the same name. It is null if they are unknown. */
  readonly temporary: readonly string[] | null;
  readonly hasTemporarySchema: boolean;
  /** Sessions with the same signature get the same result for a cached query. It has their roles, search path and formats. */
  readonly signature: readonly (string | null)[];
  /** The values of `statement_timeout` and `lock_timeout`. */
  readonly timeouts: readonly string[];
}

/** A tracked pool, or a group of single clients. pg/tracked-source.ts implements it. */
export interface QuerySource {
  /** The `functions` option. */
  readonly functions: ReadonlyMap<string, readonly Dependency[]>;
  readonly settings: PoolSettings;
  /** True while callers are waiting for a connection. */
  readonly isExhausted: boolean;
  /** True if `use` can begin at once, because a connection is idle or has been kept for it. */
  readonly hasFreeConnection: boolean;
  /** Waits for a connection ahead of the application's callers, and releases it when `work` has finished. */
  use<T>(work: (connection: SpareConnection) => Promise<T>): Promise<T>;
}

/** A connection that the tracker has taken from a pool. Its queries are not recorded, and their errors have the SQLSTATE as `code`. */
export interface SpareConnection {
  readonly session: SessionFacts;
  /** Returns the first column of the first row, or '' if there is none. */
  ask(statement: OwnQuery): Promise<string>;
  /** Makes PostgreSQL parse and rewrite a query without running it. Returns the details of the server's notices. */
  parse(text: string): Promise<string[]>;
}

/** The isolation level is explicit, because a serializable transaction may be set up to wait for all writers. */
export const BEGIN_READING = 'BEGIN ISOLATION LEVEL READ COMMITTED, READ ONLY';
