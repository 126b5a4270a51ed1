/**
 * Collects what one or more transactions have changed, as the tags to delete. Its size is bounded: above MAX_TAGS, the
 * relation with the most tags is reset instead.
 *
 * Changes are recorded by relation, together with the table that the relation belonged to at that time. If the catalog has
 * changed by the time that they are invalidated, the recorded tags may be the wrong ones, so the table is reset.
 */
import type { Catalog, Table } from './catalog.pure.js';
import { resetTag, tableTag, valueTags } from './tags.pure.js';

/** Deleting this many tags takes about a third of a second. */
export const MAX_TAGS = 10_000;

export interface ChangedRow {
  /** The OID of the table or partition. */
  readonly relation: number;
  /** Returns the old and new values of a column, without nulls. The result is undefined if the log lacks one of them. */
  valuesOf(column: string): readonly string[] | undefined;
}

interface RelationChanges {
  readonly table: Table | undefined;
  /** It is undefined if the table is to be reset. */
  rowTags: Set<string> | undefined;
}

export class Changes {
  readonly #relations = new Map<number, RelationChanges>();
  #tagCount = 0;

  get isEmpty(): boolean {
    return this.#relations.size === 0;
  }

  addRow(row: ChangedRow, catalog: Catalog): void {
    const table = catalog.owner(row.relation);
    const changes = this.#changesOf(row.relation, table);
    if (table === undefined || changes.rowTags === undefined) return;
    for (const column of table.keys.keys()) {
      const values = row.valuesOf(column);
      if (values === undefined) this.#reset(changes);
      for (const value of values ?? [])
        for (const tag of valueTags(table, column, value)) this.#addTag(changes, tag);
    }
  }

  addTruncation(relation: number, catalog: Catalog): void {
    this.#reset(this.#changesOf(relation, catalog.owner(relation)));
  }

  addAll(other: Changes): void {
    for (const [relation, { table, rowTags }] of other.#relations) {
      const changes = this.#changesOf(relation, table);
      if (rowTags === undefined) this.#reset(changes);
      for (const tag of rowTags ?? []) this.#addTag(changes, tag);
    }
  }

  /** Returns the tags to delete, and the number of tables that they reset. */
  toTags(catalog: Catalog): { tags: string[]; resets: number } {
    const tags = new Set<string>();
    const reset = new Set<Table>();
    for (const [relation, { table: recorded, rowTags }] of this.#relations) {
      const table = catalog.owner(relation);
      if (table === undefined) continue;
      tags.add(tableTag(table));
      if (rowTags === undefined || !isSame(recorded, table)) reset.add(table);
      else for (const tag of rowTags) tags.add(tag);
    }
    return { tags: [...[...reset].map(resetTag), ...tags], resets: reset.size };
  }

  isTooLarge(): boolean {
    return this.#tagCount > MAX_TAGS;
  }

  #changesOf(relation: number, table: Table | undefined): RelationChanges {
    let changes = this.#relations.get(relation);
    if (changes === undefined) this.#relations.set(relation, (changes = { table, rowTags: new Set() }));
    else if (!isSame(changes.table, table)) this.#reset(changes);
    return changes;
  }

  #addTag({ rowTags }: RelationChanges, tag: string): void {
    if (rowTags === undefined || rowTags.has(tag)) return;
    rowTags.add(tag);
    this.#tagCount++;
    if (!this.isTooLarge()) return;
    const sizeOf = (changes: RelationChanges): number => changes.rowTags?.size ?? 0;
    this.#reset([...this.#relations.values()].reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a)));
  }

  #reset(changes: RelationChanges): void {
    this.#tagCount -= changes.rowTags?.size ?? 0;
    changes.rowTags = undefined;
  }
}

function isSame(a: Table | undefined, b: Table | undefined): boolean {
  return a === b || a?.definition === b?.definition;
}
