/** Reads the tags that a value has inherited from other followed values, so that they can be widened together with its own. */
import type { Catalog } from './catalog.pure.js';
import type { TagsByTable } from './dependencies.pure.js';
import { ALL, DEFINITIONS, resetTag, tableTag } from './tags.pure.js';

/** Returns the same as `resolve` does for dependencies. That is undefined if a tag stands for something that is not followed. */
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
