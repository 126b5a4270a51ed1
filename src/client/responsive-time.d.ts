/**
 * Timeouts that do not count the time during which the event loop is blocked.
 *
 * Opening a connection takes several round trips, and each of them needs a turn of the event loop. While an application
 * loads its modules or starts its framework, the thread can be blocked for seconds. If that time counted, a healthy
 * server would be reported as unreachable before the client had sent it anything.
 *
 * A timer fires every STEP_MS and adds the elapsed time to a total, but never adds more than MAX_STEP_MS per step.
 */
import type { Timer, TimeSource } from './time.js';
/** Like `time.later`, but does not count the time during which the event loop is blocked. */
export declare function responsiveTimer(time: TimeSource, run: () => void, ms: number, keepsAlive: boolean): Timer;
/**
 * Measures the time since its creation, excluding periods in which the event loop is blocked. The stopwatch does not
 * keep the process alive.
 */
export declare class ResponsiveStopwatch {
    #private;
    constructor(time: TimeSource);
    get elapsedMs(): number;
    stop(): void;
}
