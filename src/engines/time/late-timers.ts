/**
 * Timers for limits that are rarely reached, such as `hardTimeout`. Most of them are canceled within a few milliseconds, and a timer
 * of Node.js is expensive to create. A limit therefore waits in a list, and gets its timer only if it is still there
 * when the list is next emptied.
 */
import { LinkedList, type ListEntry } from '../../base/index.js';
import { hostTime, type Timer, type TimeSource } from './time-source.js';

const LISTED_MS = 10;

const listed = new LinkedList<TimeLimit>();
/** The timer that empties the list. It keeps the process alive if one of the limits has to. */
let emptying: { readonly timer: Timer; readonly keepsAlive: boolean; readonly dueMs: number } | undefined;

/** Works like `time.later`. */
export function timeLimit(time: TimeSource, run: () => void, ms: number, keepsAlive: boolean): Timer {
  return time === hostTime && ms >= LISTED_MS
    ? new TimeLimit(run, ms, keepsAlive)
    : time.later(run, ms, keepsAlive);
}

class TimeLimit implements Timer {
  readonly #run: () => void;
  readonly #dueMs: number;
  readonly #keepsAlive: boolean;
  readonly #entry: ListEntry<TimeLimit> = listed.add(this);
  #timer: Timer | undefined;

  constructor(run: () => void, ms: number, keepsAlive: boolean) {
    const nowMs = hostTime.now();
    this.#run = run;
    this.#dueMs = nowMs + ms;
    this.#keepsAlive = keepsAlive;
    if (emptying !== undefined && (emptying.keepsAlive || !keepsAlive)) return;
    emptying?.timer.cancel();
    const dueMs = emptying?.dueMs ?? nowMs + LISTED_MS;
    emptying = { timer: hostTime.later(emptyList, wholeMs(dueMs - nowMs), keepsAlive), keepsAlive, dueMs };
  }

  cancel(): void {
    if (!listed.remove(this.#entry)) this.#timer?.cancel();
  }

  startTimer(nowMs: number): void {
    listed.remove(this.#entry);
    this.#timer = hostTime.later(this.#run, wholeMs(this.#dueMs - nowMs), this.#keepsAlive);
  }
}

function emptyList(): void {
  emptying = undefined;
  const nowMs = hostTime.now();
  for (const limit of listed.values()) limit.startTimer(nowMs);
}

function wholeMs(ms: number): number {
  return Math.max(1, Math.ceil(ms));
}
