/** Describes the result of a cached query to the option `verify` (see follower/verifier.ts). */
import type { Peeked } from '../../client/index.js';
import type { Check } from '../follower/verifier.js';
import type { Statement } from './statements.js';
import type { RawResult } from './stored-results.pure.js';

export function checkOf(
  statement: Statement,
  peek: () => Promise<Peeked<RawResult> | undefined>,
  reload: () => Promise<RawResult | undefined>,
  discard: Check['discard'],
): Check {
  return {
    discard,
    subject: `The result of the statement ${statement.query}`,
    causes:
      'If it calls a function, check the tables that the option functions lists for that. A LIMIT without a complete ORDER BY can also cause this.',
    async peek() {
      const entry = await peek();
      return entry?.value && { ...entry, value: rowsIn(entry.value) };
    },
    async load() {
      const result = await reload();
      return result && { value: rowsIn(result) };
    },
  };
}

/** The order of the rows does not count, because a statement without ORDER BY can return them in any. */
function rowsIn({ rows }: RawResult): string[] {
  return rows.map((row) => JSON.stringify(row)).sort();
}
