/** Notifies a call in flight when a request for one of its keys fails. Calls that nobody watches pay nothing for this. */

export class KeyFailures {
  /** The listeners of the watched calls, by the keys that appear in `cacheError` events. */
  readonly #listeners = new Map<string, Set<() => void>>();

  /**
   * Returns the result of `call`, which must not throw synchronously. `onFailure` is called for each failure of one of the
   * keys until that result has settled, and also if it is a rejection.
   */
  watch<T>(keys: readonly string[], call: () => Promise<T>, onFailure: () => void): Promise<T> {
    // Two calls may pass the same function, and the end of one must not stop the other's notifications.
    const listener = (): void => onFailure();
    for (const key of keys) this.#listeners.set(key, (this.#listeners.get(key) ?? new Set()).add(listener));
    const stop = (): void => {
      for (const key of keys) {
        const listeners = this.#listeners.get(key);
        if (listeners?.delete(listener) && listeners.size === 0) this.#listeners.delete(key);
      }
    };
    const result = call();
    result.then(stop, () => {
      stop();
      onFailure();
    });
    return result;
  }

  report(key: string): void {
    for (const listener of this.#listeners.get(key) ?? []) listener();
  }
}
