/**
 * Decides whether one of the tags of a Next.js entry has been invalidated since the entry's render began.
 *
 * The tags of the cache cannot be used for this. Next.js has more and longer tags, and it checks an entry against the tags
 * of whichever page is reading it. Instead, three kinds of key are stored (see docs/decisions/0043):
 *
 *   clock        a Stamp that advances with every invalidation. An entry holds the stamp from before its render began.
 *   tag:TAG      the stamp at which this record was created. An invalidation deletes the record.
 *   stale:TAG    exists while the entries that were invalidated with a duration may still be served as stale. It holds the
 *                stamp of the oldest such entry.
 *
 * An entry is valid if none of its tags' records is newer than the entry. Whoever finds a record missing creates it with
 * the current stamp. A record that was evicted is therefore the same as one that was invalidated, and a tag that is seen
 * for the first time invalidates nothing unless the clock has advanced. A clock that was lost starts a new era, in which
 * no older entry is valid.
 *
 * Every new URL brings a new path tag, which is checked against the entries that all pages share. To keep unrelated
 * invalidations from expiring those entries, a missing record of a path gets the stamp of the tag ANY_PATH instead of the
 * current one. That tag is invalidated along with every path.
 *
 * A hit usually reads only the clock, because the records stay the same for as long as the clock does.
 */
import { randomBytes } from 'node:crypto';
import type { Cache } from '../../client/index.js';
import { keyFor, MAX_LIFETIME_MS } from './entry-format.js';

/** A reading of the clock. Ticks can be compared only within one era. */
export interface Stamp {
  readonly era: string;
  readonly tick: number;
}

/** A stale entry may be served while Next.js renders a new one. An expired entry must not be served. */
export type Validity = 'fresh' | 'stale' | 'expired';

export const CLOCK = 'clock';
/** Next.js starts the tags of paths with this prefix. */
const PATH_PREFIX = '_N_T_';
const ANY_PATH = '_any_path_';
/** Storing the next reading fails if another process stores it first, or if another invalidation happens meanwhile. */
const CLOCK_ATTEMPTS = 10;
const CLOCK_OPTIONS = { wait: 20, ttl: Number.POSITIVE_INFINITY } as const;
/** Any process can create a record, so none waits for another. */
const RECORD_OPTIONS = { wait: 0, ttl: MAX_LIFETIME_MS } as const;
/** Records are read again after this time, so that the server does not evict them before the entries that need them. */
const REMEMBER_MS = 10_000;
const MAX_REMEMBERED = 20_000;

export class TagRecords {
  readonly #cache: Cache;
  /** The ticks of the records that have been read since the clock showed `clock`. */
  #remembered:
    | { readonly clock: Stamp; readonly untilMs: number; readonly ticks: Map<string, number> }
    | undefined;
  #nextReading: Promise<Stamp | undefined> | undefined;

  constructor(cache: Cache) {
    this.#cache = cache;
  }

  /** Reads the clock. Resolves to undefined if that is impossible. Calls that are made together share one read. */
  now(): Promise<Stamp | undefined> {
    return (this.#nextReading ??= Promise.resolve().then(() => {
      this.#nextReading = undefined;
      return this.#readClock();
    }));
  }

  /** Checks an entry whose render began after `stamp`. `clock` must have been read after the request began. */
  check(stamp: Stamp, tags: readonly string[], clock: Stamp): Validity | Promise<Validity> {
    if (stamp.era !== clock.era) return 'expired';
    const ticks = this.#ticksAt(clock);
    const isFresh = tags.every((tag) => (ticks.get(tag) ?? Number.POSITIVE_INFINITY) <= stamp.tick);
    return isFresh ? 'fresh' : this.#checkRecords(stamp, tags, clock);
  }

  /**
   * Invalidates a tag. Entries may still be served as stale for `staleMs`. It rejects if the server has not acknowledged
   * a step. The whole call must then be repeated, because the order of the steps matters.
   */
  async invalidate(tag: string, staleMs: number): Promise<void> {
    const cache = this.#cache;
    if (staleMs > 0) await this.#allowStale(tag, staleMs);
    // `writeThrough` deletes the record, and keeps anybody from creating it until the clock has advanced. A render with
    // the new stamp can therefore not use an old entry, and the next record is newer than all old entries.
    const whileLocked = (locked: string, work: () => Promise<unknown>): Promise<void> =>
      cache.writeThrough(keyFor('tag', locked), async () => void (await work()));
    const advance = (): Promise<unknown> => cache.expire(CLOCK);
    await whileLocked(tag, tag.startsWith(PATH_PREFIX) ? () => whileLocked(ANY_PATH, advance) : advance);
    // This comes last, because `#allowStale` in another process could otherwise restore the key from the old record.
    if (staleMs === 0) await cache.delete(keyFor('stale', tag));
  }

  async #readClock(): Promise<Stamp | undefined> {
    for (let attempt = 0; attempt < CLOCK_ATTEMPTS; attempt++) {
      const { value, ticket } = await this.#cache.getOrTicket<Stamp>(CLOCK, CLOCK_OPTIONS);
      if (ticket === undefined) return value;
      const { era = randomBytes(9).toString('base64url'), tick = 0 } = ticket.stale ?? {};
      // The time of day keeps a tick from being used twice if a failover has lost the last reading.
      const next = { era, tick: Math.max(tick + 1, Date.now()) };
      if (await ticket.set(next)) return next;
      // Unlike a ticket, `peek` tells a lost race from a server that is unreachable.
      if ((await this.#cache.peek(CLOCK).catch(() => null)) === null) break;
    }
    return undefined;
  }

  #ticksAt(clock: Stamp): Map<string, number> {
    const nowMs = performance.now();
    const known = this.#remembered;
    const isUsable = known !== undefined && nowMs < known.untilMs && known.ticks.size < MAX_REMEMBERED;
    if (isUsable && isSameStamp(known.clock, clock)) return known.ticks;
    this.#remembered = { clock, untilMs: nowMs + REMEMBER_MS, ticks: new Map() };
    return this.#remembered.ticks;
  }

  async #checkRecords(stamp: Stamp, tags: readonly string[], clock: Stamp): Promise<Validity> {
    const ticks = this.#ticksAt(clock);
    const read = async (tag: string): Promise<void> => {
      const tick = await this.#readRecord(tag, clock.era);
      if (tick !== undefined) ticks.set(tag, tick);
    };
    await Promise.all(tags.filter((tag) => !ticks.has(tag)).map(read));
    if (!tags.every((tag) => ticks.has(tag))) return 'expired';
    const changed = tags.filter((tag) => (ticks.get(tag) as number) > stamp.tick);
    if (changed.length === 0) return 'fresh';
    const oldest = await this.#cache.getMany<Stamp>(changed.map((tag) => keyFor('stale', tag)));
    return oldest.every((since) => since?.era === stamp.era && since.tick <= stamp.tick)
      ? 'stale'
      : 'expired';
  }

  /**
   * Returns the tick of a tag's record, and creates the record if it is missing. It is undefined after a failure. This
   * method uses `peek`, because a near cache on Redis may lag, and a wrong result would be stored permanently.
   */
  async #readRecord(tag: string, era: string): Promise<number | undefined> {
    const cache = this.#cache;
    const key = keyFor('tag', tag);
    try {
      const record = (await cache.peek<Stamp>(key))?.value;
      if (record?.era === era) return record.tick;
      if (record !== undefined) await cache.delete(key);
      const { ticket } = await cache.getOrTicket<Stamp>(key, RECORD_OPTIONS);
      // The tick is read after the miss, because the tag may have been invalidated since the caller read the clock.
      const tick = await (tag.startsWith(PATH_PREFIX)
        ? this.#readRecord(ANY_PATH, era)
        : this.#peekTick(era));
      if (tick !== undefined) await ticket?.set({ era, tick });
      return tick;
    } catch {
      return undefined;
    }
  }

  /** Returns the current tick. If the clock is about to advance, it returns the lowest tick that can come next. */
  async #peekTick(era: string): Promise<number | undefined> {
    const clock = await this.#cache.peek<Stamp>(CLOCK);
    if (clock?.value?.era !== era) return undefined;
    return clock.state === 'fresh' ? clock.value.tick : clock.value.tick + 1;
  }

  /** If this fails, entries count as expired instead of stale, which is safe. */
  async #allowStale(tag: string, staleMs: number): Promise<void> {
    const key = keyFor('stale', tag);
    // The ticket makes sure that the key is not restored after a concurrent invalidation has deleted it.
    await this.#cache.expire(key).catch(() => {});
    const { ticket } = await this.#cache.getOrTicket<Stamp>(key, RECORD_OPTIONS);
    const era = (await this.now())?.era;
    if (ticket === undefined || era === undefined) return;
    const tick = ticket.stale?.era === era ? ticket.stale.tick : await this.#readRecord(tag, era);
    if (tick !== undefined)
      await ticket.set({ era, tick }, { ttl: `${Math.min(staleMs, MAX_LIFETIME_MS)}ms` });
  }
}

export function isSameStamp(a: Stamp, b: Stamp | undefined): boolean {
  return a.tick === b?.tick && a.era === b.era;
}
