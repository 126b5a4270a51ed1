/** A set of pending promises, such as loads or writes, that `cache.settled()` and `cache.close()` have to wait for. */
export class OngoingWork {
  readonly #promises = new Set<Promise<unknown>>();

  get isEmpty(): boolean {
    return this.#promises.size === 0;
  }

  /** Tracks a promise until it settles, and returns it. */
  add<T>(promise: Promise<T>): Promise<T> {
    this.#promises.add(promise);
    const onSettled = (): void => {
      this.#promises.delete(promise);
    };
    promise.then(onSettled, onSettled);
    return promise;
  }

  /** Resolves when all promises that were added before this call have settled. It never rejects. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#promises);
  }
}
