/**
 * Tracks the tags whose invalidation has failed and is being retried. Until a retry succeeds, this process must not
 * read values with such a tag from the cache. Other values stay readable if the engine can tell that they are not
 * affected:
 *
 * - On Redis and Valkey, each value is stored with the names of its tags, so the engine calls `has` for each tag.
 * - A Nuthatch node does not always report the tags of a value. However, each node manages its own tags, so it is safe to read
 *   from any node that has confirmed all pending invalidations. One failed shard therefore does not block reads from
 *   the other shards. A confirmation counts only until slots move.
 */

interface TagChange {
  isPending: boolean;
  /** This is an array because it is short, and a Set for each of many tags is costly. */
  confirmedBy: object[];
}

export class PendingTags {
  /** The invalidations that are in flight or waiting for a retry, by tag name. */
  readonly #changes = new Map<string, TagChange>();
  /** The nodes that are known to have confirmed all pending invalidations. */
  readonly #upToDateNodes = new Set<object>();
  #pendingCount = 0;

  get isEmpty(): boolean {
    return this.#pendingCount === 0;
  }

  has(tag: string): boolean {
    return this.#changes.get(tag)?.isPending === true;
  }

  /** Records that the application is invalidating the tag. Confirmations of earlier invalidations no longer count. */
  begin(tag: string): void {
    const isPending = this.has(tag);
    this.#changes.set(tag, { isPending, confirmedBy: [] });
    if (isPending) this.#upToDateNodes.clear();
  }

  /** Records that the first attempt has finished. The tag is forgotten unless it is waiting for a retry. */
  end(tag: string): void {
    if (!this.has(tag)) this.#changes.delete(tag);
  }

  failed(tag: string): void {
    const change = this.#changes.get(tag) ?? { isPending: false, confirmedBy: [] };
    if (!change.isPending) this.#pendingCount++;
    change.isPending = true;
    this.#changes.set(tag, change);
    this.#upToDateNodes.clear();
  }

  /** Records that a retry has succeeded on all nodes. */
  acknowledged(tag: string): void {
    if (this.has(tag)) this.#pendingCount--;
    this.#changes.delete(tag);
  }

  clear(): void {
    this.#changes.clear();
    this.#upToDateNodes.clear();
    this.#pendingCount = 0;
  }

  /** Call this when invalidations are sent to a node, and call the returned function when that node confirms them. */
  sending(tags: readonly string[], node: object): () => void {
    const lists = tags.map((tag) => this.#changes.get(tag)?.confirmedBy);
    return () => {
      for (const confirmedBy of lists) if (confirmedBy?.includes(node) === false) confirmedBy.push(node);
    };
  }

  /** Forgets all confirmations, also those in flight, because a node may have received values from one that has not confirmed. */
  slotsMoved(): void {
    for (const change of this.#changes.values()) change.confirmedBy = [];
    this.#upToDateNodes.clear();
  }

  areConfirmedBy(node: object): boolean {
    if (this.#pendingCount === 0 || this.#upToDateNodes.has(node)) return true;
    for (const { isPending, confirmedBy } of this.#changes.values())
      if (isPending && !confirmedBy.includes(node)) return false;
    this.#upToDateNodes.add(node);
    return true;
  }
}
