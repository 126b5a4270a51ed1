/** Builds the records of summary.pure.ts from the state of this process. */
import { hostname } from 'node:os';
import { basename } from 'node:path';
import type { PostgresStats } from '../../client/index.js';
import { digestOf } from '../catalog/digests.js';
import type { FollowerServices } from '../coordination/follower-services.js';
import type { ImpreciseQuery } from '../pools/imprecise-queries.js';
import { comparableText } from './comparable-text.pure.js';
import { RecentCounts } from './recent-counts.pure.js';
import {
  type BlockingSummary,
  type Counts,
  type ListedStatement,
  MAX_ITEMS,
  MAX_TEXT_LENGTH,
  type NamedCount,
  type ProcessSummary,
  type StatementList,
  type StatementSummary,
  type Uses,
} from './summary.pure.js';
import { byQueries } from './totals.pure.js';

/** The recent counts cover one to two such periods. */
const PERIOD_MS = 300_000;
const MAX_TOP_STATEMENTS = 20;
/** The list of all statements shares this many characters among their texts. */
const MAX_TEXTS_LENGTH = 400_000;
const MAX_LIST_LENGTH = 1_000_000;
/** Splitting texts into tokens blocks the event loop, so each list takes only this many characters of new statements. */
const MAX_NEW_LENGTH = 500_000;

/** The owners of the counters in `RecentCounts`. */
const [COUNTS, PASSED_BY, RELOADS] = [{}, {}, {}];

/** What a summary needs of a statement (see queries/statements.ts). */
export interface SummarizedStatement {
  readonly query: string;
  /** The whole text. It may still have literals. */
  readonly shape: string;
  readonly counts: Uses;
  readonly reason: string | undefined;
  dependencies(): Pick<StatementSummary, 'dependsOn' | 'functions'>;
}

export type SummaryServices = Pick<FollowerServices, 'process' | 'time' | 'now' | 'wallMs'>;

export interface ProcessState {
  readonly prefix: string;
  readonly stats: PostgresStats;
  readonly channel: ProcessSummary['channel'];
  readonly hasLoaders: boolean;
  statements(): readonly SummarizedStatement[];
  readonly blocking: readonly BlockingSummary[];
  readonly imprecise: readonly ImpreciseQuery[];
}

export class Summarizer {
  readonly #services: SummaryServices;
  readonly #recent: RecentCounts;
  readonly #names = new WeakMap<SummarizedStatement, { readonly id: string; readonly text: string }>();

  constructor(services: SummaryServices) {
    this.#services = services;
    this.#recent = new RecentCounts(services.now());
  }

  summaryOf(state: ProcessState): ProcessSummary {
    const { role, current, lagMs, problems, cachedQueries } = state.stats;
    const { passedBy = {}, reloads = {} } = cachedQueries ?? {};
    const { process: id, now, wallMs } = this.#services;
    const recent = this.#recent;
    const total = countsIn(state.stats);
    const all = state.statements();
    if (now() - recent.turnedMs >= PERIOD_MS) {
      const ofStatements = all.map((statement) => [statement, statement.counts] as const);
      recent.turn(now(), [
        [COUNTS, { ...total }],
        [PASSED_BY, passedBy],
        [RELOADS, reloads],
        ...ofStatements,
      ]);
    }
    const statements = all
      .map((statement) => ({ statement, uses: recent.of(statement, statement.counts) }))
      .filter(({ uses }) => uses.missed + uses.passed > 0)
      .sort((a, b) => byQueries(a.uses, b.uses))
      .slice(0, MAX_TOP_STATEMENTS);
    return {
      id,
      prefix: state.prefix,
      host: hostname(),
      pid: process.pid,
      program: basename(process.argv[1] ?? process.argv0),
      atMs: Math.round(wallMs()),
      uptimeMs: Math.round(process.uptime() * 1000),
      role,
      current,
      lagMs,
      channel: state.channel,
      problems: problems.slice(0, MAX_ITEMS).map((problem) => problem.slice(0, MAX_TEXT_LENGTH)),
      cachesQueries: cachedQueries !== undefined,
      hasLoaders: state.hasLoaders,
      total,
      recentMs: Math.round(now() - recent.sinceMs),
      recent: recent.of(COUNTS, { ...total }),
      passedBy: highestOf(recent.of(PASSED_BY, passedBy)),
      reloads: highestOf(recent.of(RELOADS, reloads)),
      statements: statements.map(({ statement, uses }) => this.#describe(statement, uses, state)),
      blocking: state.blocking.slice(0, MAX_TOP_STATEMENTS),
    };
  }

  listOf(state: ProcessState): StatementList {
    const all = state.statements();
    const maxLength = Math.min(MAX_TEXT_LENGTH, Math.floor(MAX_TEXTS_LENGTH / all.length));
    const statements: ListedStatement[] = [];
    let [length, newLength] = [0, 0];
    for (const statement of all.toSorted((a, b) => b.counts.served - a.counts.served)) {
      if (!this.#names.has(statement)) {
        if (newLength > MAX_NEW_LENGTH) continue;
        newLength += statement.shape.length;
      }
      const text = withoutMiddle(this.#nameOf(statement).text, maxLength);
      const listed = { ...this.#describe(statement, statement.counts, state), text };
      length += JSON.stringify(listed).length;
      if (length > MAX_LIST_LENGTH) break;
      statements.push(listed);
    }
    return { statements, omitted: all.length - statements.length };
  }

  /** Only the misses of a statement show that it reaches too many rows of a table, so the imprecise queries supply the reasons. */
  #describe(statement: SummarizedStatement, uses: Uses, { imprecise }: ProcessState): StatementSummary {
    const { query, reason = '' } = statement;
    const { dependsOn, functions } = statement.dependencies();
    const losses = imprecise.filter((loss) => loss.query === query);
    return {
      id: this.#nameOf(statement).id,
      query,
      ...uses,
      reason,
      dependsOn: dependsOn.slice(0, MAX_ITEMS).map((use) => ({
        ...use,
        reason: losses.find(({ table }) => table === use.table)?.reason ?? use.reason,
      })),
      functions: functions.slice(0, MAX_ITEMS),
    };
  }

  #nameOf(statement: SummarizedStatement): { readonly id: string; readonly text: string } {
    let name = this.#names.get(statement);
    if (name === undefined) {
      const text = comparableText(statement.shape);
      name = { id: digestOf(text), text: withoutMiddle(text, MAX_TEXT_LENGTH) };
      this.#names.set(statement, name);
    }
    return name;
  }
}

export function countsIn({ ownStatements: own = 0, cachedQueries }: PostgresStats): Counts {
  const { served = 0, missed = 0, passed = 0, others = 0, unconfirmedWrites = 0 } = cachedQueries ?? {};
  return { served, missed, passed, others, own, unconfirmedWrites };
}

function highestOf(counts: Readonly<Record<string, number>>): NamedCount[] {
  const named = Object.entries(counts).flatMap(([name, count]) => (count > 0 ? { name, count } : []));
  return named.sort((a, b) => b.count - a.count).slice(0, MAX_ITEMS);
}

/** The list of columns says least about a statement, so more of the end is kept. */
function withoutMiddle(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;
  const start = Math.floor(maxLength / 4);
  return `${text.slice(0, start)}…${text.slice(start + 1 - maxLength)}`;
}
