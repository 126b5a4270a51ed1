/**
 * Makes the event loop of this process poll its sockets, and gives it timers that are finer than a millisecond.
 *
 *   sleep for some microseconds -> run the tasks that are due -> read all sockets -> sleep ...
 *
 * The process sleeps on a timer and not on its sockets, so a process that writes to it does not pay for waking it.
 * It does not spin, because that would keep a server on the same core waiting for a whole time slice.
 */
import { writeFileSync } from 'node:fs';

/** With a shorter sleep, the timer would expire before the kernel has switched to another process. */
export const FINE_POLL_MS = 0.01;
const TIMER_SLACK_NS = 1000;

/** The tasks are sorted by time. */
const tasks: { readonly dueMs: number; readonly run: () => void }[] = [];
/** The interval of each call of `whilePolling` that is in progress. */
const intervalsMs: number[] = [];
const neverNotified = new Int32Array(new SharedArrayBuffer(4));
let isPolling = false;

/** Polls until `work` has settled, and sleeps for at most `intervalMs` at a time. */
export async function whilePolling<T>(intervalMs: number, work: Promise<T>): Promise<T> {
  intervalsMs.push(intervalMs);
  startPolling();
  try {
    return await work;
  } finally {
    intervalsMs.splice(intervalsMs.indexOf(intervalMs), 1);
  }
}

/** Calls `run` at the first poll after `performance.now()` has reached `dueMs`. Tasks with the same time keep their order. */
export function runAt(dueMs: number, run: () => void): void {
  let index = tasks.length;
  while (index > 0 && tasks[index - 1].dueMs > dueMs) index--;
  tasks.splice(index, 0, { dueMs, run });
  startPolling();
}

/** By default, Linux extends every sleep by up to 50 µs. Child processes inherit this setting. */
export function sharpenTimers(): void {
  try {
    writeFileSync('/proc/self/timerslack_ns', String(TIMER_SLACK_NS));
  } catch {
    console.log('The timer slack cannot be reduced, so latencies and distances are about 0.05 ms too long.');
  }
}

function startPolling(): void {
  if (!isPolling) setImmediate(poll);
  isPolling = true;
}

function poll(): void {
  isPolling = tasks.length > 0 || intervalsMs.length > 0;
  if (!isPolling) return;
  setImmediate(poll);
  Atomics.wait(neverNotified, 0, 0, tasks.length > 0 ? FINE_POLL_MS : Math.min(...intervalsMs));
  while (tasks.length > 0 && tasks[0].dueMs <= performance.now()) tasks.shift()?.run();
}
