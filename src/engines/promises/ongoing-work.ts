import { LinkedList } from '../../base/index.js';

/** A set of pending promises, such as loads or writes, that `cache.settled()` and `cache.close()` have to wait for. */
export class OngoingWork {
  readonly #promises = new LinkedList<Promise<unknown>>();

  get isEmpty(): boolean {
    return this.#promises.isEmpty;
  }

  /** Tracks a promise until it settles, and returns it. `onEnd` is called then, with the error if there is one. */
  add<T>(promise: Promise<T>, onEnd?: (failure?: { readonly error: unknown }) => void): Promise<T> {
    const entry = this.#promises.add(promise);
    promise.then(
      () => this.#promises.remove(entry) && onEnd?.(),
      (error) => this.#promises.remove(entry) && onEnd?.({ error }),
    );
    return promise;
  }

  /** Resolves when all promises that were added before this call have settled. It never rejects. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#promises.values());
  }
}
