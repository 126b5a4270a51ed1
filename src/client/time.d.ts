import { CoarseClock } from '../base/index.js';
/** A timer that {@link TimeSource.later} has started. */
export interface Timer {
    /** Stops the timer. It does nothing if the timer has already fired. */
    cancel(): void;
}
/** A clock with timers. Tests can pass their own implementation to control time. */
export interface TimeSource {
    /** Returns the time of a monotonic clock, in milliseconds. */
    now(): number;
    /**
     * Returns the time of the clock that is used for read leases, in milliseconds. Unlike `now`, this clock must also
     * count the time during which the machine was suspended. If the method is missing, `now` is used.
     */
    leaseNow?(): number;
    /**
     * Returns the wall-clock time in milliseconds since the Unix epoch. The client uses it to detect a system suspend,
     * during which `now` may not advance.
     */
    wallMs?(): number;
    /**
     * Calls a function once, after a delay.
     *
     * @param run The function to call.
     * @param ms The delay in milliseconds.
     * @param keepsAlive Whether the timer keeps the process from exiting.
     */
    later(run: () => void, ms: number, keepsAlive: boolean): Timer;
    /**
     * Calls a function before the event loop handles its next event, like `process.nextTick`. If the method is missing,
     * some operations take a few milliseconds longer.
     */
    endOfEvent?(run: () => void): void;
}
export declare function leaseClock(time: TimeSource): () => number;
/** Resolves after `ms` milliseconds. If `keepsAlive` is false, the wait does not keep the process from exiting. */
export declare function pause(time: TimeSource, ms: number, keepsAlive?: boolean): Promise<void>;
/** Like `process.nextTick`, but unaffected by fake timers. */
export declare const realNextTick: (run: () => void) => void;
/** Like `queueMicrotask`, but unaffected by fake timers. */
export declare const realQueueMicrotask: (run: () => void) => void;
/** The real clock and timers of Node.js. They keep running in real time when a test installs fake timers. */
export declare const hostTime: TimeSource;
/** The clock and timers of in-memory caches. If a test has installed fake timers, those are used. */
export declare const localTime: TimeSource;
/**
 * Returns a cheaper version of `leaseClock`. It reads the time once, and reuses that reading until the current event
 * has been handled.
 */
export declare function eventClock(time: TimeSource): CoarseClock;
/** Returns the time that is left until `endMs`, as the deadline for the next call. It is at least 1 ms. */
export declare function leftMs(endMs: number, time: TimeSource): number;
