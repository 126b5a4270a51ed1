/** Follows the resizes of one run from outside the nodes, so that each step is marked exactly once. */
import { isEqualData, isResizing, type Topology } from '#layers/topology';

/** The mark for a move of slots that is committed before the faults end. */
export const MOVE_MARK = 'move';

export class ResizeLog {
  isHealed = false;
  #newest: Topology | undefined;
  readonly #usedIds = new Set<number>();
  #lastId = 0;

  /** Returns an id for a request that no client has sent. The ids of clients are higher. */
  nextId(): number {
    return ++this.#lastId;
  }

  /** Returns the marks for a committed topology, unless another node has learned it first. */
  marksFor(topology: Topology): string[] {
    const before = this.#newest ?? topology;
    if (topology.version < before.version) return [];
    this.#newest = topology;
    for (const { id } of before.shards) this.#usedIds.add(id);
    const marks: string[] = [];
    if (before === topology) return marks;
    const idsOnlyIn = (one: Topology, other: Topology): number[] =>
      one.shards.map(({ id }) => id).filter((id) => !other.shards.some((shard) => shard.id === id));
    if (!isEqualData(before.slots, topology.slots))
      marks.push(this.isHealed ? 'move-after-faults' : MOVE_MARK);
    for (const id of idsOnlyIn(topology, before))
      marks.push(this.#usedIds.has(id) ? 'shard-added-again' : 'shard-added');
    if (idsOnlyIn(before, topology).length > 0) marks.push('shard-removed');
    if (marks.length > 0 && !isResizing(topology)) marks.push('resize-complete');
    return marks;
  }
}
