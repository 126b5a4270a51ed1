/**
 * Retries commands that fail with OVERLOADED because the connection has too many commands in flight. That error comes
 * from a limit in this process and does not indicate an outage. The command was not sent, so it is safe to retry.
 */
import { ClientError } from '../errors/errors.js';
import type { TimeSource } from '../time/time-source.js';
import { type DeadlineClock, MAX_BACKLOG_WAIT_MS } from './deadline-clock.js';

const PAUSE_MS = 1;
/** Beyond this many groups, several are retried at a time, because a call can give up only when it is its turn. */
const MAX_TURNS = 1_000;

/** The clock of the connection from which each OVERLOADED error has come. */
const clocks = new WeakMap<ClientError, DeadlineClock>();

/** Lets waiting calls retry in turn. */
export class RetryTurns {
  readonly #time: TimeSource;
  readonly #callsPerPause: number;
  /** The calls that are waiting to be retried, in groups. Usually, one group is retried after each pause. */
  readonly #groups: (() => void)[][] = [];

  constructor(time: TimeSource, callsPerPause: number) {
    this.#time = time;
    this.#callsPerPause = callsPerPause;
  }

  get isWaiting(): boolean {
    return this.#groups.length > 0;
  }

  /**
   * Resolves when the call may be retried. Only a limited number of calls are retried at a time, because some calls
   * need two commands. If all calls were retried together, their first commands could fill the connection and leave no
   * room for the second ones.
   */
  pause(): Promise<void> {
    return new Promise((resolve) => {
      const last = this.#groups.at(-1);
      if (last === undefined) this.#time.later(this.#retryGroup, PAUSE_MS, true);
      if (last !== undefined && last.length < this.#callsPerPause) last.push(resolve);
      else this.#groups.push([resolve]);
    });
  }

  readonly #retryGroup = (): void => {
    for (const group of this.#groups.splice(0, Math.ceil(this.#groups.length / MAX_TURNS)))
      for (const retry of group) retry();
    if (this.#groups.length > 0) this.#time.later(this.#retryGroup, PAUSE_MS, true);
  };
}

export class Backpressure extends RetryTurns {
  readonly #time: TimeSource;
  readonly #patienceMs: number;
  #successes = 0;

  /** @param patienceMs A waiting call fails if no other call succeeds within this time. */
  constructor(time: TimeSource, patienceMs: number, callsPerPause: number) {
    super(time, callsPerPause);
    this.#time = time;
    this.#patienceMs = patienceMs;
  }

  /** Calls `send`, and retries it while the connection is overloaded. */
  async run<T>(send: () => Promise<T>): Promise<T> {
    let successes = -1;
    let endMs = 0;
    for (;;) {
      try {
        const result = await send();
        this.#successes++;
        return result;
      } catch (error) {
        if (!isOverloaded(error)) throw error;
        if (successes !== this.#successes) endMs = this.#time.now() + this.#patienceMs;
        else if (this.#time.now() >= endMs) throw error;
        successes = this.#successes;
      }
      await this.pause();
    }
  }
}

export function isOverloaded(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'OVERLOADED';
}

/** Creates the error for a command that its connection has no room for. */
export function connectionFull(clock: DeadlineClock, message: string, cause?: unknown): ClientError {
  const error = new ClientError('OVERLOADED', message, { cause });
  clocks.set(error, clock);
  return error;
}

/**
 * Returns true if a command that has failed with `error` should be retried. It waits beyond its deadline as long as the server
 * answers other commands in time, because giving up would send a query to the database although the cache is healthy.
 */
export function mayWaitForRoom(error: unknown, waitedMs: number, deadlineMs: number): boolean {
  if (!isOverloaded(error)) return false;
  if (waitedMs < deadlineMs) return true;
  const clock = clocks.get(error as ClientError);
  return clock !== undefined && waitedMs < MAX_BACKLOG_WAIT_MS && !clock.hasStalledFor(deadlineMs);
}
