/** Work that goes on after calls were answered: loads, refreshes, fills, invalidations. */
export class OngoingWork {
  readonly #promises = new Set<Promise<unknown>>();

  add<T>(promise: Promise<T>): Promise<T> {
    this.#promises.add(promise);
    const end = (): void => {
      this.#promises.delete(promise);
    };
    promise.then(end, end);
    return promise;
  }

  async settled(): Promise<void> {
    await Promise.allSettled(this.#promises);
  }
}
