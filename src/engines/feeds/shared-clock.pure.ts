/**
 * A clock on which the processes of a loader group agree, even if the clocks of their machines do not. It never runs
 * backwards, and it follows whichever clock is the furthest ahead. The processes announce their time to each other:
 *
 *   the announced time is ahead      Adopt it.
 *   the announced time is behind     Announce the own time, so that the other process adopts it.
 *
 * A message that was delayed looks like one from a slow clock, which only causes a needless announcement.
 */

/** Clocks that differ by less than this are considered equal. */
export const TOLERANCE_MS = 1_000;
/** Clocks drift apart, so they are compared at least this often. */
export const MAX_SILENCE_MS = 60_000;

export class SharedClock {
  /** The shared time minus the time of the monotonic clock. */
  #offsetMs = 0;
  #announceAtMs = 0;

  /** Returns the shared time. The wall clock is needed because the monotonic one may stop while a machine is suspended. */
  read(monotonicMs: number, wallMs: number): number {
    const aheadMs = wallMs - (monotonicMs + this.#offsetMs);
    if (aheadMs > 0) this.#offsetMs += aheadMs;
    if (aheadMs > TOLERANCE_MS) this.#announceAtMs = 0;
    return monotonicMs + this.#offsetMs;
  }

  /** Records a time that any process has announced, including this one. */
  recordAnnouncement(announcedMs: number, monotonicMs: number): void {
    const aheadMs = announcedMs - (monotonicMs + this.#offsetMs);
    if (aheadMs > 0) this.#offsetMs += aheadMs;
    this.#announceAtMs = aheadMs < -TOLERANCE_MS ? 0 : monotonicMs + MAX_SILENCE_MS;
  }

  isAnnouncementDue(monotonicMs: number): boolean {
    return monotonicMs >= this.#announceAtMs;
  }
}
