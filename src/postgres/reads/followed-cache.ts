/** The types of the object that `followPostgres` returns. followed-reads.ts implements it. */

import type {
  ByKey,
  CachedQueryStats,
  Duration,
  LoadContext,
  LoadManyContext,
  PartOptions,
  PostgresStats,
  ReadOptions,
  Restored,
} from '../../client/index.js';
import type { DependsOn } from '../catalog/dependencies.pure.js';
import type { ImpreciseQuery } from '../pools/imprecise-queries.js';
import type { TrackOptions } from '../pools/track-options.js';
import type { BlockingStatement } from '../queries/reaches.js';
import type { CachedStatement } from '../queries/statements.js';
import type { FollowedExplanation } from './explain.js';

type Key = string | number;
/** Widens the type of a list's keys, so that the loader of `['a', 'b']` receives strings. */
type KeyOfBatch<K> = K extends number ? number : string;
/** The type of a value that a read returns: that of a typed part, and otherwise that of the loader's result. */
type Cached<V, T> = Restored<unknown extends V ? T : V | Extract<T, undefined>>;
type Values<T, K> = ByKey<T | Error | undefined, KeyOfBatch<K> | string> | undefined;

/**
 * The options of `followed.getOrLoad`.
 *
 * @example
 * await followed.getOrLoad(`user:${id}`, loadUser, { ttl: '1d', dependsOn: { users: { id } } });
 */
export interface FollowedReadOptions extends ReadOptions {
  /** The rows that the loader reads other than through tracked pools. `ctx.dependsOn` adds to them. Default: none. */
  readonly dependsOn?: DependsOn | undefined;
  /**
   * Accepts a value whose loader began up to this long ago, whatever has changed since. Use it instead of `dependsOn` for
   * rows that change during every load. Neither the value nor any value that is built from it is returned after that time,
   * not even within a grace period. It must be at least 100 ms. By default, every change invalidates the value.
   */
  readonly maxAge?: Duration | undefined;
}

/**
 * The options of `followed.getOrLoadMany`.
 *
 * @typeParam K The type of the keys.
 * @example
 * await followed.part('user:').getOrLoadMany(ids, loadUsers, { dependsOn: (id) => ({ users: { id } }) });
 */
export interface FollowedManyOptions<K = string> extends ReadOptions {
  /**
   * A function that returns the rows behind one key, or an object that applies to all keys. What tracked queries read applies to
   * all keys, except for a table that they use only once, and that the function names for every key. Default: none.
   */
  readonly dependsOn?: DependsOn | ((key: K) => DependsOn) | undefined;
  /** Works like `maxAge` in {@link FollowedReadOptions}. By default, every change invalidates the values. */
  readonly maxAge?: Duration | undefined;
}

/**
 * The context of a followed loader.
 *
 * @typeParam T The type of the stale value.
 * @example
 * await followed.getOrLoad(`profile:${id}`, async (ctx) => {
 *   const profile = await loadProfile(id);
 *   ctx.dependsOn({ users: { id }, teams: { id: profile.teamId } });
 *   return profile;
 * });
 */
export interface FollowedContext<T = unknown> extends LoadContext<T> {
  /**
   * Adds to the dependencies of the value. You can call it at any time before the loader returns, even after the query.
   *
   * @param dependsOn The rows that the loader reads or has read.
   * @throws {ClientOptionsError} If `dependsOn` is malformed.
   */
  dependsOn(dependsOn: DependsOn): void;
}

/**
 * The context of a loader of `followed.getOrLoadMany`.
 *
 * @typeParam T The type of the stale values.
 * @example
 * for (const row of rows) ctx.for(row.id).dependsOn({ teams: { id: row.team_id } });
 */
export interface FollowedManyContext<T = unknown> extends LoadManyContext<T> {
  /**
   * Adds to the dependencies of all keys of the call.
   *
   * @param dependsOn The rows that the loader reads or has read.
   * @throws {ClientOptionsError} If `dependsOn` is malformed.
   */
  dependsOn(dependsOn: DependsOn): void;
  /**
   * Returns the context of a single key.
   *
   * @param key One of the keys that the loader received.
   * @returns The context of that key.
   */
  for(key: string | number): FollowedContext<T>;
}

/**
 * The result of `followed.stats()`.
 *
 * @example
 * const { current, impreciseQueries } = followed.stats();
 */
export interface FollowedStats extends PostgresStats {
  /** The latest 100 tracked queries and loaders whose values could not depend on single rows. A schema change resets the list. */
  readonly impreciseQueries: readonly ImpreciseQuery[];
  /**
   * The reads of the pools with the option `cache`. Its `statements` are the latest 4,096, and begin with the one that has reached
   * the database most often. Its `blockingStatements` are those that hold up the reads of all tables. The property is missing unless a
   * pool has that option.
   */
  readonly cachedQueries?: CachedQueryStats & {
    readonly statements: readonly CachedStatement[];
    readonly blockingStatements: readonly BlockingStatement[];
  };
}

/**
 * A view of a cache whose values are invalidated when the rows that they depend on change. Its keys are separate from
 * those of the cache. It shares everything else, such as the near cache, loader groups, tags and default options.
 *
 * @typeParam V The type of the values. Set it with `followed.part<V>()`.
 * @example
 * const followed = followPostgres(cache, { url: process.env.READER_URL });
 * const db = drizzle(followed.track(new pg.Pool()), { schema });
 * const user = await followed.getOrLoad(`user:${id}`, () => db.query.users.findFirst({ where: eq(users.id, id) }));
 */
export interface FollowedCache<V = unknown> {
  /**
   * Makes the queries of a pool reveal what they read, so that followed loaders need no `dependsOn`. A loader must then read
   * only through tracked pools, with no other cache in between. With the option `cache`, the pool also answers plain `SELECT`
   * statements from the cache. Queries keep their results and errors.
   *
   * @typeParam P The type of the pool or the client.
   * @param pool A `Pool` of the package `pg`. If your ORM has its own pool, pass each of its new `Client` objects instead. They must
   *   lead to the followed database, or to one of its `replicas`.
   * @param options Whether to cache queries, and what your own SQL functions read. If you track a pool again, they are added to
   *   the earlier ones.
   * @returns The same pool or client, which has been changed in place.
   * @throws {ClientError} `ARGUMENT` if `pool` is not such a pool or client, or `OPTIONS` if an option is invalid.
   * @example
   * const pool = followed.track(new pg.Pool({ connectionString }), { cache: true });
   */
  track<P extends { readonly totalCount: number } | { readonly connection: object }>(
    pool: P,
    options?: TrackOptions,
  ): P;
  /**
   * Returns the cached value of a key, or loads and stores it, like `cache.getOrLoad`. The result reflects every commit
   * that is older than `maxLag`.
   *
   * @param key The key to read.
   * @param loader The function that queries the database.
   * @param options `dependsOn`, and the options of `cache.getOrLoad`.
   * @returns The value.
   * @throws The same errors as `cache.getOrLoad`.
   * @example
   * const user = await followed.getOrLoad(`user:${id}`, () => db.findUser(id), { dependsOn: { users: { id } } });
   */
  getOrLoad<T extends V, S extends V = T>(
    key: string | number,
    loader: (context: FollowedContext<S>) => T | PromiseLike<T>,
    options?: FollowedReadOptions,
  ): Promise<Cached<V, T>>;
  /**
   * Behaves like the first overload, and accepts a loader that may find no value.
   *
   * @param key The key to read.
   * @param loader The function that queries the database. It returns `ctx.notFound()` to cache the absence of a row.
   * @param options `dependsOn`, and the options of `cache.getOrLoad`.
   * @returns The value, or `undefined` if the loader found nothing.
   * @example
   * const user = await users.getOrLoad(id, async (ctx) => (await db.findUser(id)) ?? ctx.notFound(), { dependsOn });
   */
  getOrLoad<T extends V, S extends V = T>(
    key: string | number,
    loader: (context: FollowedContext<S>) => T | undefined | PromiseLike<T | undefined>,
    options?: FollowedReadOptions,
  ): Promise<Cached<V, T> | undefined>;
  /**
   * Returns the values of several keys, and loads the missing ones together, like `cache.getOrLoadMany`.
   *
   * @param keys The keys to read.
   * @param loader The function that loads the missing keys, and returns a `Map` or an object that maps them to values.
   * @param options `dependsOn`, and the options of `cache.getOrLoadMany`.
   * @returns The values in the order of `keys`, with `undefined` for each key that the loader did not return.
   * @throws The same errors as `cache.getOrLoadMany`.
   * @example
   * const users = await followed.part('user:').getOrLoadMany([1, 2, 3], (ids) => db.usersById(ids), {
   *   dependsOn: (id) => ({ users: { id } }),
   * });
   */
  getOrLoadMany<T extends V, S extends V = T, K extends Key = Key>(
    keys: readonly K[],
    loader: (
      keys: readonly KeyOfBatch<K>[],
      context: FollowedManyContext<S>,
    ) => Values<T, K> | Promise<Values<T, K>> | PromiseLike<Values<T, K>>,
    options?: FollowedManyOptions<KeyOfBatch<K>>,
  ): Promise<(Cached<V, T> | undefined)[]>;
  /**
   * Deletes a key, like `cache.delete`. You need this only if a value also depends on something outside the database.
   *
   * @param key The key to delete.
   * @returns True if the key had an entry.
   * @throws {InvalidationPending} If the server does not acknowledge the call in time.
   * @example
   * await followed.delete('front-page');
   */
  delete(key: string | number): Promise<boolean>;
  /**
   * Returns a view with its own key prefix, value type, schema, name and default options, like `cache.part`.
   *
   * @typeParam T The type of the part's values.
   * @param prefix A non-empty prefix for the keys of the part.
   * @param options The options of the part.
   * @returns The new part.
   * @example
   * const users = followed.part<User>('user:', { ttl: '1d' });
   */
  part<T = V>(prefix: string, options?: PartOptions<T>): FollowedCache<T>;
  /**
   * Reports which rows the stored value of a key depends on, and why it may depend on more than you have asked for. It is
   * meant for debugging.
   *
   * @param key The key to explain.
   * @returns The report, which includes that of `cache.explain`. It also resolves if a server is unreachable.
   * @example
   * console.dir(await followed.explain('orders:7'), { depth: null });
   */
  explain(key: string | number): Promise<FollowedExplanation>;
  /**
   * Returns one migration that would make the queries and the `dependsOn` that this process has seen more precise. It begins with
   * the table that has caused the most queries, and its comments state the price of each change. This method alters nothing.
   *
   * @returns The SQL, or an empty string if no change of the schema would save queries.
   * @throws The error of PostgreSQL if the sizes of the tables cannot be read.
   * @example
   * console.log(await followed.advise());
   */
  advise(): Promise<string>;
  /**
   * Waits until the cache reflects every commit from before this call, in all processes. Call it after a write if the next
   * read must see that write. It also covers schema changes. On Redis and Valkey, it does not wait for the near caches of
   * other processes.
   *
   * @returns A promise that resolves when the cache has caught up, normally within a few milliseconds.
   * @throws {ClientError} `BEHIND` if the cache has not caught up within `maxLag`, or within a minute. Your write is
   *   committed nonetheless, and reads see it after `maxLag` at the latest.
   * @example
   * await pool.query('UPDATE users SET name = $1 WHERE id = $2', [name, id]);
   * await followed.caughtUp();
   */
  caughtUp(): Promise<void>;
  /**
   * Waits until the cache follows the database. Calling this method is optional, but it lets a program detect a wrong
   * set-up at startup.
   *
   * @returns A promise that resolves when reads use the cached values. If changes are only held up, as by a long
   *   migration, it resolves after 10 seconds with a warning, and values are cached for a second at most in the meantime.
   * @throws {ClientError} `POSTGRES_SETUP` if the set-up is wrong, `BEHIND` if the database or the cache keeps failing for
   *   10 seconds, or an error of `cache.ready`.
   * @example
   * await followed.ready();
   */
  ready(): Promise<void>;
  /**
   * Returns the role of this process, its lag, and what is wrong. This method contacts no server.
   *
   * @returns A snapshot of the current state.
   * @example
   * const { role, current, lagMs, problem } = followed.stats();
   */
  stats(): FollowedStats;
  /**
   * Stops following the database. If this process reads the log, it waits up to 1.5 s for another one to be ready to take
   * over. Later reads cache their values for a second at most. `cache.close()` calls this method too. On a part, it does nothing.
   *
   * @returns A promise that resolves when the connections to PostgreSQL are closed. It never rejects.
   * @example
   * await followed.close();
   */
  close(): Promise<void>;
  /**
   * Calls `close`, so that `await using` works.
   *
   * @returns The result of `close`.
   * @example
   * await using followed = followPostgres(cache, { url });
   */
  [Symbol.asyncDispose](): Promise<void>;
}
