/** Sorts the statements on the wire by their purpose, and finds those that a perfect cache would not have sent. */
import { formsOf, shownText } from '#src/postgres/analysis/query-text.pure.js';
import type { FollowedStats } from '#src/postgres/index.js';
import type { Statement } from './wire.js';

export type Purpose = 'read' | 'read in a transaction' | 'write' | 'helper' | 'mark' | 'check';

const WRITE = /^\s*(insert|update|delete|begin|start transaction|commit|rollback|savepoint|release)\b/i;
/** Of the applications' own statements, none names `pg_catalog`, and none begins like these. */
const HELPER =
  /pg_catalog\.|^(SELECT json_build_array\(ARRAY\[extract|SET transaction_isolation|WITH RECURSIVE odd |SELECT coalesce\(json_agg\(DISTINCT lower)/;

/** A helper is a probe, a question about the session or a part of an analysis. A write includes BEGIN and COMMIT. */
export function purposeOf({ text, transaction, isOnOwnConnection }: Statement): Purpose {
  if (text.includes('pg_logical_emit_message')) return 'mark';
  if (isOnOwnConnection) return 'check';
  if (HELPER.test(text) || HELPER.test(transaction ?? '')) return 'helper';
  if (WRITE.test(text)) return 'write';
  return transaction === undefined ? 'read' : 'read in a transaction';
}

/**
 * Returns the reads of `measured` that need not have reached the database, because they have had the same text, values and result
 * the last time. With `'bypass'`, reads in transactions always have to reach it, and are not remembered.
 */
export function needlessReads(
  { warmUp, measured }: Record<'warmUp' | 'measured', readonly Statement[]>,
  transactions: 'bypass' | 'cache',
): Statement[] {
  const results = new Map<string, string>();
  const isNeedless = (statement: Statement): boolean => {
    const purpose = purposeOf(statement);
    if (purpose !== 'read' && (purpose !== 'read in a transaction' || transactions === 'bypass'))
      return false;
    const previous = results.get(statement.key);
    results.set(statement.key, statement.result);
    return previous === statement.result;
  };
  const [, needless] = [warmUp, measured].map((list) =>
    [...list].sort((a, b) => a.atNs - b.atNs).filter(isNeedless),
  );
  return needless;
}

export const CAUSES = {
  passed: 'the statement mostly bypasses the cache',
  schema: 'a change of the schema would help',
  table: 'the statement needs a whole table',
  row: 'a row has changed, but not the result',
};

/** Attributes a needless read to what the processes report about its statement. */
export function causeOf({ text }: Statement, stats: readonly FollowedStats[]): keyof typeof CAUSES {
  const shown = shownText(formsOf(text).shape);
  const statements = stats.flatMap(({ cachedQueries }) => cachedQueries?.statements ?? []);
  if (statements.some(({ query, passed, missed, served }) => query === shown && passed > missed + served))
    return 'passed';
  const losses = stats
    .flatMap(({ impreciseQueries }) => impreciseQueries)
    .filter(({ query }) => query === shown);
  if (losses.some(({ reason }) => /CREATE INDEX|ALTER TABLE/.test(reason))) return 'schema';
  return losses.length > 0 ? 'table' : 'row';
}
