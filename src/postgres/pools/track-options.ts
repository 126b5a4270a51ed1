/** The options of `followed.track`. */

import { checkOptions, type OptionRule, shown } from '../../adapters/index.js';
import { ClientOptionsError } from '../../client/index.js';
import { settingNamed } from '../analysis/settings.pure.js';
import { type Dependency, type DependsOn, isRecord, parseDependsOn } from '../catalog/dependencies.pure.js';

/**
 * The options of `followed.track`.
 *
 * @example
 * followed.track(pool, { functions: { order_total: { items: true }, slugify: {} } });
 */
export interface TrackOptions {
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

/** Returns the option `settingsInKeys` with the names that the analysis uses. Call `functionsIn` first, which checks it. */
export function settingsIn({ settingsInKeys = [] }: TrackOptions): string[] {
  return settingsInKeys.flatMap(settingNamed);
}
