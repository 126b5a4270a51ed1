/**
 * Implements the `refreshThreshold` of `wrap`: a hit with little lifetime left is returned, and reloaded in the background.
 *
 * The reload is an early refresh of the cache, with the threshold in place of the usual refresh window. It runs under a
 * load lease, so only one process loads, and the result cannot overwrite a delete. The previous value stays fresh for all
 * readers until it is replaced or expires.
 */

import { AdapterApi } from '../../client/adapter-api.js';
import type { Cache, Loader, Outcome } from '../../client/index.js';
import { wrapUnwatched } from '../../engines/index.js';

type RefreshListener = (data: { key: string; value: unknown; error?: unknown }) => void;

export class Refresher {
  readonly #api: AdapterApi;
  readonly #onRefresh: RefreshListener;
  /** The keys whose lifetime is being checked, or that are being reloaded. */
  readonly #busy = new Set<string>();

  constructor(cache: Cache, onRefresh: RefreshListener) {
    this.#api = new AdapterApi(cache);
    this.#onRefresh = onRefresh;
  }

  read<T>(key: string, loader: Loader<T>, thresholdMsOf: (value: T) => number): Promise<T | undefined> {
    let isHit = false;
    const onOutcome = (outcome: Outcome): void => {
      isHit = outcome === 'hit' || outcome === 'near';
    };
    const onValue = (value: T | undefined): T | undefined => {
      if (isHit && value !== undefined && !this.#busy.has(key))
        this.#refresh(key, loader, value, thresholdMsOf(value));
      return value;
    };
    return wrapUnwatched<T | undefined>(
      () => this.#api.cache.getOrLoad(key, loader, { earlyRefresh: false, onOutcome }),
      (start) => start().then(onValue),
    );
  }

  #refresh<T>(key: string, loader: Loader<T>, value: T, thresholdMs: number): void {
    this.#busy.add(key);
    this.#api
      .refresh(key, loader as Loader<unknown>, thresholdMs)
      .finally(() => this.#busy.delete(key))
      .then(
        (loaded) => loaded && this.#onRefresh({ key, value: loaded.value }),
        (error) => this.#onRefresh({ key, value, error }),
      )
      // A listener has thrown.
      .catch((error) => process.emitWarning(error));
  }
}
