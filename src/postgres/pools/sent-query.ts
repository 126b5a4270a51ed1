/** What a tracked pool records about a query, and what it offers for analyzing that query later. */
import type { OwnQuery } from '../analysis/analysis.pure.js';
import type { SessionFacts } from './session-facts.js';
import type { PoolSettings } from './session-settings.pure.js';
import type { Declarations } from './track-options.js';

export interface SentQuery {
  readonly source: QuerySource;
  readonly text: string;
  readonly parameters: readonly unknown[];
  /** False unless the text is a single statement that begins like a `SELECT`. */
  readonly isRead: boolean;
  /** The `startedAt` of the context that has sent the query, or 0 if there is none. */
  readonly sender: number;
  /** A result of `nextMoment`. */
  readonly sentAt: number;
  /** The query sees every commit from before this moment. It is 0 if the query can see uncommitted changes. */
  readonly since: number;
  /** It is undefined if the connection was not asked. */
  readonly session: Readonly<SessionQuestion> | undefined;
  /** The queries that are queued on a connection together share this. It stays false if one of them fails. */
  readonly outcome: { readonly hasSucceeded: boolean };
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

/** A tracked pool, or a group of single clients. pg/tracked-source.ts implements it. */
export interface QuerySource {
  readonly declared: Declarations;
  readonly settings: PoolSettings;
  /** True while a call of `use` is waiting for a connection. */
  readonly isExhausted: boolean;
  /** True if `use` can begin at once. */
  readonly hasFreeConnection: boolean;
  /** Borrows a connection between two calls of the application, until `work` has finished. */
  use<T>(work: (connection: SpareConnection) => Promise<T>): Promise<T>;
}

/** Settings that apply to one statement, by their names. */
export type LocalSettings = Readonly<Record<string, string>>;

/** A connection that the tracker has borrowed. Its queries are not recorded, and their errors have the SQLSTATE as `code`. */
export interface SpareConnection {
  /** See `SessionFacts`. */
  readonly server: string;
  /** Returns the first column of the first row, or '' if there is none. */
  ask(query: OwnQuery, settings: LocalSettings): Promise<string>;
  /** Makes PostgreSQL parse and rewrite a query without running it. Returns the details of the server's notices, which include the tree. */
  parse(text: string, settings: LocalSettings): Promise<string[]>;
}
