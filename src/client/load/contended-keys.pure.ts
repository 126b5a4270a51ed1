/**
 * Remembers the keys whose recent loads have stored nothing. That happens if a key is invalidated more often than it can be
 * loaded, or if its `ttl` is 0. The result of such a load is of no use to a read that arrived after it began, so waiting for
 * the load of another process only makes the read slower than it would be without a cache.
 *
 * A read stops waiting after more than MAX_AWAITED_LOADS such loads in a row, and the reads that follow it do not wait at all.
 * They still ask the server first, so one process holds the load lease. Its first accepted fill ends the contention.
 * A read that has a stale value within `staleIfError` waits for these loads itself, and then returns that value.
 * Loads that fail do not count (failure-marks.ts).
 *
 * Callers in the same process still wait for each other, which protects the database. Cached queries do not, because they must be no
 * slower than without the cache (see join-load.ts).
 */

/** A single invalidation during a load must not make every process run the loader. */
export const MAX_AWAITED_LOADS = 2;
/** If the last load that stored nothing is older than this, a read waits for one more load. */
export const RECENT_MS = 5_000;
/** A key counts as never stored after this many refused fills in a row, if they span at least RECENT_MS. */
export const MANY_REFUSALS = 10;
/** Beyond this number, the keys with the oldest records are forgotten. */
const MAX_KEYS = 1_000;

interface Streak {
  /** The number of loads in a row that have stored nothing, in any process. */
  loads: number;
  /** The number of those that ran in this process, and whose value could not be stored. */
  refusals: number;
  readonly firstMs: number;
  lastMs: number;
}

export class ContendedKeys {
  readonly #streaks = new Map<string, Streak>();

  /** Returns the number of loads that a new read counts as already awaited. */
  awaitedLoads(name: string, nowMs: number): number {
    const streak = this.#streaks.get(name);
    if (streak === undefined) return 0;
    return nowMs - streak.lastMs < RECENT_MS ? streak.loads : Math.min(streak.loads, MAX_AWAITED_LOADS);
  }

  /** Returns true if a new read does not wait for other loads. This runs for every cached query, so it avoids hashing the name. */
  isContended(name: string, time: { now(): number }): boolean {
    return this.#streaks.size > 0 && this.awaitedLoads(name, time.now()) > MAX_AWAITED_LOADS;
  }

  /** @param loads The count of one read. The counts are not added up, because several reads may await the same load. */
  recordAwaited(name: string, loads: number, nowMs: number): void {
    const streak = this.#extend(name, nowMs);
    streak.loads = Math.max(streak.loads, loads);
  }

  /** Returns true if the key seems to be never stored. */
  recordRefusal(name: string, nowMs: number): boolean {
    const streak = this.#extend(name, nowMs);
    streak.loads++;
    return ++streak.refusals >= MANY_REFUSALS && nowMs - streak.firstMs >= RECENT_MS;
  }

  /** Ends the streak, because a load has been stored or has failed. This runs for every hit, so it avoids hashing the name. */
  reset(name: string): void {
    if (this.#streaks.size > 0) this.#streaks.delete(name);
  }

  #extend(name: string, nowMs: number): Streak {
    const streak = this.#streaks.get(name) ?? { loads: 0, refusals: 0, firstMs: nowMs, lastMs: nowMs };
    streak.lastMs = nowMs;
    this.#streaks.delete(name);
    this.#streaks.set(name, streak);
    for (const oldest of this.#streaks.keys()) {
      if (this.#streaks.size <= MAX_KEYS) break;
      this.#streaks.delete(oldest);
    }
    return streak;
  }
}
