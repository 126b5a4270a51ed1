const STEP_MS = 25;
/** Timers always fire a little late. This is longer than STEP_MS so that such a delay still counts as responsive time. */
const MAX_STEP_MS = 2 * STEP_MS;
/** Like `time.later`, but does not count the time during which the event loop is blocked. */
export function responsiveTimer(time, run, ms, keepsAlive) {
    const stopwatch = new ResponsiveStopwatch(time);
    const check = () => {
        const leftMs = ms - stopwatch.elapsedMs;
        if (leftMs > 0) {
            timer = time.later(check, Math.ceil(leftMs), keepsAlive);
            return;
        }
        stopwatch.stop();
        run();
    };
    let timer = time.later(check, ms, keepsAlive);
    return {
        cancel: () => {
            stopwatch.stop();
            timer.cancel();
        },
    };
}
/**
 * Measures the time since its creation, excluding periods in which the event loop is blocked. The stopwatch does not
 * keep the process alive.
 */
export class ResponsiveStopwatch {
    #time;
    #countedMs = 0;
    #stepStartMs;
    #timer;
    constructor(time) {
        this.#time = time;
        this.#stepStartMs = time.now();
        this.#timer = time.later(this.#step, STEP_MS, false);
    }
    get elapsedMs() {
        return this.#countedMs + Math.min(this.#time.now() - this.#stepStartMs, MAX_STEP_MS);
    }
    stop() {
        this.#timer.cancel();
    }
    #step = () => {
        this.#countedMs = this.elapsedMs;
        this.#stepStartMs = this.#time.now();
        this.#timer = this.#time.later(this.#step, STEP_MS, false);
    };
}
//# sourceMappingURL=responsive-time.js.map