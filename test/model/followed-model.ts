/**
 * The record of the followed reads of one sequence, and the two properties that it must have:
 *
 * 1. No read returns the result of a load that was outdated when the read began: by a write before a `caughtUp` that had
 *    resolved, by a write that had resolved in a caching pool, or by an acknowledged delete of its key or its tag. This includes
 *    errors and the absence of a row.
 * 2. A value is loaded again only for a reason. In particular, a change of other rows keeps it.
 */
import assert from 'node:assert/strict';
import { type Cache, ClientError, type Outcome } from '#layers/client';
import { AdapterApi } from '#src/client/adapter-api.js';
import { override } from '#src/client/mutant.testkit.js';
import type { Follower } from '#src/postgres/follower/follower.js';
import { type FollowedCache, followPostgres } from '#src/postgres/index.js';
import type { FollowedDatabase, Observation } from './followed-database.js';
import { CachingPools } from './followed-pools.js';
import { CACHES } from './options.js';
import type { Call, World } from './world.js';

/** A load waits for the catalog for 500 ms. After that, its value is kept only until the next mark. */
const SLOW_MS = 450;
/** An invalidation that misses its deadline was sent this long ago. */
const ATTEMPT_MS = 1_000;
const UNSETTLED = /the slots or the primaries of the cluster are still changing/;
const LONG_BARRIER = /has been running for \d+ ms/;
/** The models of several engines share one event loop. Above this utilization, an invalidation can take longer than a loader waits. */
const SATURATED = 0.9;

/** A call of `caughtUp` that has resolved: the tick at which it began, and the version of the database at that time. */
interface Sync {
  readonly start: number;
  readonly version: number;
}

/** One key of a call of `getOrLoad` or `getOrLoadMany`. */
export interface Read {
  readonly call: Call;
  readonly key: string;
  readonly sync: Sync;
  readonly visibleVersion: number;
  readonly isTrusted: boolean;
  readonly isForced: boolean;
  /** A number is the ID of the load whose value was returned. It is undefined if the cache has failed. */
  result?: number | 'not found' | 'error';
  outcome?: Outcome | undefined;
  endMs?: number;
}

export interface Load {
  readonly id: number;
  readonly read: Read;
  readonly start: number;
  /** The highest version that the database can have had when the load began. */
  readonly version: number;
  readonly tags: readonly string[];
  /** The tags that the cache adds to all of its values. */
  readonly cacheTags: readonly string[];
  readonly inheritedTags: string[];
  readonly isShortLived: boolean;
  readonly isTracked: boolean;
  /** Whether the cache's servers had been disturbed, crowded or filled before the load began. */
  readonly isAfterFault: boolean;
  readonly observations: Observation[];
  isNesting?: boolean;
  result?: Read['result'];
}

export class FollowedModel {
  readonly database: FollowedDatabase;
  readonly pools: CachingPools;
  readonly reads: Read[] = [];
  readonly loads: Load[] = [];
  /** The values that pages are built from. Each is stored as its index in this list. */
  readonly parts: Pick<Load, 'observations' | 'tags'>[] = [];
  /** The calls of `delete`, `deleteByTag` and `expireByTag`. */
  readonly invalidations: { call: Call; isDelete: boolean; covers: (load: Load) => boolean }[] = [];
  /** The ticks at which any value may have been lost, for example through an eviction. */
  readonly losses: number[] = [];
  /** True once the server has been filled. It may have evicted the reader's announcement, without which values are brief. */
  wasFilled = false;
  sync: Sync = { start: 0, version: 0 };
  /** Every read must reflect this version of the database, unless its near cache may lag. */
  visibleVersion = 0;
  /** The version that the cached queries of each cache must reflect in any case. */
  readonly ownVersions = CACHES.map(() => 0);
  /** The caches that get the option `channel: false` when they are next opened. */
  readonly withoutChannel = new Set<number>();
  readonly #world: World;
  readonly #followers = new Map<Cache, Follower>();
  readonly #followed = new Map<Cache, FollowedCache>();

  constructor(world: World, database: FollowedDatabase) {
    this.#world = world;
    this.database = database;
    this.pools = new CachingPools(database.url, (cache) => this.follow()[cache]);
  }

  /** Makes all caches follow the database, including those that have been reopened, and returns their views. */
  follow(): FollowedCache[] {
    return this.#world.caches.map((cache) => this.#followed.get(cache) ?? this.#startFollowing(cache));
  }

  async caughtUp(cache: number): Promise<void> {
    const sync = { start: this.#world.tick(), version: this.database.version };
    const hasCaughtUp = await this.succeeds(cache, this.follow()[cache].caughtUp());
    if (hasCaughtUp) this.onVisible(cache, sync.version, true);
    if (!hasCaughtUp || sync.start < this.sync.start) return;
    this.sync = sync;
    this.database.caughtUpVersion = sync.version;
  }

  channelOf(cache: number): 'open' | 'down' | 'absent' {
    return this.#followerOf(cache).around.channel.protocol.state;
  }

  async isAnnounced(): Promise<boolean> {
    const catalogs = await Promise.all(CACHES.map((cache) => this.#followerOf(cache).catalog.current()));
    return !catalogs.includes(undefined);
  }

  /** Keeps the reader from deleting tags, and thus from confirming marks, until the result is called. Other sequences go on. */
  holdReader(): () => void {
    let release = (): void => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    for (const cache of CACHES) {
      const { keys } = this.#followerOf(cache).around;
      const { deleteTags } = Object.getPrototypeOf(keys);
      keys.deleteTags = (tags) => released.then(() => deleteTags.call(keys, tags));
    }
    return release;
  }

  /** Notes that a cache, or all of them, must read a version of the database from now on. */
  onVisible(cache: number, version: number, isForAll: boolean): void {
    this.ownVersions[cache] = Math.max(this.ownVersions[cache], version);
    if (isForAll) this.visibleVersion = Math.max(this.visibleVersion, version);
  }

  /** A cache whose user may not delete tags cannot read the log, and reports that while no other cache reads it either. */
  async succeeds(cache: number, waiting: Promise<void>): Promise<boolean> {
    try {
      await waiting;
      return true;
    } catch (error) {
      if (this.#world.isDenied(cache, 'deleteByTag') && String(error).includes('NOPERM')) return false;
      throw error;
    }
  }

  /** Whether the result of a read was outdated when the read began. `check` lists the cases in which that is allowed. */
  isStale(read: Read): boolean {
    const sources = this.loads.filter(
      (load) => load.read.key === read.key && load.result === read.result && load.start < read.call.end,
    );
    return sources.every((load) => this.#isOutdated(load, read));
  }

  check(): void {
    for (const read of this.reads) {
      const mayLag = read.outcome === 'near' && this.#world.mayLag(read.call.cache);
      const mayFallBack = read.outcome === 'stale' && !read.isTrusted;
      if (read.result !== undefined && !mayLag && !mayFallBack && this.isStale(read))
        assert.fail(`A read returned an outdated result: ${shown(read)}\n${this.#describe(read.key)}`);
    }
    for (const load of this.loads) {
      if (!this.#hasReason(load))
        assert.fail(`Load ${load.id} had no reason.\n${this.#describe(load.read.key)}`);
    }
  }

  #startFollowing(cache: Cache): FollowedCache {
    const world = this.#world;
    const atStart = performance.eventLoopUtilization();
    // The world excuses a long write pause only for the calls that it has made itself, and not for those of the reader.
    cache.on('cacheError', ({ error }) => {
      if (!(error instanceof ClientError)) return;
      // The deadline ends a call that is waiting for a shard. A fan-out that has run out of attempts gives up by itself,
      // and so does a loader that has waited too long for its barrier.
      const isBarrier = LONG_BARRIER.test(error.message);
      const isLate = isBarrier || error.code === 'DEADLINE' || UNSETTLED.test(error.message);
      if (isLate && world.wasResizingWithin(ATTEMPT_MS)) world.isDisturbed = true;
      if (isBarrier && performance.eventLoopUtilization(atStart).utilization > SATURATED)
        world.isDisturbed = true;
    });
    const followers = this.#followers;
    const undo = override(
      AdapterApi,
      'addFollower',
      (original) =>
        function (this: AdapterApi, follower) {
          followers.set(cache, follower as Follower);
          original.call(this, follower);
        },
    )();
    const channel = !this.withoutChannel.has(world.caches.indexOf(cache));
    const followed = followPostgres(cache, { url: this.database.url, maxLag: '1m', channel });
    undo();
    this.#followed.set(cache, followed);
    return followed;
  }

  #followerOf(cache: number): Follower {
    this.follow();
    return this.#followers.get(this.#world.caches[cache]) as Follower;
  }

  #isOutdated(load: Load, { call, visibleVersion, isForced }: Read): boolean {
    return (
      (isForced && load.start < call.start) ||
      load.observations.some((observation) => this.database.outdatedAt(observation) <= visibleVersion) ||
      this.invalidations.some(
        ({ call: other, isDelete, covers }) =>
          isDelete && !other.isTroubled && covers(load) && load.start < other.start && other.end < call.start,
      )
    );
  }

  #hasReason(load: Load): boolean {
    const { read } = load;
    const earlier = this.loads.filter((other) => other.read.key === read.key && other.id < load.id);
    const previous = earlier.pop();
    if (previous === undefined || read.isForced || !read.isTrusted || read.call.isTroubledLater) return true;
    // A forced call marks the value as stale. If a second one revokes its load lease, one plain call may load for both.
    const lastPlainStart = [...earlier, previous].findLast((other) => !other.read.isForced)?.start ?? -1;
    const isForcing = ({ isForced, key, call }: Read): boolean =>
      isForced &&
      key === read.key &&
      lastPlainStart < call.start &&
      call.start < load.start &&
      load.start < call.end;
    if (this.reads.some(isForcing)) return true;
    // Of overlapping loads, it is unknown which one was stored.
    const mayOverlap = (first: Load, second: Load): boolean => first.read.call.end > second.read.call.start;
    if (mayOverlap(previous, load) || earlier.some((other) => mayOverlap(other, previous))) return true;
    return !this.#wasStored(previous, load) || this.#mayBeGone(previous, load);
  }

  #wasStored({ read, result, id }: Load, next: Load): boolean {
    if (result === 'error' || !read.isTrusted || read.call.isTroubledLater) return false;
    if ((read.endMs as number) - read.call.startMs > SLOW_MS || read.outcome !== 'load') return false;
    // While the reader switches to another catalog, no load can rely on one.
    if (this.database.hasChangedCatalog(read.sync.version, next.version)) return false;
    // Redis may refuse a value whose tag was deleted just before its load, so only a hit shows that it was stored.
    const isHit = (other: Read): boolean =>
      other.result === id && other.outcome === 'hit' && other.call.end < next.read.call.start;
    return !this.#world.engine.isRedis || this.reads.some(isHit);
  }

  /** An invalidation can still be on its way unless `caughtUp` has resolved since, so the span begins with that call. */
  #mayBeGone(stored: Load, next: Load): boolean {
    const world = this.#world;
    const { sync, call } = stored.read;
    const span = { start: sync.start, end: next.start };
    // All keys of a batch inherit the dependencies of a nested read, and those of a tracked query.
    const sharing = this.loads.filter(
      (other) => (other.isNesting || other.isTracked) && other.read.call === call,
    );
    const observations = [stored, ...sharing].flatMap((load) => load.observations);
    return (
      stored.isShortLived ||
      observations.some(
        ({ query }) =>
          query.table === 'notes' || this.database.mayInvalidate(query, sync.version, next.version),
      ) ||
      this.invalidations.some(
        ({ call: other, covers }) =>
          [stored, ...sharing].some(covers) && call.start < other.end && other.start < next.start,
      ) ||
      this.losses.some((tick) => span.start < tick && tick < span.end) ||
      // A new reader repeats the last changes of the previous one.
      CACHES.some((cache) => world.wasClosed(cache, span)) ||
      world.wasResizing(span) ||
      next.isAfterFault
    );
  }

  #describe(key: string): string {
    const loads = this.loads.filter((load) => load.read.key === key).map(shown);
    const writes = this.database.writes.map(shown);
    const imprecise = [...this.#followed.values()].flatMap((one) => one.stats().impreciseQueries).map(shown);
    return [`The loads of ${key} were:`, ...loads, 'The writes were:', ...writes, ...imprecise].join('\n');
  }
}

function shown(record: object): string {
  return JSON.stringify(record, (name, value) =>
    name === 'call' ? `cache ${value.cache}, ticks ${value.start} to ${value.end}` : value,
  );
}
