/**
 * Tracks which hot keys of a primary clients may read from its replicas, and which writes must wait for the replicas.
 *
 * - When a key becomes hot, its writes start to wait for the replicas. It becomes readable on the replicas once they
 *   have all earlier writes.
 * - When a key is no longer hot, it stops being readable there. Its writes stop waiting LINGER_MS later.
 * - When this node takes over as primary, all writes wait for the replicas during the next LINGER_MS, because clients
 *   may still be reading the previous primary's hot keys there.
 *
 * Clients must be notified of each change of the readable keys before they get any later reply. Times are monotonic.
 */

/** This must be longer than a client trusts its list of hot keys (KNOWN_MS in the client's known-hot-keys.pure.ts). */
const LINGER_MS = 5_000;

export interface ReplicationProgress {
  readonly epoch: number;
  /** The offset of the last write. */
  readonly offset: number;
  /** The offset up to which all replicas that answer reads have every write. */
  readonly confirmed: number;
}

interface SharedKey {
  /** The offset at which the key became hot. Writes up to it may have been acknowledged by the primary alone. */
  readonly offset: number;
  /** When writes of the key stop waiting. This is Infinity while the key is hot. */
  endsMs: number;
}

export class SharedKeys {
  readonly #keys = new Map<string, SharedKey>();
  /** The epoch to which `#keys` belongs. */
  #epoch = 0;
  /** The time until which the writes of all keys wait, or undefined once it has passed. */
  #allWaitUntilMs: number | undefined;

  /** Must be called when this node has replaced another primary. */
  tookOver(nowMs: number): void {
    this.#allWaitUntilMs = nowMs + LINGER_MS;
  }

  /** False if no write has to wait, so that callers need not decode its keys. */
  get mayWait(): boolean {
    return this.#allWaitUntilMs !== undefined || this.#keys.size > 0;
  }

  /** Returns whether the reply to a write of the key must wait for the replicas. */
  mustWait(key: string): boolean {
    return this.#allWaitUntilMs !== undefined || this.#keys.has(key);
  }

  /** Returns whether the key was hot at the last update. */
  isHot(key: string): boolean {
    return this.#keys.get(key)?.endsMs === Number.POSITIVE_INFINITY;
  }

  /** Must be called about ten times a second. Returns the keys that clients may read from replicas. */
  update(
    hot: ReadonlySet<string>,
    { epoch, offset, confirmed }: ReplicationProgress,
    nowMs: number,
  ): string[] {
    if (nowMs >= (this.#allWaitUntilMs ?? 0)) this.#allWaitUntilMs = undefined;
    if (epoch !== this.#epoch && this.#keys.size > 0) {
      // Clients are only now notified that these keys are no longer readable.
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
