/** What the leader knows about nodes and shards when it plans, and how long it waits before it gives one up. */
import type { NodeId, NodeLife, Shard, TopologyNode } from '../../topology/index.js';
import type { MemberState } from '../membership/member.js';

export interface ClusterHealth {
  /** Whether a quorum of voters reported no grant to this primary, although it had time to ask for one. */
  hasExpired(shard: Shard): boolean;
  /** Whether this node, as a voter, heard the primary recently. */
  hasPrimary(shard: Shard): boolean;
  /** For how long no copy could be promoted. */
  lostForMs(shard: Shard): number;
  /** The state of this incarnation of a node; undefined if it was never heard of. */
  stateOf(life: NodeLife): MemberState | undefined;
  /** The newest incarnation of the node, if that is alive. */
  aliveAs(node: NodeId): TopologyNode | undefined;
  /** All nodes that are alive. */
  alive(): readonly NodeId[];
  /** For how long no incarnation of this node was seen; 0 while one is. */
  goneForMs(node: NodeId): number;
  /** Whether the node is gone and another one has its address, as after the loss of its data folder. */
  isReplaced(node: NodeId): boolean;
  /** For how long the voters have not changed. */
  votersForMs(): number;
  /** For how long the topology has not changed at all. */
  unchangedForMs(): number;
}

export interface PlanOptions {
  /** A shard whose last copies are out of reach begins empty after this time. */
  readonly rehomeAfterMs: number;
  /** A voter that is gone for this time is replaced. Default: 5 minutes, longer than a machine takes to restart. */
  readonly replaceVoterAfterMs: number;
  /** A node that is gone for this time is removed from the topology. Default: a day. */
  readonly forgetAfterMs: number;
  /** The same two limits for a node that announced its end. Default: 30 s, longer than a node takes to restart. */
  readonly leftAfterMs: number;
}

export const planDefaults: PlanOptions = Object.freeze({
  rehomeAfterMs: 30_000,
  replaceVoterAfterMs: 300_000,
  forgetAfterMs: 86_400_000,
  leftAfterMs: 30_000,
});

/** Why a node is given up; undefined if it is present or may come back. */
export function whyGone(node: NodeId, health: ClusterHealth, afterMs: number): string | undefined {
  if (health.isReplaced(node)) return 'has been replaced by another node at its address';
  return health.goneForMs(node) >= afterMs ? `has not been seen for ${afterMs} ms` : undefined;
}

/** The same, with `leftAfterMs` as the limit for a node that announced its end. */
export function whyGivenUp(
  node: TopologyNode,
  health: ClusterHealth,
  afterMs: number,
  { leftAfterMs }: PlanOptions,
): string | undefined {
  const hasLeft = health.stateOf(node) === 'left';
  return whyGone(node.node, health, hasLeft ? Math.min(afterMs, leftAfterMs) : afterMs);
}
