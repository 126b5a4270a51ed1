/** A node writes only keys of the shard of which it is primary, in the newest topology and epoch that it knows. */
import type { Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { slotOf } from '../slot-of.js';

export class OwnSlots implements Checker<ClusterFact> {
  readonly name = 'own-slots';
  /** By life. */
  readonly #known = new Map<number, Topology>();

  onFact(fact: ClusterFact, { node, life }: Moment): void {
    if (fact.kind === 'committed') this.#known.set(life, fact.topology);
    if (fact.kind !== 'wrote') return;
    const { key, epoch } = fact;
    const topology = this.#known.get(life);
    const slot = slotOf(key);
    const owner = topology?.slots.find(({ first, last }) => first <= slot && slot <= last)?.shard;
    const shard = topology?.shards.find(({ id }) => id === owner);
    if (owner === fact.shard && shard?.epoch === epoch && shard.primary?.node === node) return;
    throw new Violation(
      `${node} writes ${key} for shard ${fact.shard} at epoch ${epoch}; it knows version ${topology?.version}, where the key is of shard ${owner}`,
    );
  }
}
