/**
 * The clock and the timer for the deadlines of one connection. A deadline limits how long the server may take, so a delay that
 * this process causes must not count against it. Otherwise, a burst of calls would make a healthy server count as down.
 *
 * - The clock stands still while the event loop is blocked. The buffers of a socket are small, so the server cannot deliver its
 *   replies during that time, and may not even have received the commands.
 * - Each tick reports the time of the previous tick, because the socket has been read since then.
 * - A command gets more time if it is queued behind many others, or if much data has been transferred while it waited.
 * - The commands of one call share a deadline. If the event loop has just been blocked, or the connection has just been full
 *   or had a long queue, the wait may have used it up. Each command then gets at least MIN_MS_AFTER_DELAY, or the time
 *   that commands have just lost while they waited for room.
 */
import type { Timer, TimeSource } from '../time/time-source.js';

const TICK_MS = 10;
/** One turn of a timer wheel with this shape takes about 5 s, which is longer than the usual deadlines. */
export const DEADLINE_WHEEL = { tickMs: TICK_MS, slots: 512 };
/** If a tick takes longer than this, the event loop counts as blocked for the rest of it. */
const MAX_TICK_MS = 50;
/** The minimum throughput that the client expects from a server. */
export const MIN_CALLS_PER_MS = 5;
export const MIN_BYTES_PER_MS = 20_000;
const MIN_MS_AFTER_DELAY = 100;
/** Without this limit, reads would pile up if the application kept making more of them than the connection can carry. */
export const MAX_BACKLOG_WAIT_MS = 10_000;

export interface SentCall {
  readonly sentMs: number;
  /** The value of `transferredBytes` when the call was sent, or when its deadline was last extended. */
  seenBytes: number;
}

export class DeadlineClock {
  /** The total size of the replies, and of the commands that have been answered. The connection adds to it. */
  transferredBytes = 0;
  readonly #time: TimeSource;
  readonly #onTick: (readMs: number) => void;
  #timer: Timer | undefined;
  /** The time of `#time` at which this clock stops, unless the next tick comes first. */
  #stopsAtMs = Number.POSITIVE_INFINITY;
  #blockedMs = 0;
  #tickMs: number;
  #answeredMs: number;
  #delayedMs = Number.NEGATIVE_INFINITY;
  /** The shortest deadline of a command that is sent within this same time after a delay. */
  #minMs = MIN_MS_AFTER_DELAY;
  /** When the latest long queue of commands is expected to have been answered. */
  #queueEndsMs = Number.NEGATIVE_INFINITY;

  /** @param onTick Receives the time up to which deadlines have passed. */
  constructor(time: TimeSource, onTick: (readMs: number) => void) {
    this.#time = time;
    this.#onTick = onTick;
    this.#tickMs = time.now();
    this.#answeredMs = this.#tickMs;
  }

  now(): number {
    const realMs = this.#time.now();
    if (realMs <= this.#stopsAtMs) return realMs - this.#blockedMs;
    this.#delayedMs = this.#stopsAtMs - this.#blockedMs;
    return this.#delayedMs;
  }

  /** Returns the shortest deadline for a command that is sent at `nowMs`, and remembers if the queue is long. */
  minDeadlineMs(nowMs: number, callsInFlight: number): number {
    const queueMs = callsInFlight / MIN_CALLS_PER_MS;
    if (queueMs >= MIN_MS_AFTER_DELAY) this.#queueEndsMs = nowMs + queueMs;
    if (nowMs - Math.max(this.#delayedMs, this.#queueEndsMs) < this.#minMs) return this.#minMs;
    this.#minMs = MIN_MS_AFTER_DELAY;
    return 0;
  }

  /** Call this when a deadline has passed. If the transfer of other data explains the delay, it returns a new deadline. */
  extend(call: SentCall): number | undefined {
    const nowMs = this.now();
    const transferMs = (this.transferredBytes - call.seenBytes) / MIN_BYTES_PER_MS;
    const moreMs = Math.min(transferMs, call.sentMs + MAX_BACKLOG_WAIT_MS - nowMs);
    if (moreMs < MAX_TICK_MS) return undefined;
    call.seenBytes = this.transferredBytes;
    this.noteDelay();
    return nowMs + moreMs;
  }

  /** Call this when a command has been answered before its deadline. */
  answered(): void {
    this.#answeredMs = this.#tickMs;
  }

  /** Returns the time from which a command with this deadline considers the server stalled, unless it answers another one in time. */
  stallsAtMs(deadlineMs: number): number {
    return this.#answeredMs + Math.max(deadlineMs, MIN_MS_AFTER_DELAY);
  }

  /** Call this when a command has been held up by others, with the part of its deadline that this has used up. */
  noteDelay(lostMs = 0): void {
    this.#delayedMs = this.now();
    if (lostMs > this.#minMs) this.#minMs = lostMs;
  }

  /** Requests one more tick. The timer keeps the process alive. */
  planTick(): void {
    if (this.#timer !== undefined) return;
    this.#stopsAtMs = this.#time.now() + MAX_TICK_MS;
    this.#timer = this.#time.later(this.#tick, TICK_MS, true);
  }

  close(): void {
    this.#timer?.cancel();
  }

  readonly #tick = (): void => {
    const readMs = this.#tickMs;
    this.#tickMs = this.now();
    this.#blockedMs += Math.max(0, this.#time.now() - this.#stopsAtMs);
    this.#stopsAtMs = Number.POSITIVE_INFINITY;
    this.#timer = undefined;
    this.#onTick(readMs);
  };
}
