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
  /** The key and time of each fill, indexed by token. The oldest fill comes first. */
  readonly #fills = new Map<string, { readonly key: string; readonly ms: number }>();

  constructor(leaseMs: number) {
    this.#leaseMs = leaseMs;
  }

  add(key: string, token: string, nowMs: number): void {
    this.#forget(nowMs);
    if (this.#fills.size < MAX_FILLS) this.#fills.set(token, { key, ms: nowMs });
  }

  /** Returns a map from token to key, and forgets all fills. */
  take(nowMs: number): Map<string, string> {
    this.#forget(nowMs);
    const keys = new Map([...this.#fills].map(([token, { key }]) => [token, key]));
    this.#fills.clear();
    return keys;
  }

  /** Forgets the fills whose load lease has expired. */
  #forget(nowMs: number): void {
    for (const [token, { ms }] of this.#fills) {
      if (nowMs - ms < this.#leaseMs) return;
      this.#fills.delete(token);
    }
  }
}
