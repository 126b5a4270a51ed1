import { pause, type TimeSource } from '../engines/index.js';

const POLL_MS = 5;

/** Polls `isDone` until it returns true or `endMs` has come. It sets no timer if there is nothing to wait for. */
export async function pauseUntil(time: TimeSource, isDone: () => boolean, endMs: number): Promise<void> {
  while (!isDone() && time.now() < endMs) await pause(time, POLL_MS);
}
