/**
 * Preserves the order of the calls for a key. Before a value with tags can be sent, the keys of its tags must be
 * created or extended, which takes a round trip. Later calls for the same key wait until then, so that they do not
 * overtake the value.
 *
 *   put      open the tags ──────> reply, send the value ──────>
 *   remove         wait ─────────────────────────── send the delete ──────>
 */
import { ShortLivedMap } from '../../../../base/index.js';
import { isExiting } from '../../../connection/process-exit.js';
import { allOrError } from '../../../promises/all-or-error.js';

export class UnsentValues {
  /** For each key, a promise that resolves right after the last queued value for that key has been sent. */
  readonly #sent = new ShortLivedMap<string, Promise<void>>();

  /**
   * Resolves to the result of `tags` once all earlier values for the key have been sent. The caller must then send the
   * value immediately.
   */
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

  /**
   * Returns a promise that resolves when all values for a key have been sent, or undefined if no value is waiting. Once the
   * process is exiting, the waiting values will never be sent.
   */
  sent(key: string | Uint8Array): Promise<void> | undefined {
    return this.#sent.size === 0 || typeof key !== 'string' || isExiting() ? undefined : this.#sent.get(key);
  }

  async allSent(): Promise<void> {
    await Promise.all(this.#sent.values());
  }
}
