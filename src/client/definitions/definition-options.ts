/** The options of `cache.define`, and their validation. */
import { ClientOptionsError, shown } from '../../engines/index.js';
import type { ByKey } from '../batch/by-key.js';
import type { LoadManyContext } from '../load/load-batch.js';
import type { LoadContext } from '../load/load-request.js';
import type { PartOptions } from '../options/call-options.js';
import type { Id } from './ids.js';

/**
 * The options of `cache.define()`. Set `load`, `loadMany` or both. All other options are those of a part.
 *
 * @typeParam I The type of the IDs.
 * @typeParam T The type of the values.
 */
export interface DefinitionOptions<I extends Id = Id, T = unknown> extends Omit<PartOptions, 'tags'> {
  /** Loads the value of one ID. Without it, `get` calls `loadMany` with a single ID. */
  readonly load?: (id: I, context: LoadContext) => T | PromiseLike<T>;
  /**
   * Loads the values of up to 1,000 IDs, and returns a `Map` or an object that maps IDs to values. An ID that is missing from
   * the result counts as not found. If the value of an ID is an `Error`, only that ID fails. Without this option, `getMany` calls
   * `load` for each missing ID.
   */
  readonly loadMany?: (
    ids: I[],
    context: Omit<LoadManyContext, 'for'> & { for(id: Id): LoadContext },
  ) => ValuesById<T> | PromiseLike<ValuesById<T>>;
  /**
   * The tags of all values, or a function that returns the tags of one value. If the function throws, the value is not
   * stored. It is called for `null` and `undefined` only if it has a parameter for the ID. Default: none.
   */
  readonly tags?: readonly string[] | ((value: NonNullable<T>, id: I) => readonly string[]);
}

/** The type of the keys is open, because a Map that is built from untyped rows has unknown keys. */
type ValuesById<T> = ByKey<T | Error | undefined, unknown> | undefined;

const LOADER_NAMES = ['load', 'loadMany'] as const;

/**
 * Checks the loaders, and returns the options of the definition's part.
 *
 * @throws {ClientOptionsError} If there is no loader.
 */
export function partOptionsOf(options: DefinitionOptions | undefined): PartOptions {
  const given = LOADER_NAMES.filter((name) => options?.[name] !== undefined);
  const problems = given
    .filter((name) => typeof options?.[name] !== 'function')
    .map((name) => `${name} must be a function, but is ${shown(options?.[name])}.`);
  if (given.length === 0)
    problems.push(
      "A definition needs the option load or loadMany, as in cache.define('user:', { load: (id) => db.findUser(id) }).",
    );
  if (options === undefined || problems.length > 0) throw new ClientOptionsError(problems);
  const { load: _, loadMany: __, tags, ...others } = options;
  return tags === undefined || typeof tags === 'function' ? others : { ...others, tags };
}
