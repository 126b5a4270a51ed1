/** Which primaries a change of the topology deposes. */
import { isSameLife, type NodeLife, type Shard, type Topology } from '../../topology/index.js';

/** A primary that loses its shard or epoch with the next topology, without having asked for that. */
export interface Deposal {
  readonly shard: number;
  readonly epoch: number;
  readonly life: NodeLife;
}

export type FindDeposals = (current: Topology, next: Topology) => readonly Deposal[];

/** Shards are ordered by id. */
function findShard({ shards }: Topology, id: number): Shard | undefined {
  let low = 0;
  let high = shards.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((shards[middle] as Shard).id < id) low = middle + 1;
    else high = middle;
  }
  return shards[low]?.id === id ? shards[low] : undefined;
}

/** Whether this incarnation of a node is primary of the shard at this epoch. */
export function namesPrimary(topology: Topology, { shard: id, epoch, life }: Deposal): boolean {
  const shard = findShard(topology, id);
  return shard !== undefined && shard.epoch === epoch && isSameLife(shard.primary, life);
}

/** 0 if there is no such shard. */
export function epochOf(topology: Topology, id: number): number {
  return findShard(topology, id)?.epoch ?? 0;
}
