/** Sorts the statements on the wire by their purpose, and finds those that a perfect cache would not have sent. */
import { formsOf, shownText } from '#src/postgres/analysis/query-text.pure.js';
import type { FollowedStats } from '#src/postgres/index.js';
import { sum } from '../statistics.js';
import type { Statement } from './wire.js';

/** A write includes BEGIN, COMMIT and SET. */
const OF_APPLICATION = ['read', 'read in a transaction', 'write'] as const;
export const OF_LIBRARY = ['mark', 'snapshot', 'check', 'poll', 'question', 'probe', 'analysis'] as const;
export type Purpose = (typeof OF_APPLICATION | typeof OF_LIBRARY)[number];

const READ = /^[\s(]*(select|with)\b/i;
/** None of the applications' own statements names `pg_catalog`. */
const ANALYSIS = /pg_catalog\.|^SET transaction_isolation/;

/** A statement that is mistaken for another kind still counts in the total. */
export function purposeOf({ text, transaction, isOnOwnConnection }: Statement): Purpose {
  if (text.includes('pg_logical_emit_message')) return 'mark';
  if (isOnOwnConnection) {
    if (/pg_class|pg_proc/.test(text)) return 'check';
    return /pg_current_(snapshot|xact_id)/.test(text) ? 'snapshot' : 'poll';
  }
  if (text.includes('pg_postmaster_start_time')) return 'question';
  if (/^WITH step\d+ AS /.test(text)) return 'probe';
  if (ANALYSIS.test(text) || ANALYSIS.test(transaction ?? '')) return 'analysis';
  if (!READ.test(text)) return 'write';
  return transaction === undefined ? 'read' : 'read in a transaction';
}

export function countOf(statements: readonly Statement[], ...purposes: Purpose[]): number {
  return statements.filter((one) => purposes.includes(purposeOf(one))).length;
}

/** Returns the reads outside of transactions that have had the same text, values and result the last time. `all` is sorted by time. */
export function needlessReads(all: readonly Statement[]): Set<Statement> {
  const results = new Map<string, string>();
  const isNeedless = (statement: Statement): boolean => {
    if (purposeOf(statement) !== 'read') return false;
    const previous = results.get(statement.key);
    results.set(statement.key, statement.result);
    return previous === statement.result;
  };
  return new Set(all.filter(isNeedless));
}

/** Lists the statements by their frequency, with what `stats()` says about them. Its counts include the warm-up. */
export function listStatements(
  statements: readonly Statement[],
  needless: ReadonlySet<Statement>,
  stats: readonly FollowedStats[],
): string {
  const groups = new Map<string, Statement[]>();
  const texts = new Set(statements.map(({ text }) => text));
  const shownTexts = new Map([...texts].map((text) => [text, shownText(formsOf(text).shape)]));
  for (const statement of statements) {
    const name = `${purposeOf(statement)}\0${shownTexts.get(statement.text)}`;
    if (!groups.has(name)) groups.set(name, []);
    groups.get(name)?.push(statement);
  }
  const cached = stats.flatMap(({ cachedQueries }) => cachedQueries?.statements ?? []);
  const imprecise = stats.flatMap(({ impreciseQueries }) => impreciseQueries ?? []);
  const describe = ([name, group]: [string, Statement[]]): string => {
    const [purpose, shown] = name.split('\0');
    const [uses, losses] = [
      cached.filter(({ query }) => query === shown),
      imprecise.filter(({ query }) => query === shown),
    ];
    const counts = (['served', 'missed', 'passed'] as const).map(
      (of) => `${of} ${sum(uses.map((one) => one[of]))}`,
    );
    const unchanged = group.filter((one) => needless.has(one)).length;
    const notes = [
      uses.length > 0 && `${unchanged} had an unchanged result. Since the start: ${counts.join(', ')}.`,
      ...new Set([...uses, ...losses].map(({ reason }) => reason)),
    ];
    return [`${group.length} × ${purpose}: ${shown}`, ...notes.filter(Boolean)].join('\n    ');
  };
  return `${[...groups]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(describe)
    .join('\n')}\n`;
}
