/**
 * Tells a miss whether the reader still announces its catalog, usually without a round trip. The answer is kept like a result in memory.
 * It counts only under a grant, and only if the process has not been told to drop everything since it began to read the announcement:
 *
 *   the reader:   withdraws the announcement ──> makes all processes drop everything, and waits for that ──> deletes the tags
 *
 * A miss that still has the answer therefore got its load lease before the tags were deleted, which is all that log/catalog-keeper.ts needs.
 */
import type { Catalog } from '../catalog/catalog.pure.js';
import type { Follower } from '../follower/follower.js';

export class AnnouncedCatalog {
  readonly #follower: Follower;
  /** It is replaced at each drop, so that a read which is in flight then changes nothing. */
  #known: { catalog?: Catalog | undefined } = {};

  constructor(follower: Follower) {
    this.#follower = follower;
  }

  /** Call this after the load lease has been granted. It never rejects. */
  is(catalog: Catalog): boolean | Promise<boolean> {
    const known = this.#known;
    if (known.catalog === catalog && this.mayRemember()) return true;
    return this.#follower.catalog.current().then((announced) => {
      known.catalog = announced;
      return announced === catalog;
    });
  }

  forget(): void {
    this.#known = {};
  }

  /** A new reader may know fewer replicas, and does not wait until everybody has noticed that. This is public so that a mutant can override it. */
  mayRemember(): boolean {
    const { channel, database, now } = this.#follower.around;
    return now() < channel.protocol.grantedUntilMs && database.replicas.length === 0;
  }
}
