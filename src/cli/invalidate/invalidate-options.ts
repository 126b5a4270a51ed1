/** Turns the flags of `nuthatch invalidate` into the options of a cache, and the names that are to be invalidated. */
import { type CacheFlags, type CacheTarget, cacheTarget, listProblems } from '../caches/cache-target.js';
import type { Variables } from '../settings/variables.js';

/** The flags as Commander returns them. */
export interface InvalidateFlags extends CacheFlags {
  readonly key?: readonly string[];
  readonly tag?: readonly string[];
  readonly startingWith?: readonly string[];
  readonly table?: readonly string[];
  readonly all?: boolean;
  readonly expire?: boolean;
}

export interface InvalidateOptions extends CacheTarget {
  readonly keys: readonly string[];
  readonly tags: readonly string[];
  /** The beginnings of the keys that a scan deletes. An empty string stands for all keys of the cache. */
  readonly starts: readonly string[];
  /** The names of tables as they were typed. If there are any, the other lists are empty. */
  readonly tables: readonly string[];
  readonly kind: 'delete' | 'expire';
  /** False if the application does not use nuthatch/postgres. */
  readonly mayBeFollowed: boolean;
  /** True if the values of nuthatch/postgres have to be looked for. Tags and `--all` reach them without that. */
  readonly findsFollowed: boolean;
}

/** Reads the options of `nuthatch invalidate`, or returns all problems with them. */
export function invalidateOptions(
  flags: InvalidateFlags,
  variables: Variables,
): InvalidateOptions | { readonly problems: readonly string[] } {
  const { key = [], tag = [], startingWith = [], table = [] } = flags;
  const problems = [...nameProblems(flags)];
  const options: InvalidateOptions = {
    ...cacheTarget(flags, variables, problems),
    keys: [...new Set(key)],
    tags: [...new Set(tag)],
    starts: flags.all ? [''] : [...new Set(startingWith)],
    tables: [...new Set(table)],
    kind: flags.expire ? 'expire' : 'delete',
    mayBeFollowed: flags.followed !== false,
    findsFollowed: flags.followed !== false && key.length + startingWith.length > 0,
  };
  return problems.length > 0 ? { problems } : options;
}

/** An invalidation with a wrong name would be acknowledged, and would remove either nothing or far too much. */
function* nameProblems(flags: InvalidateFlags): Generator<string> {
  const { key, tag, startingWith, table, all, expire, followed } = flags;
  for (const [flag, names = []] of Object.entries({ key, tag, 'starting-with': startingWith, table }))
    yield* listProblems(flag, names);
  const isNamed = (key ?? tag ?? startingWith) !== undefined;
  if (!isNamed && !all && !table)
    yield 'There is nothing to invalidate. Pass --key, --tag, --starting-with, --table or --all.';
  if (all && flags.prefix === false)
    yield '--all needs --prefix, because it would otherwise delete the keys of all other programs too. Use --starting-with, or send FLUSHDB to every primary to empty the database.';
  if (isNamed && all)
    yield '--all cannot be combined with --key, --tag or --starting-with. Remove one of them.';
  if (table && (isNamed || all || followed === false))
    yield '--table cannot be combined with --key, --tag, --starting-with, --all or --no-followed. Run the command twice.';
  if (expire && (all || (startingWith ?? table) !== undefined))
    yield '--expire works only with --key and --tag. Remove it to delete the keys.';
}
