/**
 * Changes that nodes propose to the leader of the register. Its topology may have changed meanwhile, so every change
 * names the epoch, incarnation or version that it was meant for, and is refused if that has passed.
 *
 *   version          raised with each batch of changes
 *   epoch            raised with each new primary of the shard, and when a primary starts a new epoch
 *   voterVersion     raised when a change of voters begins and when it ends
 *
 *   voters A (previous A) ──set-voters──> B (A) ──settle-voters──> B (B)        a quorum is a majority of both
 */
import type { SlotSpan } from './slots.js';
import type { LeaseTerms, NodeId, NodeLife, TopologyNode } from './topology.js';

type OfShard<T> = T & { shard: number; epoch: number };

/** What each kind of change carries, besides its reason. */
interface Changes {
  /** A new node, without a copy of a shard. */
  'node-joined': { node: TopologyNode };
  /** A node restarted, empty. It is no replica any more; as a primary it stays named until another is promoted. */
  'node-returned': { former: NodeLife; node: TopologyNode };
  /** The address of a node has changed. */
  'node-moved': { node: TopologyNode };
  /** A dead node is removed. It must serve nothing and not vote; if it comes back it is a new node. */
  'node-left': { life: NodeLife };
  /** An in-sync replica replaces a dead primary, which becomes a replica out of sync if it is alive after all. */
  promote: OfShard<{ to: NodeLife }>;
  /** The same, proposed by the primary itself. */
  'hand-over': OfShard<{ from: NodeLife; to: NodeLife }>;
  /** The primary has released its lease and starts a new epoch. */
  'renew-epoch': OfShard<{ primary: NodeLife }>;
  /** Proposed by the primary: the replica has all acknowledged writes. */
  'replica-in-sync': OfShard<{ replica: NodeLife; syncVersion: number }>;
  /** Before a primary acknowledges writes without the replica. Cancels earlier proposals if it is not in sync. */
  'replica-out-of-sync': OfShard<{ replica: NodeLife }>;
  /** A free node becomes a replica, not yet in sync. */
  'add-replica': OfShard<{ replica: NodeLife }>;
  'remove-replica': OfShard<{ replica: NodeLife }>;
  /** A shard without live copies starts again, empty, on a free node. Old copies become replicas out of sync. */
  rehome: OfShard<{ to: NodeLife }>;
  /** Adds a shard without slots on each of these free nodes, and plans its share of the slots. */
  'add-shards': { firstId: number; primaries: readonly NodeLife[]; copiesKeys: boolean };
  /** Plans to give all slots of these shards to the others. `version` is that of the topology that the proposer knew. */
  'drain-shards': { version: number; shards: readonly number[]; copiesKeys: boolean };
  /** The primary has released its write lease, gives these slots to the target, and starts a new epoch. */
  'move-slots': OfShard<{ from: NodeLife; target: number; targetEpoch: number; ranges: readonly SlotSpan[] }>;
  /** The primary of a drained shard has released or lost its write lease. The nodes of the shard become free. */
  'remove-shard': OfShard<{ from: NodeLife }>;
  'set-voters': { voterVersion: number; voters: readonly NodeId[] };
  /** Ends a change of voters: the previous ones are no longer needed. */
  'settle-voters': { voterVersion: number };
  /** Lease and grace period only become longer, since some nodes may still use the old values. */
  'set-lease-terms': { former: LeaseTerms; lease: LeaseTerms };
}

/** A change of this kind, or of one of these kinds. The reason is for people. */
export type Change<Kind extends keyof Changes> = Kind extends Kind
  ? Readonly<Changes[Kind] & { kind: Kind; reason: string }>
  : never;

export type TopologyChange = Change<keyof Changes>;

export type ResizeChange = Change<'add-shards' | 'drain-shards' | 'move-slots' | 'remove-shard'>;

export type ShardChange = Exclude<Extract<TopologyChange, { readonly epoch: number }>, ResizeChange>;
