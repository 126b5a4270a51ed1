/**
 * Collects what one or more transactions have changed, as the tags to delete. Its size is bounded. Above MAX_TAGS, the tags of
 * look-up columns are replaced with one tag for their table. If that is not enough, the relation with the most tags is reset.
 *
 * Changes are recorded by relation, together with the table that the relation belonged to at that time. If the catalog has
 * changed by the time that they are invalidated, the recorded tags may be the wrong ones, so the table is reset. If only its
 * look-up columns differ, only its look-ups are invalidated.
 */

import type { Catalog, Table } from '../catalog/catalog.pure.js';
import { arrivalsTag, departuresTag, tableTag, valueTags } from '../catalog/tags.pure.js';
import type { ChangedRow } from '../database/log-messages.pure.js';

/** Deleting this many tags takes about a third of a second. */
export const MAX_TAGS = 10_000;

/** A table whose values must all be invalidated. See resets.ts. */
export interface TableReset {
  readonly scope: Table;
  readonly cause: 'altered' | 'truncated' | 'too many rows' | 'missing value';
}

interface RelationChanges {
  readonly table: Table | undefined;
  readonly rowTags: Set<string>;
  /** The tags of the new values in look-up columns. Once this is undefined, the table's `arrivalsTag` stands for them. */
  lookupTags: Set<string> | undefined;
  hasDepartures: boolean;
  /** Once this is set, the table is to be reset, and no further tags are collected. */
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
        for (const tag of valueTags(table, column, value)) this.#addTag(changes, changes.rowTags, tag);
    }
    changes.hasDepartures ||= !row.isInsert;
    for (const column of table.lookups.keys()) {
      if (changes.lookupTags === undefined) break;
      const values = row.newValuesOf(column);
      if (values === undefined) this.#dropLookups(changes);
      for (const value of values ?? [])
        for (const tag of valueTags(table, column, value)) this.#addTag(changes, changes.lookupTags, tag);
    }
  }

  addTruncation(relation: number, catalog: Catalog): void {
    this.#reset(this.#changesOf(relation, catalog.owner(relation)), 'truncated');
  }

  addAll(other: Changes): void {
    for (const [relation, { table, rowTags, lookupTags, hasDepartures, resetCause }] of other.#relations) {
      const changes = this.#changesOf(relation, table);
      if (resetCause !== undefined) this.#reset(changes, resetCause);
      if (lookupTags === undefined) this.#dropLookups(changes);
      changes.hasDepartures ||= hasDepartures;
      for (const tag of rowTags) this.#addTag(changes, changes.rowTags, tag);
      for (const tag of lookupTags ?? []) this.#addTag(changes, changes.lookupTags, tag);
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
    for (const [relation, { table: recorded, rowTags, lookupTags, hasDepartures, resetCause }] of this
      .#relations) {
      const table = catalog.owner(relation);
      if (table === undefined) continue;
      tags.add(tableTag(table));
      const cause = resetCause ?? (recorded?.keyDefinition === table.keyDefinition ? undefined : 'altered');
      if (cause !== undefined) resets.push({ scope: table, cause });
      else for (const tag of rowTags) tags.add(tag);
      if (cause !== undefined || table.lookups.size === 0) continue;
      const isComplete = lookupTags !== undefined && recorded?.definition === table.definition;
      for (const tag of isComplete ? lookupTags : [arrivalsTag(table)]) tags.add(tag);
      if (hasDepartures) tags.add(departuresTag(table));
    }
    return { tags: [...tags], resets };
  }

  isTooLarge(): boolean {
    return this.#tagCount > MAX_TAGS;
  }

  #changesOf(relation: number, table: Table | undefined): RelationChanges {
    let changes = this.#relations.get(relation);
    if (changes === undefined) {
      changes = { table, rowTags: new Set(), lookupTags: new Set(), hasDepartures: false };
      this.#relations.set(relation, changes);
    } else if (changes.table?.keyDefinition !== table?.keyDefinition) this.#reset(changes, 'altered');
    else if (changes.table?.definition !== table?.definition) this.#dropLookups(changes);
    return changes;
  }

  #addTag({ resetCause }: RelationChanges, tags: Set<string> | undefined, tag: string): void {
    if (resetCause !== undefined || tags === undefined || tags.has(tag)) return;
    tags.add(tag);
    this.#tagCount++;
    if (!this.isTooLarge()) return;
    const largest = this.#largestBy('lookupTags');
    if (largest.lookupTags?.size) this.#dropLookups(largest);
    else this.#reset(this.#largestBy('rowTags'), 'too many rows');
  }

  #largestBy(tags: 'rowTags' | 'lookupTags'): RelationChanges {
    return [...this.#relations.values()].reduce((a, b) =>
      (b[tags]?.size ?? 0) > (a[tags]?.size ?? 0) ? b : a,
    );
  }

  #dropLookups(changes: RelationChanges): void {
    this.#tagCount -= changes.lookupTags?.size ?? 0;
    changes.lookupTags = undefined;
  }

  #reset(changes: RelationChanges, cause: TableReset['cause']): void {
    this.#tagCount -= changes.rowTags.size;
    changes.rowTags.clear();
    this.#dropLookups(changes);
    changes.resetCause ??= cause;
  }
}
