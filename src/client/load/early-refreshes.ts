/**
 * Reloads values that are still fresh. freshness/early-refresh.pure.ts decides when a hit does that, and the
 * `refreshThreshold` of a cache manager sets a fixed time instead.
 */

import { type Answer, EARLY_LEASE_MS, type OngoingWork } from '../../engines/index.js';
import type { Dispatcher } from '../dispatch/key-order-dispatcher.js';
import { type IsRefreshDue, mayRefreshEarly } from '../freshness/early-refresh.pure.js';
import type { Reporter } from '../observe/reporter.js';
import type { LoadLease, LoadLeases } from './lease-holder.js';
import type { LeaseRequests } from './lease-requests.js';
import type { LoadAndFill } from './load-and-fill.js';
import type { Caller, LoadRequest } from './load-request.js';
import type { Loaded } from './run-loader.js';
import type { Load } from './single-flight.pure.js';

interface EarlyRefreshOptions {
  readonly dispatcher: Dispatcher;
  readonly loads: LoadAndFill;
  readonly leases: LoadLeases;
  readonly reporter: Reporter;
}

export class EarlyRefreshes {
  readonly #dispatcher: Dispatcher;
  readonly #loads: LoadAndFill;
  readonly #leases: LoadLeases;
  readonly #reporter: Reporter;
  readonly #work: OngoingWork;
  readonly #requests: LeaseRequests;
  /** The names of the keys that are being refreshed after a hit. */
  readonly #refreshing = new Set<string>();

  constructor(options: EarlyRefreshOptions, work: OngoingWork, requests: LeaseRequests) {
    this.#dispatcher = options.dispatcher;
    this.#loads = options.loads;
    this.#leases = options.leases;
    this.#reporter = options.reporter;
    this.#work = work;
    this.#requests = requests;
  }

  /**
   * Reloads a value in the background before it becomes stale. The load lease ensures that only one process reloads it.
   */
  start(load: Load<Caller>): void {
    const { key } = load;
    if (this.#refreshing.has(key)) return;
    this.#refreshing.add(key);
    this.#reporter.counts.earlyRefreshes++;
    void this.#work.add(this.#refresh(load).finally(() => this.#refreshing.delete(key)));
  }

  /**
   * Reloads a value that is stale, or fresh for less than `thresholdMs`. As in an early refresh, only one process reloads
   * it, and readers keep receiving the previous value in the meantime.
   *
   * @returns The result of the loader, or undefined if this call did not run the loader.
   * @throws The error of the load.
   */
  refreshBelow(name: string, request: LoadRequest, thresholdMs: number): Promise<Loaded | undefined> {
    const isDue = (remainingMs: number): boolean => remainingMs < thresholdMs;
    const refresh = async (): Promise<Loaded | undefined> => {
      if (this.#dispatcher.isBypassed(name)) return undefined;
      // Most values are not due, and a look takes no load lease.
      const seen = await this.#dispatcher
        .ask(name, 'look')
        .catch((error) => this.#reporter.readError(name, error));
      if (!seen?.isThere || (seen.status === 'hit' && !isDue(seen.ms)) || this.#dispatcher.isBypassed(name))
        return undefined;
      const granted = await this.#askToRefresh(name, isDue);
      if (granted === undefined) return undefined;
      this.#reporter.counts.earlyRefreshes++;
      const { answer, lease } = granted;
      const load = { key: name, request };
      try {
        const loaded = await this.#loads.run(load, { mode: 'background', answer, lease, stale: undefined });
        await this.#loads.fill(load, lease, loaded, answer).accepted;
        return loaded;
      } catch (error) {
        await this.#loads.failInBackground(load, lease, error);
        throw error;
      }
    };
    return this.#work.add(refresh());
  }

  #refresh(load: Load<Caller>): Promise<void> {
    return this.#requests.runRefresh(
      load,
      () => this.#askToRefresh(load.key, mayRefreshEarly),
      (granted) => granted && this.#loads.loadInBackground(load, granted.answer, granted.lease),
    );
  }

  /** Requests the load lease for a value that may still be fresh. Resolves to undefined if no load should run. */
  async #askToRefresh(
    name: string,
    isDue: IsRefreshDue,
  ): Promise<{ answer: Answer; lease: LoadLease } | undefined> {
    try {
      const answer = await this.#requests.ask(name, 'early');
      // Without a token, another process is already refreshing the value.
      const lease =
        answer.token === undefined ? undefined : this.#leases.accept(name, answer, EARLY_LEASE_MS);
      // A node that is partitioned from its cluster cannot store a refreshed value.
      const isPointless = answer.staleMs !== undefined || (await this.#wasRefreshed(name, answer, isDue));
      if (!isPointless) return lease && { answer, lease };
      void lease?.release();
    } catch (error) {
      this.#reporter.readError(name, error);
    }
    return undefined;
  }

  /**
   * Returns true if a newer value has replaced the one that started an early refresh. The server grants the load lease
   * however fresh the value is, so this check prevents a second query:
   *
   *   this process      hit, nearly stale ─────────── early, granted
   *   another process                     ── fill ──
   */
  async #wasRefreshed(name: string, { status, token }: Answer, isDue: IsRefreshDue): Promise<boolean> {
    if (status !== 'refresh' || token === undefined) return false;
    // Unlike other reads, an early one always goes to the primary. A replica may not have the newer value yet.
    const current = await this.#requests.ask(name, 'early').catch(() => undefined);
    if (current?.token === undefined) return current?.status === 'hit' && !isDue(current.ms, current.loadMs);
    // The server has granted another load lease, so a write has voided the first one.
    void this.#leases.accept(name, current)?.release();
    return true;
  }
}
