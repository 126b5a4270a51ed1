import { responsiveTimer } from './responsive-time.js';
/**
 * Lets many callers wait for the same event with one shared promise. The optional deadline starts when the first caller
 * begins to wait. After `end`, the next caller starts a new wait.
 */
export class SharedWait {
    #deadline;
    #promise;
    #settle = () => { };
    constructor(deadline) {
        this.#deadline = deadline;
    }
    get promise() {
        this.#promise ??= new Promise((resolve, reject) => {
            let timer;
            this.#settle = (error) => {
                timer?.cancel();
                if (error === undefined)
                    resolve();
                else
                    reject(error);
            };
            if (this.#deadline === undefined)
                return;
            const { time, ms, createError } = this.#deadline;
            // The timer keeps the process alive while a caller is waiting.
            timer = responsiveTimer(time, () => this.end(createError()), ms, true);
        });
        return this.#promise;
    }
    /** Resolves the current wait, or rejects it if an error is passed. */
    end(error) {
        this.#promise = undefined;
        this.#settle(error);
    }
}
//# sourceMappingURL=shared-wait.js.map