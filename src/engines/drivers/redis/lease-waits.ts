/**
 * Notifies readers that are waiting for another client's load. Unlike a Nuthatch node, Redis does not announce the end
 * of a load lease, so the driver has to detect it. `PushedWaits` relies on the invalidations of CLIENT TRACKING, and
 * `PolledWaits` asks the server repeatedly. Both also wake the readers of a key when the key's load lease is due to
 * expire.
 *
 * A reader that is woken has to read the key again, because the load lease may have been renewed.
 */
import { backoffMs, type RandomSource } from '../../../base/index.js';
import { isUnanswered } from '../../errors/errors.js';
import type { TimeSource } from '../../time/time-source.js';
import { KeyTimers } from './key-timers.js';

export interface LeaseWaits {
  /** Starts waiting for a key that another client is loading. That client's load lease expires in `leaseMs`. */
  begin(key: string, leaseMs: number): void;
  /** Wakes the readers of a key, or of all keys if `key` is undefined. */
  changed(key: string | undefined): void;
  close(): void;
}

/**
 * Asks the server for the remaining time of a key's load leases, in milliseconds. Resolves to 0 if the key has no load
 * lease.
 */
export type Watch = (key: string) => Promise<number>;

/** Uses pushes while the server sends them, and polls otherwise. */
export class EitherWaits implements LeaseWaits {
  readonly #receivesPushes: () => boolean;
  readonly #pushed: LeaseWaits;
  readonly #polled: LeaseWaits;

  constructor(receivesPushes: () => boolean, pushed: LeaseWaits, polled: LeaseWaits) {
    this.#receivesPushes = receivesPushes;
    this.#pushed = pushed;
    this.#polled = polled;
  }

  begin(key: string, leaseMs: number): void {
    (this.#receivesPushes() ? this.#pushed : this.#polled).begin(key, leaseMs);
  }

  changed(key: string | undefined): void {
    this.#pushed.changed(key);
    this.#polled.changed(key);
  }

  close(): void {
    this.#pushed.close();
    this.#polled.close();
  }
}

/**
 * Waits for load leases by listening to the invalidations of CLIENT TRACKING.
 *
 * The server reports the next change of a key that was read with tracking. If the connection tracks all reads, the read
 * that returned `wait` has already enabled tracking for the key. Otherwise `watch` reads the key again with tracking,
 * which also reveals a change between the two reads. The server may report the expiry of a key late or not at all, so
 * each key also has a timer that fires when its load lease expires.
 */
export class PushedWaits implements LeaseWaits {
  readonly #timers: KeyTimers;
  readonly #onWake: (key: string) => void;
  readonly #watch: Watch | undefined;

  /** @param watch Reads a key with tracking. Pass undefined if the connection tracks all reads. */
  constructor(time: TimeSource, onWake: (key: string) => void, watch: Watch | undefined) {
    this.#timers = new KeyTimers(time, onWake);
    this.#onWake = onWake;
    this.#watch = watch;
  }

  begin(key: string, leaseMs: number): void {
    // The first reader's `watch` sets the timer. If it has failed, a later reader must not postpone the early wake-up.
    if (this.#watch !== undefined && this.#timers.has(key)) return;
    this.#timers.set(key, leaseMs);
    this.#watch?.(key).then(
      (leftMs) => {
        if (leftMs <= 0) this.changed(key);
        else if (this.#timers.has(key)) this.#timers.set(key, leftMs);
      },
      (error) => {
        // Nothing will be reported for the key, so its readers must ask again instead of waiting for the lease to expire.
        if (isUnanswered(error) && this.#timers.has(key)) this.#timers.set(key, POLL_BACKOFF.firstMs);
      },
    );
  }

  changed(key: string | undefined): void {
    if (key === undefined) for (const each of this.#timers.takeAll()) this.#onWake(each);
    else if (this.#timers.take(key)) this.#onWake(key);
  }

  close(): void {
    this.#timers.close();
  }
}

const POLL_BACKOFF = { firstMs: 25, maxMs: 250, jitter: 'equal' } as const;
/** The rate of polls that the client aims for when it waits for many keys. */
const POLLS_PER_MS = 2;
/** A failed load leaves a mark for a second, which the readers that have waited for it must not miss. */
const MAX_PAUSE_MS = 500;

interface Polled {
  readonly startMs: number;
  polls: number;
  /** When the load lease expires, according to the most recent reply. */
  endsMs: number;
}

/**
 * Waits for load leases by polling every 25 to 250 ms. If the polls fail, the readers of a key are woken at the last
 * known expiry time of its load lease.
 *
 * Polling thousands of keys that often would slow down the very loads that they wait for. The pause therefore grows with
 * the number of keys, up to the time that a key has already waited, so that the end of a short load is still noticed soon.
 */
export class PolledWaits implements LeaseWaits {
  readonly #time: TimeSource;
  readonly #random: RandomSource;
  readonly #onWake: (key: string) => void;
  readonly #watch: Watch;
  readonly #timers: KeyTimers;
  /** All keys that readers are waiting for. If a key has no timer, a poll for that key is in flight. */
  readonly #polled = new Map<string, Polled>();

  constructor(time: TimeSource, random: RandomSource, onWake: (key: string) => void, watch: Watch) {
    this.#time = time;
    this.#random = random;
    this.#onWake = onWake;
    this.#watch = watch;
    this.#timers = new KeyTimers(time, (key) => this.#poll(key));
  }

  begin(key: string, leaseMs: number): void {
    const endsMs = this.#time.now() + leaseMs;
    const polled = this.#polled.get(key);
    if (polled !== undefined) {
      polled.endsMs = endsMs;
      return;
    }
    const fresh = { startMs: this.#time.now(), polls: 0, endsMs };
    this.#polled.set(key, fresh);
    this.#schedulePoll(key, fresh);
  }

  changed(key: string | undefined): void {
    if (key === undefined) for (const each of [...this.#polled.keys()]) this.#end(each);
    else this.#end(key);
  }

  close(): void {
    this.#timers.close();
    this.#polled.clear();
  }

  #schedulePoll(key: string, polled: Polled): void {
    polled.polls++;
    const nowMs = this.#time.now();
    const minPauseMs = Math.min(this.#polled.size / POLLS_PER_MS, nowMs - polled.startMs, MAX_PAUSE_MS);
    const pauseMs = Math.max(minPauseMs, backoffMs(polled.polls, POLL_BACKOFF, this.#random));
    this.#timers.set(key, Math.min(pauseMs, Math.max(0, polled.endsMs - nowMs)));
  }

  #poll(key: string): void {
    const polled = this.#polled.get(key);
    if (polled === undefined) return;
    this.#watch(key).then(
      (leftMs) => {
        polled.endsMs = this.#time.now() + leftMs;
        this.#afterPoll(key, polled);
      },
      () => this.#afterPoll(key, polled),
    );
  }

  #afterPoll(key: string, polled: Polled): void {
    if (this.#polled.get(key) !== polled) return;
    if (polled.endsMs <= this.#time.now()) this.#end(key);
    else this.#schedulePoll(key, polled);
  }

  #end(key: string): void {
    if (!this.#polled.delete(key)) return;
    this.#timers.take(key);
    this.#onWake(key);
  }
}
