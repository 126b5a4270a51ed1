/**
 * Suspends a read while another process loads the same key. A read wakes up when the server reports that the load has
 * finished, or after a timeout.
 *
 *   since = sequence --> send the read --> answer "wait" --> sleep(key, since, ms) --> read again
 *
 * The notification may arrive after the read was sent but before the read goes to sleep. To avoid losing the
 * notification, every wake-up gets a sequence number, and the last MAX_REMEMBERED wake-ups are remembered. If a read
 * was sent before the oldest remembered wake-up, it may have missed its notification, so it does not sleep. At worst,
 * this causes one unnecessary request to the server. A read that never waits only has to save the current sequence
 * number.
 */
import { ShortLivedMap } from '../../base/index.js';
import type { TimeSource } from '../../engines/index.js';

/**
 * The extra time that a read waits for another process's load lease to expire. This margin is needed because the server
 * rounds lease durations to milliseconds.
 */
export const SLACK_MS = 5;
/** Each remembered wake-up takes about 100 bytes. */
const MAX_REMEMBERED = 1_024;

/** 'interrupted' means that the server has not reported anything about the load, which may still be running. */
export type SleepResult = 'woken' | 'interrupted' | 'timeout';

type EndSleep = (result: SleepResult) => void;

export class LoadWaiters {
  #sequence = 0;
  /**
   * The highest sequence number whose wake-up may have been discarded. A read that was sent before that wake-up must
   * not sleep.
   */
  #forgottenAt = 0;
  readonly #sleepers = new ShortLivedMap<string, Set<EndSleep>>();
  readonly #remembered = new Map<string, number>();

  /** The sequence number of the latest wake-up. Save this number before you send a read, and pass it to `sleep`. */
  get sequence(): number {
    return this.#sequence;
  }

  /**
   * Waits until `wake` is called for the key, but for at most `ms`. It resolves immediately if the key has already had
   * a wake-up with a sequence number above `since`.
   */
  sleep(key: string, since: number, ms: number, time: Pick<TimeSource, 'later'>): Promise<SleepResult> {
    if ((this.#remembered.get(key) ?? 0) > since) return Promise.resolve('woken');
    if (since < this.#forgottenAt) return Promise.resolve('interrupted');
    return new Promise((resolve) => {
      const sleepers = this.#sleepers.get(key) ?? new Set();
      const end: EndSleep = (result) => {
        timer.cancel();
        sleepers.delete(end);
        if (sleepers.size === 0) this.#sleepers.delete(key);
        resolve(result);
      };
      const timer = time.later(() => end('timeout'), ms, true);
      this.#sleepers.set(key, sleepers.add(end));
    });
  }

  wake(key: string): void {
    this.#sequence++;
    // The wake-up is remembered even if a read is sleeping, because another read of the key may still be in flight.
    this.#remember(key);
    for (const end of this.#sleepers.get(key) ?? []) end('woken');
  }

  /** Wakes all reads, including those in flight. Call it when the server may have forgotten which reads are waiting. */
  wakeAll(): void {
    this.#forgottenAt = ++this.#sequence;
    this.#remembered.clear();
    for (const sleepers of this.#sleepers.values()) for (const end of sleepers) end('interrupted');
  }

  #remember(key: string): void {
    this.#remembered.delete(key);
    this.#remembered.set(key, this.#sequence);
    if (this.#remembered.size <= MAX_REMEMBERED) return;
    for (const [oldest, sequence] of this.#remembered) {
      this.#remembered.delete(oldest);
      this.#forgottenAt = Math.max(this.#forgottenAt, sequence);
      return;
    }
  }
}
