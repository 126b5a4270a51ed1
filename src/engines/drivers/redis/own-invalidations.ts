/**
 * Recognizes the invalidations that this connection has caused itself.
 *
 * The NOLOOP option of CLIENT TRACKING would suppress these invalidations. However, it would also suppress the
 * invalidations for keys that the server evicts while it executes this connection's commands. Without NOLOOP, the
 * server reports every write of our scripts, because a script reads its key before writing it. That push arrives
 * directly before or after the script's reply:
 *
 *   Redis 7, Valkey    reply, then push     The push that follows the reply is recognized as our own.
 *   Redis 6.2          push, then reply     The push is treated as another client's change, since it arrives first.
 *
 * If something else arrives in place of the expected push, the server evidently does not report all changes in order.
 * Its invalidations are then considered unreliable.
 */
export class OwnInvalidations {
  readonly #onUnreliable: () => void;
  /** The key that the most recent push named. It is cleared when a reply arrives. */
  #pushed: string | undefined;
  /** The key that the next push is expected to name. */
  #due: string | undefined;

  /** @param onUnreliable Called when an expected push does not arrive. */
  constructor(onUnreliable: () => void) {
    this.#onUnreliable = onUnreliable;
  }

  /** Call this when a reply shows that a script has written the key. */
  wrote(key: string): void {
    const wasPushedBefore = this.#pushed === key;
    this.answered();
    if (!wasPushedBefore) this.#due = key;
  }

  /** Call this for any other reply. */
  answered(): void {
    this.#pushed = undefined;
    if (this.#due !== undefined) this.#missing();
  }

  /** Call this for each invalidation. Returns true if this connection caused it. */
  isOwn(keys: unknown): boolean {
    const key = Array.isArray(keys) && keys.length === 1 ? String(keys[0]) : undefined;
    if (this.#due !== undefined) {
      if (key === this.#due) {
        this.#due = undefined;
        return true;
      }
      this.#missing();
    }
    this.#pushed = key;
    return false;
  }

  reset(): void {
    this.#pushed = undefined;
    this.#due = undefined;
  }

  #missing(): void {
    this.#due = undefined;
    this.#onUnreliable();
  }
}
