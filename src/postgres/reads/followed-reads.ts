/**
 * Implements FollowedCache. Each read goes to one of four sets of keys, which are part of the stored format `pg1`:
 *
 *   NAME:pg1:KEY               while the cache is trusted
 *   NAME:pg1-brief:TIME:KEY    while it is not; TIME is the start of the current second
 *   NAME:pg1-nested:LOAD:KEY   for a load that must not use a hit (see `mayUseHits` and `verify`); nothing is stored there
 *   NAME:pg1-aged:MS:KEY       if the read has a `maxAge` of MS milliseconds (see max-age.ts)
 *
 * The second kind protects the database from a stampede. A value under such a key was loaded after TIME, however long its load
 * or its fill has taken. It also expires within a second, in case the clocks of the processes differ.
 *
 * While another database is followed under the same name, the cache is not trusted, and KEY begins with a hash of the database.
 */
import type { Duration } from '../../base/index.js';
import {
  type AdaptedReads,
  AdapterApi,
  checkKeys,
  checkLoader,
  currentInheritance,
  currentLoader,
  wrapRead,
} from '../../client/adapter-api.js';
import type { Cache, Loader, LoaderOfMany, PartOptions, ReadOptions } from '../../client/index.js';
import { hashOf, UNFOLLOWED } from '../catalog/tags.pure.js';
import { FORMAT, isOfOtherDatabase } from '../coordination/shared-keys.js';
import type { Follower } from '../follower/follower.js';
import type { Verifier } from '../follower/verifier.js';
import { sourceOf } from '../pg/source-of.js';
import { loaderContext, runApart, runOutside } from '../pools/query-contexts.js';
import { Declarations, settingsIn, type TrackOptions } from '../pools/track-options.js';
import type { Tracker } from '../pools/tracker.js';
import { CachedQueries } from '../queries/cached-queries.js';
import { explain, type FollowedExplanation } from './explain.js';
import type { FollowedStats } from './followed-cache.js';
import { builtTag, FollowedLoads, type LoadKind } from './followed-loads.js';
import { agedTag, checkMaxAge } from './max-age.js';
import { readOrFallBack, type UntrustedRead } from './stale-fallback.js';
import { readAndVerify } from './verified-read.js';

type Key = string | number;
type Options = ReadOptions & { readonly dependsOn?: unknown; readonly maxAge?: Duration | undefined };
type ManyLoader = LoaderOfMany<unknown, unknown, Key>;

const MAX_BRIEF_MS = 1_000;
/** A value that must not outlive its second has no use for grace periods and refreshes. */
const SHORT_LIVED: ReadOptions = { staleWhileRevalidate: 0, staleIfError: 0, earlyRefresh: false, jitter: 0 };
const TRUSTED: LoadKind = { kind: 'trusted' };

/** A set of keys, and the way in which their values are loaded. */
interface Route {
  readonly reads: AdaptedReads;
  readonly how: LoadKind;
}

/** What the views of all parts of one follower share. */
interface SharedByViews {
  readonly follower: Follower;
  readonly loads: FollowedLoads;
  /** The cache or the part that was passed to `followPostgres`. */
  readonly root: AdapterApi;
  /** It is created when a pool is first tracked with the option `cache`. */
  queries?: CachedQueries;
}

export class FollowedReads {
  readonly #shared: SharedByViews;
  readonly #follower: Follower;
  readonly #loads: FollowedLoads;
  /** The prefix that `part()` has added. */
  readonly #part: string;
  /** The part of the cache that holds the trusted values. */
  readonly #values: AdapterApi;
  readonly #trusted: Route;

  static of(root: AdapterApi, follower: Follower): FollowedReads {
    const values = root.cache.part(`${follower.around.name}:${FORMAT}:`) as Cache;
    return new FollowedReads({ follower, loads: new FollowedLoads(follower), root }, values, '');
  }

  private constructor(shared: SharedByViews, values: Cache, part: string) {
    this.#shared = shared;
    this.#follower = shared.follower;
    this.#loads = shared.loads;
    this.#values = new AdapterApi(values);
    this.#part = part;
    this.#trusted = this.#route('', TRUSTED);
  }

  track(target: object, options: TrackOptions = {}): object {
    const follower = this.#follower;
    const declared = Declarations.of(options);
    const source = sourceOf(target, follower, options.cache === true);
    source.declared.add(declared);
    source.onOwnSent = follower.onSent;
    for (const name of settingsIn(options)) source.settings.inKeys.add(name);
    if (follower.tracker === undefined) runOutside(() => follower.startTracking());
    const tracker = follower.tracker as Tracker;
    tracker.noteRole(source.login);
    source.definitions = () => follower.catalog.latest?.definitions;
    source.privacyOfPlain = (query) => tracker.privacyOfPlain(query, follower.catalog.latest);
    source.onMoved = (server) => runOutside(() => void tracker.servers.checkMove(server, source.reachedMs));
    if (options.cache === undefined) return target;
    source.cache = options.cache ? this.#cachedQueries(tracker) : undefined;
    source.cachePrefix = this.#shared.root.cache.prefix;
    return target;
  }

  getOrLoad(key: Key, loader: Loader<unknown>, options?: Options): Promise<unknown> {
    this.#follower.useLoaders();
    if (this.#isToBeVerified(1, options)) {
      const read = (given?: Options) => this.#getOrLoadSlowly(key, loader, given);
      return this.#verifying([key], options, read, ({ reads }, _, given) =>
        reads.getOrLoad(key, loader, given),
      );
    }
    const isSpecial =
      this.#loads.outerLoad() !== undefined ||
      options?.maxAge !== undefined ||
      this.#follower.announcing !== undefined;
    const read = isSpecial
      ? undefined
      : this.#trusted.reads.getOrLoadIfTrusted(this.#follower, key, loader, options);
    return read ?? this.#getOrLoadSlowly(key, loader, options);
  }

  getOrLoadMany(keys: readonly Key[], loader: ManyLoader, options?: Options): Promise<unknown[]> {
    this.#follower.useLoaders();
    const readAt = ({ reads, how }: Route, some: readonly Key[], given?: Options): Promise<unknown[]> => {
      const [dependsOn, rest] = split(given, how);
      return reads.getOrLoadMany(
        some,
        this.#loads.wrapMany(loader, dependsOn, how, this.#values.cache.prefix),
        rest,
      );
    };
    const read = (given?: Options): Promise<unknown[]> =>
      wrapRead(async (adopt) => {
        checkLoader(loader);
        return this.#read(keys, true, given, (route, changed) => adopt(readAt(route, keys, changed)));
      });
    if (!Array.isArray(keys) || !this.#isToBeVerified(keys.length, options)) return read(options);
    return this.#verifying(
      keys,
      options,
      read,
      async (route, key, given) => (await readAt(route, [key], given))[0],
    );
  }

  /** The values of processes that do not trust the cache are deleted too, and so are those with `maxAge`. */
  delete(key: Key): Promise<boolean> {
    const { keys, name } = this.#follower.around;
    const { cache } = this.#values;
    const deleteOthers = (): Promise<unknown> =>
      Promise.all(
        [keys.tagOf(UNFOLLOWED), agedTag(name), builtTag(name)].map((tag) => cache.deleteByTag(tag)),
      );
    const release = this.#values.holdOpen(() => {});
    // The key goes first, or a value could be rebuilt from it after its tag has been deleted.
    const deleted = cache.delete(key as string).finally(deleteOthers);
    return this.#values.mayGoUnawaited(deleted.finally(release));
  }

  part(prefix: string, options?: PartOptions): FollowedReads {
    const values = this.#values.cache.part(prefix, options) as Cache;
    return new FollowedReads(this.#shared, values, this.#part + prefix);
  }

  explain(key: Key): Promise<FollowedExplanation> {
    return explain(this.#follower, this.#values, key);
  }

  advise(): Promise<string> {
    return runApart(() => this.#follower.advice.migration());
  }

  caughtUp(): Promise<void> {
    return runApart(() => this.#follower.caughtUp());
  }

  ready(): Promise<void> {
    return runApart(() => this.#follower.ready());
  }

  stats(): FollowedStats {
    const { cachedQueries: counts, ...stats } = this.#follower.stats();
    const { queries } = this.#shared;
    const lists = {
      statements: queries?.statements.list() ?? [],
      blockingStatements: queries?.reaches.blocking() ?? [],
    };
    return {
      ...stats,
      impreciseQueries: this.#follower.imprecise.list(),
      ...(counts && { cachedQueries: { ...counts, ...lists } }),
    };
  }

  async close(): Promise<void> {
    if (this.#part === '') await this.#follower.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #cachedQueries(tracker: Tracker): CachedQueries {
    const { follower, root } = this.#shared;
    this.#shared.queries ??= runOutside(() => new CachedQueries(follower, tracker, root));
    return this.#shared.queries;
  }

  /** A value with `maxAge` may be old, and a loader must not wait for more than its own reads. */
  #isToBeVerified(count: number, options: Options | undefined): boolean {
    return (
      this.#follower.verifier?.isDue(count) === true &&
      isOptions(options) &&
      options?.maxAge === undefined &&
      currentLoader() === undefined &&
      this.#follower.isTrusted()
    );
  }

  #verifying<T>(
    keys: readonly Key[],
    options: Options | undefined,
    read: (options: Options) => Promise<T>,
    readAt: (route: Route, key: Key, options: Options) => Promise<unknown>,
  ): Promise<T> {
    return readAndVerify(this.#follower.verifier as Verifier, {
      keys,
      options,
      values: this.#values.cache,
      part: this.#part,
      read,
      reload: (key, given, onPrivate) =>
        readAt(this.#route(`-nested:${this.#loads.nextId()}`, { kind: 'check', onPrivate }), key, given),
    });
  }

  /** Split out of `getOrLoad`, so that near-cache hits allocate no closure. */
  #getOrLoadSlowly(key: Key, loader: Loader<unknown>, options: Options | undefined): Promise<unknown> {
    return wrapRead(async (adopt) => {
      checkLoader(loader);
      const [value] = await this.#read([key], false, options, async ({ reads }, given) => [
        await adopt(reads.getOrLoad(key, loader, given)),
      ]);
      return value;
    });
  }

  async #read(
    given: readonly Key[],
    isBatch: boolean,
    options: Options | undefined,
    read: (route: Route, options: Options | undefined) => Promise<unknown[]>,
  ): Promise<unknown[]> {
    const keys = checkKeys(given);
    const follower = this.#follower;
    const outer = this.#loads.outerLoad();
    // The outer value inherits the tags of this read, so it needs neither its queries nor its waits.
    const tracked = outer && loaderContext();
    if (tracked !== undefined) {
      tracked.hasNestedReads = true;
      return runApart(() => this.#read(given, isBatch, options, read));
    }
    if (options?.maxAge !== undefined) {
      const maxAgeMs = checkMaxAge(options.maxAge);
      return read(this.#route(`-aged:${maxAgeMs}`, { kind: 'aged', maxAgeMs }), options);
    }
    if (outer !== undefined && !(await orAborted(this.#loads.mayUseHits(outer), options?.signal)))
      return read(this.#route(`-nested:${outer.id}`, { kind: 'nested', outer }), options);
    const starting = follower.starting();
    if (starting !== undefined) await orAborted(starting, options?.signal);
    // A trusted value can be almost `maxLag` behind, and a brief value that is built from it would add its own second.
    if (follower.isTrusted() && outer?.kind !== 'brief') return read(this.#trusted, options);

    const { wallMs, counts } = follower.around;
    const maxTtlMs = Math.floor(Math.min(MAX_BRIEF_MS, follower.maxLagMs / 4));
    const startMs = Math.floor(wallMs() / maxTtlMs) * maxTtlMs;
    const route = this.#route(`-brief:${startMs}`, { kind: 'brief', maxTtlMs });
    const nested = currentInheritance();
    counts.untrustedReads++;
    const call: Omit<UntrustedRead, 'report'> = {
      keys,
      isBatch,
      options: options ?? {},
      resolved: this.#values.resolveOptions(split(options, TRUSTED)[1]),
      read: (changed) => read(route, changed),
      peek: async (key) => (follower.hasRival ? undefined : this.#values.cache.peek(key)),
      remove: (key) => this.#values.cache.delete(key, { allowPending: true }),
      onStaleHit: () => {
        this.#values.countStaleHit();
        if (nested !== undefined) nested.isStale = true;
      },
    };
    return this.#observe(given, isBatch, (report) => readOrFallBack(follower, { ...call, report }));
  }

  /** Counts and traces an untrusted read. Its route cannot do that, because an error can still become a stale value. */
  async #observe(
    keys: readonly Key[],
    isBatch: boolean,
    read: (report: UntrustedRead['report']) => Promise<unknown[]>,
  ): Promise<unknown[]> {
    if (isBatch) return this.#values.observeRead('getOrLoadMany', keys, read);
    return [await this.#values.observeRead('getOrLoad', keys, async (report) => (await read(report))[0])];
  }

  #route(suffix: string, how: LoadKind): Route {
    const { around, hasRival } = this.#follower;
    const { latest } = around.keys;
    const isForeign =
      latest !== undefined && around.primary !== '' && isOfOtherDatabase(latest, around.primary);
    const database = (hasRival || isForeign) && how.kind !== 'trusted' ? `${hashOf(around.primary)}:` : '';
    const prefix = `${this.#shared.root.part}${around.name}:${FORMAT}${suffix}:${database}${this.#part}`;
    const reads = this.#values.adaptReads(prefix, {
      adaptLoad: (loader, options) => {
        const [dependsOn, rest] = split(options, how);
        return [this.#loads.wrap(loader, dependsOn, how, this.#values.cache.prefix), rest];
      },
      isObserved: how.kind !== 'brief' && how.kind !== 'check',
    });
    return { reads, how };
  }
}

/** Resolves early if the signal aborts. The read that follows then rejects with the signal's reason. */
function orAborted(wait: Promise<unknown>, signal: AbortSignal | undefined): Promise<unknown> {
  if (typeof signal?.addEventListener !== 'function') return wait;
  return new Promise((resolve) => {
    if (signal.aborted) resolve(undefined);
    signal.addEventListener('abort', resolve);
    wait.then(resolve).finally(() => signal.removeEventListener('abort', resolve));
  });
}

function isOptions(options: unknown): boolean {
  return (
    options === undefined || (typeof options === 'object' && options !== null && !Array.isArray(options))
  );
}

/** Separates `dependsOn` and `maxAge` from the options that the cache knows. Invalid options are left for the cache to reject. */
function split(
  options: Options | undefined,
  how: LoadKind,
): [dependsOn: unknown, rest: ReadOptions | undefined] {
  if (!isOptions(options)) return [undefined, options];
  const { dependsOn, maxAge: _maxAge, ...rest } = options ?? {};
  return [dependsOn, how.kind === 'trusted' || how.kind === 'aged' ? rest : { ...rest, ...SHORT_LIVED }];
}
