/**
 * Reloads values that are still fresh. freshness/early-refresh.pure.ts decides when a hit does that, and the
 * `refreshThreshold` of a cache manager sets a fixed time instead.
 *
 * The call that triggers a refresh waits for it (load-owner.ts), and receives the new value. It waits in a load of its own, so
 * all other callers keep getting hits. If the refresh brings no value that can be stored, the call receives its hit after all,
 * unless the loader has thrown an answer such as a 404 error (answer-errors.ts).
 * It gives up when the hit expires, but waits for at least `waitTimeout`, so that a short `ttl` does not waste every query.
 */

import { type Answer, EARLY_LEASE_MS } from '../../engines/index.js';
import { type IsRefreshDue, mayRefreshAlong, mayRefreshEarly } from '../freshness/early-refresh.pure.js';
import { readAnswer, type Stored } from '../values/stored-value.js';
import type { GetOrLoad } from './get-or-load.js';
import type { LoadLease } from './lease-holder.js';
import { batchOf } from './load-batch.js';
import type { Loaded } from './load-context.js';
import { type Caller, gracePeriodsOf, type LoadRequest, withSoftTimeout } from './load-request.js';
import type { LoadServices } from './load-services.js';
import { type RunOptions, runLoader } from './run-loader.js';
import { Load } from './single-flight.pure.js';

/**
 * After a failed refresh, this process leaves the key alone for this long. The failure is not remembered otherwise, because it
 * could outlast the value, and affect the reads that follow.
 */
const PAUSE_AFTER_FAILURE_MS = 1_000;

type Timing = Pick<RunOptions, 'mode' | 'refreshMs'>;

interface Grant {
  readonly answer: Answer;
  readonly lease: LoadLease;
}

export class EarlyRefreshes {
  readonly #cache: LoadServices;
  readonly #steps: GetOrLoad;
  /** The names of the keys that are being refreshed after a hit, or whose refresh has just failed. */
  readonly #busy = new Set<string>();

  constructor(cache: LoadServices, steps: GetOrLoad) {
    this.#cache = cache;
    this.#steps = steps;
  }

  /**
   * Reloads a value before it becomes stale. The load lease ensures that only one process reloads it. Call this before the
   * callers of the read receive their hit. If the owner has to wait, it is no longer among them afterwards.
   */
  start(read: Load<Caller>, hit: Stored, freshMs: number): void {
    const { local, reporter } = this.#cache;
    const { results, work } = this.#steps;
    const { key, request } = read;
    const { owner } = request;
    if (this.#busy.has(key) || !owner.mayStart(read)) return;
    this.#busy.add(key);
    reporter.counts.earlyRefreshes++;
    const waits = owner.waitsForRefresh(request.options, gracePeriodsOf(request));
    const load = waits ? local.flights.separate(read, request) : read;
    const { lineage } = read;
    const serveHit = (): void => {
      if (!waits || load.isSettled) return;
      load.lineage = lineage;
      results.resolve(load, 'hit', hit);
    };
    const refreshMs = Math.ceil(Math.max(freshMs, request.options.waitTimeoutMs));
    const timing: Timing = waits ? { mode: 'foreground', refreshMs } : { mode: 'background' };
    void work.add(owner.run(() => this.#refresh(load, timing, serveHit)));
  }

  /**
   * Reloads a value that is stale, or fresh for less than `thresholdMs`. As in an early refresh, only one process reloads
   * it, and readers keep receiving the previous value in the meantime.
   *
   * @returns The result of the loader, or undefined if this call did not run the loader.
   * @throws The error of the load.
   */
  refreshBelow(name: string, request: LoadRequest, thresholdMs: number): Promise<Loaded | undefined> {
    const { dispatcher, fills, reporter } = this.#cache;
    const isDue = (remainingMs: number): boolean => remainingMs < thresholdMs;
    const refresh = async (): Promise<Loaded | undefined> => {
      if (dispatcher.isBypassed(name)) return undefined;
      // Most values are not due, and a look takes no load lease.
      const seen = await dispatcher.ask(name, 'look').catch((error) => reporter.readError(name, error));
      if (!seen?.isThere || (seen.status === 'hit' && !isDue(seen.ms)) || dispatcher.isBypassed(name))
        return undefined;
      const granted = await this.#askToRefresh(name, isDue);
      if (granted === undefined) return undefined;
      reporter.counts.earlyRefreshes++;
      const { answer, lease } = granted;
      const load = new Load<Caller>(name, request, []);
      try {
        const loaded = await runLoader(this.#cache, load, {
          mode: 'background',
          answer,
          lease,
          stale: undefined,
        });
        await fills.fill(load, lease, loaded, answer).accepted;
        return loaded;
      } catch (error) {
        await fills.failInBackground(load, lease, error);
        throw error;
      }
    };
    return this.#steps.work.add(refresh());
  }

  /** The calls of a batch's loader in the same mode wait for the load lease, so that the key can join them. */
  async #refresh(load: Load<Caller>, timing: Timing, serveHit: () => void): Promise<void> {
    const batch = batchOf(load.request);
    batch?.readSent(timing.mode);
    const grant = await this.#askToRefresh(load.key, batch === undefined ? mayRefreshEarly : mayRefreshAlong);
    const reloading = grant && this.#reload(load, timing, grant, serveHit);
    batch?.readFinished(timing.mode);
    const hasFailed = await reloading;
    this.#steps.blocked.unwatch(load);
    serveHit();
    if (hasFailed) this.#cache.time.later(() => this.#busy.delete(load.key), PAUSE_AFTER_FAILURE_MS, false);
    else this.#busy.delete(load.key);
  }

  /** Resolves to true if the loader has failed. It never rejects. */
  async #reload(load: Load<Caller>, timing: Timing, grant: Grant, serveHit: () => void): Promise<boolean> {
    const { codec, fills, time } = this.#cache;
    const { blocked, results } = this.#steps;
    const { answer, lease } = grant;
    const onStart = (): void => blocked.watch(load);
    try {
      const stale = answer.isThere ? readAnswer(codec, answer, load.request.options.schema) : undefined;
      const work = runLoader(this.#cache, load, { answer, lease, stale, onStart, ...timing });
      const loaded = await withSoftTimeout(work, load.request, time, serveHit);
      const { stored, accepted } = fills.fill(load, lease, loaded, answer);
      // Once the server has replied, the near cache of this process no longer has the previous value.
      await accepted;
      if (timing.mode === 'foreground' && !load.isSettled && !loaded.isStale)
        results.resolve(load, 'refused', stored);
      return false;
    } catch (error) {
      lease.sharesFailure = false;
      const failure = fills.handleFailure(load, lease, error, 'background');
      if (failure.kind !== 'answer') return failure.kind !== 'abandoned';
      await failure.confirmed;
      if (timing.mode === 'foreground' && !load.isSettled) results.reject(load, 'refused', error);
      return false;
    }
  }

  /** Requests the load lease for a value that may still be fresh. Resolves to undefined if no load should run, and never rejects. */
  async #askToRefresh(name: string, isDue: IsRefreshDue): Promise<Grant | undefined> {
    const { leases, reporter } = this.#cache;
    try {
      const answer = await this.#steps.ask(name, 'early');
      // Without a token, another process is already refreshing the value.
      const lease = answer.token === undefined ? undefined : leases.accept(name, answer, EARLY_LEASE_MS);
      // A node that is partitioned from its cluster cannot store a refreshed value.
      const isPointless = answer.staleMs !== undefined || (await this.#wasRefreshed(name, answer, isDue));
      if (!isPointless) return lease && { answer, lease };
      void lease?.release();
    } catch (error) {
      reporter.readError(name, error);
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
    const current = await this.#steps.ask(name, 'early').catch(() => undefined);
    if (current?.token === undefined) return current?.status === 'hit' && !isDue(current.ms, current.loadMs);
    // The server has granted another load lease, so a write has voided the first one.
    void this.#cache.leases.accept(name, current)?.release();
    return true;
  }
}
