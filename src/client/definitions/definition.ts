/** A definition is a part with a loader. It converts IDs to keys, adds the tags, and leaves everything else to its part. */
import { types } from 'node:util';
import { ClientError, shown } from '../../engines/index.js';
import { asMap } from '../batch/by-key.js';
import { valuesOfEach } from '../batch/keys-failed.js';
import type { Cache } from '../cache.js';
import { keyAsString } from '../keys/key-names.js';
import { type LoadManyContext, loadAlone } from '../load/load-batch.js';
import type { Context } from '../load/load-context.js';
import type { LoadContext } from '../load/load-request.js';
import type { LoadOptions, ReadOptions } from '../options/call-options.js';
import type { Restored } from '../values/restored.js';
import type { DefinitionOptions } from './definition-options.js';
import { type Id, keyOfId, snapshotOfId } from './ids.js';

type InvalidationOptions = Pick<LoadOptions, 'allowPending'>;

/**
 * One kind of cached value, such as users. Create it with `cache.define()`. Its methods take IDs instead of keys, and
 * otherwise behave like those of the cache.
 *
 * @typeParam I The type of the IDs.
 * @typeParam T The type of the values.
 * @example
 * const users = cache.define('user:', { load: (id: number) => db.findUser(id), ttl: '10m' });
 * const user = await users.get(7);
 * await db.renameUser(7, 'Ada');
 * await users.delete(7);
 */
export class Definition<I extends Id = Id, T = unknown> {
  readonly #part: Cache;
  readonly #prefix: string;
  readonly #keyOf: (id: unknown) => string;
  readonly #loadOne: (id: I, context: LoadContext) => unknown;
  readonly #loadMany: DefinitionOptions<I, T>['loadMany'];
  readonly #tagsOf: ((value: NonNullable<T>, id: I) => readonly string[]) | undefined;

  /** This constructor is internal. Use `cache.define()` instead. */
  constructor(part: Cache, prefix: string, { load, loadMany, tags }: DefinitionOptions<I, T>) {
    this.#part = part;
    this.#prefix = prefix;
    const separator = prefix.slice(-1);
    this.#keyOf = (id) => keyOfId(id, separator);
    this.#loadMany = loadMany;
    this.#tagsOf = typeof tags === 'function' ? tags : undefined;
    if (load === undefined)
      this.#loadOne = (id, context) => loadAlone((_, ofBatch) => this.#loadBatch([id], ofBatch), context);
    else if (this.#tagsOf === undefined) this.#loadOne = (id, context) => load(id, context);
    else this.#loadOne = async (id, context) => this.#tagged(await load(id, context), id, context);
  }

  /**
   * Returns the value of an ID, and loads it if it is not cached. See `cache.getOrLoad`.
   *
   * @param id The ID to read.
   * @param options Options that override those of the definition for this call.
   * @returns The value, as the loader has returned it.
   * @example
   * const user = await users.get(7);
   */
  get(id: I, options?: ReadOptions): Promise<Restored<T>> {
    const own = snapshotOfId(id);
    const value = this.#part.getOrLoad(this.#keyOf(own), (context) => this.#loadOne(own, context), options);
    return value as Promise<Restored<T>>;
  }

  /**
   * Returns the values of several IDs, and loads those that are not cached. See `cache.getOrLoadMany`.
   *
   * @param ids The IDs to read.
   * @param options Options that override those of the definition for this call.
   * @returns The values in the order of `ids`, with `undefined` for each ID that was not found.
   * @throws {KeysFailed} If some IDs fail. `error.values` has the values of the others.
   * @example
   * const [ada, grace] = await users.getMany([7, 8]);
   */
  getMany(ids: readonly I[], options?: ReadOptions): Promise<(Restored<T> | undefined)[]>;
  getMany(ids: readonly I[], options?: ReadOptions): Promise<unknown[]> {
    const keys = this.#keysOf(ids);
    // A batch counts as one load, so it would let all calls of `load` pass the concurrency limit.
    if (this.#loadMany === undefined && Array.isArray(ids))
      return valuesOfEach(keys, (_, at) => this.get(ids[at], options), options?.signal);
    const own = Array.isArray(ids) ? ids.map(snapshotOfId<I>) : [];
    let byKey: Map<string, I> | undefined;
    const idOf = (key: string): I => (byKey ??= new Map(own.map((id, at) => [keys[at], id]))).get(key) as I;
    return this.#part.getOrLoadMany(
      keys,
      (missing, context) => this.#loadBatch(missing.map(idOf), context),
      options,
    );
  }

  /**
   * Deletes the value of an ID. Call it after the write to your database, or inside `cache.transaction`. See `cache.delete`.
   *
   * @param id The ID whose value is deleted.
   * @param options With `allowPending`, the call resolves instead of rejecting while the delete is being retried.
   * @returns True if the ID had an entry.
   * @throws {InvalidationPending} If the server does not acknowledge the delete in time.
   * @example
   * await users.delete(7);
   */
  delete(id: I, options?: InvalidationOptions): Promise<boolean> {
    return this.#part.delete(this.#keyOf(id), options);
  }

  /**
   * Deletes the values of several IDs. See `cache.deleteMany`.
   *
   * @param ids The IDs whose values are deleted.
   * @param options With `allowPending`, the call resolves instead of rejecting while deletes are being retried.
   * @returns The number of IDs that had an entry.
   * @throws {KeysFailed} If some IDs fail.
   * @example
   * await users.deleteMany([7, 8]);
   */
  deleteMany(ids: readonly I[], options?: InvalidationOptions): Promise<number> {
    return this.#part.deleteMany(this.#keysOf(ids), options);
  }

  /**
   * Marks the value of an ID as stale, so that it is served only during the grace periods. See `cache.expire`.
   *
   * @param id The ID whose value is marked as stale.
   * @param options With `allowPending`, the call resolves instead of rejecting while the invalidation is being retried.
   * @returns True if the ID had an entry.
   * @throws {InvalidationPending} If the server does not acknowledge the call in time.
   * @example
   * await users.expire(7);
   */
  expire(id: I, options?: InvalidationOptions): Promise<boolean> {
    return this.#part.expire(this.#keyOf(id), options);
  }

  /**
   * Deletes the values of all IDs. The server has to scan its keys for them, so prefer a tag if you do this often.
   *
   * @returns The number of deleted keys.
   * @example
   * await users.clear();
   */
  clear(): Promise<number> {
    return this.#part.clear();
  }

  /**
   * Writes to the database, and stores the value that `write` returns, with its tags. See `cache.writeThrough`.
   *
   * @param id The ID whose value changes.
   * @param write The function that writes to the database. It returns what the loader would return, or `undefined` to only
   *   delete the value.
   * @param options Options that override those of the definition for this call.
   * @returns The result of `write`.
   * @throws The error of `write`.
   * @throws {InvalidationPending} If the database was written, but the server has not acknowledged the invalidation.
   * @example
   * const user = await users.writeThrough(7, () => db.updateUser(7, { name: 'Ada' }));
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: a function that returns nothing only deletes the value
  writeThrough<W extends T | undefined | void>(
    id: I,
    write: (context: LoadContext<never>) => W | PromiseLike<W>,
    options?: LoadOptions,
  ): Promise<W> {
    const own = snapshotOfId(id);
    const tagged = async (context: LoadContext<never>): Promise<W> =>
      this.#tagged(await write(context), own, context);
    return this.#part.writeThrough(this.#keyOf(own), tagged, options);
  }

  /**
   * Returns the key of an ID, for methods such as `explain` of the cache on which `define` was called.
   *
   * @param id The ID.
   * @returns The key, which begins with the prefix of the definition.
   * @throws {ClientError} `ARGUMENT` if the ID is invalid.
   * @example
   * console.log(await cache.explain(users.keyOf(7)));
   */
  keyOf(id: I): string {
    return this.#prefix + keyAsString(this.#keyOf(id));
  }

  /** Set this to false to make the reads of this definition bypass the cache in this process. See `cache.enabled`. */
  get enabled(): boolean {
    return this.#part.enabled;
  }

  set enabled(enabled: boolean) {
    this.#part.enabled = enabled;
  }

  async #loadBatch(ids: I[], context: LoadManyContext): Promise<Map<string, unknown> | undefined> {
    const contextOf = context.for.bind(context);
    const withIds = Object.assign(context, { for: (id: Id) => contextOf(this.#keyOf(id)) });
    const result = await this.#loadMany?.call(undefined, [...ids], withIds);
    if (result === undefined) return undefined;
    const values = asMap(result, this.#keyOf);
    if (values === undefined) {
      const message = `loadMany returned ${Array.isArray(result) ? 'an array' : shown(result)}. Return a Map from IDs to values, such as new Map(rows.map((row) => [row.id, row])).`;
      throw new ClientError('ARGUMENT', message);
    }
    for (const id of this.#tagsOf === undefined ? [] : ids) {
      const key = this.#keyOf(id);
      if (!types.isNativeError(values.get(key))) this.#tagged(values.get(key), id, contextOf(key));
    }
    return values;
  }

  /** A value whose tags are unknown is returned, but not stored. */
  #tagged<V>(value: V, id: I, given: Pick<LoadContext, 'tags'>): V {
    const tagsOf = this.#tagsOf;
    const context = given as Context;
    const isMissing = value === undefined || value === null;
    // A missing row has only the tags that follow from its ID.
    if (tagsOf === undefined || (isMissing && tagsOf.length < 2)) return value;
    try {
      context.tags = tagsOf(value as unknown as NonNullable<T>, id);
    } catch (error) {
      if (isMissing) context.maxTtlMs = 0;
      else context.addProblem(`The function tags has thrown ${String(error)}.`);
    }
    return value;
  }

  /** Anything but an array is returned unchanged, so that the part rejects it. */
  #keysOf(ids: readonly Id[]): string[] {
    return Array.isArray(ids) ? Array.from(ids, this.#keyOf) : (ids as string[]);
  }
}
