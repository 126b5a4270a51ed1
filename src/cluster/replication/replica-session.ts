/** What a primary knows about its replicas. */
import type { NodeLife } from '../../topology/index.js';
import type { HoldBudget } from './hold-budget.js';
import type { StoreWalk } from './store.js';

/** Stands for no offset, and for no time. */
export const NOTHING = -1;

/** A replica with a session. */
export interface ReplicaSession<W> {
  readonly life: NodeLife;
  readonly session: number;
  readonly isFull: boolean;
  /** The budget in the replica's progress, which outlasts the session. */
  readonly holds: HoldBudget;
  /** Number of sent batches. */
  batches: number;
  sentOffset: number;
  walk: StoreWalk<W> | undefined;
  /** When all writes had last been sent, so that a slice of a full sync could follow. */
  allSentAtMs: number;
  /** The size of each unanswered batch, and of the slice in it. */
  readonly underWay: { readonly bytes: number; readonly sliceBytes: number }[];
  underWayBytes: number;
  underWaySliceBytes: number;
  sentAtMs: number;
  /** When its last message arrived. */
  heardAtMs: number;
  /** Whether it has answered in this session. */
  hasBegun: boolean;
  /** Its clock when it attached. */
  readonly askedMs: number;
  /** The newest time that it sent, on its clock, and when that arrived here. */
  heardMs: number;
  heardClockAtMs: number;
  /** `heardMs` and `heardClockAtMs` when the write lease was last known to hold. */
  currentMs: number;
  currentAtMs: number;
  /** Whether it gets a read lease. */
  mayRead: boolean;
  isStopping: boolean;
}

/** What a replica has confirmed, with or without a session. */
export interface ReplicaProgress {
  readonly life: NodeLife;
  /** Its clock when it last attached. */
  askedMs: number;
  offset: number;
  isComplete: boolean;
  /** The replica has all writes up to this time, on this primary's clock. */
  clockMs: number;
  /** When its read lease ends. */
  readsUntilMs: number;
  readonly holds: HoldBudget;
}

/** What all sessions begin with. `replicaMs`: the clock of the replica in its attach. */
export function newSession(
  life: NodeLife,
  replicaMs: number,
  nowMs: number,
): Omit<ReplicaSession<never>, 'session' | 'isFull' | 'holds' | 'sentOffset' | 'walk' | 'heardAtMs'> {
  return {
    life,
    batches: 0,
    allSentAtMs: nowMs,
    underWay: [],
    underWayBytes: 0,
    underWaySliceBytes: 0,
    sentAtMs: Number.NEGATIVE_INFINITY,
    hasBegun: false,
    askedMs: replicaMs,
    heardMs: replicaMs,
    heardClockAtMs: nowMs,
    currentMs: NOTHING,
    currentAtMs: NOTHING,
    mayRead: false,
    isStopping: false,
  };
}
