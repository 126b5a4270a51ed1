/** Sorts the statements on the wire by their purpose, and computes how few of them a perfect cache would send. */
import type { Statement } from './wire.js';

export type Purpose = 'read' | 'read in a transaction' | 'write' | 'helper' | 'mark' | 'check';

const WRITE = /^\s*(insert|update|delete|begin|start transaction|commit|rollback|savepoint|release)\b/i;
/** Of the applications' own statements, none names `pg_catalog`, and none begins like these. */
const HELPER =
  /pg_catalog\.|^(SELECT json_build_object\('server'|BEGIN ISOLATION LEVEL READ COMMITTED, READ ONLY|SET LOCAL)/;

/** A helper is a probe, a question about the session or a part of an analysis. A write includes BEGIN and COMMIT. */
export function purposeOf({ text, transaction, isOnOwnConnection }: Statement): Purpose {
  if (text.includes('pg_logical_emit_message')) return 'mark';
  if (isOnOwnConnection) return 'check';
  if (HELPER.test(text) || HELPER.test(transaction ?? '')) return 'helper';
  if (WRITE.test(text)) return 'write';
  return transaction === undefined ? 'read' : 'read in a transaction';
}

/**
 * Counts the reads of `measured` that must reach the database, because their text and values are new, or because their
 * result differs from the last time. With `'bypass'`, reads in transactions always reach it, and are not remembered.
 */
export function fewestReads(
  warmUp: readonly Statement[],
  measured: readonly Statement[],
  transactions: 'bypass' | 'cache',
): number {
  const results = new Map<string, string>();
  const mustRun = (statement: Statement): boolean => {
    const purpose = purposeOf(statement);
    if (purpose === 'read in a transaction' && transactions === 'bypass') return true;
    if (!purpose.startsWith('read') || results.get(statement.key) === statement.result) return false;
    results.set(statement.key, statement.result);
    return true;
  };
  const count = (statements: readonly Statement[]): number =>
    [...statements].sort((a, b) => a.atNs - b.atNs).filter(mustRun).length;
  count(warmUp);
  return count(measured);
}
