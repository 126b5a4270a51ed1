/** Collects the changes of the schema that the loads of this process have asked for, and the reloads that each would have saved. */
import type { Loss } from '../analysis/losses.pure.js';
import type { Catalog } from '../catalog/catalog.pure.js';
import type { Follower } from '../follower/follower.js';
import { extendHash, SeenKeys } from '../queries/payoff.pure.js';
import { TableChanges } from '../services/table-changes.js';
import { migrationOf, type Wish, withoutFulfilled } from './migration.pure.js';

export class Advice {
  readonly #follower: Follower;
  readonly #changes: TableChanges;
  /** The wishes by the names of their tables. */
  readonly #wishes = new Map<string, Wish>();
  /** It is created when a load first asks for a change. */
  #loads: SeenKeys | undefined;

  constructor(follower: Follower) {
    this.#follower = follower;
    this.#changes = new TableChanges(follower);
  }

  /** If the key has been loaded before, this reload counts for the fixes of each imprecise table that has changed since. */
  noteLoad(key: string, losses: readonly Pick<Loss, 'table' | 'fixes'>[], catalog: Catalog): void {
    const fixable = losses.flatMap(({ table, fixes }) => {
      const lossy = catalog.tables.get(table);
      return lossy && fixes.length > 0 ? { lossy, wishes: fixes.map((fix) => this.#add(fix)) } : [];
    });
    if (fixable.length === 0) return;
    this.#loads ??= new SeenKeys();
    const hash = extendHash(1, key);
    const loadedMs = this.#loads.usedMs(hash);
    this.#loads.note(hash, this.#follower.around.now());
    if (loadedMs === undefined) return;
    this.#changes.judgeLater(loadedMs, (hasChanged) => {
      const helpful = fixable.flatMap(({ lossy, wishes }) => (hasChanged(lossy) ? wishes : []));
      for (const wish of new Set(helpful)) wish.reloads++;
    });
  }

  async migration(): Promise<string> {
    const { catalog: source, around } = this.#follower;
    const catalog = (await source.current()) ?? source.latest;
    const changes = catalog === undefined ? [] : withoutFulfilled(this.#wishes, catalog);
    if (changes.length === 0) return '';
    const oids = changes.flatMap(({ table }) => table.facts.parts.map(({ oid }) => oid));
    return migrationOf(changes, await around.database.sizes(oids));
  }

  #add({ table, column }: Loss['fixes'][number]): Wish {
    const wish = this.#wishes.get(table) ?? { columns: new Set(), needsOldValues: false, reloads: 0 };
    this.#wishes.set(table, wish);
    if (column === undefined) wish.needsOldValues = true;
    else wish.columns.add(column);
    return wish;
  }
}
