/** Narrows the reach of one call from tables to rows. It runs for every write, so all parsing has been done by `reachOf`. */
import type { Catalog, Table } from '../catalog/catalog.pure.js';
import { spell, tableTag, valueTags } from '../catalog/tags.pure.js';
import { type KeyFilter, MAX_VALUES } from './key-filters.pure.js';
import type { Reach } from './reach.pure.js';

/** Returns `reach.tables`, in which a table is replaced by the tags of some values of one key column, if no other rows can change. */
export function flagEntriesOf(
  { tables, limited }: Reach,
  parameters: readonly unknown[],
  catalog: Catalog | undefined,
): readonly string[] {
  if (limited === undefined) return tables;
  return tables.flatMap((tag) => {
    const table = limited.tables.includes(tag) ? catalog?.owner(Number(tag)) : undefined;
    if (table === undefined || tableTag(table) !== tag) return tag;
    for (const filter of limited.filters) {
      const tags = tagsOf(table, filter, parameters);
      if (tags !== undefined) return tags;
    }
    return tag;
  });
}

function tagsOf(
  table: Table,
  { column, values, isArray, types }: KeyFilter,
  parameters: readonly unknown[],
): string[] | undefined {
  const type = table.keys.get(column);
  if (type === undefined || types.some((other) => other !== type)) return undefined;
  const given = values.map((value) => (typeof value === 'number' ? parameters[value] : value));
  const list = isArray ? given[0] : given;
  if (!Array.isArray(list) || list.length > MAX_VALUES) return undefined;
  const tags: string[] = [];
  for (const value of list) {
    const text = spell(type, value);
    if (text === undefined) return undefined;
    tags.push(...valueTags(table, column, text));
  }
  return tags;
}
