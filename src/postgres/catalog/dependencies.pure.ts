/**
 * Turns the `dependsOn` of a read into tags. Whenever a dependency cannot be expressed exactly, it is widened: from rows to
 * their table, and from a table to UNFOLLOWED. A mistake therefore costs loads, and never causes a stale value.
 */
import { type Catalog, type Table, typeOfColumn } from './catalog.pure.js';
import type { DependencyMistake } from './table-advice.pure.js';
import {
  ALL,
  arrivalsTag,
  DEFINITIONS,
  departuresTag,
  exactTag,
  resetTag,
  spell,
  tableTag,
  valueTags,
} from './tags.pure.js';

// biome-ignore lint/style/noRestrictedGlobals: only the type is used
type ColumnValue = string | number | bigint | boolean | Date | null;
type Rows = Readonly<Record<string, ColumnValue | readonly ColumnValue[]>>;

/**
 * The rows that a value is computed from, by the name of their table. Use the names in the database, not those of your
 * ORM's models. A table outside the schema `public` is written as `'billing.invoices'`. Name a column only if the query compares
 * it for equality, which may ignore the case of text. If you name several columns, begin with the one that selects the fewest rows.
 *
 * @example
 * const dependsOn: DependsOn = {
 *   users: { id: 7 }, // The row with this ID, or its absence.
 *   orders: { user_id: [7, 8] }, // All rows with one of these values, including those that come or go.
 *   messages: [{ sender_id: 7 }, { recipient_id: 7 }], // The rows that match either condition.
 *   settings: true, // The whole table.
 * };
 */
export type DependsOn = Readonly<Record<string, boolean | Rows | readonly Rows[] | undefined>>;

/** The rows of a table in which every listed column has one of its values. Without columns, it means all rows. */
export interface Dependency {
  readonly table: string;
  readonly columns: readonly (readonly [name: string, values: readonly unknown[]])[];
  /** True if it comes from the analysis of a query, which therefore does not ignore the case of text. */
  readonly isExact?: boolean;
  /** True if another dependency has the primary keys of all rows that matched before the query was sent. */
  readonly hasMembers?: boolean;
}

/** The row tags of each table. A table that is needed as a whole has none. */
export type TagsByTable = Map<Table, Set<string> | undefined>;

/** Validates a `dependsOn` object, and copies it. If it is invalid, the result is a description of the problem. */
export function parseDependsOn(
  given: unknown,
  shown: (value: unknown) => string,
  option = 'dependsOn',
): Dependency[] | string {
  if (!isRecord(given))
    return `${option} must be an object such as { users: { id: 7 }, settings: true }, but is ${shown(given)}.`;
  const dependencies: Dependency[] = [];
  for (const name in given) {
    const rows = given[name];
    if (rows === false) continue;
    const table = name.replaceAll('"', '');
    // It is unclear what undefined is meant to say, and the whole table is the safe choice.
    const conditions = rows === true || rows === undefined ? [{}] : listOf(rows);
    // An empty list matches no rows, but still shows that the caller has not forgotten `dependsOn`.
    if (conditions.length === 0) dependencies.push({ table, columns: [[NO_ROWS, []]] });
    for (const condition of conditions) {
      if (!isRecord(condition))
        return `${option}.${name} must be true or name a column, as in { id: 7 }, but is ${shown(condition)}.`;
      const columns = Object.keys(condition).map((column) => [column, listOf(condition[column])] as const);
      dependencies.push({ table, columns });
    }
  }
  return dependencies;
}

const NO_ROWS = '';

/** Returns undefined if one of the tables is not followed. */
export function resolve(
  dependencies: readonly Dependency[],
  catalog: Catalog,
  onMistake: (mistake: DependencyMistake) => void,
): TagsByTable | undefined {
  const byTable: TagsByTable = new Map();
  let isFollowed = true;
  for (const dependency of dependencies) {
    const table = catalog.find(dependency.table);
    if (table !== undefined) add(byTable, table, rowTagsOf(dependency, table, onMistake));
    else {
      isFollowed = false;
      onMistake({ kind: 'table', name: dependency.table });
    }
  }
  return isFollowed ? byTable : undefined;
}

/**
 * Does the same as `resolve` for the tags that a value has inherited from other followed values, so that they can be widened together
 * with its own. The result is undefined if a tag stands for something that is not followed.
 */
export function resolveInherited(tags: readonly string[], catalog: Catalog): TagsByTable | undefined {
  const byTable: TagsByTable = new Map();
  for (const tag of tags) {
    if (tag === ALL || tag === DEFINITIONS) continue;
    const oid = Number.parseInt(tag, 10);
    const table = catalog.owner(oid);
    if (table?.oid !== oid) return undefined;
    if (tag === tableTag(table)) byTable.set(table, undefined);
    else if (!byTable.has(table)) byTable.set(table, new Set());
    if (tag !== resetTag(table)) byTable.get(table)?.add(tag);
  }
  return byTable;
}

/** Combines several results of `resolve`. The result is undefined if one of them is. */
export function merge(sources: readonly (TagsByTable | undefined)[]): TagsByTable | undefined {
  const byTable: TagsByTable = new Map();
  for (const source of sources) {
    if (source === undefined) return undefined;
    for (const [table, tags] of source) add(byTable, table, tags);
  }
  return byTable;
}

export interface FittedTags {
  /** It is undefined if there is no room even for whole tables. */
  readonly tags: string[] | undefined;
  /** The tables that are needed as a whole only because the tags of their rows did not fit. */
  readonly widened: Table[];
}

/** Returns the tags of a value. Until they fit, the table with the most tags is needed as a whole instead. */
export function tagsOf(byTable: TagsByTable, fits: (tags: readonly string[]) => boolean): FittedTags {
  const tables = [...byTable].sort(([, a], [, b]) => (a?.size ?? 0) - (b?.size ?? 0));
  const widened: Table[] = [];
  for (let kept = tables.length; ; kept--) {
    const tags = [ALL];
    for (const [at, [table, rowTags]] of tables.entries()) {
      if (rowTags === undefined || at >= kept) tags.push(tableTag(table));
      else for (const tag of [resetTag(table), ...rowTags]) tags.push(tag);
    }
    if (fits(tags)) return { tags, widened };
    const [table, rowTags] = tables[kept - 1] ?? [];
    if (!rowTags?.size) return { tags: undefined, widened: [] };
    widened.push(table);
  }
}

/** Every matching row has one of the values in every column, so one column is enough. A key is better than a look-up column. */
function rowTagsOf(
  { columns, isExact, hasMembers }: Dependency,
  table: Table,
  onMistake: (mistake: DependencyMistake) => void,
): string[] | undefined {
  let ofKey: string[] | undefined;
  let ofLookup: string[] | undefined;
  let obstacle: DependencyMistake | undefined;
  let ofNull: DependencyMistake | undefined;
  for (const [name, given] of columns) {
    if (name === NO_ROWS) return [];
    const column = table.facts.columns.find((candidate) => candidate.name === name);
    const type = typeOfColumn(table, name);
    if (column === undefined) onMistake({ kind: 'column', table, name });
    else if (type === undefined)
      obstacle ??= { kind: table.keyTypeOf(column) === undefined ? 'type' : 'old value', table, column };
    else if (ofKey === undefined) {
      // If the column cannot be null, then null matches no row.
      const values = column.isNullable ? given : given.filter((value) => value !== null);
      const texts = values.map((value) => spell(type, value));
      if (!texts.every((text) => text !== undefined)) {
        const value = values[texts.indexOf(undefined)];
        if (value === null) ofNull = { kind: 'value', table, column, value };
        else obstacle ??= { kind: 'value', table, column, value };
        continue;
      }
      const tags = texts.flatMap((text) => (isExact ? exactTag : valueTags)(table, name, text));
      if (table.keys.has(name) || tags.length === 0) ofKey = tags;
      else if (hasMembers) ofKey = [arrivalsTag(table), ...tags];
      else if (ofLookup === undefined) {
        ofLookup = [arrivalsTag(table), departuresTag(table), ...tags];
        obstacle = { kind: 'old value', table, column };
      }
    }
  }
  obstacle ??= ofNull;
  // The analysis of a query reports its own losses of precision.
  if (ofKey === undefined && obstacle !== undefined && !isExact) onMistake(obstacle);
  return ofKey ?? ofLookup;
}

function add(byTable: TagsByTable, table: Table, tags: Iterable<string> | undefined): void {
  const known = byTable.has(table) ? byTable.get(table) : new Set<string>();
  for (const tag of tags ?? []) known?.add(tag);
  byTable.set(table, tags === undefined ? undefined : known);
}

function listOf(value: unknown): unknown[] {
  return Array.isArray(value) ? [...value] : [value];
}

/** This excludes arrays, Maps, dates and promises, whose contents a loop over the properties would miss. */
export function isRecord(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]';
}
