/**
 * A result that depends on a setting of its session, such as the tenant of row-level security, may be given to other callers only
 * if the option `settingsInKeys` names that setting. So connections are asked for the settings that the queries of their pool use.
 */

import type { OwnQuery } from '../analysis/analysis.pure.js';
import { ANY_SETTING, LOGIN, ROLE, SEARCH_PATH, settingNamed } from '../analysis/settings.pure.js';
import { tokenize } from '../analysis/tokens.pure.js';

const MAX_WATCHED = 128;
const MAX_TUNABLE = 512;
/** If the name in a call of `set_config` is neither a literal nor a parameter, no group matches. */
const SETS =
  /\bset_config"?\s*\(\s*(?:(?:'([\w.]+)'|\$(\d+))(?:::\w+)?\s*,)?|(?:^|[;\n]|\*\/|\b(?:begin|then|else|loop)\b)[ \t]*set\s+(?:local\s+|session\s+)?([\w"]+(?:\s*\.\s*[\w"]+)+)/gi;
/** An equals sign counts only at the start of a statement, because `role` is also a common name for a column. */
const SETS_ROLE =
  /\bset\s+(?:local\s+|session\s+)?(?:role\b(?!\s*=)|session\s+authorization\b)|(?:^|;)\s*set\s+(?:\w+\s+)?role\b|\bset_config"?\s*\(\s*'role'/i;

/** Lists the settings of the loaded extensions and of the planner, with their defaults. The plan decides the result of an approximate index. */
export const TUNABLE_SETTINGS: OwnQuery = {
  text: `SELECT pg_catalog.json_object_agg(name, CASE WHEN setting = boot_val THEN pg_catalog.current_setting(name) ELSE coalesce(boot_val, '') END)::pg_catalog.text
  FROM pg_catalog.pg_settings WHERE context = 'user' AND name ~ '^(enable_\\w+|\\w+_cost|\\w+(\\.\\w+)+)$'`,
  values: [],
};

/** The settings of one pool. All their names contain only word characters and dots. */
export class PoolSettings {
  /** The option `settingsInKeys`. */
  readonly inKeys = new Set<string>();
  /** The settings that connections are asked for, because a statement sets them, or a query or a function names them. */
  readonly watched = new Set<string>();
  /** True if there are more of those than can be watched. */
  hasUnwatched = false;
  /** The custom settings that have had a value on some connection. Any function of the application may read them. */
  readonly inUse = new Set<string>();
  /** The result of TUNABLE_SETTINGS, by the names. */
  readonly tunable = new Map<string, string>();
  /** True once a query may read a watched setting. Any function can change a setting, so each read of a loader then needs a new answer. */
  areRead = false;
  /** True once a statement or the options of a connection have chosen a search path. */
  setsPath = false;
  /** The result of NAMED_SETTINGS. */
  named: readonly string[] = [];
  /** It rises whenever the answers so far lack something. */
  version = 0;

  isInKeys(name: string): boolean {
    return this.inKeys.has(name) || this.inKeys.has(ANY_SETTING);
  }

  /** Returns whether connections can report this setting from now on. */
  watch(name: string): boolean {
    if (name === ROLE || name === LOGIN || name === SEARCH_PATH || this.watched.has(name)) return true;
    if (name === ANY_SETTING || this.hasUnwatched) return false;
    this.version++;
    this.hasUnwatched = this.watched.size >= MAX_WATCHED;
    if (!this.hasUnwatched) this.watched.add(name);
    return !this.hasUnwatched;
  }

  /** A function can change the role or the search path for any later query, so the reads of loaders then always ask. */
  noteNamed(names: readonly string[]): void {
    this.named = names;
    this.setsPath ||= names.includes(SEARCH_PATH);
    if (names.includes(SEARCH_PATH) || names.includes(ROLE)) this.noteRead();
  }

  noteRead(): void {
    if (!this.areRead) this.version++;
    this.areRead = true;
  }

  /** @param ofExtensions A setting of an extension looks like a custom one until its library has been loaded. */
  noteUse(custom: readonly string[], ofExtensions: readonly string[]): void {
    for (const name of custom) this.inUse.add(name);
    for (const name of ofExtensions) this.inUse.delete(name);
  }

  /** Returns false if the answer to TUNABLE_SETTINGS is missing or incomplete, or has too many settings. */
  addTunable(answer: string | undefined): boolean {
    if (!answer?.includes('"enable_seqscan"')) return false;
    for (const [name, byDefault] of Object.entries(JSON.parse(answer))) {
      if (this.tunable.has(name)) continue;
      if (this.tunable.size >= MAX_TUNABLE || !/^[\w.]+$/.test(name)) return false;
      this.tunable.set(name, String(byDefault));
      this.version++;
    }
    return true;
  }
}

/** Returns false if `settingsSetBy` finds nothing in this text, whatever its parameters are. */
export function maySetSettings(text: string): boolean {
  return /set[\s_]/i.test(text) && text.search(SETS) !== -1;
}

/** Returns the names of the custom settings that a statement may set. */
export function settingsSetBy(text: string, parameters: readonly unknown[]): string[] {
  return [...text.matchAll(SETS)]
    .flatMap(([, literal, number, word]) =>
      settingNamed(literal ?? word?.replace(/["\s]/g, '') ?? parameters[Number(number) - 1]),
    )
    .filter((name) => name === ANY_SETTING || name.includes('.'));
}

/** Like `settingsSetBy`, but it includes the role and the search path. */
export function identitySetBy(text: string, parameters: readonly unknown[]): string[] {
  return [
    ...settingsSetBy(text, parameters),
    ...(SETS_ROLE.test(text) ? [ROLE] : []),
    ...(mentionsPath(text) ? [SEARCH_PATH] : []),
  ];
}

/** Returns true if each call of `set_config` in a statement has the last argument `true`, so that its setting ends with the transaction. */
export function setsOnlyLocally(text: string): boolean {
  const words = tokenize(text).map((token) => token.text.toLowerCase());
  const isLocal = (start: number): boolean => {
    let [at, depth] = [start + 1, 0];
    do depth += Number(words[at] === '(') - Number(words[at] === ')');
    while (depth > 0 && ++at < words.length);
    return words[at - 2] === ',' && words[at - 1] === 'true';
  };
  return words.every((word, at) => (word === 'set_config' ? isLocal(at) : !word.includes('set_config')));
}

/** Returns the names of the custom settings in the options of a connection, such as '-c app.tenant=7'. */
export function settingsInOptions(options: unknown): string[] {
  return [...String(options ?? '').matchAll(/(?:-c\s*|--)(\w+(?:\.\w+)+)=/g)].flatMap(([, name]) =>
    settingNamed(name),
  );
}

/** Returns true if a statement, or the options of a connection, may choose the search path. */
export function mentionsPath(text: unknown): boolean {
  return typeof text === 'string' && /search_path|\bset\s+(?:\w+\s+)?schema\b/i.test(text);
}

/**
 * Returns true if a query could read other rows with another tenant's search path. That holds if a schema can hide the tables of
 * `public`, or has one of the query's tables.
 *
 * @param tables Their names begin with their schemas.
 */
export function dependsOnPath(
  { searchPath, role }: { readonly searchPath: string; readonly role: string },
  tables: readonly string[],
): boolean {
  const schemas = searchPath.split(',').map((name) => name.trim().replaceAll('"', '').toLowerCase());
  const first = schemas.find((name) => !/^(?:\$user|pg_\w+|)$/.test(name)) ?? 'public';
  const own = schemas.flatMap((name) =>
    name === 'public' ? [] : name === '$user' ? role.toLowerCase() : name,
  );
  return (
    first !== 'public' ||
    tables.some((table) => own.some((name) => table.toLowerCase().startsWith(`${name}.`)))
  );
}
