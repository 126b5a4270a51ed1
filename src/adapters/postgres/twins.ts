/**
 * Keeps the running followers of this process in the order in which they have started. Followers are *twins* if they follow
 * the same database for the same cache. A hot reload creates one, because it calls `followPostgres` again without closing anything.
 */

/** This many twins keep running even if they are unused, so that a test can let a process play a reader, a spare and a third one. */
const KEPT_TWINS = 3;

/** A hot reload may evaluate this module again, so the list is kept on the global object. Other versions may find it there. */
const RUNNING: unique symbol = Symbol.for('nuthatch.pg1.followers');

export class Twin {
  /** It is equal among twins. */
  readonly id: string;
  readonly #running = ((globalThis as { [RUNNING]?: Set<{ readonly id: string }> })[RUNNING] ??= new Set());

  constructor(id: string) {
    this.id = id;
  }

  /** True if this one is running, and so many twins have started since that it is no longer kept. */
  isSuperseded(): boolean {
    const twins = [...this.#running].filter(({ id }) => id === this.id);
    return twins.slice(0, -KEPT_TWINS).includes(this);
  }

  onStarted(): void {
    this.#running.add(this);
  }

  onStopped(): void {
    this.#running.delete(this);
  }
}
