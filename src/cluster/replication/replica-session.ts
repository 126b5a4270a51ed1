/** What a primary knows about its replicas. */
import type { NodeLife } from '../../topology/index.js';
import type { StoreWalk } from './store.js';

/** Stands for no offset, and for no time. */
export const NOTHING = -1;

/** A replica with a session. */
export interface ReplicaSession<W> {
  readonly life: NodeLife;
  readonly session: number;
  readonly isFull: boolean;
  /** Number of sent batches. */
  batches: number;
  sentOffset: number;
  walk: StoreWalk<W> | undefined;
  /** When the last slice of a full copy was sent. */
  slicedAtMs: number;
  /** The size of each unanswered batch. */
  readonly underWay: number[];
  underWayBytes: number;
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
}

/** What all sessions begin with. `replicaMs`: the clock of the replica in its attach. */
export function newSession(
  life: NodeLife,
  replicaMs: number,
  nowMs: number,
): Omit<ReplicaSession<never>, 'session' | 'isFull' | 'sentOffset' | 'walk' | 'heardAtMs'> {
  return {
    life,
    batches: 0,
    slicedAtMs: nowMs,
    underWay: [],
    underWayBytes: 0,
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
