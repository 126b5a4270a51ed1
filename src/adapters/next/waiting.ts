/** The timers of the Next.js handlers. */
import { setTimeout as sleep } from 'node:timers/promises';

const RETRY_MS = 250;
/** A timer that fires this much too late shows that the event loop was blocked. */
const STALL_MS = 50;
const MAX_STALLS = 3;

/**
 * Resolves to the result of `work`, or to that of `onTimeout` after `ms`. The time starts again if a render has blocked
 * the event loop, because the cache then had no chance to answer. Giving up would cause even more renders.
 */
export function within<T>(work: Promise<T>, ms: number, onTimeout: () => T): Promise<T> {
  return new Promise((resolve, reject) => {
    let dueMs = performance.now() + ms;
    let stalls = 0;
    const timer = setTimeout(() => {
      const nowMs = performance.now();
      if (nowMs - dueMs < STALL_MS || ++stalls > MAX_STALLS) return resolve(onTimeout());
      dueMs = nowMs + ms;
      timer.refresh();
    }, ms);
    work.then(
      (result) => {
        clearTimeout(timer);
        resolve(result);
      },
      (error) => {
        clearTimeout(timer);
        reject(error);
      },
    );
  });
}

/** It does not keep the process alive. */
export function pauseBeforeRetry(): Promise<void> {
  return sleep(RETRY_MS, undefined, { ref: false });
}
