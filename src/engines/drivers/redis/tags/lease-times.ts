/**
 * Remembers when the server granted each load lease, on the server's own clock. If the key of a tag is on the same server,
 * two readings of that clock show exactly whether the tag's last change came before the load. Otherwise, the client has to
 * compare durations on two clocks (see seen-tags.ts), and must refuse a load that began just after the change.
 */
import type { ClockReading } from '../clock-estimate.js';
import { RecentMap } from './recent-map.js';
import { latestChangeUs, US_PER_MS } from './tag-format.js';
import type { OpenedTag } from './tag-keys.js';

/** A load whose lease has been forgotten is checked with the two clocks. */
const MIN_REMEMBERED_LEASES = 5_000;

/** The reading is from the moment at which the server granted the load lease, or from before that. */
export interface LeaseTime extends ClockReading {
  /** The contents of the key, if they are known to stay the same until the load lease is renewed or revoked. */
  readonly record: string | undefined;
}

export class LeaseTimes {
  #times = new RecentMap<LeaseTime>(MIN_REMEMBERED_LEASES);

  add(token: string, time: LeaseTime): void {
    this.#times.set(token, time);
  }

  take(token: string): LeaseTime | undefined {
    return this.#times.take(token);
  }

  /** A renewal changes the contents of the key. */
  renewed(token: string): void {
    const time = this.#times.get(token);
    if (time?.record !== undefined) this.#times.set(token, { ...time, record: undefined });
  }

  /** Call this for each new connection, because it may lead to a server with another clock. */
  clear(): void {
    this.#times = new RecentMap(MIN_REMEMBERED_LEASES);
  }
}

/**
 * Returns true if the last change of a tag provably came before a load lease was granted.
 *
 * @param askedMs When the client asked the server to open the tag, on the `leaseClock`.
 */
export function hasChangedBefore(
  lease: Pick<LeaseTime, 'serverUs' | 'receivedMs'>,
  { state, nowMs }: OpenedTag,
  askedMs: number,
): boolean {
  // If less time has passed on the server than in this process, its clock may have been set back. `nowMs` is rounded down.
  const isClockSteady = nowMs + 1 - lease.serverUs / US_PER_MS >= askedMs - lease.receivedMs;
  return isClockSteady && state.changedMs > 0 && latestChangeUs(state) < lease.serverUs;
}
