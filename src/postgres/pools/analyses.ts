/**
 * Asks PostgreSQL for the rewritten tree of a query, and remembers its analysis. An analysis belongs to one SQL string, a role
 * and a search path. It lasts until a view, a function, a policy or one of its tables is altered.
 *
 * PostgreSQL also writes each tree to its own log, so the trees have a budget of bytes. Each pool lends one connection at a time.
 */
import { type Analysis, analyze, factsQuery, outlineOf, withSources } from '../analysis/analysis.pure.js';
import { generalize } from '../analysis/query-text.pure.js';
import { passesSelfTest, SELF_TEST } from '../analysis/self-test.pure.js';
import type { Catalog } from '../catalog/catalog.pure.js';
import type { KnownServers } from './known-servers.js';
import { failedAnalysis, OTHER_SERVER, TOO_MANY_TEXTS, UNKNOWN_FORMAT } from './reasons.pure.js';
import { RecentTexts } from './recent-texts.pure.js';
import {
  BEGIN_READING,
  type QuerySource,
  type SentQuery,
  type SessionFacts,
  type SpareConnection,
} from './sent-query.js';

/** A new process can have about 1,000 ordinary queries analyzed at once, and then about one more each second. */
const MAX_BUDGET_BYTES = 16 * 2 ** 20;
const BUDGET_BYTES_PER_MS = 10;
/** This part of the budget is kept for texts that come again, so that those with inlined values cannot use it up. */
const RESERVED_BYTES = MAX_BUDGET_BYTES / 4;
/** Each attempt costs this much in advance, which also limits the number of waiting ones. */
const ATTEMPT_BYTES = 2_048;
const RETRY_MS = 1_000;
const RETRY_REJECTED_MS = 60_000;
/** The classes of errors that are caused by the text: unsupported features, invalid data, and syntax or types. */
const REJECTED_TEXT = /^(0A|22|42)/;

/** All settings end with the transaction, so this also works through a pooler in transaction mode. */
const BEGIN = `${BEGIN_READING}; SET LOCAL lock_timeout = 500; SET LOCAL jit = off; SET LOCAL debug_pretty_print = off`;
const ENTER_SESSION = `SELECT pg_catalog.set_config('role', $1, true), pg_catalog.set_config('search_path', $2, true)`;
const SHOW_TREES = 'SET LOCAL client_min_messages = log; SET LOCAL debug_print_rewritten = on';
const HIDE_TREES = 'SET LOCAL client_min_messages = error; SET LOCAL debug_print_rewritten = off';

export type Query = Pick<SentQuery, 'text' | 'parameters' | 'source'>;

export interface AnalyzedQuery {
  readonly analysis: Analysis;
  /** The parameters of the text that was analyzed, which include the literals of the original one. */
  readonly parameters: readonly unknown[];
}

interface AnalysisEntry {
  /** The result of `versionsOf` for the catalog that the analysis has used. */
  versions: readonly (string | undefined)[];
  analysis: Analysis | Promise<unknown>;
  /** True if PostgreSQL has rejected the text. */
  isRejected: boolean;
  untilMs: number;
}

const NO_ENTRY = { analysis: unclear(''), isRejected: false };

export class Analyses {
  readonly #servers: KnownServers;
  readonly #now: () => number;
  readonly #generalTexts = new RecentTexts<ReturnType<typeof generalize>>();
  readonly #entries = new RecentTexts<AnalysisEntry>();
  /** The latest analysis that each pool was asked for. */
  readonly #queues = new WeakMap<QuerySource, Promise<unknown>>();
  /** Whether each server has passed the self-test. */
  readonly #selfTests = new RecentTexts<boolean>();
  /** The time at which the budget was or will be empty. */
  #budgetEmptyMs = Number.NEGATIVE_INFINITY;

  constructor(servers: KnownServers, now: () => number) {
    this.#servers = servers;
    this.#now = now;
  }

  /** If the analysis is not ready yet, the result is a promise. Call this method again when that has resolved. */
  find(query: Query, session: SessionFacts, catalog: Catalog): AnalyzedQuery | Promise<unknown> {
    return this.#choose(query, (text) => this.#entryOf(text, query.source, session, catalog));
  }

  /** Returns the latest analysis of a query, even if it is out of date. It never starts one. */
  latest(query: Query, session: SessionFacts): AnalyzedQuery | undefined {
    const found = this.#choose(query, (text) => this.#entries.get(keyOf(text, session)) ?? NO_ENTRY);
    return found instanceof Promise ? undefined : found;
  }

  /** Returns true if a query has been analyzed before, or an attempt has been made. */
  isKnown({ text }: Query, session: SessionFacts): boolean {
    return this.#entries.get(keyOf(this.generalOf(text).text, session)) !== undefined;
  }

  /** The original text is used if PostgreSQL has rejected the general one. */
  #choose(
    query: Query,
    entryOf: (text: string) => Pick<AnalysisEntry, 'analysis' | 'isRejected'>,
  ): AnalyzedQuery | Promise<unknown> {
    const general = this.generalOf(query.text);
    const entry = entryOf(general.text);
    const { analysis } = entry.isRejected ? entryOf(query.text) : entry;
    if (analysis instanceof Promise) return analysis;
    return {
      analysis,
      parameters: entry.isRejected ? query.parameters : general.parametersOf(query.parameters),
    };
  }

  generalOf(text: string): ReturnType<typeof generalize> {
    return this.#generalTexts.get(text) ?? this.#generalTexts.set(text, generalize(text));
  }

  /** An analysis that is in progress is checked again by the next call of `find`. */
  isCurrent({ analysis, versions, untilMs }: AnalysisEntry, catalog: Catalog): boolean {
    if (analysis instanceof Promise) return true;
    return (
      this.#now() < untilMs && versionsOf(analysis, catalog).every((version, at) => version === versions[at])
    );
  }

  get #budgetBytes(): number {
    return (this.#now() - this.#budgetEmptyMs) * BUDGET_BYTES_PER_MS;
  }

  #spend(bytes: number): void {
    const earliestMs = this.#now() - MAX_BUDGET_BYTES / BUDGET_BYTES_PER_MS;
    this.#budgetEmptyMs = Math.max(this.#budgetEmptyMs, earliestMs) + bytes / BUDGET_BYTES_PER_MS;
  }

  #entryOf(text: string, source: QuerySource, session: SessionFacts, catalog: Catalog): AnalysisEntry {
    const key = keyOf(text, session);
    const known = this.#entries.get(key);
    if (known !== undefined && this.isCurrent(known, catalog)) return known;
    const entry: AnalysisEntry = {
      versions: [],
      analysis: unclear(TOO_MANY_TEXTS),
      isRejected: false,
      untilMs: Number.POSITIVE_INFINITY,
    };
    const reservedBytes = known === undefined ? RESERVED_BYTES : 0;
    if (this.#budgetBytes < reservedBytes + ATTEMPT_BYTES)
      return this.#entries.set(key, { ...entry, untilMs: this.#now() + RETRY_MS });
    const attempt = async (): Promise<void> => {
      try {
        // The analyses before this one may have used up the budget.
        if (this.#budgetBytes < reservedBytes) throw new Postponed(TOO_MANY_TEXTS);
        entry.analysis = await source.use((connection) => this.#analyze(connection, text, session, catalog));
      } catch (error) {
        entry.analysis = unclear(error instanceof Postponed ? error.message : failedAnalysis(error as Error));
        entry.isRejected = REJECTED_TEXT.test(Object(error).code ?? '');
        entry.untilMs = this.#now() + (entry.isRejected ? RETRY_REJECTED_MS : RETRY_MS);
      }
      entry.versions = versionsOf(entry.analysis, catalog);
    };
    this.#spend(ATTEMPT_BYTES);
    entry.analysis = Promise.resolve(this.#queues.get(source)).then(attempt);
    this.#queues.set(source, entry.analysis);
    return this.#entries.set(key, entry);
  }

  async #analyze(
    connection: SpareConnection,
    text: string,
    session: SessionFacts,
    catalog: Catalog,
  ): Promise<Analysis> {
    const { server } = connection.session;
    if (!(await this.#servers.isFollowed(server))) throw new Postponed(OTHER_SERVER);
    try {
      await connection.ask({ text: BEGIN, values: [] });
      if (!(await this.#passesSelfTest(connection))) return unclear(UNKNOWN_FORMAT);
      // Unless it is listed, the temporary schema of this connection would come first.
      const searchPath = `${session.searchPath.trim() || '""'}, pg_temp`;
      await connection.ask({ text: ENTER_SESSION, values: [session.role, searchPath] });
      const outline = outlineOf(await this.treeOf(connection, text), text);
      const analysis = analyze(outline, await connection.ask(factsQuery(outline)), catalog);
      if (analysis.kind !== 'read' || analysis.sources === undefined) return analysis;
      await connection.ask({ text: ENTER_SESSION, values: [session.role, 'pg_catalog, pg_temp'] });
      return withSources(analysis, await connection.ask(analysis.sources));
    } finally {
      await connection.ask({ text: 'ROLLBACK', values: [] });
    }
  }

  async #passesSelfTest(connection: SpareConnection): Promise<boolean> {
    const { server } = connection.session;
    return (
      this.#selfTests.get(server) ??
      this.#selfTests.set(server, passesSelfTest(await this.treeOf(connection, SELF_TEST)))
    );
  }

  /** Returns '' unless PostgreSQL reports exactly one tree. */
  async treeOf(connection: SpareConnection, text: string): Promise<string> {
    await connection.ask({ text: SHOW_TREES, values: [] });
    this.#spend(text.length);
    const trees = (await connection.parse(text)).filter((detail) => detail.startsWith('({QUERY'));
    for (const tree of trees) this.#spend(tree.length);
    await connection.ask({ text: HIDE_TREES, values: [] });
    return trees.length === 1 ? trees[0] : '';
  }
}

/** Ends an analysis that is worth retrying. Its message is the reason to report. */
class Postponed extends Error {}

/** Returns the parts of a catalog that an analysis rests on. */
function versionsOf(analysis: Analysis, { definitions, facts, tables }: Catalog): (string | undefined)[] {
  if (analysis.kind !== 'read') return [definitions, facts.fingerprint];
  // A table that is not followed can become a partition of any table that is.
  return [definitions, ...analysis.tables.map((name) => tables.get(name)?.definition ?? facts.fingerprint)];
}

function keyOf(text: string, { role, searchPath }: SessionFacts): string {
  return `${role}\0${searchPath}\0${text}`;
}

function unclear(reason: string): Analysis {
  return { kind: 'unclear', reason };
}
