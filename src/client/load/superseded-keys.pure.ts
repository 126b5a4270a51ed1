/**
 * The keys for which a forced call has returned a newer value than the server may have. `staleWhileRevalidate` does not
 * apply to them, because a read could otherwise go back in time:
 *
 *   this cache                              another cache
 *   a forced call marks 1 as stale
 *                                           a forced call revokes the load lease
 *   the call returns 2, its fill is refused
 *   a read finds the stale value 1
 *
 * A key is removed once the server is seen to have a fresh value for it. A key that stays for too long only makes a read
 * wait for a load.
 */

/** Beyond this number, the oldest keys get their grace period back. */
const MAX_KEYS = 10_000;

export class SupersededKeys {
  readonly #names = new Set<string>();

  add(name: string): void {
    this.#names.add(name);
    for (const oldest of this.#names) {
      if (this.#names.size <= MAX_KEYS) break;
      this.#names.delete(oldest);
    }
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** This runs for every hit at a server, so it avoids hashing the name. */
  delete(name: string): void {
    if (this.#names.size > 0) this.#names.delete(name);
  }
}
