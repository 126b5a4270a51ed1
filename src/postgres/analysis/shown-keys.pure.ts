/**
 * Recognizes a look-up whose result has the primary keys that it depends on, so that it needs no probe. That is the usual way in
 * which an ORM loads a relation: `SELECT * FROM posts WHERE user_id IN ($1, $2)`.
 *
 * Such a query reads one table, and each row that affects its result appears in it. A row that is filtered out, or that comes after
 * the limit, can leave without changing the result. That is not so for a row that is counted or skipped.
 */
import { parameterIndexOf, withoutCasts } from './built-ins.pure.js';
import type { Facts } from './facts.pure.js';
import type { Selection } from './narrowing.pure.js';
import type { Expansion } from './scope.pure.js';

/** With one of these, a row can affect the result without appearing in it. */
const HIDES_ROWS = [
  'hasAggs',
  'groupClause',
  'groupingSets',
  'havingQual',
  'hasWindowFuncs',
  'hasDistinctOn',
];

export interface PlainQuery {
  /** For each column of the result, this is the number of the table's column that it shows, if any. */
  readonly columns: readonly (number | undefined)[];
  /** The index of the parameter after OFFSET. Some ORMs always send one, which is usually 0. */
  readonly offset: number | undefined;
}

export interface ShownKey extends Pick<PlainQuery, 'offset'> {
  /** The position of the selection's `members` in the result. */
  readonly position: number;
}

/** Returns undefined unless the query returns the rows of one table as they are. */
export function plainQueryOf({ scopes, uses }: Expansion): PlainQuery | undefined {
  const [scope] = scopes;
  const { query } = scope;
  if (scopes.length > 1 || uses.length > 1 || scope.entries.length > 1) return undefined;
  const offset = query.isSet('limitOffset')
    ? parameterIndexOf(withoutCasts(query.child('limitOffset')))
    : undefined;
  if (HIDES_ROWS.some((field) => query.isSet(field)) || (query.isSet('limitOffset') && offset === undefined))
    return undefined;
  const shown = query.children('targetList').filter((target) => !target.isSet('resjunk'));
  return { columns: shown.map((target) => scope.originOf(target.child('expr'))?.columns[0].column), offset };
}

export function shownKeyOf(
  plain: PlainQuery | undefined,
  [selection]: readonly Selection[],
  { relations }: Facts,
): ShownKey | undefined {
  if (plain === undefined || selection?.members === undefined) return undefined;
  const { column } = selection.members;
  const position = plain.columns.findIndex((number) => relations[0].columns[number ?? 0]?.name === column);
  return position === -1 ? undefined : { position, offset: plain.offset };
}

/** Returns the position of the primary key in the result of this run, or undefined if the run needs a probe. */
export function keyPositionOf(key: ShownKey | undefined, parameters: readonly unknown[]): number | undefined {
  return key?.offset === undefined || String(parameters[key.offset]) === '0' ? key?.position : undefined;
}
