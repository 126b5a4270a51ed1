/**
 * Waits for leases by pushes of CLIENT TRACKING.
 *
 * The server reports one change of a key that was read under tracking. If the connection tracks all reads, the read
 * that was answered `wait` is enough. Otherwise `watch` reads the key again under tracking, which also shows changes
 * between the reads. Expired keys may be reported late or never, so each key also has a timer for the end of its lease.
 */
import type { TimeSource } from '../../time.js';
import { KeyTimers } from '../key-timers.js';
import type { LeaseWaits, Watch } from '../lease-waits.js';

export class PushedWaits implements LeaseWaits {
  readonly #timers: KeyTimers;
  readonly #woken: (key: string) => void;
  readonly #watch: Watch | undefined;

  /** `watch` reads a key under tracking; undefined if all reads are tracked. */
  constructor(time: TimeSource, woken: (key: string) => void, watch: Watch | undefined) {
    this.#timers = new KeyTimers(time, woken);
    this.#woken = woken;
    this.#watch = watch;
  }

  begin(key: string, leaseMs: number): void {
    const isNew = !this.#timers.has(key);
    this.#timers.set(key, leaseMs);
    if (!isNew || this.#watch === undefined) return;
    this.#watch(key).then(
      (leftMs) => {
        if (leftMs <= 0) this.changed(key);
        else if (this.#timers.has(key)) this.#timers.set(key, leftMs);
      },
      () => {},
    );
  }

  changed(key: string | undefined): void {
    if (key === undefined) for (const each of this.#timers.takeAll()) this.#woken(each);
    else if (this.#timers.take(key)) this.#woken(key);
  }

  close(): void {
    this.#timers.close();
  }
}
