/**
 * What was stored under a lease within the last moments. Replication is asynchronous: the successor of a dead primary may
 * have the lease and not the value, and readers of the key would wait until the lease ends. So the leases are given back
 * there. That does nothing if the value has arrived.
 */

/** Later ones are not remembered. */
const MAX_FILLS = 10_000;

export class RecentFills {
  readonly #leaseMs: number;
  /** Keys and times by token, oldest first. */
  readonly #fills = new Map<string, { readonly key: string; readonly ms: number }>();

  constructor(leaseMs: number) {
    this.#leaseMs = leaseMs;
  }

  add(key: string, token: string, nowMs: number): void {
    this.#forget(nowMs);
    if (this.#fills.size < MAX_FILLS) this.#fills.set(token, { key, ms: nowMs });
  }

  /** Returns the keys by token, and forgets them. */
  take(nowMs: number): Map<string, string> {
    this.#forget(nowMs);
    const keys = new Map([...this.#fills].map(([token, { key }]) => [token, key]));
    this.#fills.clear();
    return keys;
  }

  /** Forgets the fills whose lease has ended. */
  #forget(nowMs: number): void {
    for (const [token, { ms }] of this.#fills) {
      if (nowMs - ms < this.#leaseMs) return;
      this.#fills.delete(token);
    }
  }
}
