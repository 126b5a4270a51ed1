/** Collects the changes of the schema that the loads of this process have asked for, and the queries that each would have saved. */
import type { ReadAnalysis } from '../analysis/analysis.pure.js';
import type { Loss } from '../analysis/losses.pure.js';
import { fixesForProbe } from '../analysis/probe.pure.js';
import type { Catalog } from '../catalog/catalog.pure.js';
import { type FollowerView, TableChanges } from '../coordination/table-changes.js';
import { extendHash, SeenKeys } from '../pools/seen-keys.pure.js';
import { migrationOf, type Wish, withoutFulfilled } from './migration.pure.js';

/** A probe is cheap, so a change that saves nothing else is advised only after this many. */
const MIN_PROBES = 100;
/** The logger is notified once a change would have saved this many queries. */
const NOTABLE_QUERIES = 1_000;

export class Advice {
  readonly #follower: FollowerView;
  readonly #changes: TableChanges;
  /** The wishes by the names of their tables. */
  readonly #wishes = new Map<string, Wish>();
  /** It is created when a load first asks for a change. */
  #loads: SeenKeys | undefined;

  constructor(follower: FollowerView) {
    this.#follower = follower;
    this.#changes = new TableChanges(follower);
  }

  /** If the key has been loaded before, this reload asks for the fixes of each imprecise table that has changed since. */
  noteLoad(key: string, losses: readonly Pick<Loss, 'table' | 'fixes'>[], catalog: Catalog): void {
    const fixable = losses.flatMap(({ table, fixes }) => {
      const lossy = catalog.tables.get(table);
      return lossy && fixes.length > 0 ? { lossy, fixes } : [];
    });
    if (fixable.length === 0) return;
    this.#loads ??= new SeenKeys();
    const hash = extendHash(1, key);
    const loadedMs = this.#loads.usedMs(hash);
    this.#loads.note(hash, this.#follower.around.now());
    if (loadedMs === undefined) return;
    this.#changes.judgeLater(loadedMs, (hasChanged) => {
      const helpful = fixable.flatMap(({ lossy, fixes }) => (hasChanged(lossy) ? fixes : []));
      for (const wish of new Set(helpful.map((fix) => this.#add(fix)))) {
        wish.reloads++;
        this.#logIfNotable(wish);
      }
    });
  }

  noteProbe(analysis: ReadAnalysis): void {
    for (const table of new Set(fixesForProbe(analysis).map((fix) => fix.table))) {
      const wish = this.#wishOf(table);
      if (++wish.probes >= MIN_PROBES) wish.needsOldValues = true;
      this.#logIfNotable(wish);
    }
  }

  async migration(wishes: ReadonlyMap<string, Wish> = this.#wishes): Promise<string> {
    const { catalog: source, around } = this.#follower;
    const catalog = (await source.current()) ?? source.latest;
    const changes = catalog === undefined ? [] : withoutFulfilled(wishes, catalog);
    if (changes.length === 0) return '';
    const oids = changes.flatMap(({ table }) => table.facts.parts.map(({ oid }) => oid));
    return migrationOf(changes, await around.database.sizes(oids));
  }

  /** The message contains the SQL, because the user may be unable to call `advise` in the application. */
  #logIfNotable(wish: Wish): void {
    if (wish.isLogged || wish.reloads + wish.probes < NOTABLE_QUERIES) return;
    wish.isLogged = true;
    const log = (sql: string): void => {
      if (sql !== '')
        this.#follower.around.inform(`A change of a table would save queries:\n${sql.trimEnd()}`);
    };
    this.migration(new Map([[wish.table, wish]])).then(log, () => {});
  }

  #add({ table, column }: Loss['fixes'][number]): Wish {
    const wish = this.#wishOf(table);
    if (column === undefined) wish.needsOldValues = true;
    else wish.columns.add(column);
    return wish;
  }

  #wishOf(table: string): Wish {
    const wish = this.#wishes.get(table) ?? {
      table,
      columns: new Set(),
      needsOldValues: false,
      reloads: 0,
      probes: 0,
      isLogged: false,
    };
    this.#wishes.set(table, wish);
    return wish;
  }
}
