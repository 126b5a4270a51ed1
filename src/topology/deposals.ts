/**
 * Which primaries may write less under the next topology: their shard is gone, has another primary or epoch, or loses a
 * slot, or their node is gone. Voters that granted such a primary a lease refuse the topology until their grant has
 * expired, so this function decides whether there can be two writers.
 *
 * A restarted node does not depose its previous incarnation: the topology names that one until another is promoted.
 */
import { slotOwners } from './slots.js';
import { isSameLife, type NodeLife, type Shard, type Topology } from './topology.js';

export interface Deposal {
  readonly shard: number;
  readonly epoch: number;
  readonly life: NodeLife;
  /** For people. */
  readonly why: string;
}

export function deposals(current: Topology, next: Topology): Deposal[] {
  if (current.shards === next.shards && current.slots === next.slots && current.nodes === next.nodes)
    return [];
  const shards = new Map(next.shards.map((shard) => [shard.id, shard]));
  const nodes = new Set(next.nodes.map(({ node }) => node));
  const losers = shardsThatLoseSlots(current, next);
  const deposed: Deposal[] = [];
  for (const { id, epoch, primary } of current.shards) {
    if (primary === undefined) continue;
    const why =
      whyDeposed(primary, epoch, shards.get(id)) ??
      (nodes.has(primary.node) ? losers.get(id) : 'the node is gone');
    if (why !== undefined) deposed.push({ shard: id, epoch, life: primary, why });
  }
  return deposed;
}

function whyDeposed(primary: NodeLife, epoch: number, after: Shard | undefined): string | undefined {
  if (after === undefined) return 'the shard is gone';
  if (after.primary === undefined) return 'the shard has no primary';
  if (!isSameLife(after.primary, primary))
    return `the primary is ${after.primary.node} (incarnation ${after.primary.incarnation})`;
  return after.epoch === epoch ? undefined : `the epoch is ${after.epoch}`;
}

/** With the reason for each. */
function shardsThatLoseSlots(current: Topology, next: Topology): ReadonlyMap<number, string> {
  const losers = new Map<number, string>();
  if (current.slots === next.slots) return losers;
  const before = slotOwners(current.slots);
  const after = slotOwners(next.slots);
  for (let slot = 0; slot < before.length; slot++) {
    if (before[slot] === after[slot] || losers.has(before[slot])) continue;
    losers.set(before[slot], `slot ${slot} goes to shard ${after[slot]}`);
  }
  return losers;
}
