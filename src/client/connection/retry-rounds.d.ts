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
import type { Timer, TimeSource } from '../time.js';
/** Returns the `RetryRounds` instance for a clock. All connections that use the same clock share one instance. */
export declare function retryRoundsOf(time: TimeSource): RetryRounds;
export declare class RetryRounds {
    #private;
    constructor(time: TimeSource);
    /**
     * Schedules an attempt to connect by calling `start` after `afterMs`. If the attempt cannot join the current round at
     * that time, it is postponed to the next round. The attempt must call `end` when it has succeeded or failed.
     * Cancelling the returned timer has no effect on an attempt that has already started.
     */
    schedule(start: (end: () => void) => void, afterMs: number, deadlineMs: number): Timer;
    /** Prevents the current round, if there is one, from ending until the returned function is called. */
    prolong(): () => void;
}
