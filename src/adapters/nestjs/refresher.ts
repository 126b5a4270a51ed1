/**
 * Implements the `refreshThreshold` of `wrap`: a hit with little lifetime left is returned, and reloaded in the background.
 *
 * The reload must not overwrite a delete, so it has to be a load of `getOrLoad`, which only happens for a stale value. The
 * refresher therefore marks the value as stale. The server keeps it until its original expiry, and the callers that pass a
 * threshold accept it for up to that time.
 */
import type { Cache, Loader } from '../../client/index.js';

/** A value that is stored with these options is gone when its `ttl` ends, so no caller can accept it after that. */
const NOT_KEPT = { staleWhileRevalidate: 0, staleIfError: 0 } as const;

type RefreshListener = (data: { key: string; value: unknown; error?: unknown }) => void;

export class Refresher {
  readonly #cache: Cache;
  readonly #onRefresh: RefreshListener;
  /** The keys whose lifetime is being checked, or that are being reloaded. */
  readonly #busy = new Set<string>();

  constructor(cache: Cache, onRefresh: RefreshListener) {
    this.#cache = cache;
    this.#onRefresh = onRefresh;
  }

  async read<T>(key: string, loader: Loader<T>, thresholdMsOf: (value: T) => number): Promise<T | undefined> {
    const fresh = await this.#cache.get<T>(key);
    const value = fresh === undefined ? await this.#recentlyStale(key, thresholdMsOf) : fresh;
    if (value === undefined) return this.#cache.getOrLoad(key, loader, NOT_KEPT);
    if (this.#busy.has(key)) return value;
    const thresholdMs = thresholdMsOf(value);
    this.#busy.add(key);
    this.#refreshIfDue(key, loader, thresholdMs)
      .catch((error) => this.#onRefresh({ key, value, error }))
      // A listener has thrown.
      .catch((error) => process.emitWarning(error))
      .finally(() => this.#busy.delete(key));
    return value;
  }

  async #recentlyStale<T>(key: string, thresholdMsOf: (value: T) => number): Promise<T | undefined> {
    const entry = await this.#cache.peek<T>(key).catch(() => undefined);
    if (entry?.value === undefined) return undefined;
    return entry.state === 'fresh' || entry.ms < thresholdMsOf(entry.value) ? entry.value : undefined;
  }

  async #refreshIfDue<T>(key: string, loader: Loader<T>, thresholdMs: number): Promise<void> {
    const entry = await this.#cache.peek(key);
    if (entry === undefined || (entry.state === 'fresh' && entry.ms >= thresholdMs)) return;
    // If the value is stale already, another process may be loading it, and `expire` would cancel that load.
    if (entry.state === 'fresh') await this.#cache.expire(key);
    const value = await this.#cache.getOrLoad(key, loader, NOT_KEPT);
    this.#onRefresh({ key, value });
  }
}
