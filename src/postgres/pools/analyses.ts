/**
 * Asks PostgreSQL for the rewritten tree of a query, and remembers its analysis. An analysis belongs to one SQL string, a role
 * and a search path. It lasts until one of its tables is altered, or a definition that it may rest on.
 *
 * PostgreSQL also writes each tree to its own log, so the trees have a budget of bytes. Each pool runs one analysis at a time.
 *
 * Each statement of an analysis is a transaction of its own. If the schema changes between them, the reader notices that as it does any
 * later change, and the analysis ends with its catalog.
 */

import { DoublingPauses } from '../../base/index.js';
import {
  type Analysis,
  analyze,
  factsQuery,
  outlineOf,
  type ReadAnalysis,
  withSources,
} from '../analysis/analysis.pure.js';
import { generalize } from '../analysis/query-text.pure.js';
import { passesSelfTest, SELF_TEST } from '../analysis/self-test.pure.js';
import { NAMED_SETTINGS, namedSettingsIn } from '../analysis/settings.pure.js';
import type { Unclear } from '../analysis/unclear.pure.js';
import type { Catalog } from '../catalog/catalog.pure.js';
import { fingerprintsIn } from '../catalog/fingerprints.pure.js';
import type { KnownServers } from './known-servers.js';
import { failedAnalysis, OTHER_SERVER, TOO_MANY_TEXTS, UNKNOWN_FORMAT } from './reasons.pure.js';
import { RecentTexts } from './recent-texts.pure.js';
import type { LocalSettings, QuerySource, SentQuery, SpareConnection } from './sent-query.js';
import type { SessionFacts } from './session-facts.js';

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

export type Query = Pick<SentQuery, 'text' | 'parameters' | 'source'>;

export interface AnalyzedQuery {
  readonly analysis: Analysis;
  /** The parameters of the text that was analyzed, which include the literals of the original one. */
  readonly parameters: readonly unknown[];
}

interface AnalysisEntry {
  /** The result of `#versionsOf` for the catalog that the analysis has used. */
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
  /** The servers that have passed the self-test. */
  readonly #selfTests = new RecentTexts<true>();
  /** The result of NAMED_SETTINGS, and the definitions for which it holds. */
  #named: { readonly definitions: string | undefined; readonly names: readonly string[] } | undefined;
  /** A malformed answer may be a passing fault, or mean that the server's format is unknown for good. */
  readonly #malformedPauses = new DoublingPauses(RETRY_MS, RETRY_REJECTED_MS);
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
      this.#now() < untilMs &&
      this.#versionsOf(analysis, catalog).every((version, at) => version === versions[at])
    );
  }

  /**
   * Returns true if a query keeps its meaning and its result when the tag `definitions` is deleted. An untrusted function may read any
   * definition, and a table that is not followed can be replaced by a view.
   */
  isPlain({ usesDefinitions, callsFunctions, unfollowed }: ReadAnalysis, { definitions }: Catalog): boolean {
    return (
      !usesDefinitions &&
      !callsFunctions &&
      unfollowed.length === 0 &&
      fingerprintsIn(definitions) !== undefined
    );
  }

  /** Returns the parts of a catalog that an analysis rests on. */
  #versionsOf(analysis: Analysis, catalog: Catalog): (string | undefined)[] {
    const { definitions, facts, tables } = catalog;
    if (analysis.kind !== 'read') return [definitions, facts.fingerprint];
    return [
      this.isPlain(analysis, catalog) ? definitions?.slice(definitions.indexOf('/')) : definitions,
      // A table that is not followed can become a partition of any table that is.
      ...analysis.tables.map((name) => tables.get(name)?.definition ?? facts.fingerprint),
    ];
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
        const analysis = await this.#servers.borrow(source, (spare) =>
          this.#analyze(spare, text, session, catalog),
        );
        if (analysis === undefined) throw new Postponed(OTHER_SERVER);
        entry.analysis = analysis;
      } catch (error) {
        entry.analysis = unclear(error instanceof Postponed ? error.message : failedAnalysis(error as Error));
        entry.isRejected = REJECTED_TEXT.test((error as { readonly code?: string }).code ?? '');
        entry.untilMs = this.#now() + (entry.isRejected ? RETRY_REJECTED_MS : RETRY_MS);
      }
      if (entry.analysis.kind === 'unclear' && entry.analysis.isMalformed)
        entry.untilMs = this.#now() + this.#malformedPauses.nextMs();
      entry.versions = this.#versionsOf(entry.analysis, catalog);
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
    if (!(await this.#passesSelfTest(connection))) return { ...unclear(UNKNOWN_FORMAT), isMalformed: true };
    const { role } = session;
    const settings = { role, search_path: withoutTemporary(session.searchPath) };
    const outline = outlineOf(await this.treeOf(connection, text, settings), text);
    const analysis = analyze(outline, await connection.ask(factsQuery(outline), settings), catalog);
    if (analysis.kind !== 'read' || !analysis.callsFunctions) return analysis;
    const inCatalog = { role, search_path: 'pg_catalog, pg_temp' };
    const { definitions } = catalog;
    if (this.#named === undefined || this.#named.definitions !== definitions)
      this.#named = { definitions, names: namedSettingsIn(await connection.ask(NAMED_SETTINGS, inCatalog)) };
    const named = { ...analysis, namedSettings: this.#named.names };
    return named.sources === undefined
      ? named
      : withSources(named, await connection.ask(named.sources, inCatalog));
  }

  async #passesSelfTest(connection: SpareConnection): Promise<boolean> {
    const { server } = connection;
    if (this.#selfTests.get(server)) return true;
    return passesSelfTest(await this.treeOf(connection, SELF_TEST, {})) && this.#selfTests.set(server, true);
  }

  /** Returns '' unless PostgreSQL reports exactly one tree. */
  async treeOf(connection: SpareConnection, text: string, settings: LocalSettings): Promise<string> {
    this.#spend(text.length);
    const trees = (await connection.parse(text, settings)).filter((detail) => detail.startsWith('({QUERY'));
    for (const tree of trees) this.#spend(tree.length);
    return trees.length === 1 ? trees[0] : '';
  }
}

/** Ends an analysis that is worth retrying. Its message is the reason to report. */
class Postponed extends Error {}

/** The temporary schema of the borrowed connection must hide nothing. Unless it is listed last, it would come first. */
function withoutTemporary(searchPath: string): string {
  const others = searchPath.split(',').filter((name) => !/^\s*"?pg_temp"?\s*$/i.test(name));
  return `${others.join(',').trim() || '""'}, pg_temp`;
}

function keyOf(text: string, { role, searchPath }: SessionFacts): string {
  return `${role}\0${searchPath}\0${text}`;
}

function unclear(reason: string): Unclear {
  return { kind: 'unclear', reason };
}
