import type { TimeSource } from './time.js';
interface WaitDeadline {
    readonly time: TimeSource;
    readonly ms: number;
    /** Creates the error with which the wait is rejected when the deadline passes. */
    readonly createError: () => Error;
}
/**
 * Lets many callers wait for the same event with one shared promise. The optional deadline starts when the first caller
 * begins to wait. After `end`, the next caller starts a new wait.
 */
export declare class SharedWait {
    #private;
    constructor(deadline?: WaitDeadline);
    get promise(): Promise<void>;
    /** Resolves the current wait, or rejects it if an error is passed. */
    end(error?: unknown): void;
}
export {};
