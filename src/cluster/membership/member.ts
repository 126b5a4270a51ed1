/**
 * What is known of a node, and which of two claims about it is newer.
 *
 *              suspected               not refuted in time
 *     alive ─────────────> suspect ────────────────────────> dead
 *       ^                     │                               │
 *       └───── refuted, with a higher assertion ──────────────┘
 *     any ── the node says that it stops ──> left        any ── a later incarnation ──> alive
 *     alive, suspect ── its supervisor has seen it exit ──> dead
 *
 * A later incarnation is newer, then a higher assertion, then the worse state (alive < suspect < dead < left). So
 * members that heard the same claims agree, in whatever order they came.
 *
 * Source: A. Das et al., SWIM (2002), section 4.2; incarnations are an addition.
 */
import {
  type Incarnation,
  lifeNumber,
  type NodeId,
  type NodeLife,
  type TopologyNode,
} from '../../topology/index.js';

export type MemberState = 'alive' | 'suspect' | 'dead' | 'left';

export interface Claim extends TopologyNode {
  readonly state: MemberState;
  /** Starts at 0 in each incarnation. Only the node itself raises it. */
  readonly assertion: number;
  /** Who suspects the node. Several independent suspicions confirm each other. */
  readonly by?: NodeId;
  /** The node says that its main thread hangs: it can vote, but not hold a shard. */
  readonly isHung?: true;
}

const badness: Readonly<Record<MemberState, number>> = { alive: 0, suspect: 1, dead: 2, left: 3 };

export function isNewer(claim: Claim, believed: Claim): boolean {
  const lives = compareLives(claim.incarnation, believed.incarnation);
  if (lives !== 0) return lives > 0;
  if (believed.state === 'left') return false;
  if (claim.assertion !== believed.assertion) return claim.assertion > believed.assertion;
  return badness[claim.state] > badness[believed.state];
}

/** Two incarnations of a node with one number: see ../duplicate-nodes.ts. */
export function isDuplicate(a: NodeLife, b: NodeLife): boolean {
  return a.incarnation !== b.incarnation && lifeNumber(a.incarnation) === lifeNumber(b.incarnation);
}

/** Below 0 if a is the earlier incarnation. */
export function compareLives(a: Incarnation, b: Incarnation): number {
  if (a === b) return 0;
  return Number.parseInt(a, 10) - Number.parseInt(b, 10) || (a < b ? -1 : 1);
}
