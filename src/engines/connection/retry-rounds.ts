/**
 * Lets a process exit while its servers are unresponsive.
 *
 * Node.js keeps a process alive while a socket is connecting or a name is being resolved, even after `unref()`. If each
 * connection retried on its own schedule, a few unreachable servers would be enough to keep at least one attempt in
 * progress at all times. To prevent this, attempts that are likely to hang run in rounds. Between two rounds there is a
 * gap in which nothing keeps the process alive:
 *
 *   connection A   [-- attempt --]     [-- attempt --]
 *   connection B        due ........   [-- attempt --]
 *                                 '-gap-'
 *
 * An attempt joins the current round if it would time out no later than the attempts that are already in the round.
 * Otherwise it waits for the next round. The longest possible wait is roughly one connection timeout.
 */
import type { Timer, TimeSource } from '../time/time-source.js';

/**
 * The pause between two rounds. Closing sockets and calls on healthy connections also keep the process alive, so the
 * pause must be long enough for them to finish.
 */
const GAP_MS = 50;

interface Retry {
  readonly start: (end: () => void) => void;
  readonly deadlineMs: number;
}

const roundsByTime = new WeakMap<TimeSource, RetryRounds>();

/** Returns the `RetryRounds` instance for a clock. All connections that use the same clock share one instance. */
export function retryRoundsOf(time: TimeSource): RetryRounds {
  let rounds = roundsByTime.get(time);
  if (rounds === undefined) roundsByTime.set(time, (rounds = new RetryRounds(time)));
  return rounds;
}

export class RetryRounds {
  readonly #time: TimeSource;
  readonly #waiting = new Set<Retry>();
  #running = 0;
  /** The time of the latest deadline in the current round. */
  #endMs = Number.NEGATIVE_INFINITY;
  #gap: Timer | undefined;

  constructor(time: TimeSource) {
    this.#time = time;
  }

  /**
   * Schedules an attempt to connect by calling `start` after `afterMs`. If the attempt cannot join the current round at
   * that time, it is postponed to the next round. The attempt must call `end` when it has succeeded or failed.
   * Cancelling the returned timer has no effect on an attempt that has already started.
   */
  schedule(start: (end: () => void) => void, afterMs: number, deadlineMs: number): Timer {
    const retry: Retry = { start, deadlineMs };
    const due = (): void => {
      const fits = this.#running === 0 || this.#time.now() + deadlineMs <= this.#endMs;
      if (fits && this.#gap === undefined) this.#start(retry);
      else this.#waiting.add(retry);
    };
    const timer = this.#time.later(due, afterMs, false);
    return {
      cancel: () => {
        timer.cancel();
        this.#waiting.delete(retry);
      },
    };
  }

  /** Prevents the current round, if there is one, from ending until the returned function is called. */
  prolong(): () => void {
    return this.#running > 0 ? this.#hold() : () => {};
  }

  #hold(): () => void {
    this.#running++;
    let hasEnded = false;
    return () => {
      if (hasEnded) return;
      hasEnded = true;
      if (--this.#running > 0) return;
      this.#endMs = Number.NEGATIVE_INFINITY;
      this.#gap = this.#time.later(this.#nextRound, GAP_MS, false);
    };
  }

  #start({ start, deadlineMs }: Retry): void {
    this.#endMs = Math.max(this.#endMs, this.#time.now() + deadlineMs);
    start(this.#hold());
  }

  readonly #nextRound = (): void => {
    this.#gap = undefined;
    for (const retry of [...this.#waiting]) if (this.#waiting.delete(retry)) this.#start(retry);
  };
}
