/**
 * A promise that reports when somebody awaits it. This works because the promise is an instance of a subclass of
 * Promise. For such a promise, `await`, `catch` and `Promise.all` all call the `then` method.
 */

import { recognizeProcessWide } from '../process-wide.js';

const ignore = (): void => {};

/**
 * Returns a promise that settles like `promise`, and calls `onAwaited` whenever a handler is attached to it. The
 * returned promise never causes an unhandled rejection, but `onRejected` is called.
 */
export function watchPromise<T>(
  promise: Promise<T>,
  onAwaited = ignore,
  onRejected?: (error: unknown, watched: { readonly isAwaited: boolean }) => void,
): Promise<T> {
  const watched: WatchedPromise<T> = new WatchedPromise<T>((resolve, reject) => {
    promise.then(resolve, (error) => {
      void Promise.prototype.then.call(watched, undefined, ignore);
      onRejected?.(error, watched);
      reject(error);
    });
  });
  watched.onAwaited = onAwaited;
  return watched;
}

/**
 * Returns the result of `wrap`, which must call the function that it receives synchronously. If `start` returns a
 * watched promise, the handlers that `wrap` attaches do not count as awaiting it. Only those of the result do.
 */
export function wrapUnwatched<T>(
  start: () => Promise<T>,
  wrap: (start: () => Promise<T>) => Promise<T>,
): Promise<T> {
  let onAwaited: (() => void) | undefined;
  const wrapped = wrap(() => {
    const unwatched = unwatch(start());
    onAwaited = unwatched.onAwaited;
    return unwatched.promise;
  });
  return onAwaited === undefined ? wrapped : watchPromise(wrapped, onAwaited);
}

/** Splits a promise that may be watched into an ordinary one and the function that reports it as awaited. */
export function unwatch<T>(promise: Promise<T>): { promise: Promise<T>; onAwaited?: () => void } {
  if (!(promise instanceof WatchedPromise)) return { promise };
  const onAwaited = (): void => {
    promise.isAwaited = true;
    promise.onAwaited();
  };
  return { promise: Promise.prototype.then.call(promise) as Promise<T>, onAwaited };
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function';
}

class WatchedPromise<T> extends Promise<T> {
  isAwaited = false;
  onAwaited = ignore;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: this class is a promise
  override then<A = T, B = never>(
    fulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    rejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true;
    this.onAwaited();
    return super.then(fulfilled, rejected);
  }
}

recognizeProcessWide({ WatchedPromise });
