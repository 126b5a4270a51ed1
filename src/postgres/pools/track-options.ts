/** The options of `followed.track`. */

import { checkOptions, type OptionRule, shown } from '../../adapters/index.js';
import { ClientOptionsError } from '../../client/index.js';
import { settingNamed } from '../analysis/settings.pure.js';
import { type Dependency, type DependsOn, isRecord, parseDependsOn } from '../catalog/dependencies.pure.js';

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
   * The settings of a session that your keys already account for, such as `['app.tenant_id']`. The role is `'current_user'`, and
   * `'*'` stands for all settings. If a query or a policy reads any other setting, the value is cached only if its key contains
   * the value of that setting. Default: none.
   */
  readonly settingsInKeys?: readonly string[] | undefined;
}

const rules: Record<keyof TrackOptions, OptionRule> = {
  cache: ['a boolean', (given) => typeof given === 'boolean'],
  functions: ['an object such as { order_total: { items: true }, slugify: {} }', isRecord],
  settingsInKeys: [
    "a list of names such as ['app.tenant_id']",
    (names) =>
      Array.isArray(names) && names.every((name) => typeof name === 'string' && /^(?:[\w.]+|\*)$/.test(name)),
  ],
};

/**
 * Returns what each function reads, by the name that the analysis uses for it.
 *
 * @throws {ClientOptionsError} If an option is invalid.
 */
export function functionsIn(options: TrackOptions): Map<string, readonly Dependency[]> {
  checkOptions('track', options, rules);
  const functions = new Map<string, readonly Dependency[]>();
  const problems: string[] = [];
  for (const [name, dependsOn] of Object.entries(options.functions ?? {})) {
    const parsed = parseDependsOn(dependsOn, shown, `functions.${name}`);
    const plainName = name.replaceAll('"', '').replace(/^(public|pg_catalog)\.|\(\)$/g, '');
    if (typeof parsed === 'string') problems.push(parsed);
    else functions.set(plainName, [...(functions.get(plainName) ?? []), ...parsed]);
  }
  if (problems.length > 0) throw new ClientOptionsError(problems);
  return functions;
}

/**
 * Returns what the called functions read. With a schema for each tenant, one function reads different tables. Its body is unknown,
 * so every table of that name in the search path counts.
 */
export function declaredFor(
  called: readonly string[],
  functions: ReadonlyMap<string, readonly Dependency[]>,
  tablesInPath: readonly string[],
): Dependency[] {
  return called
    .flatMap((name) => functions.get(name) ?? [])
    .flatMap((dependency) => {
      const tables = tablesInPath.filter((table) => table.endsWith(`.${dependency.table}`));
      return tables.length === 0 ? [dependency] : tables.map((table) => ({ ...dependency, table }));
    });
}

/** Returns the option `settingsInKeys` with the names that the analysis uses. Call `functionsIn` first, which checks it. */
export function settingsIn({ settingsInKeys = [] }: TrackOptions): string[] {
  return settingsInKeys.flatMap(settingNamed);
}
