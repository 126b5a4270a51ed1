/**
 * A promise that reports when somebody awaits it. This works because the promise is an instance of a subclass of
 * Promise. For such a promise, `await`, `catch` and `Promise.all` all call the `then` method.
 */
/**
 * Returns a promise that settles like `promise`, and calls `onAwaited` whenever a handler is attached to it. The
 * returned promise never causes an unhandled rejection.
 */
export declare function watchPromise<T>(promise: Promise<T>, onAwaited: () => void): Promise<T>;
/**
 * Returns the result of `wrap`, which must call the function that it receives synchronously. If `start` returns a
 * watched promise, the handlers that `wrap` attaches do not count as awaiting it. Only those of the result do.
 */
export declare function wrapUnwatched<T>(start: () => Promise<T>, wrap: (start: () => Promise<T>) => Promise<T>): Promise<T>;
export declare function isThenable(value: unknown): value is PromiseLike<unknown>;
