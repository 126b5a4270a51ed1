/**
 * Reads, writes and invalidates the entries of both Next.js handlers.
 *
 * No method but `isInvalidatedSince` waits longer than the deadline for a cache that fails to answer. Once the clock has
 * failed to answer, reads and writes do not wait at all until a check in the background succeeds. A request with many cached
 * calls therefore waits only once.
 */

import { AdapterApi, type WatchedCalls } from '../../client/adapter-api.js';
import type { Cache } from '../../client/index.js';
import { KEY_PREFIX, MAX_LIFETIME_MS } from './entry-format.js';
import { JoinedRevalidations } from './joined-revalidations.js';
import { PendingInvalidations } from './pending-invalidations.js';
import { olderOf, RenderReadings } from './render-readings.js';
import { StaleFetches } from './stale-fetches.js';
import { type ClockState, type Reading, TagRecords } from './tag-records.js';
import { pauseBeforeRetry, within } from './waiting.js';

/** The fields that every stored entry has, in addition to those of Next.js. */
export interface EntryFields {
  /** The reading of the clock from before the render began. The name of this field is part of the stored format. */
  readonly stamp: Reading;
  readonly allTags: readonly string[];
}

export interface Found<T> {
  readonly entry: T & EntryFields;
  readonly isStale: boolean;
  /** A reading of the clock at which the entry was valid. */
  readonly clock: Reading;
}

/** The second argument of `revalidateTag` and `updateTags`. `expire` is in seconds. */
export interface Durations {
  readonly expire?: number | undefined;
}

export interface Render {
  readonly tags: readonly string[];
  /** A time, as returned by `timestamp`, before which the render has read no data. */
  readonly startMs: number;
  /** The readings of older entries whose data the result contains. */
  readonly reused?: readonly Reading[];
  /** How long Next.js can use the entry. By default, there is no limit. */
  readonly lifetimeMs?: number | undefined;
}

/** How long an instance waits for another one that is rendering a missing entry. */
const MAX_WAIT_MS = 100;

export class EntryStore {
  readonly readings = new RenderReadings();
  readonly staleFetches = new StaleFetches();
  readonly joinedRevalidations = new JoinedRevalidations();
  readonly #api: AdapterApi;
  readonly #deadlineMs: number;
  readonly #readOptions: { readonly wait: number };
  readonly #records: TagRecords;
  readonly #invalidations: PendingInvalidations;
  #isDown = false;

  constructor(cache: Cache, deadlineMs: number) {
    this.#api = new AdapterApi(cache.part(KEY_PREFIX));
    this.#deadlineMs = deadlineMs;
    this.#readOptions = { wait: Math.min(deadlineMs / 2, MAX_WAIT_MS) };
    this.#records = new TagRecords(this.#api);
    this.#invalidations = new PendingInvalidations(this.#api, this.#records);
  }

  /**
   * Returns an entry that may be served. `readerTags` are the tags of the page or the call that is reading it. While the
   * cache is down, all entries are missing.
   */
  async read<T>(key: string, readerTags: readonly string[]): Promise<Found<T> | 'missing' | 'expired'> {
    return (await this.#inTime((calls) => this.#read<T>(calls, key, readerTags))) ?? 'missing';
  }

  /**
   * True if this process or the cache knows of an invalidation of one of the tags after a time of day.
   *
   * This asks the cache even while it counts as down. A slow first connection or one slow write is enough for that, and would
   * bring back the invalidated pages of the build. The client limits the wait, and stops waiting in a real outage.
   */
  async isInvalidatedSince(sinceMs: number, tags: readonly string[] | 'any'): Promise<boolean> {
    return (
      this.#invalidations.affects(tags) ||
      this.#records.isInvalidatedSince(this.#api.watchCalls(), sinceMs, tags)
    );
  }

  /** Stores the result of a render, unless one of its tags has been invalidated since the render began. */
  write(key: string, fields: object, render: Render): Promise<void> {
    return this.#inTime((calls) => this.#write(calls, key, fields, render));
  }

  /** If the cache does not acknowledge the invalidation in time, it continues in the background. */
  async invalidate(tags: readonly string[], durations: Durations | undefined): Promise<void> {
    const seconds = durations === undefined ? 0 : (durations.expire ?? Number.POSITIVE_INFINITY);
    const staleMs = seconds > 0 ? Math.ceil(seconds * 1_000) : 0;
    const done = Promise.all(tags.map((tag) => this.#invalidations.add(tag, staleMs)));
    await within<unknown>(
      done,
      this.#deadlineMs,
      () => this.#invalidations.isFailing(tags),
      () => {},
    );
  }

  async #read<T>(
    calls: WatchedCalls,
    key: string,
    readerTags: readonly string[],
  ): Promise<Found<T> | 'missing' | 'expired'> {
    // The ticket only makes other instances wait briefly for this render. The write is protected by its clock reading.
    const lookup = calls.getOrTicket<T & EntryFields>(key, this.#readOptions);
    const clock = await this.#now(calls);
    const entry = (await lookup).value;
    if (clock === undefined) return 'missing';
    if (entry === undefined) {
      // This creates the records of the reader's tags, which must not be newer than the entry that is about to be stored.
      if (clock !== 'full') void this.#records.check(calls, clock, readerTags, clock);
      return 'missing';
    }
    const tags = readerTags.length === 0 ? entry.allTags : entry.allTags.concat(readerTags);
    const validity = this.#invalidations.limit(
      await this.#records.check(calls, entry.stamp, tags, clock),
      tags,
    );
    if (validity === 'expired') return validity;
    return { entry, isStale: validity === 'stale', clock: clock === 'full' ? entry.stamp : clock };
  }

  async #write(
    calls: WatchedCalls,
    key: string,
    fields: object,
    { tags, startMs, reused = [], lifetimeMs }: Render,
  ): Promise<void> {
    const began = reused.reduce(olderOf, await this.readings.forRender(startMs));
    const clock = await this.#now(calls);
    if (clock === undefined) return;
    // An entry that cannot be replaced would be served as stale forever. Deleting it may also make room for the clock.
    if (clock === 'full') return void (await calls.delete(key).catch(() => {}));
    const { reading, validity: recorded } = await this.#records.checkRender(calls, began, tags, clock);
    const validity = this.#invalidations.limit(recorded, tags);
    if (validity === 'expired' || (validity === 'stale' && !(await this.#hasOlderEntry(calls, key, reading))))
      return;
    const ttl = `${Math.ceil(Math.min(lifetimeMs ?? MAX_LIFETIME_MS, MAX_LIFETIME_MS))}ms` as const;
    // The cache reports a failure as an event, and Next.js has no use for it.
    await calls.set(key, { ...fields, stamp: reading, allTags: tags }, { ttl }).catch(() => {});
  }

  /** A stale result may replace an older one. Otherwise, a page whose tag changes during every render would never change. */
  async #hasOlderEntry(calls: WatchedCalls, key: string, { era, tick }: Reading): Promise<boolean> {
    const reading = (await calls.get<EntryFields>(key))?.stamp;
    return reading?.era === era && reading.tick < tick;
  }

  async #now(calls: WatchedCalls): Promise<ClockState | undefined> {
    const clock = await this.#records.now(calls);
    if (clock === undefined) void this.#waitForClock();
    else if (clock !== 'full') this.readings.saw(clock);
    return clock;
  }

  #inTime<T>(work: (calls: WatchedCalls) => Promise<T>): Promise<T | undefined> {
    if (this.#isDown) return Promise.resolve(undefined);
    const calls = this.#api.watchCalls();
    const hasFailed = (): boolean => calls.hasFailed;
    return within<T | undefined>(work(calls), this.#deadlineMs, hasFailed, () => void this.#waitForClock());
  }

  async #waitForClock(): Promise<void> {
    if (this.#isDown) return;
    this.#isDown = true;
    while (!this.#api.cache.isClosed && (await this.#records.now()) === undefined) await pauseBeforeRetry();
    this.#isDown = this.#api.cache.isClosed;
  }
}
