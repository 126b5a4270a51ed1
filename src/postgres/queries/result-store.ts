/** Reads results from the cache. It turns `getOrLoad` inside out, so that its caller can go on with a miss by itself. */
import type { LoaderContext } from '../../client/adapter-api.js';
import type { Cache } from '../../client/index.js';
import type { TimeSource } from '../../engines/index.js';

/** The caller has the load lease of a key, and all other callers wait until it calls `end`. */
export interface Turn {
  /** The default tags of the cache. */
  readonly tags: readonly string[];
  /** Stores a result. Without one, each of the other callers sends the query itself. Only the first call counts. */
  end(result?: { readonly stored: string; readonly tags: readonly string[] }): void;
}

/** It is empty if the cache has not answered in time, or another caller has not stored its result. */
export interface Found {
  readonly value?: unknown;
  readonly turn?: Turn;
}

/** Never rejects. */
export function lookUp(results: Cache, key: string, maxWaitMs: number, time: TimeSource): Promise<Found> {
  return new Promise((resolve) => {
    let isWaiting = true;
    const settle = (found: Found): void => {
      isWaiting = false;
      timer?.cancel();
      resolve(found);
    };
    const timer = Number.isFinite(maxWaitMs) ? time.later(() => settle({}), maxWaitMs, true) : undefined;
    const load = (context: LoaderContext): Promise<string | undefined> | undefined =>
      isWaiting && context.mayBeStored
        ? new Promise((store) => settle({ turn: turnOf(context, store) }))
        : undefined;
    results
      .getOrLoad(key, (context) => load(context as LoaderContext))
      .then(
        (value) => settle({ value }),
        () => settle({}),
      );
  });
}

function turnOf(context: LoaderContext, store: (stored: string | undefined) => void): Turn {
  return {
    tags: context.tags,
    end(result) {
      if (result !== undefined) context.tags = result.tags;
      store(result?.stored);
    },
  };
}
