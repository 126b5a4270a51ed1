/** The answer to CLUSTER STATUS, as JSON: what this node knows. What all nodes agree on is in CLUSTER TOPOLOGY. */
import type { RegisterRole } from '../../../cluster/index.js';
import type { Incarnation, NodeId } from '../../../topology/index.js';
import type { TimelineEntry } from '../timeline.js';

/** Roles in the register have older names here, which other versions read. */
export const roleNames = {
  follower: 'follower',
  'pre-candidate': 'asking',
  candidate: 'standing',
  leader: 'leader',
} as const satisfies Readonly<Record<RegisterRole, string>>;

export interface ClusterStatus {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  readonly address: string;
  readonly nuthatch: string;
  readonly zone: string;
  readonly holdsData: boolean;
  /** Missing until the node belongs to a cluster. */
  readonly clusterId?: string;
  readonly wallMs: number;
  readonly role: (typeof roleNames)[RegisterRole];
  readonly term: number;
  /** The newest committed topology; 0 if there is none. */
  readonly version: number;
  /** The newest accepted topology. Above `version`: a change is in progress. */
  readonly acceptedVersion: number;
  /**
   * The error message, while the node cannot write to its data directory. From the first vote or topology that it fails
   * to save, it grants no votes and no leases.
   */
  readonly diskProblem?: string;
  readonly members: readonly MemberStatus[];
  readonly copy?: CopyStatus;
  /** What happened, as this node saw it, oldest first. Bounded. */
  readonly timeline: readonly TimelineEntry[];
}

export interface MemberStatus {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  readonly address: string;
  readonly state: 'alive' | 'suspect' | 'dead' | 'left';
}

export interface CopyStatus {
  readonly shard: number;
  readonly epoch: number;
  readonly role: 'primary' | 'replica';
  /** On a primary: how long it may still write; 0 if it may not. */
  readonly leaseLeftMs: number;
  readonly offset: number;
  /** On a primary: all in-sync replicas have every write up to this offset. */
  readonly confirmed: number;
  /** How far data read here may lag behind acknowledged writes. */
  readonly staleMs: number;
  readonly followers: readonly FollowerStatus[];
}

export interface FollowerStatus {
  readonly node: NodeId;
  readonly offset: number;
  readonly lagMs: number;
  readonly isInSync: boolean;
}
