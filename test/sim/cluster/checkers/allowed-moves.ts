/** Slots move only to a shard that is being added, or from one that is being removed, and never between other shards. */
import { isEqualData, isLeaving, isResizing, type Topology } from '#layers/topology';
import { type Checker, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

export class AllowedMoves implements Checker<ClusterFact> {
  readonly name = 'allowed-moves';
  #newest: Topology | undefined;
  /** The shards that the present resize adds. */
  #added: number[] = [];

  onFact(fact: ClusterFact): void {
    if (fact.kind !== 'committed' || fact.topology.version <= (this.#newest?.version ?? 0)) return;
    const [before, after] = [this.#newest ?? fact.topology, fact.topology];
    this.#newest = after;
    if (!isEqualData(before.slots, after.slots)) this.#check(before, after);
    const added = after.shards.filter(({ id }) => !before.shards.some((shard) => shard.id === id));
    if (added.length > 0 || !isResizing(after)) this.#added = added.map(({ id }) => id);
  }

  #check(before: Topology, after: Topology): void {
    const leaving = [...before.shards, ...after.shards].filter(isLeaving).map(({ id }) => id);
    for (const from of before.slots.filter(({ shard }) => !leaving.includes(shard))) {
      for (const to of after.slots.filter(({ first, last }) => first <= from.last && from.first <= last)) {
        if (to.shard === from.shard || this.#added.includes(to.shard)) continue;
        const slot = Math.max(from.first, to.first);
        throw new Violation(
          `slot ${slot} moves from shard ${from.shard} to shard ${to.shard}, although both stay`,
        );
      }
    }
  }
}
