/**
 * One life at a time writes for a shard: none in an epoch older than the last written one, and only one per epoch. One shard
 * at a time writes for a slot: the one that owns it in the newest topology that any node knows.
 */
import type { Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { hasSlot } from '../map-store.js';
import { ownerOf } from '../slot-of.js';

interface Writer extends Moment {
  readonly epoch: number;
}

export class SingleWriter implements Checker<ClusterFact> {
  readonly name = 'single-writer';
  readonly #writers = new Map<number, Writer>();
  #newest: Topology | undefined;

  onFact(fact: ClusterFact, moment: Moment): void {
    if (fact.kind === 'committed' && fact.topology.version > (this.#newest?.version ?? 0))
      this.#newest = fact.topology;
    if (fact.kind !== 'wrote') return;
    const { shard, epoch, key } = fact;
    const owner = hasSlot(key) && fact.cause === undefined ? ownerOf(this.#newest, key) : shard;
    if (owner !== shard)
      throw new Violation(`${moment.node} writes ${key} for shard ${shard}, but shard ${owner} owns it`);
    const last = this.#writers.get(shard);
    if (last !== undefined && (epoch < last.epoch || (epoch === last.epoch && moment.life !== last.life))) {
      throw new Violation(
        `${moment.node} writes for shard ${shard} at epoch ${epoch}; ${last.node} wrote at epoch ${last.epoch} at ${last.nowMs.toFixed(3)} ms`,
      );
    }
    this.#writers.set(shard, { ...moment, epoch });
  }
}
