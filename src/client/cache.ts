/**
 * The cache that applications use: values by key, never older than the last acknowledged invalidation.
 *
 *   getOrLoad, getOrLoadMany              near cache -> loads of this process -> node, with a load lease -> loader
 *   get, getMany, peek                    only what is stored
 *   set, setMany                          stores
 *   increment                             counts
 *   delete, expire, clear, writeThrough   invalidate, and resolve when the node has acknowledged; also by tag
 *
 * Reads load when the cache cannot be reached; only `peek` rejects. Invalidations reject, because the old value may
 * still be served elsewhere.
 */
import { AsyncResource } from 'node:async_hooks';
import type { ByKey } from './batch/by-key.js';
import type { CacheContext } from './cache-context.js';
import type { CacheCore } from './cache-core.js';
import type { IncrementOptions, LoadOptions, ReadOptions, ResolvedLoadOptions } from './call-options.js';
import { resolveIncrement, resolveLoadOptions } from './call-options.js';
import {
  checkEntries,
  checkIncrement,
  checkKeys,
  checkLoader,
  checkPrefix,
  checkWrapped,
  warnOfLifetime,
} from './check-arguments.js';
import type { CacheEventName, CacheListener } from './events.js';
import type { InvalidationKind } from './invalidate/retry-queue.pure.js';
import { escapeName, nameOf, unescapedNameOf } from './key-names.js';
import { currentPermit } from './limit/load-permit.js';
import { readInWindows, readWithoutLoading } from './load/get.js';
import { getOrLoadMany } from './load/get-or-load-many.js';
import { LoadBatch, type LoaderOfMany } from './load/load-batch.js';
import type { LoadContext, Loader, LoadRequest } from './load/load-request.js';
import { NestedWait, waitFor } from './load/nested-wait.js';
import { type Explanation, explain, type Peeked, peek } from './load/peek-and-explain.js';
import { workSettled } from './load/settle.js';
import type { NearValues } from './near/near-values.js';
import { mayGoUnawaited, noteRejection } from './report-errors.js';
import { type CacheStats, statsOf } from './stats.js';
import type { Writer } from './write/writer.js';

/** Other arguments of a callback, such as the index in `keys.map(cache.delete, cache)`, are ignored. */
type InvalidationOptions = Pick<LoadOptions, 'allowPending'> | number;

export class Cache {
  readonly #core: CacheCore;
  readonly #context: CacheContext;
  readonly #near: NearValues | undefined;
  /** The prefix of all keys at the node, with that of the part. */
  readonly #prefix: string;
  readonly #part: string;
  readonly #defaults: ResolvedLoadOptions;

  /** Use `createCache`. `part`: the prefix of the part within the cache; '' for the whole cache. */
  constructor(core: CacheCore, defaults = core.defaults, part = '') {
    this.#core = core;
    this.#context = core.context;
    this.#near = core.context.near;
    this.#prefix = core.context.prefix + part;
    this.#part = part;
    this.#defaults = defaults;
  }

  /**
   * Resolves to the value of a key. If none is cached, the loader runs and its value is stored. In all processes
   * together one loader runs per key at a time.
   *
   * Resolves to undefined if the loader found nothing. Rejects with the loader's error, with LOAD_FAILED (another
   * caller's loader has just failed), LOAD_TIMEOUT, LOAD_SHED, LOAD_CYCLE, VALUE, ARGUMENT or OPTIONS, or with the
   * reason of an aborted `signal`. It never rejects because the cache cannot be reached, and never throws. For a near
   * hit the options are not checked, unless a refresh is due.
   */
  getOrLoad<T, S = T>(
    key: string,
    loader: (context: LoadContext<S>) => T | Promise<T>,
    options?: ReadOptions,
  ): Promise<T>;
  getOrLoad<T, S = T>(key: string, loader: Loader<T, S>, options?: ReadOptions): Promise<T | undefined>;
  getOrLoad(key: string, loader: Loader<unknown>, options?: ReadOptions): Promise<unknown> {
    try {
      const name = unescapedNameOf(this.#prefix, key);
      const near = this.#near;
      const hit = options?.signal?.aborted === true ? undefined : near?.get(name, true);
      if (near !== undefined && hit !== undefined && !near.isRefreshDue) return hit;
      return this.#readOrRefresh(escapeName(name), hit, loader, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Apart from `getOrLoad`, whose near hits would pay for the closure. `hit`: a near value that is due for a refresh. */
  #readOrRefresh(
    name: string,
    hit: Promise<unknown> | undefined,
    loader: Loader<unknown>,
    options: ReadOptions | undefined,
  ): Promise<unknown> {
    checkLoader(loader);
    const request = this.#request(loader, options);
    const { reader } = this.#core;
    if (hit !== undefined) {
      reader.refreshNear(name, request);
      return hit;
    }
    if (request.signal?.aborted === true) throw request.signal.reason;
    return waitFor(request, () => reader.read(name, request));
  }

  /**
   * Resolves to the values of many keys, in the order of the keys. What is not cached is loaded by one call of `loader`
   * with the missing keys; keys that others are loading are awaited instead. It returns the values by key, as a Map or
   * an object. Keys that this lacks were not found, and resolve to undefined.
   *
   * If some keys fail, the others are stored, and then it rejects with KeysFailed, which has the errors by key and the
   * values. A key fails if its value is an Error, and for the reasons that `getOrLoad` has.
   */
  getOrLoadMany<T, S = T>(
    keys: readonly string[],
    loader: LoaderOfMany<T, S>,
    options?: ReadOptions,
  ): Promise<(T | undefined)[]>;
  getOrLoadMany(
    keys: readonly string[],
    loader: LoaderOfMany<unknown>,
    options?: ReadOptions,
  ): Promise<unknown[]> {
    try {
      checkKeys(keys);
      checkLoader(loader);
      const request = this.#request(new LoadBatch(loader), options);
      return waitFor(request, () =>
        getOrLoadMany(this.#context, this.#core.reader, this.#prefix, keys, request),
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #request(loader: LoadRequest['loader'], options: ReadOptions | undefined): LoadRequest {
    const within = currentPermit();
    return {
      part: this.#part,
      loader,
      options: resolveLoadOptions(options, this.#defaults, this.#context.groups, true),
      signal: options?.signal,
      scope: new AsyncResource('nuthatch.load'),
      within,
      wait: within === undefined ? undefined : new NestedWait(),
    };
  }

  /**
   * Resolves to the cached value if it is fresh or within `staleWhileRevalidate`. Otherwise, and when the cache cannot
   * be reached, to undefined.
   */
  get<T = unknown>(key: string): Promise<T | undefined> {
    try {
      const name = unescapedNameOf(this.#prefix, key);
      const near = this.#near;
      const hit = near?.get(name, false) as Promise<T | undefined> | undefined;
      if (near !== undefined && hit !== undefined && !near.isRefreshDue) return hit;
      const read = readWithoutLoading(this.#context, escapeName(name), this.#defaults);
      return hit ?? (read as Promise<T | undefined>);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** `get` for any number of keys. Resolves to the values in the order of the keys. */
  async getMany<T = unknown>(keys: readonly string[]): Promise<(T | undefined)[]> {
    checkKeys(keys);
    return readInWindows(this.#context, this.#prefix, keys, (key) => this.get<T>(key));
  }

  /**
   * Resolves to what is stored under a key, fresh or stale, and for how long; to undefined if there is nothing. Rejects
   * with a ClientError when the cache cannot be reached.
   */
  async peek<T = unknown>(key: string): Promise<Peeked<T> | undefined> {
    return peek(this.#context, nameOf(this.#prefix, key)) as Promise<Peeked<T> | undefined>;
  }

  /**
   * Stores a value; with a `ttl` of 0 or less it deletes the key. Loads under way are not stored afterwards. If the
   * value cannot be stored, the key is deleted as by `delete`, and the event `cacheError` says why. A value that the
   * serializer cannot encode also rejects the call, with VALUE.
   *
   * A `set` that was given up after its deadline may still take effect later. After a write to the database use
   * `writeThrough` or `delete` instead.
   */
  set(key: string, value: unknown, options?: LoadOptions): Promise<void> {
    return this.#change('put', key, (writer) =>
      writer.set(nameOf(this.#prefix, key), value, this.#resolve(options)),
    );
  }

  /**
   * Deletes a key. Reads that begin after this has resolved do not get the old value, and loads under way cannot store
   * it again. Resolves to whether there was an entry.
   *
   * Rejects with InvalidationPending if the node does not acknowledge within `invalidationDeadline`, and at once while
   * the node is known to be unreachable. The delete is then repeated until it is acknowledged or the cache is closed.
   * Until then this process reads the key without the cache, but other processes may get the old value. With
   * `allowPending` it resolves instead of rejecting.
   *
   * `set`, `delete`, `expire` and `clear` need no `await`: failures are also reported as events or warnings, and
   * never count as unhandled rejections. Calls on one key take effect in the order in which they were made.
   */
  delete(key: string, options?: InvalidationOptions): Promise<boolean> {
    return this.#invalidate('delete', key, options);
  }

  /**
   * `set` for any number of keys. `entries`: a Map, or an object with values by key. If some fail, it rejects
   * with KeysFailed when all others are stored.
   */
  setMany(entries: ByKey<unknown>, options?: LoadOptions): Promise<void> {
    return this.#change('put', undefined, (writer) =>
      writer.setMany(this.#prefix, checkEntries(entries), this.#resolve(options)),
    );
  }

  /**
   * `delete` for any number of keys. Resolves to how many there were. If some fail, it rejects with
   * KeysFailed when all others are deleted.
   */
  deleteMany(keys: readonly string[], options?: Pick<LoadOptions, 'allowPending'>): Promise<number> {
    return this.#change('delete', undefined, (writer) => {
      checkKeys(keys);
      return writer.deleteMany(this.#prefix, keys, this.#resolve(options).allowPending);
    });
  }

  /**
   * Adds to a counter, and resolves to its new value. A missing or stale one counts from 0, gets the tags of the cache
   * and the call, and is gone after `ttl`, however often it is incremented. All other methods work on counters too.
   *
   * Rejects with a ClientError when the cache cannot be reached; with `mayHaveRun` it may have been counted. Nothing is
   * repeated.
   */
  increment(key: string, by = 1, options?: IncrementOptions): Promise<number> {
    return this.#change('increment', key, (writer) => {
      const name = nameOf(this.#prefix, key);
      checkIncrement(by);
      return writer.increment(name, by, resolveIncrement(options, this.#defaults));
    });
  }

  /**
   * Makes a key stale: the next read loads it, and may serve the old value within `staleWhileRevalidate` and
   * `staleIfError`. Rejects as `delete` does. Unlike EXPIRE of Redis, it does not set a lifetime.
   */
  expire(key: string, options?: InvalidationOptions): Promise<boolean>;
  expire(key: string, ...rest: [(InvalidationOptions | undefined)?]): Promise<boolean> {
    warnOfLifetime('expire', rest);
    return this.#invalidate('expire', key, rest[0]);
  }

  /**
   * Deletes all values that were stored with a tag, in constant time. Rejects as `delete` does, and with
   * UNSUPPORTED_SERVER if the server has no tags. The parts of a cache share its tags.
   */
  deleteByTag(tag: string, options?: InvalidationOptions): Promise<void> {
    return this.#invalidateTag('delete', tag, options);
  }

  /** `expire` for all values that were stored with a tag. Rejects as `deleteByTag` does. */
  expireByTag(tag: string, options?: InvalidationOptions): Promise<void>;
  expireByTag(tag: string, ...rest: [(InvalidationOptions | undefined)?]): Promise<void> {
    warnOfLifetime('expireByTag', rest);
    return this.#invalidateTag('expire', tag, rest[0]);
  }

  /**
   * Deletes every key that begins with the `prefix` of this cache. Resolves to how many there were.
   *
   * Warning: without a `prefix` it deletes every key of the database, also those of other programs.
   *
   * Rejects with a ClientError if a node makes no progress for `invalidationDeadline`. It is not retried then.
   */
  clear(): Promise<number> {
    return this.#change('clear', undefined, (writer) => writer.clear(escapeName(this.#prefix)));
  }

  /** `clear` for those keys of this cache that begin with `prefix`. */
  deleteByPrefix(prefix: string): Promise<number> {
    return this.#change('clear', undefined, (writer) =>
      writer.clear(nameOf(this.#prefix, checkPrefix(prefix, '`clear` deletes them'))),
    );
  }

  /**
   * Returns a cache for the keys that begin with `prefix`: `cache.part('user:').get('7')` reads 'user:7'. `options` are
   * the defaults of its calls; those left out are taken from this cache, and its tags are added.
   *
   * It shares everything else with this cache: connections, near cache, loader groups, counters and events. These name
   * keys as this cache does. A part costs little, and need not be closed.
   */
  part(prefix: string, options?: LoadOptions): Cache {
    const part = this.#part + checkPrefix(prefix, 'use the cache itself');
    return new Cache(this.#core, this.#resolve(options), part);
  }

  /**
   * Writes to the database and the cache: deletes the key, runs `write`, and stores what `write` returns. If the key
   * was changed elsewhere meanwhile, it is deleted again instead.
   *
   * Rejects with OPTIONS or ARGUMENT before `write` is called, and with the error of `write`. If the database was
   * written but the node has not acknowledged the invalidation, it rejects with InvalidationPending, or CLOSED after
   * `close`.
   */
  async writeThrough<T>(key: string, write: () => Promise<T> | T, options?: LoadOptions): Promise<T> {
    return this.#core.writer.writeThrough(nameOf(this.#prefix, key), write, this.#resolve(options));
  }

  /** Returns a function that caches the results of `load` by `options.key(...arguments)`. Throws ARGUMENT or OPTIONS. */
  wrap<A extends readonly unknown[], T>(
    load: (...args: A) => T | Promise<T>,
    options: LoadOptions & { readonly key: (...args: A) => string },
  ): (...args: A) => Promise<T> {
    checkWrapped(load, options);
    const { key, ...request } = options;
    resolveLoadOptions(request, this.#defaults, this.#context.groups, true);
    return async (...args) => this.getOrLoad<T>(key(...args), () => load(...args), request);
  }

  /** Resolves when the cache can be reached. Rejects if it cannot be reached in time. Calls need not wait for this. */
  ready(): Promise<void> {
    return this.#context.engine.ready();
  }

  /** Adds a listener. Returns a function that removes it. */
  on<N extends CacheEventName>(name: N, listener: CacheListener<N>): () => void {
    return this.#context.events.on(name, listener);
  }

  off<N extends CacheEventName>(name: N, listener: CacheListener<N>): void {
    this.#context.events.off(name, listener);
  }

  /** Stands before all keys of this cache. */
  get prefix(): string {
    return this.#prefix;
  }

  /** Whether `close` was called, for a part that of its parent. */
  get isClosed(): boolean {
    return this.#core.isClosed;
  }

  stats(): CacheStats {
    return statsOf(this.#context, this.#core.invalidator.count);
  }

  /** Reports what this process knows of a key, and which node has it. For debugging. */
  async explain(key: string): Promise<Explanation> {
    const name = nameOf(this.#prefix, key);
    return explain(this.#context, name, this.#core.invalidator.isPending(name));
  }

  /**
   * Resolves when all work behind answered calls has ended: refreshes, fills, and loads whose callers have their value.
   * Never rejects. Await it before the process is frozen, as serverless functions are after their response.
   */
  settled(): Promise<void> {
    return workSettled(this.#context);
  }

  /**
   * Waits for fills and invalidations under way, returns the leases of running loads, and closes the connections. Later
   * reads load without the cache. Never rejects. Await it before `process.exit()`.
   *
   * A part closes nothing: it only waits as `settled` does.
   */
  close(): Promise<void> {
    return this.#part === '' ? this.#core.close() : this.settled();
  }

  #resolve(options: LoadOptions | undefined): ResolvedLoadOptions {
    return resolveLoadOptions(options, this.#defaults, this.#context.groups);
  }

  #invalidate(kind: InvalidationKind, key: string, options?: InvalidationOptions): Promise<boolean> {
    return this.#change(kind, key, (writer) =>
      writer.invalidate(nameOf(this.#prefix, key), kind, this.#resolve(onlyPending(options)).allowPending),
    );
  }

  #invalidateTag(kind: InvalidationKind, tag: string, options?: InvalidationOptions): Promise<void> {
    return this.#change(kind, tag, (writer) =>
      writer.invalidateTag(tag, kind, this.#resolve(onlyPending(options)).allowPending),
    );
  }

  /** Runs a change that callers need not await. `change` may throw for wrong arguments. */
  #change<T>(operation: string, key: string | undefined, change: (writer: Writer) => Promise<T>): Promise<T> {
    try {
      return mayGoUnawaited(this.#context, change(this.#core.writer));
    } catch (error) {
      noteRejection(this.#context, operation, typeof key === 'string' ? this.#part + key : undefined, error);
      return mayGoUnawaited(this.#context, Promise.reject(error));
    }
  }
}

/** Drops other arguments, such as the index that `keys.map(cache.delete, cache)` passes. */
function onlyPending(options: InvalidationOptions | undefined): LoadOptions | undefined {
  const isGiven = typeof options === 'object' && options !== null && 'allowPending' in options;
  return isGiven ? { allowPending: options.allowPending } : undefined;
}
