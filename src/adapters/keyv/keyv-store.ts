/**
 * A store for Keyv. It follows the contract of Keyv 5, which Keyv 4 and Keyv 6 also accept, so there is no version to
 * check. Each namespace is a part of the cache with the prefix `keyv:NAMESPACE:`.
 */
import { type Cache, ClientError } from '../../client/index.js';
import { warnOnce } from '../../engines/index.js';
import { aBoolean, checkCache, checkOptions } from '../check-options.js';
import { isEmpty } from '../fills/envelope.js';
import { GuardedWrites } from '../fills/guarded-writes.js';
import { inChunks } from '../in-chunks.js';
import type { Entry } from '../lifetimes.js';
import { ReadThrough } from './read-through.js';
import { SharedStoreDetector } from './shared-store-detector.js';

/** The options of `createKeyvStore`. */
export interface KeyvStoreOptions {
  /**
   * By default, a `set` that follows a miss stores nothing if the key has been deleted since the miss. With `true`, a write
   * since the miss refuses it too, and other reads wait briefly for its value. Set that if your code only stores what it has
   * just loaded. With `false`, every `set` is a plain write, and can store a stale value.
   */
  readonly readThrough?: boolean;
}

/** A storage adapter for Keyv. Pass it to `new Keyv()`, and call the methods of Keyv instead of these. */
export interface KeyvStore {
  /** The options of the store. */
  readonly opts: KeyvStoreOptions;
  /** The namespace, which Keyv assigns. */
  namespace?: string | undefined;
  /** Returns the value of a key, or `undefined` if there is none or the server is unreachable. */
  get<T>(key: string): Promise<T | undefined>;
  /** Returns the values in the order of `keys`. */
  getMany<T>(keys: string[]): Promise<(T | undefined)[]>;
  /** Returns true if the key has a value. */
  has(key: string): Promise<boolean>;
  /** Returns for each key whether it has a value. */
  hasMany(keys: string[]): Promise<boolean[]>;
  /** Stores a value for `ttl` milliseconds. The result is false if the value is refused as stale. */
  set(key: string, value: unknown, ttl?: number): Promise<boolean>;
  /** Stores several values, and resolves to an array with the result of `set` for each. */
  // biome-ignore lint/suspicious/noExplicitAny: Keyv 5 declares this result as void, but returns it as boolean[].
  setMany(entries: { key: string; value: unknown; ttl?: number }[]): Promise<any>;
  /** Deletes a key, and returns true if it had a value. */
  delete(key: string): Promise<boolean>;
  /** Deletes several keys, and returns true if any of them had a value. */
  deleteMany(keys: string[]): Promise<boolean>;
  /** Deletes all keys of the namespace, and no others. */
  clear(): Promise<void>;
  /** Waits for the background work and the pending invalidations of the cache. The cache stays open, because other code may be using it. */
  disconnect(): Promise<void>;
  /** Does nothing. A write that fails rejects, and the cache reports all other failures through its own events. */
  on(event: string, listener: (error: unknown) => void): KeyvStore;
}

/**
 * Creates a store for Keyv, and for libraries that are built on it, such as cache-manager, cacheable and Apollo Server.
 * Create one store for each Keyv instance. Any number of stores can share a cache.
 *
 * @param cache The cache, or a part of it, that holds the values.
 * @param options The options of the store.
 * @throws {ClientError} `ARGUMENT` if `cache` is not a cache, or `OPTIONS` if an option is invalid.
 * @example
 * const keyv = new Keyv({ store: createKeyvStore(cache), serialize: undefined, deserialize: undefined });
 * await keyv.set('greeting', 'Hello', 60_000);
 */
export function createKeyvStore(cache: Cache, options: KeyvStoreOptions = {}): KeyvStore {
  checkCache('createKeyvStore', cache);
  checkOptions('createKeyvStore', options, { readThrough: aBoolean });
  return new Store(cache, options);
}

/** Keyv decides when a value expires, whatever the defaults of the cache are. A ticket lasts for `hardTimeout`. */
const partOptions = {
  ttl: Number.POSITIVE_INFINITY,
  jitter: 0,
  staleWhileRevalidate: 0,
  staleIfError: 0,
  hardTimeout: '1m',
} as const;

class Store implements KeyvStore {
  readonly opts: KeyvStoreOptions;
  readonly #cache: Cache;
  readonly #detector = new SharedStoreDetector();
  #namespace: string | undefined;
  #current!: {
    readonly part: Cache;
    readonly guard: GuardedWrites;
    readonly readThrough: ReadThrough | undefined;
  };

  constructor(cache: Cache, options: KeyvStoreOptions) {
    this.opts = { ...options };
    this.#cache = cache;
    this.#useNamespace(undefined);
  }

  get namespace(): string | undefined {
    this.#detector.namespaceRead();
    return this.#namespace;
  }

  set namespace(namespace: string | undefined) {
    this.#detector.namespaceAssigned(namespace);
    // Assigning the same namespace again must not discard the outstanding misses.
    if (namespace !== this.#namespace) this.#useNamespace(namespace);
  }

  #useNamespace(namespace: string | undefined): void {
    // Colons are escaped, or clearing the namespace 'a' would also clear the namespace 'a:b'.
    const escaped = String(namespace ?? '').replace(/[%:]/g, encodeURIComponent);
    this.#namespace = namespace;
    const part = this.#cache.part(`keyv:${escaped}:`, partOptions);
    const { readThrough } = this.opts;
    const isMiss = (value: unknown): boolean =>
      readThrough === undefined && (value === undefined || isEmpty(value));
    const guard = new GuardedWrites(this.#cache, part, isMiss);
    this.#current = { part, guard, readThrough: readThrough ? new ReadThrough(part) : undefined };
  }

  get #part(): Cache {
    this.#detector.check();
    return this.#current.part;
  }

  get #guard(): GuardedWrites {
    this.#detector.check();
    return this.#current.guard;
  }

  get #readThrough(): ReadThrough | undefined {
    this.#detector.check();
    return this.#current.readThrough;
  }

  get<T>(key: string): Promise<T | undefined> {
    return (this.#readThrough?.get(key) ?? this.#guard.get(key)) as Promise<T | undefined>;
  }

  getMany<T>(keys: string[]): Promise<(T | undefined)[]> {
    if (this.#readThrough) return inChunks(keys, (key) => this.get<T>(key));
    return this.#guard.getMany(keys) as Promise<(T | undefined)[]>;
  }

  async has(key: string): Promise<boolean> {
    return (await this.get(key)) !== undefined;
  }

  hasMany(keys: string[]): Promise<boolean[]> {
    return inChunks(keys, (key) => this.has(key));
  }

  set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    return (this.#readThrough ?? this.#guard).set(key, value, ttl).catch(warnOfMistake);
  }

  async setMany(entries: Entry[]): Promise<boolean[]> {
    if (this.#readThrough) return inChunks(entries, ({ key, value, ttl }) => this.set(key, value, ttl));
    return this.#guard.setMany(entries).catch(warnOfMistake);
  }

  delete(key: string): Promise<boolean> {
    return this.#delete('delete', [key], (part) => part.delete(key));
  }

  async deleteMany(keys: string[]): Promise<boolean> {
    return (await this.#delete('deleteMany', keys, (part) => part.deleteMany(keys))) > 0;
  }

  async clear(): Promise<void> {
    await this.#delete('clear', undefined, (part) => part.clear());
  }

  #delete<T>(method: string, keys: string[] | undefined, remove: (part: Cache) => Promise<T>): Promise<T> {
    const part = this.#part;
    return this.#guard.deleting(keys, () => remove(part)).catch((error) => warnOfLostDelete(method, error));
  }

  disconnect(): Promise<void> {
    return this.#current.part.close();
  }

  // Forwarding `cacheError` would do harm: Keyv 5 drops an error that has no listener, and Keyv 6 throws it.
  on(): this {
    this.#detector.listenerAdded();
    return this;
  }
}

/** Keyv 5 drops the error of a write unless it has a listener, so a mistake would silently keep values from being stored. */
function warnOfMistake(error: unknown): never {
  if (error instanceof ClientError && ['ARGUMENT', 'OPTIONS', 'VALUE'].includes(error.code)) {
    const message = `A Keyv store could not store a value. ${error.message}`;
    warnOnce({ code: 'KEYV_SET_FAILED', kind: error.code, message });
  }
  throw error;
}

/**
 * Keyv 5 drops the error of a delete too, and returns false as it does for a missing key. The cache leaves it to its caller to
 * report a delete that it will not retry, so the stale value would go unnoticed.
 */
function warnOfLostDelete(method: string, error: unknown): never {
  if (error instanceof ClientError && !error.retryable) {
    const message = `A call of ${method} on a Keyv store has failed, so reads may return stale values. ${error.message}`;
    warnOnce({ code: 'KEYV_DELETE_FAILED', kind: method, message });
  }
  throw error;
}
