/**
 * The tags whose invalidation has failed and is being retried. Until it succeeds, this process must not read values with
 * such a tag from the cache. All other values stay readable, as far as the engine can tell them apart:
 *
 * - On Redis and Valkey each value names its tags, so the engine asks `has` for each of them.
 * - A Nuthatch node does not report the tags of a value. But each node has tags of its own, so the nodes that have
 *   confirmed all pending tags can be read. One failed shard therefore does not turn off the others.
 */

interface TagChange {
  isPending: boolean;
  readonly confirmedBy: Set<object>;
}

export class PendingTags {
  /** The changes that are in flight or pending, by name of the tag. */
  readonly #changes = new Map<string, TagChange>();
  /** Nodes that are known to have confirmed all pending tags. */
  readonly #current = new Set<object>();
  #pending = 0;

  get isEmpty(): boolean {
    return this.#pending === 0;
  }

  has(tag: string): boolean {
    return this.#changes.get(tag)?.isPending === true;
  }

  /** The application invalidates the tag. Earlier confirmations no longer count. */
  begin(tag: string): void {
    const isPending = this.has(tag);
    this.#changes.set(tag, { isPending, confirmedBy: new Set() });
    if (isPending) this.#current.clear();
  }

  /** The first attempt has ended without making the tag pending. */
  end(tag: string): void {
    if (!this.has(tag)) this.#changes.delete(tag);
  }

  failed(tag: string): void {
    const change = this.#changes.get(tag) ?? { isPending: false, confirmedBy: new Set() };
    if (!change.isPending) this.#pending++;
    change.isPending = true;
    this.#changes.set(tag, change);
    this.#current.clear();
  }

  /** A retry has succeeded at all nodes. */
  acknowledged(tag: string): void {
    if (this.has(tag)) this.#pending--;
    this.#changes.delete(tag);
  }

  clear(): void {
    this.#changes.clear();
    this.#current.clear();
    this.#pending = 0;
  }

  /** Call it when the change is sent to a node, and the returned function when the node has confirmed it. */
  sending(tag: string, node: object): () => void {
    const change = this.#changes.get(tag);
    return () => change?.confirmedBy.add(node);
  }

  areConfirmedBy(node: object): boolean {
    if (this.#pending === 0 || this.#current.has(node)) return true;
    for (const { isPending, confirmedBy } of this.#changes.values())
      if (isPending && !confirmedBy.has(node)) return false;
    this.#current.add(node);
    return true;
  }
}
