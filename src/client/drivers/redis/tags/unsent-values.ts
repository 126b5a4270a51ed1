/**
 * Values with tags are sent after the answer about their tags. Later calls about the same key wait until then, so that
 * the server gets all calls about it in the order in which they were made.
 *
 *   put      tags? ──────────> answer, value ──────>
 *   remove        waits ────────────── remove ────────>
 */
import { allOrError } from '../../../routing/all-or-error.js';

export class UnsentValues {
  /** By key. Resolved right after the last value of the key was sent. */
  readonly #sent = new Map<string, Promise<void>>();

  /** Resolves to `tags` when the value can be sent, which must happen at once. */
  add<T>(key: string, tags: Promise<T>): Promise<T> {
    const before = this.#sent.get(key);
    const due = before === undefined ? tags : allOrError<unknown>([before, tags]).then(() => tags);
    const end = (): void => {
      if (this.#sent.get(key) === sent) this.#sent.delete(key);
    };
    const sent = due.then(end, end);
    this.#sent.set(key, sent);
    return due;
  }

  /** Resolves when all values of the key were sent; undefined if none is waiting. */
  sent(key: string | Uint8Array): Promise<void> | undefined {
    return this.#sent.size === 0 || typeof key !== 'string' ? undefined : this.#sent.get(key);
  }

  async allSent(): Promise<void> {
    await Promise.all(this.#sent.values());
  }
}
