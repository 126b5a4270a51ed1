/**
 * Tracks the keys that primaries have announced as hot, and decides whether they may currently be read from replicas.
 *
 * While a key is hot, the primary acknowledges a write to it only after the replicas have the change. When the key is
 * no longer hot, the primary pushes a message to its clients. A few seconds later, the primary stops waiting for the
 * replicas. A client that was suspended, or whose connection hangs, may not have read the message by then. However, the
 * message arrives before any later reply from the primary. A client that has received a recent reply can therefore
 * safely read from replicas. After KNOWN_MS without a reply, the client reads only from the primary. All times come
 * from a HolderClock (see base/holder-clock.ts).
 */

/**
 * How long a reply counts as recent, measured from when its request was sent. Even with clock drift, this must be
 * shorter than LINGER_MS in cluster/shard/replicated-hot-keys.ts.
 */
const KNOWN_MS = 4_000;

export class KnownHotKeys {
  /** For each hot key, the primary that has announced it. */
  readonly #keys = new Map<string, number>();
  /** For each primary, the time until which its list of hot keys can be relied on. */
  readonly #knownUntilMs = new Map<number, number>();

  /** Replaces the hot keys of a primary. Pass an empty list when the connection to it is lost. */
  learn(primary: number, keys: readonly string[]): void {
    for (const [key, by] of this.#keys) if (by === primary) this.#keys.delete(key);
    // Keys that are not valid UTF-8 are skipped, because different ones can decode to the same string.
    for (const key of keys) if (!key.includes('\ufffd')) this.#keys.set(key, primary);
  }

  /** Returns the primary that has announced the key as hot, or undefined if the key is not hot. */
  primaryOf(key: string): number | undefined {
    return this.#keys.size === 0 ? undefined : this.#keys.get(key);
  }

  /**
   * Records that the primary has replied while holding its write lease. The reply must have arrived on the same
   * connection as the primary's push messages.
   */
  answered(primary: number, sentMs: number): void {
    this.#knownUntilMs.set(primary, sentMs + KNOWN_MS);
  }

  mayReadReplicas(primary: number, nowMs: number): boolean {
    return nowMs < (this.#knownUntilMs.get(primary) ?? 0);
  }
}
