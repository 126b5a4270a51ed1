/**
 * A node writes only for the shard of which it is primary, in the newest topology and epoch that it knows. Clients can
 * write and list only the keys of that shard's slots.
 */
import type { Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { hasSlot } from '../map-store.js';
import { ownerOf } from '../slot-of.js';

export class OwnSlots implements Checker<ClusterFact> {
  readonly name = 'own-slots';
  /** By life. */
  readonly #known = new Map<number, Topology>();
  readonly #byVersion = new Map<number, Topology>();

  onFact(fact: ClusterFact, { node, life }: Moment): void {
    if (fact.kind === 'committed') {
      this.#known.set(life, fact.topology);
      this.#byVersion.set(fact.topology.version, fact.topology);
    } else if (fact.kind === 'listed') {
      const topology = this.#byVersion.get(fact.version);
      const foreign = fact.keys.find((key) => !hasSlot(key) || ownerOf(topology, key) !== fact.shard);
      if (foreign !== undefined)
        throw new Violation(`${node} lists ${foreign}, which shard ${fact.shard} does not own`);
    }
    if (fact.kind !== 'wrote') return;
    const { key, epoch } = fact;
    const topology = this.#known.get(life);
    const owner = hasSlot(key) && fact.cause === undefined ? ownerOf(topology, key) : fact.shard;
    const shard = topology?.shards.find(({ id }) => id === owner);
    if (owner === fact.shard && shard?.epoch === epoch && shard.primary?.node === node) return;
    throw new Violation(
      `${node} writes ${key} for shard ${fact.shard} at epoch ${epoch}; it knows version ${topology?.version}, where the key is of shard ${owner}`,
    );
  }
}
