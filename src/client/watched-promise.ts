/**
 * A promise that reports when somebody waits for it. `await`, `catch` and `Promise.all` all call the `then` method of a
 * promise whose class is not Promise itself.
 */

const ignore = (): void => {};

/** Settles like `promise`, and calls `onAwaited` for each handler. Its rejection never counts as unhandled. */
export function watchPromise<T>(promise: Promise<T>, onAwaited: () => void): Promise<T> {
  const watched = new WatchedPromise<T>((resolve, reject) => promise.then(resolve, reject));
  watched.catch(ignore);
  watched.onAwaited = onAwaited;
  return watched;
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function';
}

class WatchedPromise<T> extends Promise<T> {
  onAwaited = ignore;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: it is that of a promise
  override then<A = T, B = never>(
    fulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    rejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.onAwaited();
    return super.then(fulfilled, rejected);
  }
}
