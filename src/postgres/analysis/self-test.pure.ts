/**
 * Checks that a server's trees mean what the analysis assumes. The format is internal: a new version can renumber the kinds of
 * joins, and constants are raw bytes in the server's order. So one known query must yield exactly the known conditions.
 */
import { outlineOf } from './analysis.pure.js';
import type { Condition, Source } from './conditions.pure.js';
import { EQUALS } from './facts.pure.js';

/** Its columns 3 and 4, `objsubid` and `description`, have the types integer and text. */
const TABLE = 'pg_catalog.pg_description';
/** No system catalog has a column of this type, so its bytes are checked directly. */
const UUID = '000102030405060708090a0b0c0d0e0f';
const UUID_BYTES = '[ 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 ]';

const joined = (type: string, filter = 'true'): string =>
  `SELECT FROM t a ${type} JOIN t b ON a.n = 1 AND b.n = 2 WHERE ${filter}`;
const filtered = (subquery: string): string => `SELECT FROM (${subquery}) s WHERE n = 3`;

/** Each query is listed with its conditions. A number after # is a column. */
const CASES: readonly (readonly [query: string, ...conditions: string[]])[] = [
  [`SELECT FROM t WHERE n = ANY (ARRAY[-2, 5000000000, $1]) OR s = 'abc'`, '#3=-2,5000000000,$1 or #4=abc'],
  ['SELECT FROM t WHERE n = ALL (ARRAY[1]) AND NOT n = 1'],
  [joined('INNER'), '#3=1', '#3=2'],
  [joined('LEFT', 'b.n IS NULL'), '#3=2'],
  [joined('FULL', 'b.n IS NOT NULL'), '#3=1'],
  [joined('RIGHT'), '#3=1'],
  [filtered('SELECT n FROM t GROUP BY n'), '#3=3'],
  [filtered('SELECT n FROM t GROUP BY ROLLUP (n)')],
  [filtered('SELECT n FROM t LIMIT 1')],
  [filtered('SELECT n FROM t OFFSET 1')],
  [filtered('SELECT n, pg_catalog.rank() OVER () FROM t')],
  [filtered('SELECT DISTINCT ON (s) n FROM t')],
  [filtered('SELECT n FROM t UNION SELECT 1')],
  [
    'SELECT FROM t WHERE EXISTS (SELECT WHERE n = 4) AND EXISTS (SELECT pg_catalog.count(*) WHERE n = 5)',
    '#3=4',
  ],
  [
    'SELECT FROM t WHERE 6 = ANY (SELECT n FROM t) AND 7 = ALL (SELECT n FROM t) AND s = (SELECT s FROM t)',
    '#3=6',
    '#4=#4',
  ],
  ['SELECT CURRENT_DATE FROM pg_catalog.pg_timezone_names'],
];

/** It only has to be parsed, and needs no privilege. */
export const SELF_TEST = `WITH t AS (SELECT objsubid AS n, description AS s FROM ${TABLE})
  SELECT '${UUID}'::pg_catalog.uuid, ${CASES.map(([query]) => `EXISTS (${query})`).join(', ')}`.replaceAll(
  ' = ',
  ` ${EQUALS} `,
);

export function passesSelfTest(tree: string): boolean {
  const outline = outlineOf(tree, SELF_TEST);
  if (outline.kind !== 'read') return false;
  const { conditions, survey } = outline;
  const expected = CASES.flatMap(([, ...known]) => known);
  return (
    conditions.map(shown).join('; ') === expected.join('; ') &&
    survey.usesView &&
    survey.hasClockKeyword &&
    tree.replaceAll('\n', ' ').includes(UUID_BYTES)
  );
}

function shown(condition: Condition): string {
  if (condition.kind === 'alternatives') return condition.branches.flat().map(shown).join(' or ');
  return `#${condition.column}=${condition.sources.map(shownSource).join(',')}`;
}

function shownSource(source: Source): string {
  if (source.kind === 'constant') return String(source.value);
  return source.kind === 'column' ? `#${source.column}` : `$${source.index + 1}`;
}
