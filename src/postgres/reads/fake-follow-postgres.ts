/** The stand-in that `nuthatch/testing` exports. It makes the reads of a real cache, but each of them runs its loader. */

import { checkCache, shown } from '../../adapters/index.js';
import {
  AdapterApi,
  checkKeys,
  checkLoader,
  currentLoader,
  type LoaderRun,
  wrapRead,
} from '../../client/adapter-api.js';
import {
  type Cache,
  ClientError,
  ClientOptionsError,
  type Loader,
  type LoaderOfMany,
  type PartOptions,
  type ReadOptions,
} from '../../client/index.js';
import { parseDependsOn } from '../catalog/dependencies.pure.js';
import type { FollowOptions } from '../follow-postgres.js';
import { Declarations, type TrackOptions } from '../pools/track-options.js';
import type { FollowedExplanation } from './explain.js';
import type {
  FollowedCache,
  FollowedManyOptions,
  FollowedReadOptions,
  FollowedStats,
} from './followed-cache.js';
import { checkMaxAge } from './max-age.js';

type Key = string | number;
type ManyLoader = LoaderOfMany<unknown, unknown, Key>;

/**
 * Replaces `followPostgres` in tests that have no database. Every read runs its loader, so it always sees your test's latest
 * data. Contexts, parts, batches and options work as usual, and a malformed `dependsOn` is rejected. The names of tables and
 * columns are not checked. `track` checks its options and returns its pool unchanged, so no query is cached. `ready` and `caughtUp` resolve at once, and
 * the package `pg` is not needed.
 *
 * @param cache The cache whose options apply, which is usually a `memory` cache.
 * @param options The options of `followPostgres`. They are ignored.
 * @returns An object that you can pass to your code instead of the result of `followPostgres`.
 * @throws {ClientError} `ARGUMENT` if `cache` is not a cache.
 * @example
 * const followed = fakeFollowPostgres(createCache({ memory: { maxBytes: '16mb' } }));
 * await followed.getOrLoad('user:7', () => ({ name: 'Ada' }), { dependsOn: { users: { id: 7 } } });
 */
export function fakeFollowPostgres<V = unknown>(
  cache: Cache<V, never>,
  options?: FollowOptions,
): FollowedCache<V>;
export function fakeFollowPostgres<V>(cache: Cache<V, never>): FollowedCache<V> {
  checkCache('fakeFollowPostgres', cache);
  return new FakeFollowedCache((cache as Cache).part('nuthatch:fake:')) as unknown as FollowedCache<V>;
}

class FakeFollowedCache implements Record<keyof FollowedCache, unknown> {
  readonly #values: Cache<unknown, number>;
  readonly #root: FakeFollowedCache;
  /** For each loader, the root records its keys and those of the loaders that have led to it. */
  readonly #namesOfLoader = new WeakMap<LoaderRun, ReadonlySet<string>>();
  #isClosed = false;
  #hasCachingPool = false;

  constructor(values: Cache<unknown, number>, root?: FakeFollowedCache) {
    this.#values = values;
    this.#root = root ?? this;
  }

  getOrLoad(key: Key, loader: Loader<unknown>, options?: FollowedReadOptions): Promise<unknown> {
    return this.#read([key], options, (given, begin) => {
      checkLoader(loader);
      if (options?.dependsOn !== undefined) checkDependsOn(options.dependsOn);
      return this.#values.getOrLoad(key, (context) => loader(begin(context)), given);
    });
  }

  getOrLoadMany(
    keys: readonly Key[],
    loader: ManyLoader,
    options?: FollowedManyOptions<Key>,
  ): Promise<unknown[]> {
    const dependsOn = options?.dependsOn;
    const load: ManyLoader = (missing, context) => {
      for (const key of missing) {
        if (typeof dependsOn === 'function') checkDependsOn(dependsOn(key) ?? {});
        addDependsOn(context.for(key));
      }
      return loader(missing, context);
    };
    return this.#read(keys, options, (given, begin) => {
      checkLoader(loader);
      if (dependsOn !== undefined && typeof dependsOn !== 'function') checkDependsOn(dependsOn);
      return this.#values.getOrLoadMany(keys, (missing, context) => load(missing, begin(context)), given);
    });
  }

  /** The pool is not checked, because a test may pass a stand-in for it. */
  track<P>(pool: P, options: TrackOptions = {}): P {
    Declarations.of(options);
    this.#root.#hasCachingPool ||= options.cache === true;
    return pool;
  }

  delete(key: Key): Promise<boolean> {
    return this.#values.delete(key);
  }

  part(prefix: string, options?: PartOptions): FakeFollowedCache {
    return new FakeFollowedCache(this.#values.part(prefix, options), this.#root);
  }

  async explain(key: Key): Promise<FollowedExplanation> {
    const reasons = ['The result of fakeFollowPostgres records no dependencies.'];
    return { ...(await this.#values.explain(key)), dependsOn: 'unknown', reasons };
  }

  async advise(): Promise<string> {
    return '';
  }

  async caughtUp(): Promise<void> {
    if (!this.#isOpen) throw new ClientError('CLOSED', 'The result of fakeFollowPostgres has been closed.');
  }

  ready(): Promise<void> {
    return this.caughtUp();
  }

  stats(): FollowedStats {
    const counts = { changedRows: 0, resets: 0, untrustedReads: 0, ownStatements: 0 };
    const cachedQueries = {
      served: 0,
      missed: 0,
      passed: 0,
      others: 0,
      netSaved: 0,
      passedBy: {},
      reloads: {},
      unconfirmedWrites: 0,
      writesWithoutWait: 0,
      servedFromMemory: 0,
      channel: 'open' as const,
      blockingStatements: [],
      statements: [],
    };
    return {
      role: 'reader',
      current: this.#isOpen,
      lagMs: 0,
      problem: undefined,
      problems: [],
      impreciseQueries: [],
      ...counts,
      ...(this.#root.#hasCachingPool && { cachedQueries }),
    };
  }

  /** Only the root's flag counts, because closing a part does nothing. */
  async close(): Promise<void> {
    this.#isClosed = true;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #isOpen(): boolean {
    return !this.#root.#isClosed && !this.#values.isClosed;
  }

  /** Forces a load, unless the loaders of the same keys have led to this read. They would otherwise call each other forever. */
  #read<T>(
    keys: readonly Key[],
    options: FollowedManyOptions<Key> | undefined,
    read: (options: ReadOptions, begin: typeof addDependsOn) => Promise<T>,
  ): Promise<T> {
    return wrapRead(async (adopt) => {
      const { dependsOn: _, maxAge, ...rest } = options ?? {};
      if (maxAge !== undefined) checkMaxAge(maxAge);
      const { part } = new AdapterApi(this.#values as Cache);
      const names = checkKeys(keys).map((key) => part + key);
      const namesOfLoader = this.#root.#namesOfLoader;
      const caller = currentLoader();
      const outer = caller?.hasEnded === false ? namesOfLoader.get(caller) : undefined;
      const begin: typeof addDependsOn = (context) => {
        namesOfLoader.set(currentLoader() as LoaderRun, new Set([...(outer ?? []), ...names]));
        return addDependsOn(context);
      };
      // A loader that reads its own key, or that of an outer loader, forces no load. The loaders would call each other forever.
      return adopt(read({ ...rest, forceFresh: !names.every((name) => outer?.has(name)) }, begin));
    });
  }
}

function addDependsOn<C extends object>(context: C): C {
  return Object.assign(context, { dependsOn: checkDependsOn });
}

function checkDependsOn(dependsOn: unknown): void {
  const parsed = parseDependsOn(dependsOn, shown);
  if (typeof parsed === 'string') throw new ClientOptionsError([parsed]);
}
