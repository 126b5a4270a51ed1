/**
 * The pause between two rounds. Closing sockets and calls on healthy connections also keep the process alive, so the
 * pause must be long enough for them to finish.
 */
const GAP_MS = 50;
const roundsByTime = new WeakMap();
/** Returns the `RetryRounds` instance for a clock. All connections that use the same clock share one instance. */
export function retryRoundsOf(time) {
    let rounds = roundsByTime.get(time);
    if (rounds === undefined)
        roundsByTime.set(time, (rounds = new RetryRounds(time)));
    return rounds;
}
export class RetryRounds {
    #time;
    #waiting = new Set();
    #running = 0;
    /** The time of the latest deadline in the current round. */
    #endMs = Number.NEGATIVE_INFINITY;
    #gap;
    constructor(time) {
        this.#time = time;
    }
    /**
     * Schedules an attempt to connect by calling `start` after `afterMs`. If the attempt cannot join the current round at
     * that time, it is postponed to the next round. The attempt must call `end` when it has succeeded or failed.
     * Cancelling the returned timer has no effect on an attempt that has already started.
     */
    schedule(start, afterMs, deadlineMs) {
        const retry = { start, deadlineMs };
        const due = () => {
            const fits = this.#running === 0 || this.#time.now() + deadlineMs <= this.#endMs;
            if (fits && this.#gap === undefined)
                this.#start(retry);
            else
                this.#waiting.add(retry);
        };
        const timer = this.#time.later(due, afterMs, false);
        return {
            cancel: () => {
                timer.cancel();
                this.#waiting.delete(retry);
            },
        };
    }
    /** Prevents the current round, if there is one, from ending until the returned function is called. */
    prolong() {
        return this.#running > 0 ? this.#hold() : () => { };
    }
    #hold() {
        this.#running++;
        let hasEnded = false;
        return () => {
            if (hasEnded)
                return;
            hasEnded = true;
            if (--this.#running > 0)
                return;
            this.#endMs = Number.NEGATIVE_INFINITY;
            this.#gap = this.#time.later(this.#nextRound, GAP_MS, false);
        };
    }
    #start({ start, deadlineMs }) {
        this.#endMs = Math.max(this.#endMs, this.#time.now() + deadlineMs);
        start(this.#hold());
    }
    #nextRound = () => {
        this.#gap = undefined;
        for (const retry of [...this.#waiting])
            if (this.#waiting.delete(retry))
                this.#start(retry);
    };
}
//# sourceMappingURL=retry-rounds.js.map