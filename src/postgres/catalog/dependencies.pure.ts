/**
 * Turns the `dependsOn` of a read into tags. Whenever a dependency cannot be expressed exactly, it is widened: from rows to
 * their table, and from a table to UNFOLLOWED. A mistake therefore costs loads, and never causes a stale value.
 */
import type { Catalog, Table } from './catalog.pure.js';
import type { DependencyMistake } from './table-advice.pure.js';
import { ALL, DEFINITIONS, resetTag, spell, tableTag, UNFOLLOWED, valueTags } from './tags.pure.js';

// biome-ignore lint/style/noRestrictedGlobals: only the type is used
type ColumnValue = string | number | bigint | boolean | Date | null;
type Rows = Readonly<Record<string, ColumnValue | readonly ColumnValue[]>>;

/**
 * The rows that a value is computed from, by the name of their table. Use the names in the database, not those of your
 * ORM's models. A table outside the schema `public` is written as `'billing.invoices'`. Name a column only if the query compares
 * it for equality, which may ignore the case of text.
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
    if (table !== undefined) add(byTable, table, rowTagsOf(dependency, table, catalog, onMistake));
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

/**
 * Returns the tags of a value. If they do not fit into `room`, the tables with the most tags are needed as a whole.
 *
 * @param sources The results of `resolve`.
 */
export function tagsOf(sources: readonly (TagsByTable | undefined)[], room: number): string[] {
  const byTable: TagsByTable = new Map();
  for (const source of sources) {
    if (source === undefined) return [UNFOLLOWED];
    for (const [table, tags] of source) add(byTable, table, (tags?.size ?? 0) > room ? undefined : tags);
  }
  let left = room - 1 - byTable.size;
  if (left < 0) return [UNFOLLOWED];
  const all = [ALL];
  for (const [table, tags] of [...byTable].sort(([, a], [, b]) => (a?.size ?? 0) - (b?.size ?? 0))) {
    if (tags === undefined || tags.size > left) all.push(tableTag(table));
    else {
      all.push(resetTag(table), ...tags);
      left -= tags.size;
    }
  }
  return all;
}

/** Every matching row has one of the values in every column, so the first column that can be used is enough. */
function rowTagsOf(
  { columns }: Dependency,
  table: Table,
  catalog: Catalog,
  onMistake: (mistake: DependencyMistake) => void,
): string[] | undefined {
  let tags: string[] | undefined;
  let obstacle: DependencyMistake | undefined;
  for (const [name, given] of columns) {
    if (name === NO_ROWS) return [];
    const column = table.facts.columns.find((candidate) => candidate.name === name);
    const type = table.keys.get(name);
    if (column === undefined) onMistake({ kind: 'column', table, name });
    else if (type === undefined)
      obstacle ??= { kind: catalog.keyTypeOf(column) === undefined ? 'type' : 'old value', table, column };
    else if (tags === undefined) {
      // If the column cannot be null, then null matches no row.
      const values = column.isNullable ? given : given.filter((value) => value !== null);
      const texts = values.map((value) => spell(type, value));
      const at = texts.indexOf(undefined);
      if (at === -1) tags = texts.flatMap((text) => valueTags(table, name, text as string));
      else if (values[at] !== null) obstacle ??= { kind: 'value', table, column, value: values[at] };
    }
  }
  if (tags === undefined && obstacle !== undefined) onMistake(obstacle);
  return tags;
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
