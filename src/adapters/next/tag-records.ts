/**
 * Decides whether one of the tags of a Next.js entry has been invalidated since the entry's render began.
 *
 * The tags of the cache cannot be used for this. Next.js has more and longer tags, and it checks an entry against the tags
 * of whichever page is reading it. Instead, four kinds of key are stored (see docs/internals/decisions/0043):
 *
 *   clock        a Reading that advances with every invalidation. An entry holds the reading from before its render began.
 *   tag:TAG      the reading at which this record was created. An invalidation deletes the record.
 *   stale:TAG    exists while the entries that were invalidated with a duration may still be served as stale. It holds the
 *                reading of the oldest such entry.
 *   invalidated:TAG   the time of day of the tag's last invalidation. It is only used for the pages of a build.
 *
 * An entry is valid if none of its tags' records is newer than the entry. Whoever finds a record missing creates it with
 * the current reading. A record that was evicted is therefore the same as one that was invalidated, and a tag that is seen
 * for the first time invalidates nothing unless the clock has advanced. A clock that was lost starts a new era.
 *
 * A Redis that is full and does not evict can only delete. An invalidation then loses the clock, and no new one can be stored.
 * The entries of earlier eras therefore stay valid, as long as their records still exist. That is
 * safe because a record only exists until its tag is invalidated, and is never created again in an era that has ended. Records
 * are therefore kept when the era changes, and each entry lists the earlier eras from which its records come.
 *
 * Every new URL brings a new path tag, which is checked against the entries that all pages share. To keep unrelated
 * invalidations from expiring those entries, a missing record of a path gets the reading of the tag ANY_PATH instead of the
 * current one. That tag is invalidated along with every path.
 *
 * A hit usually reads only the clock, because the records stay the same for as long as the clock does.
 *
 * Each method sends its requests through the `calls` of its caller, so that the caller can see whether one of them has failed.
 */
import { randomBytes } from 'node:crypto';
import type { AdapterApi, WatchedCalls } from '../../client/adapter-api.js';
import type { Ticket } from '../../client/index.js';
import { keyFor, MAX_LIFETIME_MS } from './entry-format.js';

/** A reading of the clock. Ticks alone can be compared only within one era. */
export interface Reading {
  readonly era: string;
  readonly tick: number;
  /** In the reading of an entry, these are the other eras of its records. All of them ended before `era` began. */
  readonly earlierEras?: readonly string[];
}

/** The result of reading the clock. It is `'full'` if the server answers, but does not store the next reading. */
export type ClockState = Reading | 'full';

/** A stale entry may be served while Next.js renders a new one. An expired entry must not be served. */
export type Validity = 'fresh' | 'stale' | 'expired';

/** Invalidating this tag expires all entries and all pages of a build. */
export const EVERYTHING = '_everything_';
const CLOCK = 'clock';
/** Next.js starts the tags of paths with this prefix. */
const PATH_PREFIX = '_N_T_';
const ANY_PATH = '_any_path_';
/** The time of each invalidation is also recorded under this name. */
const ANY_TAG = '_any_tag_';
/** Storing the next reading fails if another process stores it first, or if another invalidation happens meanwhile. */
const CLOCK_ATTEMPTS = 10;
const CLOCK_OPTIONS = { wait: 20, ttl: Number.POSITIVE_INFINITY } as const;
/** Any process can create a record, so none waits for another. */
const RECORD_OPTIONS = { wait: 0, ttl: MAX_LIFETIME_MS } as const;
/** Records are read again after this time, so that the server does not evict them before the entries that need them. */
const REMEMBER_MS = 10_000;
const MAX_REMEMBERED = 20_000;
/** The clock of an instance may be this far behind that of the machine that ran the build. */
const MAX_SKEW_MS = 1_000;

type Records = Map<string, Reading>;

export class TagRecords {
  readonly #api: AdapterApi;
  /** The records that have been read since the clock showed `clock`. */
  #remembered: { readonly clock: Reading; readonly untilMs: number; readonly records: Records } | undefined;
  #nextReading:
    | { readonly calls: WatchedCalls; readonly reading: Promise<ClockState | undefined> }
    | undefined;
  /** True if the last reading was `'full'`. */
  #isFull = false;

  constructor(api: AdapterApi) {
    this.#api = api;
    api.declareRecords(CLOCK, 'tag', 'stale', 'invalidated');
  }

  /** Reads the clock. Resolves to undefined if that is impossible. Calls that are made together share one read. */
  now(calls?: WatchedCalls): Promise<ClockState | undefined> {
    if (this.#nextReading === undefined) {
      const shared = this.#api.watchCalls();
      const reading = Promise.resolve().then(() => {
        this.#nextReading = undefined;
        return this.#readClock(shared);
      });
      this.#nextReading = { calls: shared, reading };
    }
    calls?.include(this.#nextReading.calls);
    return this.#nextReading.reading;
  }

  /** Checks an entry whose render began after `reading`. `clock` must have been read after the request began. */
  check(
    calls: WatchedCalls,
    reading: Reading,
    tags: readonly string[],
    clock: ClockState,
  ): Validity | Promise<Validity> {
    if (clock === 'full' || reading.era !== clock.era)
      return this.#checkRecords(calls, reading, [...tags, EVERYTHING], clock);
    const records = this.#recordsAt(clock);
    const isFresh = tags.every((tag) => (records.get(tag)?.tick ?? Number.POSITIVE_INFINITY) <= reading.tick);
    return isFresh ? 'fresh' : this.#checkRecords(calls, reading, tags, clock);
  }

  /** Checks the result of a render, and returns the reading with which it is to be stored. */
  async checkRender(
    calls: WatchedCalls,
    { era, tick }: Reading,
    tags: readonly string[],
    clock: Reading,
  ): Promise<{ readonly validity: Validity; readonly reading: Reading }> {
    if (era !== clock.era) return { validity: 'expired', reading: { era, tick } };
    const needed = [...tags, EVERYTHING];
    const records = await this.#readRecords(calls, needed, clock);
    const earlierEras = [...new Set(needed.map((tag) => records.get(tag)?.era ?? era))].filter(
      (other) => other !== era,
    );
    const reading = earlierEras.length === 0 ? { era, tick } : { era, tick, earlierEras };
    return { validity: await this.#compare(calls, reading, tags, records, true), reading };
  }

  /** True if the cache knows of an invalidation of one of the tags after a time of day. */
  async isInvalidatedSince(
    calls: WatchedCalls,
    sinceMs: number,
    tags: readonly string[] | 'any',
  ): Promise<boolean> {
    // A full server could not record the invalidation that lost the clock.
    if (this.#isFull) return true;
    const keys = (tags === 'any' ? [ANY_TAG] : [...tags, EVERYTHING]).map((tag) =>
      keyFor('invalidated', tag),
    );
    const times = await calls.getMany<{ atMs: number }>(keys);
    return times.some((time) => time !== undefined && time.atMs >= sinceMs - MAX_SKEW_MS);
  }

  /**
   * Invalidates a tag. Entries may still be served as stale for `staleMs`. It rejects if the server has not acknowledged
   * a step. The whole call must then be repeated, because the order of the steps matters.
   */
  async invalidate(calls: WatchedCalls, tag: string, staleMs: number): Promise<void> {
    // Every process records the time, because the next build may be the first one to use `servePrerendered`.
    const recordings = [tag, ANY_TAG].map((name) =>
      calls.set(keyFor('invalidated', name), { atMs: Date.now() }, { ttl: MAX_LIFETIME_MS }),
    );
    const results = await Promise.allSettled([this.#deleteRecord(calls, tag, staleMs), ...recordings]);
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  async #deleteRecord(calls: WatchedCalls, tag: string, staleMs: number): Promise<void> {
    if (staleMs > 0) await this.#allowStale(calls, tag, staleMs);
    // `writeThrough` deletes the record, and keeps anybody from creating it until the clock has advanced. A render with
    // the new reading can therefore not use an old entry, and the next record is newer than all old entries.
    const whileLocked = (locked: string, work: () => Promise<unknown>): Promise<void> =>
      calls.writeThrough(keyFor('tag', locked), async () => void (await work()));
    const advance = (): Promise<unknown> => (tag === EVERYTHING ? calls.delete(CLOCK) : calls.expire(CLOCK));
    await whileLocked(tag, tag.startsWith(PATH_PREFIX) ? () => whileLocked(ANY_PATH, advance) : advance);
    // This comes last, because `#allowStale` in another process could otherwise restore the key from the old record.
    if (staleMs === 0) await calls.delete(keyFor('stale', tag));
  }

  async #readClock(calls: WatchedCalls): Promise<ClockState | undefined> {
    for (let attempts = this.#isFull ? 1 : CLOCK_ATTEMPTS; attempts > 0; attempts--) {
      const { value, ticket } = await calls.getOrTicket<Reading>(CLOCK, CLOCK_OPTIONS);
      const reading = ticket === undefined ? value : await storeNextReading(calls, ticket);
      // Unlike a ticket, `peek` tells a lost race or a full server from a server that is unreachable.
      if (reading !== undefined || (await calls.peek(CLOCK).catch(() => null)) === null) {
        this.#isFull = false;
        return reading;
      }
    }
    this.#isFull = true;
    return 'full';
  }

  /** Without a clock, nothing shows when a record changes, so none is remembered. */
  #recordsAt(clock: ClockState): Records {
    if (clock === 'full') return new Map();
    const nowMs = performance.now();
    const known = this.#remembered;
    const isUsable = known !== undefined && nowMs < known.untilMs && known.records.size < MAX_REMEMBERED;
    if (isUsable && isSameReading(known.clock, clock)) return known.records;
    this.#remembered = { clock, untilMs: nowMs + REMEMBER_MS, records: new Map() };
    return this.#remembered.records;
  }

  async #checkRecords(
    calls: WatchedCalls,
    reading: Reading,
    tags: readonly string[],
    clock: ClockState,
  ): Promise<Validity> {
    const isCurrent = clock !== 'full' && reading.era === clock.era;
    return this.#compare(calls, reading, tags, await this.#readRecords(calls, tags, clock), isCurrent);
  }

  /** `isCurrent` says that the reading is of the era in which the records were read, so that none of them is of a later one. */
  async #compare(
    calls: WatchedCalls,
    reading: Reading,
    tags: readonly string[],
    records: Records,
    isCurrent: boolean,
  ): Promise<Validity> {
    if (!tags.every((tag) => records.has(tag))) return 'expired';
    const changed = tags.filter((tag) => !precedes(records.get(tag), reading, isCurrent));
    if (changed.length === 0) return 'fresh';
    const oldest = await calls.getMany<Reading>(changed.map((tag) => keyFor('stale', tag)));
    return oldest.every((since) => precedes(since, reading, false)) ? 'stale' : 'expired';
  }

  async #readRecords(calls: WatchedCalls, tags: readonly string[], clock: ClockState): Promise<Records> {
    const records = this.#recordsAt(clock);
    const read = async (tag: string): Promise<void> => {
      const record = await this.#readRecord(calls, tag, clock);
      if (record !== undefined) records.set(tag, record);
    };
    await Promise.all(tags.filter((tag) => !records.has(tag)).map(read));
    return records;
  }

  /**
   * Returns a tag's record, and creates the record if it is missing. It is undefined after a failure. This method uses `peek`,
   * because a near cache on Redis may lag, and a wrong result would be stored permanently.
   */
  async #readRecord(calls: WatchedCalls, tag: string, clock: ClockState): Promise<Reading | undefined> {
    const key = keyFor('tag', tag);
    try {
      const found = await calls.peek<Reading>(key);
      // A record becomes stale when a failover may have undone its deletion.
      const record = found?.state === 'fresh' ? found.value : undefined;
      if (clock === 'full' || record?.era === clock.era) return record;
      // If the clock is still in its era after the record was read, the record's era is an earlier one.
      if (record !== undefined && record.tick <= clock.tick)
        return (await this.#peekClock(calls, clock.era)) === undefined ? undefined : record;
      if (record !== undefined) await calls.delete(key);
      const { ticket } = await calls.getOrTicket<Reading>(key, RECORD_OPTIONS);
      // The reading is taken after the miss, because the tag may have been invalidated since the caller read the clock.
      const created = await (tag.startsWith(PATH_PREFIX)
        ? this.#readRecord(calls, ANY_PATH, clock)
        : this.#peekClock(calls, clock.era));
      if (ticket !== undefined) await calls.fill(key, ticket, created);
      return created;
    } catch {
      return undefined;
    }
  }

  /** Returns the current reading. If the clock is about to advance, it returns the lowest reading that can come next. */
  async #peekClock(calls: WatchedCalls, era: string): Promise<Reading | undefined> {
    const clock = await calls.peek<Reading>(CLOCK);
    if (clock?.value?.era !== era) return undefined;
    return { era, tick: clock.state === 'fresh' ? clock.value.tick : clock.value.tick + 1 };
  }

  /** If this fails, entries count as expired instead of stale, which is safe. */
  async #allowStale(calls: WatchedCalls, tag: string, staleMs: number): Promise<void> {
    const key = keyFor('stale', tag);
    // The ticket makes sure that the key is not restored after a concurrent invalidation has deleted it.
    await calls.expire(key).catch(() => {});
    const { ticket } = await calls.getOrTicket<Reading>(key, RECORD_OPTIONS);
    const clock = await this.now(calls);
    if (ticket === undefined || clock === undefined || clock === 'full') return;
    const oldest = ticket.stale?.era === clock.era ? ticket.stale : await this.#readRecord(calls, tag, clock);
    await calls.fill(key, ticket, oldest, { ttl: `${Math.min(staleMs, MAX_LIFETIME_MS)}ms` });
  }
}

async function storeNextReading(calls: WatchedCalls, ticket: Ticket<Reading>): Promise<Reading | undefined> {
  const { era = randomBytes(9).toString('base64url'), tick = 0 } = ticket.stale ?? {};
  // The time of day keeps a tick from being used twice if a failover has lost the last reading.
  const next = { era, tick: Math.max(tick + 1, Date.now()) };
  return (await calls.fill(CLOCK, ticket, next)) ? next : undefined;
}

/** True if a record is not newer than an entry. Between eras, the ticks alone would depend on the clocks of the machines. */
function precedes(record: Reading | undefined, entry: Reading, isEraKnownToPrecede: boolean): boolean {
  if (record === undefined || record.tick > entry.tick) return false;
  return isEraKnownToPrecede || record.era === entry.era || entry.earlierEras?.includes(record.era) === true;
}

export function isSameReading(a: Reading, b: Reading | undefined): boolean {
  return a.tick === b?.tick && a.era === b.era;
}
