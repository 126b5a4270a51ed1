/** The default clock of all caches. It follows the fake timers of a test, so that advancing them expires entries. */
import { performance as realPerformance } from 'node:perf_hooks';
import { CoarseClock, FollowingClock, unfaked } from '../base/index.js';
import { runLater } from './run-later.js';

const usualSetTimeout = unfaked(globalThis, 'setTimeout');
const following = new FollowingClock(realPerformance);
const clock = new CoarseClock(() => following.now(performance), runLater);

/** Returns the milliseconds since some moment in the past. */
export function coarseNow(): number {
  // A fake clock can jump between any two reads. Comparing `setTimeout` is free, whereas `performance` is a getter.
  return setTimeout === usualSetTimeout ? clock.now() : clock.exact();
}
