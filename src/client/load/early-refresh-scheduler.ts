/** Loads popular values again shortly before they become stale. One process refreshes a key at a time. */
import type { CacheContext } from '../cache-context.js';
import { EARLY_LEASE_MS } from '../drivers/engine.js';
import type { Caller } from './caller.js';
import { askNode, noteReadError } from './key-read.js';
import type { LeasedLoader } from './leased-loader.js';
import { batchOf } from './load-batch.js';
import type { Load } from './single-flight.pure.js';

export class EarlyRefreshScheduler {
  readonly #context: CacheContext;
  readonly #leasedLoader: LeasedLoader;
  readonly #keys = new Set<string>();

  constructor(context: CacheContext, leasedLoader: LeasedLoader) {
    this.#context = context;
    this.#leasedLoader = leasedLoader;
  }

  start(load: Load<Caller>): void {
    const { key } = load;
    if (this.#keys.has(key)) return;
    this.#keys.add(key);
    this.#context.counts.earlyRefreshes++;
    const refresh = this.#refresh(load).finally(() => this.#keys.delete(key));
    void this.#context.loading.add(refresh);
  }

  async #refresh(load: Load<Caller>): Promise<void> {
    const batch = batchOf(load.request);
    let refreshed: Promise<void> | undefined;
    batch?.refreshAsked();
    try {
      const answer = await askNode(this.#context, load.key, 'early');
      // A node that is cut off from its cluster cannot store a refreshed value.
      if (answer.staleMs !== undefined) void this.#leasedLoader.leaseOf(load.key, answer)?.giveBack();
      else if (answer.token !== undefined)
        refreshed = this.#leasedLoader.loadInBackground(load, answer, EARLY_LEASE_MS);
    } catch (error) {
      noteReadError(this.#context, load.key, error);
    }
    batch?.refreshAnswered();
    await refreshed;
  }
}
