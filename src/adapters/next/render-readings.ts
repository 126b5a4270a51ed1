/**
 * Finds the reading of the clock (see tag-records.ts) for the result of a render.
 *
 * Next.js passes no ticket from a read to the write that follows, and it also renders without a preceding miss. This
 * class therefore remembers when this process saw each reading of the clock. A render gets the last reading from before it
 * began. An older reading is always safe, and at worst costs another render. For example, the render after a Server Action
 * belongs to a request that began before the action's invalidations, so it does not store the results of `fetch` and
 * `unstable_cache` with those tags.
 *
 * A render can also contain data from before it began, because Next.js lets it join a `'use cache'` call in flight:
 *
 *   request 1   getPrice() reads the old price ─────────────────────────── ends
 *   elsewhere                                  the price is invalidated
 *   request 2                                            renders a page, and joins getPrice() ── ends with the old price
 *
 * If a call ends after the clock has advanced, all renders that were in progress at that time inherit its reading. Next.js lets
 * renders join for a few more microtasks after the handler has finished, so the end of a call is recorded in
 * `process.nextTick`.
 */
import { isSameReading, type Reading } from './tag-records.js';

/** Limits both lists. A render that began before their oldest items is not stored. */
const MAX_REMEMBERED = 4_096;
/**
 * How often a reading is passed on from one call to the next. Without a limit, calls that keep overlapping would pass an old
 * reading on forever, and would never be stored.
 */
const MAX_HOPS = 3;

interface Moment {
  readonly atMs: number;
  readonly reading: Reading;
  /** The number of calls through which the reading has been inherited. */
  readonly hops: number;
}

/** The reading of a call that began before this process had read the clock. It belongs to no era. */
export const UNKNOWN_READING: Reading = { era: '', tick: 0 };
const UNKNOWN: Moment = { atMs: 0, reading: UNKNOWN_READING, hops: 0 };

export class RenderReadings {
  readonly #readings: Moment[] = [];
  readonly #lateCalls: Moment[] = [];
  #forgottenMs = Number.NEGATIVE_INFINITY;

  /** Records a reading of the clock. Readings can arrive out of order. */
  saw(reading: Reading): void {
    if (!isSameReading(reading, this.#readings.at(-1)?.reading)) this.#add(this.#readings, reading, 0);
  }

  /** Records that a `'use cache'` call has been served an entry that was valid at `clock`. */
  callServed(startMs: number, clock: Reading): void {
    process.nextTick(() => this.#addIfLate(startMs, clock, 0));
  }

  /** Records that a `'use cache'` call has computed its result. `reused` is the reading of older data in that result. */
  callComputed(startMs: number, reused: Reading | undefined): void {
    process.nextTick(() => {
      const { reading, hops } = this.#oldest(startMs, MAX_HOPS - 1);
      this.#addIfLate(startMs, reading, hops + 1);
      if (reused !== undefined) this.#addIfLate(startMs, reused, 1);
    });
  }

  /** Returns the reading for a render that began at `startMs` and has just ended. */
  forRender(startMs: number): Promise<Reading> {
    return new Promise((resolve) => process.nextTick(() => resolve(this.#oldest(startMs, MAX_HOPS).reading)));
  }

  #oldest(startMs: number, maxHops: number): Moment {
    if (startMs <= this.#forgottenMs) return UNKNOWN;
    let oldest = this.#readings.findLast(({ atMs }) => atMs <= startMs) ?? UNKNOWN;
    const calls = this.#lateCalls;
    for (let i = calls.length - 1; i >= 0 && calls[i].atMs >= startMs; i--) {
      const { reading, hops } = calls[i];
      if (hops > maxHops) continue;
      const older = olderOf(oldest.reading, reading);
      if (older !== oldest.reading) oldest = { atMs: 0, reading: older, hops };
    }
    return oldest;
  }

  /** Skips the call if the clock has not changed while it ran, because its reading then equals that of every render. */
  #addIfLate(startMs: number, reading: Reading, hops: number): void {
    const last = this.#readings.at(-1) ?? UNKNOWN;
    if (last.atMs > startMs || !isSameReading(reading, last.reading))
      this.#add(this.#lateCalls, reading, hops);
  }

  #add(list: Moment[], reading: Reading, hops: number): void {
    list.push({ atMs: timestamp(), reading, hops });
    if (list.length <= MAX_REMEMBERED) return;
    const forgotten = list.splice(0, MAX_REMEMBERED / 2).at(-1) as Moment;
    this.#forgottenMs = Math.max(this.#forgottenMs, forgotten.atMs);
  }
}

/** Readings of different eras cannot be compared, so they result in a reading that is never valid. */
export function olderOf(a: Reading, b: Reading): Reading {
  if (a.era !== b.era) return UNKNOWN_READING;
  return b.tick < a.tick ? b : a;
}

/** The current time in milliseconds since the epoch, on the monotonic clock that Next.js uses for its timestamps. */
export function timestamp(): number {
  return performance.timeOrigin + performance.now();
}
