/**
 * Reads that wait for a load of another process. A wait ends when the key is woken, or after a time.
 *
 *   since = sequence --> the read is sent --> "wait" --> sleep(key, since, ms) --> woken, or late --> read again
 *                           ^ a wake between the two is remembered, so none is lost
 *
 * Reads that need not wait only note a number. The last MAX_REMEMBERED woken keys are remembered; a read that began
 * before the oldest of them is repeated without need.
 */
import type { Timer, TimeSource } from '../time.js';

/** Each takes some 100 bytes. */
const MAX_REMEMBERED = 1_024;

class Sleeper {
  readonly #resolve: (isWoken: boolean) => void;
  readonly #timer: Timer;

  constructor(
    resolve: (isWoken: boolean) => void,
    ms: number,
    time: TimeSource,
    late: (sleeper: Sleeper) => void,
  ) {
    this.#resolve = resolve;
    this.#timer = time.later(() => late(this), ms, true);
  }

  wake(isWoken = true): void {
    this.#timer.cancel();
    this.#resolve(isWoken);
  }
}

export class LoadWaiters {
  #sequence = 0;
  /** Reads that began before this sequence number are repeated. */
  #forgottenAt = 0;
  readonly #sleepers = new Map<string, Set<Sleeper>>();
  readonly #remembered = new Map<string, number>();

  /** Read it before a read is sent. */
  get sequence(): number {
    return this.#sequence;
  }

  /** Resolves when the key is woken, or if it was since `since`, to true; after `ms` to false. */
  sleep(key: string, since: number, ms: number, time: TimeSource): Promise<boolean> {
    if (since < this.#forgottenAt || (this.#remembered.get(key) ?? 0) > since) return Promise.resolve(true);
    return new Promise((resolve) => {
      const late = (sleeper: Sleeper): void => {
        const others = this.#sleepers.get(key);
        others?.delete(sleeper);
        if (others?.size === 0) this.#sleepers.delete(key);
        sleeper.wake(false);
      };
      const sleeper = new Sleeper(resolve, ms, time, late);
      const others = this.#sleepers.get(key);
      if (others === undefined) this.#sleepers.set(key, new Set([sleeper]));
      else others.add(sleeper);
    });
  }

  wake(key: string): void {
    this.#sequence++;
    // Remembered even if a reader sleeps: another read of the key may be under way.
    this.#remember(key);
    const sleepers = this.#sleepers.get(key);
    if (sleepers === undefined) return;
    this.#sleepers.delete(key);
    for (const sleeper of sleepers) sleeper.wake();
  }

  /** The node no longer knows which reads wait. */
  wakeAll(): void {
    this.#forgottenAt = ++this.#sequence;
    this.#remembered.clear();
    const all = [...this.#sleepers.values()];
    this.#sleepers.clear();
    for (const sleepers of all) for (const sleeper of sleepers) sleeper.wake();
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
