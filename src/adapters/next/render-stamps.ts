/**
 * Finds the stamp for the result of a render. Next.js passes no ticket from a read to the write that follows, and it also
 * renders without a preceding miss. This class therefore remembers when this process saw each reading of the clock. A
 * render gets the last reading from before it began. An older stamp is always safe, and at worst costs another render.
 *
 * A render can also contain data from before it began, because Next.js lets it join a `'use cache'` call in flight:
 *
 *   request 1   getPrice() reads the old price ─────────────────────────── ends
 *   elsewhere                                  the price is invalidated
 *   request 2                                            renders a page, and joins getPrice() ── ends with the old price
 *
 * If a call ends after the clock has advanced, all renders that were in progress at that time inherit its stamp. Next.js lets
 * renders join for a few more microtasks after the handler has finished, so the end of a call is recorded in
 * `process.nextTick`.
 */
import { isSameStamp, type Stamp } from './tag-records.js';

/** Limits both lists. A render that began before their oldest items is not stored. */
const MAX_REMEMBERED = 4_096;
/**
 * How often a stamp is passed on from one call to the next. Without a limit, calls that keep overlapping would pass an old
 * stamp on forever, and would never be stored.
 */
const MAX_HOPS = 3;

interface Moment {
  readonly atMs: number;
  readonly stamp: Stamp;
  /** The number of calls through which the stamp has been inherited. */
  readonly hops: number;
}

/** The stamp of a call that began before this process had read the clock. It belongs to no era. */
export const UNKNOWN_STAMP: Stamp = { era: '', tick: 0 };
const UNKNOWN: Moment = { atMs: 0, stamp: UNKNOWN_STAMP, hops: 0 };

export class RenderStamps {
  readonly #readings: Moment[] = [];
  readonly #lateCalls: Moment[] = [];
  #forgottenMs = Number.NEGATIVE_INFINITY;

  /** Records a reading of the clock. Readings can arrive out of order. */
  saw(stamp: Stamp): void {
    if (!isSameStamp(stamp, this.#readings.at(-1)?.stamp)) this.#add(this.#readings, stamp, 0);
  }

  /** Records that a `'use cache'` call has been served an entry that was valid at `clock`. */
  callServed(startMs: number, clock: Stamp): void {
    process.nextTick(() => this.#addIfLate(startMs, clock, 0));
  }

  /** Records that a `'use cache'` call has computed its result. `reused` is the stamp of older data in that result. */
  callComputed(startMs: number, reused: Stamp | undefined): void {
    process.nextTick(() => {
      const { stamp, hops } = this.#oldest(startMs, MAX_HOPS - 1);
      this.#addIfLate(startMs, stamp, hops + 1);
      if (reused !== undefined) this.#addIfLate(startMs, reused, 1);
    });
  }

  /** Returns the stamp for a render that began at `startMs` and has just ended. */
  forRender(startMs: number): Promise<Stamp> {
    return new Promise((resolve) => process.nextTick(() => resolve(this.#oldest(startMs, MAX_HOPS).stamp)));
  }

  #oldest(startMs: number, maxHops: number): Moment {
    if (startMs <= this.#forgottenMs) return UNKNOWN;
    let oldest = this.#readings.findLast(({ atMs }) => atMs <= startMs) ?? UNKNOWN;
    const calls = this.#lateCalls;
    for (let i = calls.length - 1; i >= 0 && calls[i].atMs >= startMs; i--) {
      const { stamp, hops } = calls[i];
      if (hops > maxHops) continue;
      const older = olderOf(oldest.stamp, stamp);
      if (older !== oldest.stamp) oldest = { atMs: 0, stamp: older, hops };
    }
    return oldest;
  }

  /** Skips the call if the clock has not changed while it ran, because its stamp then equals that of every render. */
  #addIfLate(startMs: number, stamp: Stamp, hops: number): void {
    const last = this.#readings.at(-1) ?? UNKNOWN;
    if (last.atMs > startMs || !isSameStamp(stamp, last.stamp)) this.#add(this.#lateCalls, stamp, hops);
  }

  #add(list: Moment[], stamp: Stamp, hops: number): void {
    list.push({ atMs: timestamp(), stamp, hops });
    if (list.length <= MAX_REMEMBERED) return;
    const forgotten = list.splice(0, MAX_REMEMBERED / 2).at(-1) as Moment;
    this.#forgottenMs = Math.max(this.#forgottenMs, forgotten.atMs);
  }
}

/** Stamps of different eras cannot be compared, so they result in a stamp that is never valid. */
export function olderOf(a: Stamp, b: Stamp): Stamp {
  if (a.era !== b.era) return UNKNOWN_STAMP;
  return b.tick < a.tick ? b : a;
}

/** The current time in milliseconds since the epoch, on the monotonic clock that Next.js uses for its timestamps. */
export function timestamp(): number {
  return performance.timeOrigin + performance.now();
}
