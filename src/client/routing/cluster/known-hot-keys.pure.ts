/**
 * The hot keys that primaries have named, and whether they may be read from replicas now.
 *
 * When a key is no longer hot, its primary pushes that, and writes of the key stop waiting for replicas some seconds later.
 * A client that was stopped or whose connection hangs may not have read the push by then. But the push comes before all
 * later answers of the primary, so a client without an answer for KNOWN_MS asks only the primary. Times are those of a
 * HolderClock.
 */

/** From when the answered request was sent. Less than LINGER_MS in cluster/shard/replicated-hot-keys.ts, also with drift. */
const KNOWN_MS = 4_000;

export class KnownHotKeys {
  /** By hot key: the primary that has named it. */
  readonly #keys = new Map<string, number>();
  /** By primary: until when its keys are known to be hot. */
  readonly #knownUntilMs = new Map<number, number>();

  /** All hot keys of a primary; none if its connection is lost. */
  learn(primary: number, keys: readonly string[]): void {
    for (const [key, by] of this.#keys) if (by === primary) this.#keys.delete(key);
    // Keys that are not UTF-8 would be confused with each other.
    for (const key of keys) if (!key.includes('\ufffd')) this.#keys.set(key, primary);
  }

  /** Undefined if the key is not hot. */
  primaryOf(key: string): number | undefined {
    return this.#keys.size === 0 ? undefined : this.#keys.get(key);
  }

  /** The primary has answered under its write lease, on the connection that brings its pushes. */
  answered(primary: number, sentMs: number): void {
    this.#knownUntilMs.set(primary, sentMs + KNOWN_MS);
  }

  mayReadReplicas(primary: number, nowMs: number): boolean {
    return nowMs < (this.#knownUntilMs.get(primary) ?? 0);
  }
}
