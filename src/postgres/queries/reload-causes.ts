/**
 * Estimates which tables cause the reloads of cached queries. A reload counts for the tables that have changed since this process
 * last used the value. If the query needs some of those as a whole, it counts only for them, because any change of theirs has
 * invalidated it.
 */
import type { Table } from '../catalog/catalog.pure.js';
import type { TagsByTable } from '../catalog/dependencies.pure.js';
import { TableChanges } from '../coordination/table-changes.js';
import type { Follower } from '../follower/follower.js';

/** Each table adds a series to a metric. */
const MAX_TABLES = 500;
const OTHER_TABLES = '(other)';

export class ReloadCauses {
  readonly #changes: TableChanges;
  readonly #counts = new Map<string, number>();

  constructor(follower: Follower) {
    this.#changes = new TableChanges(follower);
  }

  /**
   * @param widened The tables that are needed as a whole, although `dependencies` has their rows.
   * @param usedMs When this process last used the value that was gone.
   */
  add(dependencies: TagsByTable, widened: readonly Table[], usedMs: number): void {
    const tables = [...dependencies.keys()];
    const wholeTables = tables.filter(
      (table) => dependencies.get(table) === undefined || widened.includes(table),
    );
    this.#changes.judgeLater(usedMs, (hasChanged) => {
      for (const { name } of (wholeTables.some(hasChanged) ? wholeTables : tables).filter(hasChanged)) {
        const key = this.#counts.has(name) || this.#counts.size < MAX_TABLES ? name : OTHER_TABLES;
        this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
      }
    });
  }

  counts(): Record<string, number> {
    return Object.fromEntries([...this.#counts].sort(([, a], [, b]) => b - a));
  }
}
