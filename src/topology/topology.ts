/**
 * The topology: everything that the nodes of a cluster must agree on. A committed version never changes.
 *
 * An incarnation is a node between two starts. It starts empty, so nothing known about one holds for the next.
 */

/** Assigned at the first start, for good: 1 to 40 of a-z, 0-9 and '-'. */
export type NodeId = string;

/** See incarnation.ts, for example '7-9f3a01c2'. */
export type Incarnation = string;

/** A node in one of its incarnations. */
export interface NodeLife {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
}

export interface TopologyNode extends NodeLife {
  /** Where clients and other nodes reach it. */
  readonly host: string;
  readonly port: number;
  readonly busPort: number;
  /** Copies and voters are spread over zones; '' for none. */
  readonly zone: string;
  /** False for a witness, which only votes. */
  readonly holdsData: boolean;
}

export interface Replica extends NodeLife {
  /** It has all acknowledged writes, so it can be promoted. The primary always is in sync. */
  readonly isInSync: boolean;
}

export interface Shard {
  readonly id: number;
  /** Its share of the slots relative to other shards, above 0. */
  readonly weight: number;
  /** Raised with each new primary, when a primary starts again, and when the shard gives slots away. */
  readonly epoch: number;
  /** The epoch in which the shard last started empty. Data from earlier epochs is invalid. */
  readonly beganEpoch: number;
  /** Raised when a replica is removed or enters or leaves the in-sync set. Cancels earlier proposals. */
  readonly syncVersion: number;
  /** Undefined until the shard is re-homed. */
  readonly primary: NodeLife | undefined;
  /** Sorted by node. */
  readonly replicas: readonly Replica[];
  /** Its positions on the ring, 0 to 2^32 - 1, sorted. They say which slots it should have: see move-plan.ts. */
  readonly vnodes: readonly number[];
}

export interface SlotRange {
  readonly first: number;
  readonly last: number;
  readonly shard: number;
}

/** All nodes must agree on these: a node with another length could be a second writer. */
export interface LeaseTerms {
  /** L: how long a primary may write after it sent a request that a majority granted, in ms. */
  readonly leaseMs: number;
  /** rho: how much clocks may run fast or slow, in parts per thousand. */
  readonly driftPermille: number;
  /** eps: an additional margin, in ms. */
  readonly slackMs: number;
}

export interface Topology {
  readonly clusterId: string;
  readonly version: number;
  readonly lease: LeaseTerms;
  /** A primary stops acknowledging writes when its in-sync replicas have not answered for this long, in ms. */
  readonly maxUnreplicatedMs: number;
  /** Desired number, if there are enough nodes. */
  readonly replicasPerShard: number;
  readonly voters: readonly NodeId[];
  /** Voters before the change in progress, or the same as `voters`. A quorum is a majority of both. */
  readonly previousVoters: readonly NodeId[];
  /** Raised with each change of either. */
  readonly voterVersion: number;
  /** Sorted by id. */
  readonly nodes: readonly TopologyNode[];
  /** Sorted by id. */
  readonly shards: readonly Shard[];
  /** All slots, sorted, without gaps. Adjacent ranges have different owners. */
  readonly slots: readonly SlotRange[];
}

/** The id and incarnation alone. */
export function lifeOf({ node, incarnation }: NodeLife): NodeLife {
  return { node, incarnation };
}

export function isSameLife(a: NodeLife | undefined, b: NodeLife | undefined): boolean {
  return a?.node === b?.node && a?.incarnation === b?.incarnation;
}

/** G: how long a voter keeps a grant on its own clock: L(1 + rho)/(1 - rho) + eps. */
export function graceMs({ leaseMs, driftPermille, slackMs }: LeaseTerms): number {
  return Math.ceil((leaseMs * (1000 + driftPermille)) / (1000 - driftPermille)) + slackMs;
}

/** Whether `given` has a majority of every voter set. */
export function isQuorum(given: ReadonlySet<NodeId>, voterSets: readonly (readonly NodeId[])[]): boolean {
  return voterSets.every((voters) => 2 * voters.filter((id) => given.has(id)).length > voters.length);
}
