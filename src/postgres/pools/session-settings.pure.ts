/**
 * A result that depends on a setting of its session, such as the tenant of row-level security, may be given to other callers only
 * if its key contains the value of that setting. So connections are asked for the settings that the queries of their pool use.
 */

import type { OwnQuery } from '../analysis/analysis.pure.js';
import { ANY_SETTING, LOGIN, ROLE, settingNamed } from '../analysis/settings.pure.js';
import { tokenize } from '../analysis/tokens.pure.js';

const MAX_WATCHED = 128;
const MAX_TUNABLE = 512;
/** If the name in a call of `set_config` is neither a literal nor a parameter, no group matches. */
const SETS =
  /\bset_config"?\s*\(\s*(?:(?:'([\w.]+)'|\$(\d+))(?:::\w+)?\s*,)?|(?:^|[;\n]|\*\/|\b(?:begin|then|else|loop)\b)[ \t]*set\s+(?:local\s+|session\s+)?([\w"]+(?:\s*\.\s*[\w"]+)+)/gi;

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
  /** It rises whenever the answers so far lack something. */
  version = 0;

  isInKeys(name: string): boolean {
    return this.inKeys.has(name) || this.inKeys.has(ANY_SETTING);
  }

  /** Returns whether connections can report this setting from now on. */
  watch(name: string): boolean {
    if (name === ROLE || name === LOGIN || this.watched.has(name)) return true;
    if (name === ANY_SETTING || this.hasUnwatched) return false;
    this.version++;
    this.hasUnwatched = this.watched.size >= MAX_WATCHED;
    if (!this.hasUnwatched) this.watched.add(name);
    return !this.hasUnwatched;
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

/**
 * Returns the first setting whose value a key lacks. An empty setting, such as a flag for administrators, needs no place in the
 * key if another setting identifies the tenant or the user.
 *
 * @param values The value of each setting. It is '' if the setting is empty or not set.
 * @param lookedUp The keys by which the query finds its rows. In 'doc:1', the 1 is the document, even if user 1 asks for it.
 */
export function missingInKeys(
  values: ReadonlyMap<string, string>,
  keys: readonly string[],
  lookedUp: readonly string[],
): string | undefined {
  const set = [...values].filter(([, value]) => value !== '');
  if (set.length === 0) return [...values.keys()][0];
  return set.find(([, value]) => {
    const word = subjectOf(value).toLowerCase();
    const needed =
      set.filter(([, other]) => other === value).length +
      Number(lookedUp.some((key) => key.toLowerCase() === word));
    return keys.some((key) => countIn(key.toLowerCase(), word) < needed);
  })?.[0];
}

/** Supabase and PostgREST set all claims of a token as JSON. */
function subjectOf(value: string): string {
  if (!value.startsWith('{')) return value;
  try {
    return String(JSON.parse(value).sub || value);
  } catch {
    return value;
  }
}

/** Counts the occurrences that are not part of a longer word or number. */
function countIn(key: string, word: string): number {
  const isBoundary = (at: number): boolean => !/[\p{L}\d]/u.test(key[at] ?? '');
  let count = 0;
  for (let at = key.indexOf(word); at !== -1; at = key.indexOf(word, at + word.length))
    if (isBoundary(at - 1) && isBoundary(at + word.length)) count++;
  return count;
}
