/**
 * The class that applications use. It declares the types of the methods, and delegates their work:
 *
 *   get, has, getOrLoad, getOrTicket and their batches     load/reader.ts
 *   peek, explain                                          load/peek-and-explain.ts
 *   set, delete, expire, writeThrough                      write/writer.ts
 *   increment                                              write/counters.ts
 *   define                                                 definitions/definition.ts
 *   transaction                                            transactions/open-transaction.ts
 */

import { type InvalidationKind, processWideSymbol, recognizeProcessWide } from '../engines/index.js';
import type { ByKey } from './batch/by-key.js';
import type { CacheCore } from './cache-core.js';
import { Definition } from './definitions/definition.js';
import { type DefinitionOptions, partOptionsOf } from './definitions/definition-options.js';
import type { Id } from './definitions/ids.js';
import { batchKeyOf, escapeName, type Key, keyAsString, nameOf } from './keys/key-names.js';
import type { LoaderOfMany } from './load/load-batch.js';
import { Context } from './load/load-context.js';
import type { LoadContext, Loader } from './load/load-request.js';
import type { Explanation, Peeked } from './load/peek-and-explain.js';
import { type Adaptation, Reader } from './load/reader.js';
import type { Ticket, TicketOptions, ValueOrTicket } from './load/tickets.js';
import type { CacheEventName, CacheListener } from './observe/events.js';
import type { CacheStats } from './observe/stats.js';
import { TRACING } from './observe/tracing.js';
import type {
  CounterSourceOptions,
  IncrementOptions,
  LoadOptions,
  OutcomeOptions,
  PartOptions,
  ReadOptions,
  ResolvedLoadOptions,
} from './options/call-options.js';
import {
  resolveIncrement,
  resolveLoadOptions,
  resolvePartOptions,
  warnOfOtherOptions,
} from './options/call-options.js';
import {
  checkClear,
  checkEnabled,
  checkEntries,
  checkHasNoTtl,
  checkIncrement,
  checkKeys,
  checkPartPrefix,
  checkPrefix,
  checkTransaction,
  checkWrapped,
} from './options/check-arguments.js';
import { runTransaction, transactionFor } from './transactions/open-transaction.js';
import type { Restored } from './values/restored.js';
import type { Changes } from './write/collected-changes.js';
import { incrementOrLoad } from './write/loaded-counters.js';

/**
 * This type also allows a number, because `keys.map(cache.delete, cache)` passes the array index as the second
 * argument. The number is ignored.
 */
type InvalidationOptions = Pick<LoadOptions, 'allowPending'> | number;
/** Allows a number for the same reason. */
type GetOptions = OutcomeOptions | number;

const INVALIDATIONS = 'Invalidations such as delete and expire';

/**
 * The type of a value that has been stored. In an untyped cache, it is the type `T` that the call names or that its
 * loader returns. In a typed part, it is the type `V` of the part, because other calls may have stored any such value.
 *
 * The condition holds for every type but `unknown`. With `unknown extends V`, a typed part would not be a `Cache`.
 */
type Cached<V, T> = [V] extends [object | string | number | bigint | boolean | symbol | null | undefined]
  ? V | Extract<T, undefined>
  : T;

/** The type of a value that a read returns. */
type Read<V, T> = Restored<Cached<V, T>>;

/** Widens the type of a list's keys, so that the loader of `['a', 'b']` receives strings. */
type KeyOfBatch<K> = [K] extends [string]
  ? string
  : K extends number
    ? number
    : K extends bigint
      ? bigint
      : string;

/** The two forms of a `ValueOrTicket`. They let TypeScript conclude that there is a value if there is no ticket. */
type HitOrMiss<T> =
  | { readonly value: Restored<T>; readonly ticket: undefined }
  | { readonly value: undefined; readonly ticket: Ticket<T> };

declare global {
  /** Lets these types compile in projects whose `lib` option does not include this symbol. */
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}

/** What a cache or a part is made of. */
export interface CacheInternals {
  readonly core: CacheCore;
  readonly reader: Reader;
  readonly defaults: ResolvedLoadOptions;
  /** The prefix that `part()` has added. */
  readonly part: string;
  /** The adapter may belong to another instance of the library, whose classes would not recognize the objects of `core`. */
  createPart(defaults: ResolvedLoadOptions, part: string): Cache;
  createReader(part: string, adaptation: Adaptation): Reader;
}

const INTERNALS = processWideSymbol('internals');

/** Only the client and its tests may call this. Adapters use adapter-api.ts instead. */
export function internalsOf(cache: Cache): CacheInternals {
  return Reflect.get(cache, INTERNALS);
}

/**
 * A cache that is shared by all processes that use the same server. Create one with `createCache()`.
 *
 * Reads keep working when the server is unreachable: `getOrLoad` runs the loader, and `get` resolves to `undefined`.
 * Invalidations such as `delete` reject while the server is unreachable, because other processes may still be reading
 * the stale value.
 *
 * All methods that return a promise report errors by rejecting it, and never throw synchronously. An invalid argument
 * causes a `ClientError` with the code `ARGUMENT`, and an invalid option causes one with the code `OPTIONS`.
 *
 * A key is a string, a safe integer or a bigint. `7`, `7n` and `'7'` are the same key. Every cache accepts all of them at run
 * time. In TypeScript, the cache that `createCache` returns is declared with string keys only, so use a part for numbers.
 *
 * @typeParam V The type of the values. Set it with `cache.part<V>()`.
 * @typeParam K The type of keys other than strings. It is `number | bigint` for a part, and wherever `V` is given.
 * @example
 * const cache = createCache('redis://localhost:6379');
 * const user = await cache.getOrLoad('user:7', () => db.findUser(7), { ttl: '10m' });
 * await db.renameUser(7, 'Ada');
 * await cache.delete('user:7');
 */
export class Cache<V = unknown, K extends number | bigint = unknown extends V ? never : number | bigint> {
  readonly #core: CacheCore;
  readonly #reader: Reader;
  /** The full prefix of the keys on the server: the `prefix` option, followed by `#part`. */
  readonly #prefix: string;
  /** The prefix that `part()` has added. It is empty for the cache that `createCache` returns. */
  readonly #part: string;
  readonly #defaults: ResolvedLoadOptions;

  static {
    recognizeProcessWide({ Cache });
    Object.defineProperty(Cache.prototype, INTERNALS, {
      get(this: Cache): CacheInternals {
        return {
          core: this.#core,
          reader: this.#reader,
          defaults: this.#defaults,
          part: this.#part,
          createPart: (defaults, part) => new Cache(this.#core, defaults, part),
          createReader: (part, adaptation) => new Reader(this.#core, this.#defaults, part, adaptation),
        };
      },
    });
    Object.defineProperty(Cache.prototype, TRACING, {
      get(this: Cache) {
        return this.#core.tracing;
      },
    });
  }

  /** This constructor is internal. Use `createCache()` or `cache.part()` instead. */
  constructor(core: CacheCore, defaults = core.defaults, part = '') {
    this.#core = core;
    this.#reader = new Reader(core, defaults, part);
    this.#prefix = core.prefix + part;
    this.#part = part;
    this.#defaults = defaults;
  }

  /**
   * Returns the cached value of a key. On a cache miss, this method runs the loader and stores the result. Across all
   * processes, only one loader runs for a key at a time, and the other callers wait for its result.
   *
   * If the server is unreachable, the call does not fail. It runs the loader and returns the result without storing it.
   *
   * On a near-cache hit, the options are not validated.
   *
   * @param key The key to read.
   * @param loader The function that loads the value from its source, such as a database.
   * @param options Options that override the defaults of the cache for this call.
   * @returns The value, or `undefined` if the loader found nothing.
   * @throws The loader's error, or the abort reason if `options.signal` aborts.
   * @throws {ClientError} `LOAD_FAILED` if you have set `errorTtl`, and a load of this key has failed within that time.
   * @throws {ClientError} `LOAD_TIMEOUT` if the loader does not finish within `hardTimeout`.
   * @throws {LoadShed} `LOAD_SHED` if the loader group is full.
   * @throws {ClientError} `LOAD_CYCLE` if loaders are waiting for each other's keys.
   * @throws {ClientError} `VALUE` if the result could not be restored from its stored form, or the part's schema rejects it.
   * @example
   * const user = await cache.getOrLoad(`user:${id}`, () => db.findUser(id), { ttl: '10m' });
   */
  getOrLoad<T extends V, S extends V = T>(
    key: string | K,
    loader: (context: LoadContext<S>) => T | PromiseLike<T>,
    options?: ReadOptions,
  ): Promise<Read<V, T>>;
  /**
   * Returns the cached value of a key, or loads and stores it. This overload accepts a loader that may find no value.
   * In every other respect, it behaves like the first overload.
   *
   * @param key The key to read.
   * @param loader The function that loads the value. If the value does not exist, the loader returns `undefined` or
   *   `ctx.notFound()`.
   * @param options Options that override the defaults of the cache for this call.
   * @returns The value, or `undefined` if the loader found nothing.
   * @example
   * const user = await cache.getOrLoad<User>(`user:${id}`, async (ctx) => (await db.findUser(id)) ?? ctx.notFound());
   */
  getOrLoad<T extends V, S extends V = T>(
    key: string | K,
    loader: Loader<T, S>,
    options?: ReadOptions,
  ): Promise<Read<V, T> | undefined>;
  getOrLoad(key: Key, loader: Loader<unknown>, options?: ReadOptions): Promise<unknown> {
    return this.#reader.getOrLoad(key, loader, options);
  }

  /**
   * Returns the values of several keys, and loads the missing ones together. The loader is called with up to 1,000 keys
   * at a time. If another call is already loading a key, this call waits for that load and does not pass the key to the
   * loader.
   *
   * @param keys The keys to read.
   * @param loader The function that loads the missing keys. It receives numeric keys as numbers, and returns a `Map` or
   *   an object that maps keys to values.
   * @param options Options that override the defaults of the cache for this call.
   * @returns The values in the order of `keys`, with `undefined` for each key that the loader did not return.
   * @throws {KeysFailed} If some keys fail. A key fails if the loader returns an `Error` as its value, or for any of
   *   the reasons that apply to `getOrLoad`. The call still stores the values of the other keys, and provides them in
   *   `error.values`.
   * @throws The abort reason if `options.signal` aborts.
   * @example
   * const users = await cache.part<User>('user:').getOrLoadMany([1, 2, 3], async (ids) => {
   *   const rows = await db.findUsers(ids);
   *   return new Map(rows.map((row) => [row.id, row]));
   * });
   */
  getOrLoadMany<T extends V, S extends V = T, B extends string | K = string>(
    keys: readonly B[],
    loader: LoaderOfMany<T, S, KeyOfBatch<B>>,
    options?: ReadOptions,
  ): Promise<(Read<V, T> | undefined)[]>;
  /**
   * Returns the values of several numeric keys. TypeScript does not infer the type of the keys if you pass the type of
   * the values, so such a call needs this overload. It behaves like the first overload.
   *
   * @param keys The keys to read.
   * @param loader The function that loads the missing keys, which it receives as numbers.
   * @param options Options that override the defaults of the cache for this call.
   * @returns The values in the order of `keys`, with `undefined` for each key that the loader did not return.
   * @example
   * const users = await cache.part('user:').getOrLoadMany<User>([1, 2], (ids) => db.usersById(ids));
   */
  getOrLoadMany<T extends V, S extends V = T, B extends string | K = Extract<K, number>>(
    keys: readonly B[],
    loader: LoaderOfMany<T, S, KeyOfBatch<B>>,
    options?: ReadOptions,
  ): Promise<(Read<V, T> | undefined)[]>;
  /**
   * Returns the values of a list that has both strings and numbers as keys. It behaves like the first overload.
   *
   * @param keys The keys to read.
   * @param loader The function that loads the missing keys, which it receives as you passed them.
   * @param options Options that override the defaults of the cache for this call.
   * @returns The values in the order of `keys`, with `undefined` for each key that the loader did not return.
   * @example
   * const users = await cache.part('user:').getOrLoadMany<User>([1, 'admin'], (ids) => db.usersById(ids));
   */
  getOrLoadMany<T extends V, S extends V = T, B extends string | K = string | Extract<K, number>>(
    keys: readonly B[],
    loader: LoaderOfMany<T, S, KeyOfBatch<B>>,
    options?: ReadOptions,
  ): Promise<(Read<V, T> | undefined)[]>;
  getOrLoadMany(
    keys: readonly Key[],
    loader: LoaderOfMany<unknown, never, never>,
    options?: ReadOptions,
  ): Promise<unknown[]> {
    return this.#reader.getOrLoadMany(keys, loader as LoaderOfMany<unknown, unknown, Key>, options);
  }

  /**
   * Returns the cached value of a key, without loading it. A stale value is returned only within the
   * `staleWhileRevalidate` period.
   *
   * @param key The key to read.
   * @param options `onOutcome` receives the outcome of the read.
   * @returns The value, or `undefined` if there is none or the server is unreachable.
   * @example
   * const session = await cache.get<Session>(`session:${id}`);
   */
  get<T extends V = V>(key: string | K, options?: GetOptions): Promise<Read<V, T> | undefined>;
  get(key: Key, options?: GetOptions): Promise<unknown> {
    return this.#reader.get(key, options as OutcomeOptions | undefined);
  }

  /**
   * Returns the cached values of any number of keys, as `get` does for one key.
   *
   * @param keys The keys to read.
   * @param options `onOutcome` receives the outcome of each key.
   * @returns The values in the order of `keys`, with `undefined` for each key that has no value.
   * @example
   * const [ada, grace] = await cache.getMany<User>(['user:1', 'user:2']);
   */
  getMany<T extends V = V>(
    keys: readonly (string | K)[],
    options?: GetOptions,
  ): Promise<(Read<V, T> | undefined)[]>;
  getMany(keys: readonly Key[], options?: GetOptions): Promise<unknown[]> {
    return this.#reader.getMany(keys, options as OutcomeOptions | undefined);
  }

  /**
   * Returns the cached value of a key, or a ticket with which you can store its value later. Use it instead of
   * `getOrLoad` where the query cannot be passed as a function, as in the hooks of a framework. A ticket never stores a
   * value that was loaded before an invalidation.
   *
   * If another caller is already loading the key, this call waits briefly for its value. If the server is unreachable,
   * the call returns a ticket that stores nothing.
   *
   * @param key The key to read.
   * @param options How long to wait for other callers, and the default options of `ticket.set()`.
   * @returns A `ValueOrTicket`, with the `value` after a hit, or with a `ticket` after a miss. An entry that was stored
   *   by `ctx.notFound()` is a hit whose value is `undefined`. If the key can have one, include `undefined` in `T`.
   * @example
   * const { value, ticket } = await cache.getOrTicket<User>('user:7');
   * const user = ticket ? await db.findUser(7) : value;
   * await ticket?.set(user, { ttl: '10m' });
   */
  getOrTicket<T extends V = V>(key: string | K, options?: TicketOptions): Promise<HitOrMiss<Cached<V, T>>>;
  /**
   * Reads a key like the first overload. This one lets a test double return a plain `ValueOrTicket`.
   *
   * @param key The key to read.
   * @param options Options that override the defaults of the cache for this call.
   * @returns An object with the `value` after a hit, or with a `ticket` after a miss.
   * @example
   * const read: ValueOrTicket<User> = await cache.getOrTicket<User>('user:7');
   */
  getOrTicket<T extends V = V>(
    key: string | K,
    options?: TicketOptions,
  ): Promise<ValueOrTicket<Cached<V, T>>>;
  getOrTicket(key: Key, options?: TicketOptions): Promise<ValueOrTicket> {
    return this.#reader.getOrTicket(key, options);
  }

  /**
   * Checks whether `get` would return a value for a key. It reads the value, and counts as a read in the statistics.
   *
   * @param key The key to check.
   * @param options `onOutcome` receives the outcome of the read.
   * @returns True if the key has a value, even if that value is `null`. The result is false if the server is
   *   unreachable, or if the entry was stored by `ctx.notFound()`.
   * @example
   * if (await cache.has(`session:${id}`)) console.log('The session is still valid.');
   */
  has(key: string | K, options?: GetOptions): Promise<boolean> {
    return this.#reader.has(key, options as OutcomeOptions | undefined);
  }

  /**
   * Returns the entry that the server has for a key, whether it is fresh or stale, together with its remaining
   * lifetime. It does not use the near cache.
   *
   * @param key The key to look at.
   * @returns The entry, or `undefined` if there is none.
   * @throws {ClientError} If the server is unreachable.
   * @example
   * const entry = await cache.peek<User>('user:7');
   * console.log(entry?.state, entry?.ms); // fresh 287140
   */
  peek<T extends V = V>(key: string | K): Promise<Peeked<Read<V, T>> | undefined>;
  async peek(key: Key): Promise<Peeked | undefined> {
    return this.#core.inspector.peek(nameOf(this.#prefix, key), this.#defaults);
  }

  /**
   * Stores a value. If a load of the key is in progress, its result will not overwrite this value. If `ttl` is 0 or
   * less, the key is deleted instead.
   *
   * If the value cannot be stored, this method deletes the key, so that the previous value is no longer served. The
   * `cacheError` event reports why the value could not be stored.
   *
   * A `set` that has timed out may still take effect later, and overwrite a newer value. To update the cache after a
   * database change, use `delete` or `writeThrough` instead of `set`.
   *
   * @param key The key to write.
   * @param value The value to store. It is serialized before this method returns.
   * @param options Options that override the defaults of the cache for this call.
   * @returns A promise that resolves when the server has stored the value or deleted the key.
   * @throws {ClientError} `VALUE` if the serializer cannot encode the value, or the part's schema rejects it.
   * @throws {InvalidationPending} If the value could not be stored, and the delete was not acknowledged either.
   * @example
   * await cache.set(`session:${id}`, { userId: 7 }, { ttl: '30m' });
   */
  set(key: string | K, value: V, options?: LoadOptions): Promise<void> {
    return this.#change('put', key, (writer) =>
      writer.set(nameOf(this.#prefix, key), value, this.#resolve(options)),
    );
  }

  /**
   * Deletes a key. A read that starts after the promise has resolved never returns the previous value. Loads that are
   * already in progress cannot write the previous value back to the cache.
   *
   * If the server does not acknowledge the delete, the client keeps retrying until it succeeds or the cache is closed.
   * In the meantime, this process bypasses the cache for the key, but other processes may still read the previous
   * value.
   *
   * You do not have to await `set`, `delete`, `expire` or `clear`. Their failures are also reported as events or
   * warnings, and never become unhandled rejections. Calls for one key take effect in the order in which you make them.
   *
   * @param key The key to delete.
   * @param options With `allowPending`, the call resolves instead of rejecting while the delete is being retried.
   * @returns True if the key had an entry. If the delete had to be retried, the result is always true.
   * @throws {InvalidationPending} If the server does not acknowledge the delete within `invalidationDeadline`. If the
   *   server is already known to be down, the call rejects after one attempt.
   * @throws {ClientError} `CLOSED` if the cache is closed before the server has acknowledged the delete.
   * @example
   * await db.renameUser(7, 'Ada');
   * await cache.delete('user:7');
   */
  delete(key: string | K, options?: InvalidationOptions): Promise<boolean> {
    return this.#invalidate('delete', key, options);
  }

  /**
   * Stores any number of values, as `set` does for one value.
   *
   * @param entries A `Map` or an object that maps keys to values.
   * @param options Options that override the defaults of the cache for this call.
   * @returns A promise that resolves when all keys have been written.
   * @throws {KeysFailed} If some keys fail. The call stores all other keys before it rejects.
   * @example
   * await cache.setMany({ 'user:1': ada, 'user:2': grace }, { ttl: '10m' });
   */
  setMany(entries: ByKey<V, string | K>, options?: LoadOptions): Promise<void> {
    return this.#change('put', undefined, (writer) =>
      writer.setMany(this.#prefix, checkEntries(entries), this.#resolve(options)),
    );
  }

  /**
   * Deletes any number of keys, as `delete` does for one key. If a key stays pending, the whole call is retried later. That
   * deletes the other keys again, except those that this cache has stored in the meantime.
   *
   * @param keys The keys to delete.
   * @param options With `allowPending`, the call resolves instead of rejecting while deletes are being retried.
   * @returns The number of keys that had an entry.
   * @throws {KeysFailed} If some keys fail. The call deletes all other keys before it rejects.
   * @example
   * await cache.deleteMany(['user:1', 'user:2']);
   */
  deleteMany(keys: readonly (string | K)[], options?: Pick<LoadOptions, 'allowPending'>): Promise<number> {
    return this.#change('delete', undefined, (writer) => {
      // Unlike `delete`, this method rejects options that are invalid for every call.
      const [checked, resolved] = [checkKeys(keys), this.#resolve(options)];
      warnOfOtherOptions(options, 'allowPending', INVALIDATIONS);
      return writer.deleteMany(this.#prefix, checked, resolved);
    });
  }

  /**
   * Atomically adds to a counter. If the key is missing or stale, a new counter starts from 0. The new counter gets the
   * cache's tags as well as the tags in `options`. The `ttl` of a counter starts when the counter is created, and later
   * increments do not extend it. You can read, set and delete a counter like any other key.
   *
   * @param key The key of the counter.
   * @param by The integer to add, which may be negative. The default is 1.
   * @param options The lifetime and the tags of a new counter, and whether to combine calls.
   * @returns The new value of the counter.
   * @throws {ClientError} If the server is unreachable, or the key holds a value that is not an integer. The increment
   *   is not retried. If `error.mayHaveRun` is true, the server may have counted it anyway.
   * @example
   * const attempts = await cache.increment(`logins:${ip}`, 1, { ttl: '1m' });
   * if (attempts > 10) throw new Error('Too many attempts.');
   */
  increment(key: string | K, by?: number, options?: IncrementOptions): Promise<number>;
  /**
   * Adds to a counter whose true value is in your database, and which therefore must not start from 0.
   *
   * @param key The key of the counter.
   * @param by The integer to add, which may be negative.
   * @param options `ifMissing` says whether a missing counter is skipped or loaded.
   * @returns The new value of the counter, or `undefined` if it was missing and has been skipped.
   * @example
   * await db.addLike(postId);
   * await cache.increment(`likes:${postId}`, 1, { ifMissing: 'skip' });
   */
  increment<O extends CounterSourceOptions>(
    key: string | K,
    by: number,
    options: O,
  ): Promise<'skip' extends O['ifMissing'] ? number | undefined : number>;
  increment(key: Key, by = 1, options?: Partial<CounterSourceOptions>): Promise<number | undefined> {
    return this.#change('increment', key, () => {
      const name = nameOf(this.#prefix, key);
      checkIncrement(by);
      const resolved = resolveIncrement(options, this.#defaults, this.#core.tagRoom);
      const ifMissing = options?.ifMissing;
      if (typeof ifMissing === 'function')
        return incrementOrLoad(
          this.#core,
          this.#reader,
          { name, key: keyAsString(key) },
          by,
          resolved,
          ifMissing,
        );
      // The write that this call reports may never be committed.
      if (ifMissing === 'skip' && transactionFor(this.#defaults) !== undefined)
        return this.delete(keyAsString(key)).then(() => undefined);
      return this.#core.counters.increment(name, by, resolved);
    });
  }

  /**
   * Marks a key as stale, so that the next `getOrLoad` reloads it. Unlike `delete`, this method keeps the previous
   * value. The cache may still serve that value during the `staleWhileRevalidate` and `staleIfError` periods. This
   * method is not the Redis command EXPIRE: it takes effect immediately and does not set a lifetime.
   *
   * @param key The key to mark as stale.
   * @param options With `allowPending`, the call resolves instead of rejecting while the invalidation is being retried.
   * @returns True if the key had an entry. If the invalidation had to be retried, the result is always true.
   * @throws {InvalidationPending} If the server does not acknowledge the call in time. See `delete`.
   * @example
   * await cache.expire('front-page');
   */
  expire(key: string | K, options?: InvalidationOptions): Promise<boolean>;
  expire(key: string | K, ...rest: [(InvalidationOptions | undefined)?]): Promise<boolean> {
    return this.#invalidate('expire', key, rest[0], rest);
  }

  /**
   * Deletes all values that were stored with a tag. The operation takes constant time, regardless of how many values
   * have the tag. A cache and its parts share the same tags.
   *
   * @param tag The tag whose values are deleted.
   * @param options With `allowPending`, the call resolves instead of rejecting while the invalidation is being retried.
   * @returns A promise that resolves when all nodes have acknowledged the invalidation.
   * @throws {InvalidationPending} If a node does not acknowledge the call in time. See `delete`.
   * @throws {ClientError} `UNSUPPORTED_SERVER` if the server does not support tags.
   * @example
   * await cache.getOrLoad('user:7', () => db.findUser(7), { tags: ['team:3'] });
   * await cache.deleteByTag('team:3');
   */
  deleteByTag(tag: string, options?: InvalidationOptions): Promise<void> {
    return this.#invalidateTag('delete', tag, options);
  }

  /**
   * Marks all values that were stored with a tag as stale, as `expire` does for one key.
   *
   * @param tag The tag whose values are marked as stale.
   * @param options With `allowPending`, the call resolves instead of rejecting while the invalidation is being retried.
   * @returns A promise that resolves when all nodes have acknowledged the invalidation.
   * @throws {InvalidationPending} If a node does not acknowledge the call in time. See `delete`.
   * @throws {ClientError} `UNSUPPORTED_SERVER` if the server does not support tags.
   * @example
   * await cache.expireByTag('prices');
   */
  expireByTag(tag: string, options?: InvalidationOptions): Promise<void>;
  expireByTag(tag: string, ...rest: [(InvalidationOptions | undefined)?]): Promise<void> {
    return this.#invalidateTag('expire', tag, rest[0], rest);
  }

  /**
   * Deletes every key that starts with the `prefix` of this cache.
   *
   * @returns The number of deleted keys. It may be too low if a failover interrupts the call.
   * @throws {ClientError} If a node makes no progress for `invalidationDeadline`. The client keeps retrying after that.
   * @throws {ClientError} `ARGUMENT` if the cache has no prefix, unless it is purely in memory.
   * @example
   * const cache = createCache({ url, prefix: 'shop:' });
   * await cache.clear(); // Deletes all keys that start with 'shop:'.
   */
  clear(): Promise<number> {
    return this.#clear(() => escapeName(checkClear(this.#prefix, this.#core.reachesServer)));
  }

  /**
   * Deletes all keys in this cache that start with a prefix. The server has to scan its keys to find them, so prefer
   * tags for frequent invalidations.
   *
   * @param prefix A non-empty prefix. The prefix of the cache is prepended to it.
   * @returns The number of deleted keys. It may be too low if a failover interrupts the call.
   * @throws {ClientError} If a node makes no progress for `invalidationDeadline`. The client keeps retrying after that.
   * @example
   * await cache.deleteByPrefix('user:');
   */
  deleteByPrefix(prefix: string): Promise<number> {
    return this.#clear(() => nameOf(this.#prefix, checkPrefix(prefix, 'call `clear`')));
  }

  /**
   * Returns a view of this cache that prepends a prefix to every key, and can have its own value type, schema, name and
   * default options.
   *
   * The part shares everything else with this cache: connections, the near cache, loader groups, statistics and events.
   * Keys in events and statistics include the prefix of the part. A part is cheap to create and need not be closed.
   *
   * @typeParam T The type of the part's values. If you pass a `schema`, it is inferred from that schema.
   * @param prefix The prefix for the keys of the part. It must end with a separator such as `:`, and not with a letter or a digit.
   * @param options The options of the part. Options that you omit are inherited from this cache, and `tags` are
   *   added to the tags of this cache.
   * @returns The new part.
   * @throws {ClientError} `ARGUMENT` if the prefix is empty or invalid, or `OPTIONS` if an option is invalid.
   * @example
   * const users = cache.part<User>('user:', { name: 'users', ttl: '1h' });
   * await users.get(7); // Reads the key 'user:7'.
   */
  part<T = V>(prefix: string, options?: PartOptions<T>): Cache<T, number | bigint> {
    const part = this.#part + checkPartPrefix(prefix);
    const defaults = resolvePartOptions(options, this.#defaults, this.#core.groups);
    if (options?.enabled !== undefined) this.#core.setEnabled(this.#core.prefix + part, options.enabled);
    return new Cache(this.#core, defaults, part);
  }

  /**
   * Defines one kind of cached value by its prefix, its loader and its options. The result reads, deletes and writes such
   * values by their IDs, so that no two calls can disagree on a key or a tag.
   *
   * @typeParam I The type of the IDs, which is inferred from the loader.
   * @typeParam T The type of the values, which is inferred from the loader.
   * @param prefix The prefix for the keys. It must end with a separator such as `:`, and not with a letter or a digit.
   * @param options The loader, the tags, and any options of a part, such as `ttl`, `schema` and `version`.
   * @returns The definition.
   * @throws {ClientError} `ARGUMENT` if the prefix is empty or invalid, or `OPTIONS` if an option is invalid.
   * @example
   * const users = cache.define('user:', {
   *   load: (id: number) => db.findUser(id),
   *   tags: (user) => [`team:${user.teamId}`],
   *   ttl: '10m',
   * });
   */
  define<I extends Id, T>(
    prefix: string,
    options: DefinitionOptions<I, T> &
      Required<Pick<DefinitionOptions<I, T>, 'load'>> &
      Partial<Record<'loadMany', undefined>>,
  ): Definition<I, T>;
  /**
   * Defines one kind of cached value whose loader takes several IDs. It may leave some of them out, so a read can resolve to
   * `undefined`. In every other respect, this overload behaves like the first one.
   *
   * @param prefix The prefix for the keys.
   * @param options The loader, the tags, and any options of a part.
   * @returns The definition.
   * @example
   * const users = cache.define('user:', {
   *   loadMany: async (ids: number[]) => new Map((await db.findUsers(ids)).map((user) => [user.id, user])),
   * });
   */
  define<I extends Id, T>(
    prefix: string,
    options: DefinitionOptions<I, T> & Required<Pick<DefinitionOptions<I, T>, 'loadMany'>>,
  ): Definition<I, T | undefined>;
  define(prefix: string, options: DefinitionOptions): Definition {
    return new Definition(this.part(prefix, partOptionsOf(options)), prefix, options);
  }

  /**
   * Writes to the database, and updates the cache to match. It deletes the key, runs `write`, and stores the value that
   * `write` returns. If the key or one of the value's tags was changed in the meantime, no value is stored and the key is
   * deleted again. The key is also deleted again if `write` returns a plain `undefined`.
   *
   * Like a loader, `write` receives a context, with which it can set the lifetime and the tags of the value. `ctx.stale`
   * is always `undefined`. `ctx.signal` aborts after `hardTimeout`, but the call still waits for `write` to finish.
   *
   * @param key The key whose value changes.
   * @param write The function that writes to the database and returns the new value. It is not called if the key or the
   *   options are invalid.
   * @param options Options that override the defaults of the cache for this call.
   * @returns The result of `write`.
   * @throws The error of `write`.
   * @throws {InvalidationPending} If the database was written, but the server has not acknowledged the invalidation.
   * @throws {ClientError} `CLOSED` if the database was written, but the cache was closed before the server acknowledged
   *   the invalidation.
   * @example
   * const user = await cache.writeThrough('user:7', async (ctx) => {
   *   const row = await db.updateUser(7, { name: 'Ada' });
   *   ctx.tags = [`team:${row.teamId}`];
   *   return row;
   * });
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: a function that returns nothing only deletes the key
  async writeThrough<T extends V | undefined | void>(
    key: string | K,
    // With the first form, a wrapper whose function takes no context still has the type of this method.
    write: (() => Promise<T> | T) | ((context: LoadContext<never>) => Promise<T> | T),
    options?: LoadOptions,
  ): Promise<T> {
    const [name, resolved] = [nameOf(this.#prefix, key), this.#resolve(options)];
    const transaction = transactionFor(this.#defaults);
    if (transaction === undefined) return this.#core.writer.writeThrough(name, String(key), write, resolved);
    // A transaction of its own sends the delete even if `write` outlives the one around it.
    return runTransaction(this.#core, () => {
      void this.delete(key, { allowPending: resolved.allowPending });
      return write(new Context<never>(String(key), undefined, resolved, this.#core.tagRoom));
    });
  }

  /**
   * Runs a function that contains a transaction of your database, including its `COMMIT`. Inside it, every cache of this
   * process follows these rules:
   *
   * - Reads run their loaders, and neither store nor share the results. `get` and `has` still read the cache, but miss the
   *   values that the transaction has invalidated.
   * - Invalidations resolve at once. They are sent when the outermost `transaction` ends, also if it throws.
   * - `set` and `writeThrough` delete their key instead of storing a value. `increment` takes effect at once.
   *
   * @param work The function that runs the transaction.
   * @returns The result of `work`, once the server has acknowledged the invalidations.
   * @throws The error of `work`.
   * @throws {InvalidationPending} If `work` has succeeded, but the server has not acknowledged an invalidation.
   * @throws {ClientError} `CLOSED` if `work` has succeeded, but the cache was closed before that acknowledgement.
   * @example
   * await cache.transaction(() =>
   *   db.transaction(async (tx) => {
   *     await tx.renameUser(7, 'Ada');
   *     await cache.delete('user:7');
   *   }),
   * );
   */
  async transaction<T>(work: () => T | PromiseLike<T>): Promise<T> {
    checkTransaction(work);
    return runTransaction(this.#core, work);
  }

  /**
   * Creates a cached version of a function. Each call of the new function goes through `getOrLoad`.
   *
   * @param load The function whose results are cached.
   * @param options The options for `getOrLoad`, and a `key` function that computes the key from the arguments.
   * @returns A function that takes the same arguments as `load`, and returns a promise for its result. Its method `delete`
   *   takes them too, and deletes that result as `cache.delete` does.
   * @throws {ClientError} `ARGUMENT` if `load` or `options.key` is not a function, or `OPTIONS` if an option is
   *   invalid.
   * @example
   * const findUser = cache.wrap((id: number) => db.findUser(id), { key: (id) => `user:${id}`, ttl: '10m' });
   * const user = await findUser(7);
   * await findUser.delete(7);
   */
  wrap<A extends readonly unknown[], T extends V | undefined>(
    load: (...args: A) => T | PromiseLike<T>,
    options: LoadOptions & { readonly key: (...args: A) => string | K },
  ): ((...args: A) => Promise<Read<V, T>>) & { delete(...args: A): Promise<boolean> } {
    checkWrapped(load, options);
    const { key, ...request } = options;
    const { allowPending } = resolveLoadOptions(request, this.#defaults, this.#core.groups, 'read');
    // An async function would await the read, although its caller may be a loader that only prefetches the value.
    const read = (...args: A): Promise<Read<V, T>> => {
      try {
        const name = key(...args);
        const loader = (context: LoadContext): T | PromiseLike<T> => {
          if (key(...args) !== name) (context as Context).addProblem(CHANGED_ARGUMENTS);
          return load(...args);
        };
        return this.#reader.getOrLoad(name, loader, request) as Promise<Read<V, T>>;
      } catch (error) {
        return Promise.reject(error);
      }
    };
    const remove = async (...args: A): Promise<boolean> => this.delete(key(...args), { allowPending });
    return Object.assign(read, {
      delete: (...args: A) => this.#core.reporter.mayGoUnawaited(remove(...args)),
    });
  }

  /**
   * Waits until the server is reachable. Calling this method is optional, but it lets a program detect a wrong address
   * or password at startup.
   *
   * @returns A promise that resolves when the cache can send commands.
   * @throws {ClientError} If the server cannot be reached in time, or refuses the connection.
   * @example
   * await cache.ready();
   */
  ready(): Promise<void> {
    return this.#core.source.ready();
  }

  /**
   * Adds a listener for an event. See `CacheEvents` for the events and their data.
   *
   * @param name The name of the event.
   * @param listener The function that is called with the data of each event.
   * @returns A function that removes the listener.
   * @example
   * const stop = cache.on('cacheError', ({ operation, error }) => console.warn(operation, error));
   */
  on<N extends CacheEventName>(name: N, listener: CacheListener<N>): () => void {
    return this.#core.reporter.events.on(name, listener);
  }

  /**
   * Removes a listener that was added with `on`. It does nothing if the listener is not registered.
   *
   * @param name The name of the event.
   * @param listener The function that was passed to `on`.
   * @example
   * cache.off('cacheError', logError);
   */
  off<N extends CacheEventName>(name: N, listener: CacheListener<N>): void {
    this.#core.reporter.events.off(name, listener);
  }

  /** The prefix that is prepended to every key. For a part, it includes the prefix of its parent. */
  get prefix(): string {
    return this.#prefix;
  }

  /**
   * Set this to false to switch the cache off in this process, and to true to switch it on again. On a part, it applies to all
   * keys with the prefix of the part. It reads as false while the part, or anything that contains it, is switched off.
   *
   * While a key is switched off, reads run their loaders within the concurrency limit and store nothing, and `get` misses. Writes,
   * counters and invalidations still go to the server, so no stale value is left when you switch it on again.
   *
   * @example
   * cache.enabled = false;
   */
  get enabled(): boolean {
    return !this.#core.offSwitch.covers(escapeName(this.#prefix));
  }

  set enabled(enabled: boolean) {
    this.#core.setEnabled(this.#prefix, checkEnabled(enabled));
  }

  /** True once this cache has been closed. For a part, it is true once its parent has been closed. */
  get isClosed(): boolean {
    return this.#core.isClosed;
  }

  /**
   * Returns the statistics of this cache in this process. They include the calls on caches that `part()` has created.
   *
   * @returns A snapshot of the counters and the current state. This method does not contact the server.
   * @example
   * const { hits, misses, loads } = cache.stats();
   */
  stats(): CacheStats {
    return this.#core.stats();
  }

  /**
   * Reports which node is responsible for a key, what is stored there, with which tags and for how long, and what this process
   * knows about the key. It is meant for debugging. `nuthatch explain` does the same from a shell.
   *
   * @param key The key to explain.
   * @returns The report. If the server is unreachable, the call still resolves, and `atNode` holds the error.
   * @example
   * const { atNode, tags, ageMs } = await cache.explain('user:7');
   */
  async explain(key: string | K): Promise<Explanation> {
    return this.#core.inspector.explain(nameOf(this.#prefix, key), this.#defaults.schema);
  }

  /**
   * Waits for background work that continues after calls have resolved, such as refreshing values and storing the
   * results of loaders. In a serverless function, await this method before you return, because the platform may freeze
   * the process afterwards.
   *
   * @returns A promise that resolves when that work has finished. It never rejects.
   * @example
   * const user = await cache.getOrLoad('user:7', () => db.findUser(7));
   * await cache.settled();
   */
  settled(): Promise<void> {
    return this.#core.settled();
  }

  /**
   * Closes the cache. It releases the load leases of running loads, waits for writes and invalidations, and closes the
   * connections. After the call, `getOrLoad` bypasses the cache and runs the loader. Await this method before you call
   * `process.exit()`.
   *
   * Running calls of `transaction` and `writeThrough` get up to `invalidationDeadline` to finish, and pending invalidations
   * then get as long again. Those that are left are reported by the `invalidationsLost` event, or else by a warning.
   *
   * On a view from `part()`, this method closes nothing. It waits as `settled` does, and also for pending invalidations.
   *
   * @returns A promise that resolves when the cache is closed. It never rejects.
   * @example
   * await cache.close();
   */
  close(): Promise<void> {
    return this.#part === '' ? this.#core.close() : this.#core.closePart();
  }

  /**
   * Calls `close`, so that `await using` closes the cache at the end of its scope.
   *
   * @returns The result of `close`.
   * @example
   * await using cache = createCache('redis://localhost:6379');
   */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #resolve(options: LoadOptions | undefined): ResolvedLoadOptions {
    return resolveLoadOptions(options, this.#defaults, this.#core.groups);
  }

  /** @param ofExpire The arguments of `expire` that follow the key. */
  #invalidate(
    kind: InvalidationKind,
    key: Key,
    options?: InvalidationOptions,
    ofExpire?: readonly unknown[],
  ): Promise<boolean> {
    return this.#change(kind, key, () => {
      if (ofExpire !== undefined) checkHasNoTtl('expire', ofExpire);
      const collected = transactionFor(this.#defaults)?.changesOf(this.#core);
      return (collected ?? this.#core.invalidator).invalidateKey(
        nameOf(this.#prefix, key),
        kind,
        this.#resolve(onlyPending(options)),
      );
    });
  }

  #invalidateTag(
    kind: InvalidationKind,
    tag: string,
    options?: InvalidationOptions,
    ofExpire?: readonly unknown[],
  ): Promise<void> {
    return this.#change(kind, tag, (writer) => {
      if (ofExpire !== undefined) checkHasNoTtl('expireByTag', ofExpire);
      const done = writer.invalidateTag(tag, kind, this.#resolve(onlyPending(options)));
      return writer === this.#core.writer ? this.#core.withFollowers(done, { tag }) : done;
    });
  }

  #clear(prefixOf: () => string): Promise<number> {
    return this.#change('clear', undefined, (writer) => {
      const prefix = prefixOf();
      const done = writer.clear(prefix);
      return writer === this.#core.writer ? this.#core.withFollowers(done, { prefix }) : done;
    });
  }

  /**
   * Runs a write or an invalidation. The application does not have to await the result. If `change` throws, the error
   * becomes a rejection.
   */
  #change<T>(operation: string, key: Key | undefined, change: (writer: Changes) => Promise<T>): Promise<T> {
    const { reporter, writer } = this.#core;
    try {
      return reporter.mayGoUnawaited(change(transactionFor(this.#defaults)?.changesOf(this.#core) ?? writer));
    } catch (error) {
      const text = batchKeyOf(key);
      reporter.rejection(operation, typeof text === 'string' ? this.#part + text : undefined, error);
      return reporter.mayGoUnawaited(Promise.reject(error));
    }
  }
}

const CHANGED_ARGUMENTS =
  'The arguments of a wrapped function no longer had their key when it ran. Pass a new object to each call, instead of changing one.';

/**
 * Extracts `allowPending` from the options. Other arguments are ignored, such as the array index that
 * `keys.map(cache.delete, cache)` passes.
 */
function onlyPending(options: InvalidationOptions | undefined): LoadOptions | undefined {
  if (options === undefined) return undefined;
  warnOfOtherOptions(options, 'allowPending', INVALIDATIONS);
  const isGiven = typeof options === 'object' && options !== null && 'allowPending' in options;
  return isGiven ? { allowPending: options.allowPending } : undefined;
}
