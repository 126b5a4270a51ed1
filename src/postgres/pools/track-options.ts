/** The options of `followed.track`. */

import { checkOptions, type OptionRule, shown } from '../../adapters/index.js';
import { ClientOptionsError } from '../../client/index.js';
import type { ReadAnalysis } from '../analysis/analysis.pure.js';
import { SEARCH_PATH, settingNamed } from '../analysis/settings.pure.js';
import { type Dependency, type DependsOn, isRecord, parseDependsOn } from '../catalog/dependencies.pure.js';
import { digestOf } from '../catalog/digests.js';

/**
 * The options of `followed.track`.
 *
 * @example
 * followed.track(pool, { cache: true, functions: { order_total: { items: true }, slugify: {} } });
 */
export interface TrackOptions {
  /**
   * If true, the pool answers plain `SELECT` statements from the cache, and its writes resolve once every process will read them,
   * or after 500 ms at most. Transactions, and statements whose results can change without a write, go to the database. Results
   * are kept for the cache's `ttl` at most. Default: `false`.
   */
  readonly cache?: boolean | undefined;
  /**
   * What each of your own SQL functions reads, in the form of `dependsOn`. A function outside the schema `public` is written as
   * `'billing.total'`. A value whose query calls a function that is missing here is cached for a second at most. The clock counts
   * as the function `now`, so `{ now: {} }` accepts that such values age until their `ttl`. Default: none.
   */
  readonly functions?: Readonly<Record<string, DependsOn>> | undefined;
  /**
   * The settings of a session that your keys account for, such as `['app.tenant_id']`, including the keys of values that are built from
   * others. The role is `'current_user'`, the search path is `'search_path'`, and `'*'` stands for all settings. If a loader's query or a
   * policy depends on any other setting, the value is neither cached nor shared. Default: none.
   */
  readonly settingsInKeys?: readonly string[] | undefined;
  /**
   * Your own SQL functions that read no custom setting and no temporary table, such as `['slugify']`. Once a connection has a setting
   * such as `app.user_id`, any other function of yours is assumed to read it. A query that calls one is then not cached on that
   * connection, and a loader's value only if `settingsInKeys` names the setting. Default: none.
   */
  readonly functionsWithoutSettings?: readonly string[] | undefined;
}

const rules: Record<keyof TrackOptions, OptionRule> = {
  cache: ['a boolean', (given) => typeof given === 'boolean'],
  functions: ['an object such as { order_total: { items: true }, slugify: {} }', isRecord],
  functionsWithoutSettings: [
    "a list of names such as ['slugify']",
    (names) => Array.isArray(names) && names.every((name) => typeof name === 'string'),
  ],
  settingsInKeys: [
    "a list of names such as ['app.tenant_id']",
    (names) =>
      Array.isArray(names) && names.every((name) => typeof name === 'string' && /^(?:[\w.]+|\*)$/.test(name)),
  ],
};

/** What the application has said about its functions, by the names that the analysis uses for them. */
export class Declarations {
  #digest: string | undefined;
  /** These two are public, because a pool can be tracked by several instances of the library. */
  readonly functions = new Map<string, readonly Dependency[]>();
  readonly withoutSettings = new Set<string>();

  /** @throws {ClientOptionsError} If an option is invalid. */
  static of(options: TrackOptions): Declarations {
    checkOptions('track', options, rules);
    const declared = new Declarations();
    const problems: string[] = [];
    for (const [name, dependsOn] of Object.entries(options.functions ?? {})) {
      const parsed = parseDependsOn(dependsOn, shown, `functions.${name}`);
      const known = declared.functions.get(plainName(name)) ?? [];
      if (typeof parsed === 'string') problems.push(parsed);
      else declared.functions.set(plainName(name), [...known, ...parsed]);
    }
    if (problems.length > 0) throw new ClientOptionsError(problems);
    for (const name of options.functionsWithoutSettings ?? []) declared.withoutSettings.add(plainName(name));
    return declared;
  }

  /** A function that is declared again loses its earlier tables. */
  add(other: Declarations): void {
    for (const [name, dependencies] of other.functions) this.functions.set(name, dependencies);
    for (const name of other.withoutSettings) this.withoutSettings.add(name);
    this.#digest = undefined;
  }

  /** It is equal in all processes that declare the same, in any order. */
  get digest(): string {
    if (this.#digest !== undefined) return this.#digest;
    const functions = [...this.functions].map(([name, all]) =>
      JSON.stringify([name, all.map(spelled).sort()]),
    );
    this.#digest = digestOf(JSON.stringify([functions.sort(), [...this.withoutSettings].sort()]));
    return this.#digest;
  }

  has(name: string): boolean {
    return this.functions.has(name);
  }

  /** Returns one of the application's functions that may read whatever a connection has set. */
  readerOfSettings({ ownFunctions }: ReadAnalysis): string | undefined {
    return ownFunctions.find((name) => !this.withoutSettings.has(name));
  }

  /**
   * Returns what the called functions read. With a schema for each tenant, one function reads different tables. Its body is unknown,
   * so every table of that name in the search path counts.
   */
  dependenciesOf(called: readonly string[], tablesInPath: readonly string[]): Dependency[] {
    return called
      .flatMap((name) => this.functions.get(name) ?? [])
      .flatMap((dependency) => {
        const tables = tablesInPath.filter((table) => table.endsWith(`.${dependency.table}`));
        return tables.length === 0 ? [dependency] : tables.map((table) => ({ ...dependency, table }));
      });
  }
}

/** Returns the option `settingsInKeys` with the names that the analysis uses. Call `Declarations.of` first, which checks it. */
export function settingsIn({ settingsInKeys = [] }: TrackOptions): string[] {
  return settingsInKeys.flatMap((name) => (name === SEARCH_PATH ? name : settingNamed(name)));
}

function plainName(name: string): string {
  return name.replaceAll('"', '').replace(/^(public|pg_catalog)\.|\(\)$/g, '');
}

function spelled({ table, columns }: Dependency): string {
  return JSON.stringify([table, columns.map(([name, values]) => [name, values.map(String)])]);
}
