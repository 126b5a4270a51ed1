/**
 * Releases load leases that nobody is going to use. Otherwise, other processes would wait for a value until the load
 * lease expires. If a call has missed its deadline, its load lease is released immediately. If the connection has
 * failed, the load lease is released after reconnecting.
 */
import { ClientError, ReplyFailure } from '../../errors/errors.js';
import { failScript } from './lua/fail.js';
import type { ScriptCalls } from './script-calls.js';

const DEADLINE_MS = 1_000;
/** The maximum number of load leases to remember. Any further load leases are left to expire. */
const MAX_LEASES = 10_000;

export class UnusedLeases {
  readonly #scripts: ScriptCalls;
  /** The load leases to release after reconnecting, as a map from token to key. */
  readonly #keys = new Map<string, string>();

  constructor(scripts: ScriptCalls) {
    this.#scripts = scripts;
  }

  /** Call this when the request for a load lease has failed. The server may have granted it nevertheless. */
  requestFailed(key: string, token: string, error: unknown): void {
    if (isLate(error) || (error instanceof ClientError && error.mayHaveRun))
      this.releaseFailed(key, token, error);
  }

  /** Call this when the call that should have released a load lease has failed. */
  releaseFailed(key: string, token: string, error: unknown): void {
    if (isLate(error)) this.release(key, token);
    else if (!(error instanceof ReplyFailure)) this.#remember(key, token);
  }

  release(key: string, token: string): void {
    this.#scripts.run(failScript, key, [token, '', 0], { deadlineMs: DEADLINE_MS }).catch((error) => {
      if (!(error instanceof ReplyFailure) && !isLate(error)) this.#remember(key, token);
    });
  }

  /**
   * Releases the remembered load leases. It also releases those in `others`, which a failover may have left behind.
   * `others` maps each token to its key.
   */
  connected(others: ReadonlyMap<string, string>): void {
    const leases = [...this.#keys, ...others];
    this.#keys.clear();
    for (const [token, key] of leases) this.release(key, token);
  }

  #remember(key: string, token: string): void {
    if (this.#keys.size < MAX_LEASES) this.#keys.set(token, key);
  }
}

export function isLate(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'DEADLINE';
}

/** The maximum number of fills to remember. */
const MAX_FILLS = 10_000;

/**
 * Remembers each fill until the time at which its load lease would have expired. Replication is asynchronous, so after
 * a failover the new primary may have the load lease but not the value. Readers of that key would wait until the load
 * lease expires. To prevent this, the driver releases these load leases on the new primary. The release has no effect
 * if the value was replicated.
 */
export class RecentFills {
  readonly #leaseMs: number;
  /** The fills from `#first` on, oldest first. Finding the oldest entry of a Map would be slow (see tags/recent-map.ts). */
  #fills: { readonly key: string; readonly token: string; readonly ms: number }[] = [];
  #first = 0;

  constructor(leaseMs: number) {
    this.#leaseMs = leaseMs;
  }

  add(key: string, token: string, nowMs: number): void {
    this.#forget(nowMs);
    if (this.#fills.length - this.#first < MAX_FILLS) this.#fills.push({ key, token, ms: nowMs });
  }

  /** Returns a map from token to key, and forgets all fills. */
  take(nowMs: number): Map<string, string> {
    this.#forget(nowMs);
    const fills = this.#fills.splice(0).slice(this.#first);
    this.#first = 0;
    return new Map(fills.map(({ token, key }) => [token, key]));
  }

  /** Forgets the fills whose load lease has expired. */
  #forget(nowMs: number): void {
    const fills = this.#fills;
    while (this.#first < fills.length && nowMs - fills[this.#first].ms >= this.#leaseMs) this.#first++;
    if (2 * this.#first <= fills.length) return;
    this.#fills = fills.slice(this.#first);
    this.#first = 0;
  }
}
