/** The JSON reply to CLUSTER STATUS, which is one node's own view. CLUSTER TOPOLOGY returns what all nodes agree on. */
import type { RegisterRole } from '../../../cluster/index.js';
import type { Incarnation, NodeId } from '../../../topology/index.js';
import type { BusStatus } from '../../bus/bus.js';

/** The names of the consensus roles in the reply. Other versions of Nuthatch read them, so they must not change. */
export const roleNames = {
  follower: 'follower',
  'pre-candidate': 'asking',
  candidate: 'standing',
  leader: 'leader',
} as const satisfies Readonly<Record<RegisterRole, string>>;

/** The state of a node and its view of the cluster, as returned by `ClusterControl.status`. */
export interface ClusterStatus {
  /** The node's id, which stays the same across restarts. */
  readonly node: NodeId;
  /** The node's run id, which changes with every restart. */
  readonly incarnation: Incarnation;
  /** The address to which clients connect, as `HOST:PORT`. */
  readonly address: string;
  /** The value of the option `cluster.machinePorts`, which lists the nodes that were started together with this one. */
  readonly machinePorts: readonly number[];
  /** The version of Nuthatch that the node runs. */
  readonly nuthatch: string;
  /** The features of the cluster protocol that the node supports, such as `'slot-moves'`. */
  readonly features: readonly string[];
  /** The node's zone, or an empty string if it has none. */
  readonly zone: string;
  /** False if the node is a witness, which only votes. */
  readonly holdsData: boolean;
  /** The id of the cluster. It is missing until the node belongs to one. */
  readonly clusterId?: string;
  /** The time on the node's wall clock when this status was created, in milliseconds since the Unix epoch. */
  readonly wallMs: number;
  /**
   * The node's role in the consensus protocol that manages the topology. `'asking'` means that the node is checking
   * whether it could win an election (a pre-vote). `'standing'` means that it is a candidate. For the node's role in a
   * shard, see `copy`.
   */
  readonly role: (typeof roleNames)[RegisterRole];
  /** The newest election term that the node has entered. */
  readonly term: number;
  /** The version of the newest committed topology that the node knows, or 0 if it knows none. */
  readonly version: number;
  /**
   * The version of the newest topology that the node has accepted. If this number is greater than `version`, a topology
   * change is in progress.
   */
  readonly acceptedVersion: number;
  /** The ids of all shards in the newest committed topology that the node knows, in ascending order. */
  readonly shards: readonly number[];
  /** True if shards are still being added or removed, according to that topology. */
  readonly isResizing: boolean;
  /**
   * If the node currently cannot write to its data directory, this is the error message. After the node has failed to
   * save a vote or a topology, it grants no votes and no write leases until the disk works again.
   */
  readonly diskProblem?: string;
  /** All nodes that this node knows, including itself. */
  readonly members: readonly MemberStatus[];
  /** The node's copy of a shard. It is missing if the node is neither a primary nor a replica. */
  readonly copy?: CopyStatus;
  /** The step of a resize that is in progress. It is present only on the primary that gives slots away in that step. */
  readonly move?: MoveStatus;
  /** True on the primary that receives slots in a resize, if their keys without a TTL did not fit under `volatile-lru`. */
  readonly lacksRoomForMove?: boolean;
  /** How the node's connections with other nodes are protected. Builds without TLS between nodes omit it. */
  readonly bus?: BusStatus;
  /** The most recent events as this node saw them, oldest first. At most 500 are kept. */
  readonly timeline: readonly TimelineEntry[];
}

/** One event in `ClusterStatus.timeline`. */
export interface TimelineEntry {
  /** The time of the event according to the node's wall clock, in milliseconds since the Unix epoch. */
  readonly atMs: number;
  /** A human-readable description of the event. Do not parse it, because its wording is not part of the API. */
  readonly text: string;
  /**
   * The version of the topology that contains the change, if the event is a topology change. The version is the same on
   * all nodes.
   */
  readonly version?: number;
}

/** What a node knows about one member of its cluster. */
export interface MemberStatus {
  /** The member's id. */
  readonly node: NodeId;
  /** The most recent run id that this node has seen for the member. The run id changes with every restart. */
  readonly incarnation: Incarnation;
  /** The address to which clients connect, as `HOST:PORT`. */
  readonly address: string;
  /**
   * The member's state according to failure detection. A member becomes `'suspect'` when it does not reply to a probe,
   * and `'dead'` if it does not refute the suspicion in time. `'left'` means that it announced its shutdown.
   */
  readonly state: 'alive' | 'suspect' | 'dead' | 'left';
}

/** The state of a node's copy of a shard. */
export interface CopyStatus {
  /** The id of the shard. */
  readonly shard: number;
  /**
   * The shard's epoch, which increases whenever the shard gets a new primary. It also increases when the same primary
   * resumes after losing or releasing its write lease.
   */
  readonly epoch: number;
  /** Whether this copy is the shard's primary or one of its replicas. */
  readonly role: 'primary' | 'replica';
  /** The time until this node's write lease expires, in milliseconds, or 0 if the node holds no write lease. */
  readonly leaseLeftMs: number;
  /** The replication offset of the last write that this copy has. */
  readonly offset: number;
  /** On a primary, the highest replication offset that all in-sync replicas have confirmed. */
  readonly confirmed: number;
  /** How far reads from this copy may lag behind acknowledged writes, in milliseconds. */
  readonly staleMs: number;
  /** On a primary, the state of its replicas. */
  readonly followers: readonly FollowerStatus[];
}

/** One step of a resize, in which one shard gives slots to another. */
export interface MoveStatus {
  /** The id of the shard that gives the slots away. */
  readonly source: number;
  /** The id of the shard that receives them. */
  readonly target: number;
  /** The number of slots that move in this step. */
  readonly slots: number;
  /**
   * The phase of the step. While it is `'preparing'`, the target removes leftover keys. While it is `'paused'` or
   * `'proposed'`, the source executes no writes, because it is handing the slots over.
   */
  readonly phase: 'waiting' | 'preparing' | 'copying' | 'paused' | 'proposed';
  /** Why the step has not started, or why its last attempt failed. The wording may change between versions. */
  readonly reason?: string;
  /** An estimate of how much of this step has been copied, from 0 to 1. */
  readonly progress: number;
  /** The number of bytes that the target has confirmed in this attempt. */
  readonly copiedBytes: number;
}

/** What a primary knows about one of its replicas. */
export interface FollowerStatus {
  /** The id of the replica's node. */
  readonly node: NodeId;
  /** The highest replication offset that the replica has confirmed. */
  readonly offset: number;
  /** How far the replica is behind the primary, in milliseconds. */
  readonly lagMs: number;
  /**
   * True if the replica is in the in-sync set. A delete is acknowledged only after all in-sync replicas have applied
   * it. Only an in-sync replica can be promoted to primary.
   */
  readonly isInSync: boolean;
}
