/**
 * The hot keys of a primary that clients may read from its replicas, and the writes that must wait for these.
 *
 *   a key becomes hot      its writes wait for the replicas. When these have all earlier writes, it is readable there
 *   it is no longer hot    it is not readable. LINGER_MS later its writes stop waiting
 *   this node takes over   all writes wait for LINGER_MS: clients may still read the hot keys of the former primary
 *
 * Clients must hear of each change of the readable keys before any later reply. Times are monotonic.
 */

/** Longer than a client trusts its list of hot keys: KNOWN_MS in client/routing/cluster/known-hot-keys.pure.ts. */
const LINGER_MS = 5_000;

export interface ReplicationProgress {
  readonly epoch: number;
  /** Of the last write. */
  readonly offset: number;
  /** All replicas that answer reads have the writes up to here. */
  readonly confirmed: number;
}

interface SharedKey {
  /** Writes up to here may have been acknowledged by the primary alone. */
  readonly offset: number;
  /** Infinity while it is hot. */
  endsMs: number;
}

export class SharedKeys {
  readonly #keys = new Map<string, SharedKey>();
  /** The epoch of `#keys`. */
  #epoch = 0;
  /** Until then all writes wait; undefined afterwards. */
  #allWaitUntilMs: number | undefined;

  /** This node has become primary in place of another one. */
  tookOver(nowMs: number): void {
    this.#allWaitUntilMs = nowMs + LINGER_MS;
  }

  /** Whether any write must wait. If not, callers need not look at its keys. */
  get mayWait(): boolean {
    return this.#allWaitUntilMs !== undefined || this.#keys.size > 0;
  }

  /** Whether the reply to a write of the key must wait for the replicas. */
  mustWait(key: string): boolean {
    return this.#allWaitUntilMs !== undefined || this.#keys.has(key);
  }

  /** As of the last update. */
  isHot(key: string): boolean {
    return this.#keys.get(key)?.endsMs === Number.POSITIVE_INFINITY;
  }

  /** To be called about ten times a second. Returns the keys that clients may read from replicas. */
  update(
    hot: ReadonlySet<string>,
    { epoch, offset, confirmed }: ReplicationProgress,
    nowMs: number,
  ): string[] {
    if (nowMs >= (this.#allWaitUntilMs ?? 0)) this.#allWaitUntilMs = undefined;
    if (epoch !== this.#epoch && this.#keys.size > 0) {
      // Clients hear only now that these are no longer readable.
      this.#allWaitUntilMs = nowMs + LINGER_MS;
      this.#keys.clear();
    }
    this.#epoch = epoch;
    for (const key of hot) {
      const shared = this.#keys.get(key);
      if (shared === undefined) this.#keys.set(key, { offset, endsMs: Number.POSITIVE_INFINITY });
      else shared.endsMs = Number.POSITIVE_INFINITY;
    }
    const readable: string[] = [];
    for (const [key, shared] of this.#keys) {
      if (hot.has(key)) {
        if (this.isReplicated(shared.offset, confirmed)) readable.push(key);
        continue;
      }
      shared.endsMs = Math.min(shared.endsMs, nowMs + this.lingerMs);
      if (nowMs >= shared.endsMs) this.#keys.delete(key);
    }
    return readable;
  }

  protected isReplicated(offset: number, confirmed: number): boolean {
    return confirmed >= offset;
  }

  protected get lingerMs(): number {
    return LINGER_MS;
  }
}
