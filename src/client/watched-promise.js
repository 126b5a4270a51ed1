/**
 * A promise that reports when somebody awaits it. This works because the promise is an instance of a subclass of
 * Promise. For such a promise, `await`, `catch` and `Promise.all` all call the `then` method.
 */
const ignore = () => { };
/**
 * Returns a promise that settles like `promise`, and calls `onAwaited` whenever a handler is attached to it. The
 * returned promise never causes an unhandled rejection.
 */
export function watchPromise(promise, onAwaited) {
    const watched = new WatchedPromise((resolve, reject) => promise.then(resolve, reject));
    watched.catch(ignore);
    watched.onAwaited = onAwaited;
    return watched;
}
/**
 * Returns the result of `wrap`, which must call the function that it receives synchronously. If `start` returns a
 * watched promise, the handlers that `wrap` attaches do not count as awaiting it. Only those of the result do.
 */
export function wrapUnwatched(start, wrap) {
    let onAwaited;
    const wrapped = wrap(() => {
        const promise = start();
        if (!(promise instanceof WatchedPromise))
            return promise;
        onAwaited = promise.onAwaited;
        return Promise.prototype.then.call(promise);
    });
    return onAwaited === undefined ? wrapped : watchPromise(wrapped, onAwaited);
}
export function isThenable(value) {
    return typeof value?.then === 'function';
}
class WatchedPromise extends Promise {
    onAwaited = ignore;
    static get [Symbol.species]() {
        return Promise;
    }
    // biome-ignore lint/suspicious/noThenProperty: this class is a promise
    then(fulfilled, rejected) {
        this.onAwaited();
        return super.then(fulfilled, rejected);
    }
}
//# sourceMappingURL=watched-promise.js.map