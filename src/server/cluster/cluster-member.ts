/**
 * What the code that serves clients knows about the cluster. All answers come at once, on the main thread.
 *
 * - A lost lease is never regained in the same epoch. A node that holds it before and after a write held it throughout.
 * - `changed` is called in the tick in which `role`, `shard` or `topology` change, before another command runs.
 */
import type { TagChange } from '../../cluster/index.js';
import type { SlotSpan, Topology, TopologyNode } from '../../topology/index.js';
import type { Publication } from '../pubsub/publication-codec.js';

export interface ClusterMember {
  readonly self: TopologyNode;
  /** The newest committed topology that this node knows. */
  readonly topology: Topology | undefined;
  readonly role: 'none' | 'primary' | 'replica';
  /** Undefined while this node has no copy of a shard. */
  readonly shard: { readonly id: number; readonly epoch: number } | undefined;
  /** Nodes that membership considers dead. Replaced by a new set on each change. */
  readonly deadNodes: ReadonlySet<string>;

  /** Whether this node is primary and holds the write lease. Reads the clocks, so call it before each use. */
  holdsLease(): boolean;
  /** Why this node may not write now: it has no lease, or its in-sync replicas do not answer. */
  writeProblem(): 'lease' | 'replicas' | undefined;
  /** By how many ms data read here may be stale: 0 on a primary with a lease, Infinity while the copy is incomplete. */
  staleMs(): number;
  /** Whether reads on this replica are as current as on its primary. Reads the clocks, so call it before each use. */
  hasReadLease(): boolean;
  /** The slots that are about to move to this primary, or have moved here in a topology that is still on its way. */
  arrivingSlots(): readonly SlotSpan[] | undefined;
  /** True while this primary has paused its writes to give slots away. */
  readonly isGivingSlots: boolean;
  /** Called after a client has deleted or expired a tag, even if this node does not have it. */
  tagChanged(change: TagChange): void;

  /** Offset of the last write, including those of the running command; on a replica, of the last write applied. */
  readonly offset: number;
  /** Sends pending writes to replicas without delay, since a client waits for their confirmation. */
  flushSoon(): void;
  /** Called ten times a second, outside of an event. */
  onNodeTick(): void;
  /** On a primary: all in-sync replicas have every write up to this offset. */
  readonly confirmed: number;
  /** On a primary: the backlog is full, so writes wait until replicas have caught up and `hasRoom` is called. */
  readonly isFull: boolean;
  readonly followers: readonly Follower[];

  /** Sends it to the subscribers of all other nodes, at most once. */
  forward(publication: Publication): void;

  /** Called when the node begins or ends an event, so that a slow command is not taken for a hang. */
  setInEvent(isInEvent: boolean): void;

  /** Set by the gate. */
  listener: MemberListener;
}

export interface Follower {
  readonly node: string;
  /** It has every write up to this offset. */
  readonly offset: number;
  /** How long it may have been behind, in ms. */
  readonly lagMs: number;
  readonly isInSync: boolean;
}

export interface MemberListener {
  /** `confirmed` has grown, or a replica has received more. */
  confirmed(): void;
  /** `isFull` has become false. */
  hasRoom(): void;
  /** The topology, role, shard or set of dead nodes has changed, or the lease was lost. */
  changed(): void;
}
