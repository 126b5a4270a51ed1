/**
 * Recognizes invalidations that this connection has caused itself.
 *
 * With NOLOOP the server would not send them, but would also hide keys that it evicts while it executes our commands. A
 * script reads each key before it writes it, so the server always reports that write, next to the script's answer:
 *
 *   Redis 7, Valkey    answer, push k     the push after the answer is our own
 *   Redis 6.2          push k, answer     the push counts as another client's change, since the answer comes later
 *
 * If something else comes where our own push is due, the server does not report all changes in order, and cannot be
 * relied on.
 */
export class OwnInvalidations {
  readonly #unreliable: () => void;
  /** Unless an answer has followed. */
  #pushed: string | undefined;
  /** The push of this key must come next. */
  #due: string | undefined;

  /** Called if a push that was due did not come. */
  constructor(unreliable: () => void) {
    this.#unreliable = unreliable;
  }

  /** A script has certainly written the key. */
  wrote(key: string): void {
    const wasToldBefore = this.#pushed === key;
    this.answered();
    if (!wasToldBefore) this.#due = key;
  }

  answered(): void {
    this.#pushed = undefined;
    if (this.#due !== undefined) this.#missing();
  }

  /** Returns whether the invalidation is our own. */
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
    this.#unreliable();
  }
}
