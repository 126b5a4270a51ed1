/**
 * Implements the interface of cache-manager 7 on a part of the cache, for the CACHE_MANAGER provider and for
 * `createCacheManager`. This file is also part of `nuthatch/keyv`, so it must not depend on NestJS.
 */
import { randomUUID } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { AdapterApi } from '../../client/adapter-api.js';
import type { Cache, Duration, Loader, Restored } from '../../client/index.js';
import { wrapUnwatched } from '../../engines/index.js';
import { checkCache, checkOptions, type OptionRule } from '../check-options.js';
import { GuardedWrites } from '../fills/guarded-writes.js';
import { type Entry, lifetime, milliseconds } from '../lifetimes.js';
import { restoreBuffers } from '../restore-buffers.js';
import { Refresher } from './refresher.js';

/** The injection token of the {@link CacheManager}. It equals the token that `@nestjs/cache-manager` exports. */
export const CACHE_MANAGER = 'CACHE_MANAGER';

/** The options of `createCacheManager`. */
export interface CacheManagerOptions {
  /**
   * How long `wrap` remembers the error of a load, from `0` to `'1m'`. During this time, calls for the key in all
   * processes reject with `LOAD_FAILED` instead of loading it again. The `errorTtl` of the cache does not apply.
   * Default: `0`.
   */
  readonly errorTtl?: Duration | undefined;
  /**
   * If a hit has fewer than this many milliseconds of its lifetime left, `wrap` returns it and reloads the value in the
   * background. The loader then runs after the call has ended, so it must not use a connection or a variable of its
   * request. A call of `wrap` can pass its own threshold. Default: none.
   */
  readonly refreshThreshold?: number | undefined;
}

/**
 * Creates a replacement for the cache of cache-manager. Its `wrap` runs one load for all processes, and never stores a
 * value that was deleted while it loaded. It needs neither cache-manager, Keyv nor NestJS to be installed.
 *
 * @param cache The cache, or a part of it, that holds the values.
 * @param options The options of the cache manager.
 * @throws {ClientError} `ARGUMENT` if `cache` is not a cache, or `OPTIONS` if an option is invalid.
 * @example
 * const manager = createCacheManager(createCache('redis://localhost:6379'));
 * const user = await manager.wrap('user:7', () => db.findUser(7), 60_000);
 */
export function createCacheManager(cache: Cache, options: CacheManagerOptions = {}): CacheManager {
  checkCache('createCacheManager', cache);
  // The cache checks the form and the range of the duration.
  checkOptions('createCacheManager', options, {
    errorTtl: ['a duration', (value) => typeof value === 'number' || typeof value === 'string'],
    refreshThreshold: aThreshold,
  });
  return new CacheManager(cache, options);
}

const aThreshold: OptionRule = [
  'a number of milliseconds',
  (value) => {
    const ms = milliseconds(value as number);
    return typeof ms === 'number' && ms >= 0;
  },
];

const PREFIX = 'cache-manager:';

/** The cache of cache-manager is a plain object of closures, so applications destructure it, spread it and proxy it. */
const METHODS = [
  'get',
  'mget',
  'ttl',
  'set',
  'mset',
  'del',
  'mdel',
  'clear',
  'wrap',
  'on',
  'off',
  'disconnect',
  'cacheId',
] as const;

/** A number of milliseconds, or a function that computes it from the value. */
type Milliseconds<T> = number | ((value: T) => number);

// biome-ignore lint/suspicious/noExplicitAny: The data depends on the event, as in any EventEmitter.
type Listener = (data: any) => void;

interface WrapOptions<T> {
  readonly ttl?: Milliseconds<T> | undefined;
  readonly refreshThreshold?: Milliseconds<T> | undefined;
  readonly raw?: boolean;
}

/**
 * The object that `createCacheManager` returns, and that NestJS injects as `CACHE_MANAGER`. It has the interface of
 * cache-manager 7. Its keys start with `cache-manager:`. A `ttl` is in milliseconds, and 0 means no expiry. Without a
 * `ttl`, that of the cache applies.
 *
 * @example
 * const user = await this.cacheManager.wrap(`user:${id}`, () => db.findUser(id), 60_000);
 */
export class CacheManager {
  /** This list is empty, because the values do not pass through Keyv. */
  readonly stores: never[] = [];
  readonly #cache: Cache;
  readonly #sets: Cache;
  readonly #guard: GuardedWrites;
  readonly #api: AdapterApi;
  readonly #events = new EventEmitter();
  readonly #id = randomUUID();
  readonly #refresher: Refresher;
  readonly #refreshThreshold: number | undefined;

  /** @internal */
  constructor(cache: Cache, { errorTtl = 0, refreshThreshold }: CacheManagerOptions = {}) {
    // In cache-manager, a `ttl` is exact, and a `set` does not fail while the server is unreachable.
    this.#cache = cache.part(PREFIX, { jitter: 0, errorTtl });
    this.#sets = cache.part(PREFIX, { jitter: 0, allowPending: true });
    // `CacheInterceptor` takes null for a miss too.
    this.#guard = new GuardedWrites(cache, this.#sets, (value) => value === undefined || value === null);
    this.#api = new AdapterApi(cache);
    this.#refresher = new Refresher(this.#cache, (data) =>
      this.#events.emit('refresh', { ...data, value: restoreBuffers(data.value) }),
    );
    this.#refreshThreshold = refreshThreshold;
    for (const name of METHODS) Object.assign(this, { [name]: this[name].bind(this) });
  }

  /** Returns the value of a key, or `undefined` if there is none or the server is unreachable. */
  get<T>(key: string): Promise<Restored<T> | undefined> {
    const read = this.#guard.get(key) as Promise<Restored<T> | undefined>;
    return this.#report(read.then(restoreBuffers), 'get', (value) => ({ key, value }));
  }

  /** Returns the values in the order of `keys`. */
  mget<T>(keys: string[]): Promise<(Restored<T> | undefined)[]> {
    const read = this.#guard
      .getMany(keys)
      .then((values) => values.map(restoreBuffers) as (Restored<T> | undefined)[]);
    return this.#report(read, 'mget', (values) => ({ keys, values }));
  }

  /** Returns the time at which a key expires, in milliseconds since 1970, or `undefined` if it has no value. */
  async ttl(key: string): Promise<number | undefined> {
    const entry = await this.#cache.peek(key).catch(() => undefined);
    if (entry?.state !== 'fresh' || !Number.isFinite(entry.ms)) return undefined;
    return Date.now() + Math.round(entry.ms);
  }

  /**
   * Stores a value and returns it. If the value is `undefined`, the key is deleted. If the call follows a miss of `get`, and the
   * key has been deleted since, nothing is stored.
   */
  set<T>(key: string, value: T, ttl?: number): Promise<T> {
    const write = value === undefined ? this.#guard.setNothing([key]) : this.#guard.set(key, value, ttl);
    return this.#write(write, value, 'set', () => ({ key, value }));
  }

  /** Stores several values, and returns the list. */
  mset<T>(list: { key: string; value: T; ttl?: number }[]): Promise<typeof list> {
    const lastEntries = [...new Map(list.map((entry) => [entry.key, entry])).values()];
    const absent = lastEntries.filter(({ value }) => value === undefined).map(({ key }) => key);
    const present: Entry[] = lastEntries.filter(({ value }) => value !== undefined);
    const writes = Promise.all([this.#guard.setMany(present), this.#guard.setNothing(absent)]);
    return this.#write(writes, list, 'mset', () => ({ list }));
  }

  /** Deletes a key, and returns true. Like `cache.delete`, it rejects if the server does not acknowledge the delete. */
  del(key: string): Promise<boolean> {
    return this.#write(
      this.#guard.deleting([key], () => this.#cache.delete(key)),
      true,
      'del',
      () => ({ key }),
    );
  }

  /** Deletes several keys, as `del` does for one key. */
  mdel(keys: string[]): Promise<boolean> {
    return this.#write(
      this.#guard.deleting(keys, () => this.#cache.deleteMany(keys)),
      true,
      'mdel',
      () => ({ keys }),
    );
  }

  /** Deletes all keys of the cache manager, and no other keys of the cache. */
  clear(): Promise<boolean> {
    return this.#write(
      this.#guard.deleting(undefined, () => this.#cache.clear()),
      true,
      'clear',
      () => undefined,
    );
  }

  /**
   * Returns the value of a key, or loads and stores it with `cache.getOrLoad`. All processes together run one load.
   * The call that runs `load` gets its own result or error. Other calls get the value as the cache has stored it.
   *
   * @param key The key to read.
   * @param load The function that loads the value.
   * @param ttl The lifetime of a loaded value.
   * @param refreshThreshold If a hit has less than this lifetime left, the value is reloaded in the background.
   */
  wrap<T>(
    key: string,
    load: () => T | Promise<T>,
    ttl?: Milliseconds<T>,
    refreshThreshold?: Milliseconds<T>,
  ): Promise<T | Restored<T>>;
  /** With `raw: true`, the result also contains the time at which the value expires. */
  wrap<T>(
    key: string,
    load: () => T | Promise<T>,
    options: WrapOptions<T> & { readonly raw: true },
  ): Promise<{ value: T | Restored<T>; expires: number | undefined }>;
  /** This overload takes `ttl` and `refreshThreshold` as options. */
  wrap<T>(key: string, load: () => T | Promise<T>, options: WrapOptions<T>): Promise<T | Restored<T>>;
  wrap<T>(
    key: string,
    load: () => T | Promise<T>,
    ttl?: Milliseconds<T> | WrapOptions<T>,
    refreshThreshold?: Milliseconds<T>,
  ): Promise<unknown> {
    if (typeof ttl === 'object' && ttl !== null) {
      const read = (): Promise<T> => this.wrap(key, load, ttl.ttl, ttl.refreshThreshold);
      if (!ttl.raw) return read();
      return wrapUnwatched<unknown>(read, (start) =>
        start().then(async (value) => ({ value, expires: await this.ttl(key) })),
      );
    }
    // `getOrLoad` rejects anything but a function, with a message that explains the mistake.
    if (typeof load !== 'function') return this.#cache.getOrLoad(key, load);
    let loaded: T | undefined;
    const loader: Loader<T> = async (context) => {
      const value = await load();
      context.ttl = lifetime(millisecondsFor(value, ttl))?.ttl ?? context.ttl;
      loaded = value;
      return value;
    };
    const threshold = refreshThreshold ?? this.#refreshThreshold;
    const read = (): Promise<T | undefined> =>
      threshold === undefined
        ? this.#cache.getOrLoad(key, loader)
        : this.#refresher.read(key, loader, (value) => thresholdMsOf(value, threshold));
    const onValue = (value: T | undefined): T | undefined => loaded ?? restoreBuffers(value);
    // Inside another loader, this handler must not count as awaiting the result, or a prefetch could look like a cycle.
    return wrapUnwatched(read, (start) => start().then(onValue));
  }

  /** Adds a listener for `get`, `mget`, `set`, `mset`, `del`, `mdel`, `clear` or `refresh`. */
  on(event: string, listener: Listener): EventEmitter {
    return this.#events.on(event, listener);
  }

  /** Removes a listener. */
  off(event: string, listener: Listener): EventEmitter {
    return this.#events.off(event, listener);
  }

  /** Waits for the background work and the pending invalidations of the cache. The cache stays open, because other code may be using it. */
  async disconnect(): Promise<undefined> {
    await this.#cache.close();
  }

  /** Returns a random identifier of this cache manager. */
  cacheId(): string {
    return this.#id;
  }

  /** Resolves to `result` after a write. As in cache-manager, a write that is not awaited cannot crash the process. */
  #write<T>(write: Promise<unknown>, result: T, event: string, dataOf: () => object | undefined): Promise<T> {
    const done = this.#report(
      write.then(() => result),
      event,
      dataOf,
    );
    return this.#api.mayGoUnawaited(done);
  }

  /** Emits an event when `call` has finished. After a failure, the data of the event also has an `error`. */
  #report<T>(call: Promise<T>, event: string, dataOf: (result?: T) => object | undefined): Promise<T> {
    if (this.#events.listenerCount(event) === 0) return call;
    return call.then(
      (result) => {
        this.#events.emit(event, dataOf(result));
        return result;
      },
      (error: unknown) => {
        const data = dataOf();
        this.#events.emit(event, data === undefined ? error : { ...data, error });
        throw error;
      },
    );
  }
}

function thresholdMsOf<T>(stored: T, threshold: Milliseconds<T>): number {
  return milliseconds(typeof threshold === 'function' ? threshold(restoreBuffers(stored)) : threshold) ?? 0;
}

function millisecondsFor<T>(value: T, given: Milliseconds<T> | undefined): number | undefined {
  return typeof given === 'function' ? given(value) : given;
}
