/**
 * A result that depends on a setting of its session, such as the tenant of row-level security, may be given to other callers only
 * if its key contains the value of that setting. So connections are asked for the settings that the queries of their pool use.
 */
import { ANY_SETTING, LOGIN, ROLE, settingNamed } from '../analysis/settings.pure.js';

const MAX_WATCHED = 32;
const SETS =
  /\bset_config\W*?(?:'([\w.]+)'|\$(\d+))|(?:^|;|\*\/)\s*set\s+(?:local\s+|session\s+)?([\w."]+)/gi;

/** The settings of one pool. */
export class PoolSettings {
  /** The option `settingsInKeys`. */
  readonly inKeys = new Set<string>();
  /** The settings that connections are asked for. Their names contain only word characters and dots. */
  readonly watched = new Set<string>();
  /** True once a query is known to read one of them. Any function can change a setting, so each read then needs a new answer. */
  areRead = false;

  isInKeys(name: string): boolean {
    return this.inKeys.has(name) || this.inKeys.has(ANY_SETTING);
  }

  /** Returns whether connections can report this setting from now on. */
  watch(name: string): boolean {
    if (name === ROLE || name === LOGIN) return true;
    if (name !== ANY_SETTING && this.watched.size < MAX_WATCHED) this.watched.add(name);
    return this.watched.has(name);
  }

  /** Watches the settings that a statement sets, and returns whether there are any. */
  watchSetBy(text: string, parameters: readonly unknown[]): boolean {
    let isSet = false;
    if (!/set[\s_]/i.test(text)) return false;
    for (const [, literal, number, word] of text.matchAll(SETS)) {
      const [name] = settingNamed(literal ?? word?.replaceAll('"', '') ?? parameters[Number(number) - 1]);
      if (name?.includes('.') && !this.isInKeys(name) && this.watch(name)) isSet = true;
    }
    return isSet;
  }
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
