/**
 * What a primary does when it is told to stop: it serves until a replica has everything, then hands the shard over.
 * Otherwise the data could be lost with it, for example while its only replica is being filled.
 *
 *   told to stop ── a replica is up to date, lease held ──> hand over ── refused, as voters may be restarting ──> retry
 *        ├── after TRIES_MS of that ──────────────────────> stop: the replica is promoted later
 *        ├── it is no primary ────────────────────────────> stop
 *        ├── there is no replica, and none is expected ───> stop
 *        └── timeout ─────────────────────────────────────> stop
 */
import type { NodeId, Topology } from '../../topology/index.js';
import type { Clocks } from '../step.js';
import type { ReplicaStatus, ShardCopy } from './shard-copy.js';

/** Default timeout. */
export const DEFAULT_STOP_MS = 20_000;
/** Time in which a restarted node becomes a replica again. */
const RETURN_MS = 2_000;
/** Time in which voters that are restarting come back. */
const TRIES_MS = 4_000;
/** A replica with a smaller lag is up to date soon. */
const CLOSE_MS = 500;

export interface StoppingNode {
  readonly self: NodeId;
  readonly role: ShardCopy<unknown>['role'];
  readonly followers: readonly ReplicaStatus[];
  readonly topology: Topology | undefined;
  /** False for a moment does not matter: while this node is primary, no other one is. */
  readonly holdsLease: boolean;
  isDead(node: NodeId): boolean;
  /** Whether the node is dead without having announced its shutdown. It may only be paused or cut off. */
  hasFailed(node: NodeId): boolean;
}

export class GracefulStop {
  readonly #endsMs: number;
  /** The replicas that have been running since the shutdown began. If one of them fails, it is expected back. */
  readonly #replicas = new Set<NodeId>();
  /** When a replica was last running or expected back. */
  #followedMs: number;
  /** Since when a replica has been up to date without interruption. */
  #triesMs: number | undefined;

  constructor({ monotonicMs }: Clocks, withinMs: number = DEFAULT_STOP_MS) {
    this.#endsMs = monotonicMs + withinMs;
    this.#followedMs = monotonicMs;
  }

  /** After 'wait' and 'hand over' it must be called again soon. */
  next(node: StoppingNode, { monotonicMs }: Clocks): 'wait' | 'hand over' | 'end' {
    if (node.role !== 'primary' || monotonicMs >= this.#endsMs) return 'end';
    const followers = node.followers.filter((one) => !node.isDead(one.node));
    for (const follower of followers) this.#replicas.add(follower.node);
    if (followers.length > 0 || [...this.#replicas].some(node.hasFailed)) this.#followedMs = monotonicMs;
    if (followers.some(({ isInSync, lagMs }) => isInSync && lagMs < CLOSE_MS)) {
      this.#triesMs ??= monotonicMs;
      if (monotonicMs - this.#triesMs >= TRIES_MS) return 'end';
      return node.holdsLease ? 'hand over' : 'wait';
    }
    this.#triesMs = undefined;
    // A node that restarts is no replica for a moment.
    return mayGetReplica(node) && monotonicMs - this.#followedMs < RETURN_MS ? 'wait' : 'end';
  }
}

function mayGetReplica({ self, topology }: StoppingNode): boolean {
  if (topology === undefined || topology.replicasPerShard === 0) return false;
  return topology.nodes.some(({ node, holdsData }) => holdsData && node !== self);
}
