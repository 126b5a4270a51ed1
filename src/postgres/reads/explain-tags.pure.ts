/**
 * Translates the tags that `cache.explain` shows back into dependencies (see tags.pure.ts). It needs no catalog, so that
 * `nuthatch explain` can use it too.
 */
import { ALL, DEFINITIONS, UNFOLLOWED } from '../catalog/tags.pure.js';

/** `cache.explain` prepends this to the library's own tags. */
const INTERNAL = '(internal) ';
const TABLE_TAG = /^(\d+)(?:$|:(?:([*+-])$|(.*?)=(.*)))/s;

/** True stands for the whole table. Otherwise, a change of a row that matches any of the conditions invalidates the value. */
export type TaggedRows = true | Record<string, string[]>[];

export interface TagMeanings {
  /** The dependencies by the OID of their table. */
  readonly tables: ReadonlyMap<number, TaggedRows>;
  /** The tables in which every update and delete counts, besides the new rows that match a condition. */
  readonly departures: ReadonlySet<number>;
  readonly isUnfollowed: boolean;
  /** True if the value was read with `maxAge`, or is built from one that was. */
  readonly isAged: boolean;
  /** The tags of the application, and those of other followers. */
  readonly others: readonly string[];
}

/**
 * @param name The `name` option of the follower.
 * @param tagPrefix The beginning of the follower's tags.
 * @param reveal Returns the value for a digest, if it is known.
 */
export function meaningsOf(
  shown: readonly string[],
  name: string,
  tagPrefix: string,
  reveal: (digest: string) => string,
): TagMeanings {
  const start = INTERNAL + tagPrefix;
  const aged = `${INTERNAL}nuthatch-aged:${name}`;
  const built = `${INTERNAL}nuthatch-built:${name}`;
  const byTable = new Map<number, Map<string, string[]> | true>();
  const departures = new Set<number>();
  const others: string[] = [];
  for (const tag of shown) {
    const own = tag.startsWith(start) ? tag.slice(start.length) : '';
    const [, digits, sign, column, value] = TABLE_TAG.exec(own) ?? [];
    if (digits === undefined) {
      if (tag !== aged && tag !== built && ![ALL, DEFINITIONS, UNFOLLOWED].includes(own)) others.push(tag);
      continue;
    }
    const oid = Number(digits);
    const columns = own === digits || (byTable.get(oid) ?? new Map<string, string[]>());
    byTable.set(oid, columns);
    if (sign === '-') departures.add(oid);
    if (columns !== true && column !== undefined)
      columns.set(column, [...(columns.get(column) ?? []), reveal(value)]);
  }
  const tables = new Map<number, TaggedRows>();
  for (const [oid, columns] of byTable)
    tables.set(
      oid,
      columns === true || [...columns].map(([column, values]) => ({ [column]: values.sort() })),
    );
  return {
    tables,
    departures,
    isUnfollowed: shown.includes(start + UNFOLLOWED),
    isAged: shown.includes(aged),
    others,
  };
}
