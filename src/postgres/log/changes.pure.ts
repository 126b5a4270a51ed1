/**
 * Collects what one or more transactions have changed, as the tags to delete. Its size is bounded: above MAX_TAGS, the
 * relation with the most tags is reset instead.
 *
 * Changes are recorded by relation, together with the table that the relation belonged to at that time. If the catalog has
 * changed by the time that they are invalidated, the recorded tags may be the wrong ones, so the table is reset.
 */
import type { Catalog, Table } from '../catalog/catalog.pure.js';
import { tableTag, valueTags } from '../catalog/tags.pure.js';

/** Deleting this many tags takes about a third of a second. */
export const MAX_TAGS = 10_000;

export interface ChangedRow {
  /** The OID of the table or partition. */
  readonly relation: number;
  /** Returns the old and new values of a column, without nulls. The result is undefined if the log lacks one of them. */
  valuesOf(column: string): readonly string[] | undefined;
}

/** A table whose values must all be invalidated. See resets.ts. */
export interface TableReset {
  readonly scope: Table;
  readonly cause: 'altered' | 'truncated' | 'too many rows' | 'missing value';
}

interface RelationChanges {
  readonly table: Table | undefined;
  readonly rowTags: Set<string>;
  /** Once this is set, the table is to be reset, and `rowTags` stays empty. */
  resetCause?: TableReset['cause'];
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
    if (table === undefined || changes.resetCause !== undefined) return;
    for (const column of table.keys.keys()) {
      const values = row.valuesOf(column);
      if (values === undefined) this.#reset(changes, 'missing value');
      for (const value of values ?? [])
        for (const tag of valueTags(table, column, value)) this.#addTag(changes, tag);
    }
  }

  addTruncation(relation: number, catalog: Catalog): void {
    this.#reset(this.#changesOf(relation, catalog.owner(relation)), 'truncated');
  }

  addAll(other: Changes): void {
    for (const [relation, { table, rowTags, resetCause }] of other.#relations) {
      const changes = this.#changesOf(relation, table);
      if (resetCause !== undefined) this.#reset(changes, resetCause);
      for (const tag of rowTags) this.#addTag(changes, tag);
    }
  }

  /** Returns the OIDs of the followed tables that have changed. */
  tables(): number[] {
    return [...this.#relations.values()].flatMap(({ table }) => table?.oid ?? []);
  }

  /** Returns the tags to delete, and the tables to reset. */
  toTags(catalog: Catalog): { tags: string[]; resets: TableReset[] } {
    const tags = new Set<string>();
    const resets: TableReset[] = [];
    for (const [relation, { table: recorded, rowTags, resetCause }] of this.#relations) {
      const table = catalog.owner(relation);
      if (table === undefined) continue;
      tags.add(tableTag(table));
      const cause = resetCause ?? (isSame(recorded, table) ? undefined : 'altered');
      if (cause !== undefined) resets.push({ scope: table, cause });
      else for (const tag of rowTags) tags.add(tag);
    }
    return { tags: [...tags], resets };
  }

  isTooLarge(): boolean {
    return this.#tagCount > MAX_TAGS;
  }

  #changesOf(relation: number, table: Table | undefined): RelationChanges {
    let changes = this.#relations.get(relation);
    if (changes === undefined) this.#relations.set(relation, (changes = { table, rowTags: new Set() }));
    else if (!isSame(changes.table, table)) this.#reset(changes, 'altered');
    return changes;
  }

  #addTag({ rowTags, resetCause }: RelationChanges, tag: string): void {
    if (resetCause !== undefined || rowTags.has(tag)) return;
    rowTags.add(tag);
    this.#tagCount++;
    if (!this.isTooLarge()) return;
    const largest = [...this.#relations.values()].reduce((a, b) => (b.rowTags.size > a.rowTags.size ? b : a));
    this.#reset(largest, 'too many rows');
  }

  #reset(changes: RelationChanges, cause: TableReset['cause']): void {
    this.#tagCount -= changes.rowTags.size;
    changes.rowTags.clear();
    changes.resetCause ??= cause;
  }
}

function isSame(a: Table | undefined, b: Table | undefined): boolean {
  return a === b || a?.definition === b?.definition;
}
