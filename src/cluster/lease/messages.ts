/**
 * The messages of the write lease. Each names the shard, its epoch and the incarnation of the primary, so that a late
 * one does no harm.
 *
 *   primary ── heartbeat ──> voter     at least each 250 ms; asks for a grant, or only for an answer
 *   primary <── answer ───── voter     whether it is granted, and the newest committed version that the voter knows
 *   primary ── release ────> voter     the primary never writes at this epoch again: the grant ends at once
 *   supervisor ── exit ────> voter     the node's process has exited: the grant ends at once (see exit-notice.ts)
 */
import type { NodeLife } from '../../topology/index.js';

interface OfPrimary {
  readonly shard: number;
  readonly epoch: number;
  /** The incarnation of the primary. */
  readonly incarnation: string;
}

export interface LeaseHeartbeat extends OfPrimary {
  readonly kind: 'lease/heartbeat';
  /** That of the newest committed topology that the primary knows. An answer counts only for the voters of this version. */
  readonly voterVersion: number;
  /** Duration of the lease, from `sentAtMs` on. */
  readonly leaseMs: number;
  /** On the clock of the primary; comes back in the answer. */
  readonly sentAtMs: number;
  /** Whether it asks for a grant. False once the primary has lost its lease. */
  readonly asksPromise: boolean;
}

export interface LeaseAnswer extends OfPrimary {
  readonly kind: 'lease/answer';
  readonly voterVersion: number;
  readonly leaseMs: number;
  readonly sentAtMs: number;
  readonly isGranted: boolean;
  /** The newest topology that the voter knows to be committed; both 0 if there is none. */
  readonly committedTerm: number;
  readonly committedVersion: number;
  /** The voter's monotonic clock. Only differences have a meaning for others. */
  readonly voterClockMs: number;
}

export interface LeaseRelease extends OfPrimary {
  readonly kind: 'lease/release';
}

/** Names the node and incarnation that has exited, which is not the sender. */
export interface ExitNotice extends NodeLife {
  readonly kind: 'lease/exit';
  /** Undefined if the node was not a primary. */
  readonly primaryOf: { readonly shard: number; readonly epoch: number } | undefined;
}

export type LeaseMessage = LeaseHeartbeat | LeaseAnswer | LeaseRelease | ExitNotice;
