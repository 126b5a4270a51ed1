/** Lists the queries whose values depend on more than single rows, and warns about those that are hardly cached at all. */

import { BoundedMap } from '../../base/index.js';
import { warnOnce } from '../../engines/index.js';
import type { Loss } from '../analysis/losses.pure.js';
import { shownText } from '../analysis/query-text.pure.js';
import type { Catalog, Table } from '../catalog/catalog.pure.js';
import { RecentTexts } from './recent-texts.pure.js';

/** A longer text is not analyzed, because that would block the process. */
export const MAX_TEXT_LENGTH = 100_000;
const MAX_LISTED = 100;
/** All warnings of the library share one limit, of which these must leave enough. */
const MAX_WARNINGS = 32;
const EFFECTS = { brief: 'A value is cached for a second at most.', 'not stored': 'A value is not cached.' };

/**
 * A query of a tracked pool that makes its values be loaded more often than their rows change.
 *
 * @example
 * for (const { query, reason } of followed.stats().impreciseQueries) console.log(query, reason);
 */
export interface ImpreciseQuery {
  /** The shortened text of the query, without its literals. It is empty if the cause lies with a loader as a whole. */
  readonly query: string;
  /**
   * Whether the values depend on a whole table or on a large part of it, are cached for a second at most (`'brief'`), or are not
   * stored.
   */
  readonly effect: 'whole table' | 'brief' | 'not stored';
  /** The name of the whole table, or `undefined` for the other effects. */
  readonly table: string | undefined;
  /** The cause and the remedy, including the SQL that would make the query precise, if there is any. */
  readonly reason: string;
}

export class ImpreciseQueries {
  /** The most recent ones come last. */
  readonly #listed = new BoundedMap<string, ImpreciseQuery>(MAX_LISTED);
  readonly #shownTexts = new RecentTexts<string>();
  readonly #warned = new Set<string>();
  #catalog: Catalog | undefined;

  list(): ImpreciseQuery[] {
    return [...this.#listed.values()];
  }

  /** Another catalog empties the list. A query that is still imprecise is added again by its next load. */
  useCatalog(catalog: Catalog): void {
    if (catalog !== this.#catalog) this.#listed.clear();
    this.#catalog = catalog;
  }

  addLosses(text: string, losses: readonly Loss[]): void {
    for (const { table, reason } of losses) this.add(text, 'whole table', reason, table);
  }

  /**
   * Reports the tables that a value needs as a whole for lack of room.
   *
   * @param key The key of a loader's value. The result of a cached query has none.
   */
  addWidened(text: string, tables: readonly Table[], key?: string): void {
    if (tables.length === 0) return;
    const subject = key === undefined ? 'The result' : `The value of '${key}'`;
    const reason = `${subject} depends on more rows than fit into its tags, and this table has the most.${key === undefined ? '' : ' Cache smaller parts separately.'}`;
    for (const { name } of tables) this.add(text, 'whole table', reason, name);
  }

  add(text: string, effect: ImpreciseQuery['effect'], reason: string, table?: string): void {
    const query =
      this.#shownTexts.get(text) ?? this.#shownTexts.set(text, shownText(text.slice(0, MAX_TEXT_LENGTH)));
    const key = `${query}\0${table ?? reason}`;
    this.#listed.set(key, { query, effect, table, reason });
    if (effect === 'whole table' || this.#warned.size >= MAX_WARNINGS) return;
    this.#warned.add(key);
    warnOnce({
      code: 'POSTGRES_UNFOLLOWED_QUERY',
      kind: key,
      message: `${EFFECTS[effect]} ${describeQuery({ query, reason })}`,
    });
  }
}

export function describeQuery({ query, reason }: Pick<ImpreciseQuery, 'query' | 'reason'>): string {
  return query === '' ? reason : `${reason} Query: ${query}`;
}
