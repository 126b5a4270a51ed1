/**
 * The messages between the primaries of the source and the target of a move. They may be lost, but a loss ends the
 * attempt. The source then starts another one from the beginning.
 *
 *   source ── offer ──> target     every 100 ms, for as long as the attempt lasts
 *   source <── answer ─ target     to each offer, and whenever `confirmed` has grown
 *   source ── batch ──> target     once the target is clean
 */
import type { SlotSpan } from '../../topology/index.js';

/** Identifies an attempt. An epoch has only one primary, which numbers its attempts from 1. */
export interface MoveAttempt {
  /** The source, and its epoch. */
  readonly shard: number;
  readonly epoch: number;
  readonly attempt: number;
}

export interface MoveOffer extends MoveAttempt {
  readonly kind: 'move/offer';
  readonly targetEpoch: number;
  readonly ranges: readonly SlotSpan[];
  /** The number of batches that were sent before this offer, by which the target notices a loss. */
  readonly batches: number;
  /** False if the source executes writes, as it does again after a pause that took too long. */
  readonly isPaused: boolean;
}

export interface MoveBatch<W> extends MoveAttempt {
  readonly kind: 'move/batch';
  /** Batches are numbered from 0. */
  readonly number: number;
  /** A batch is empty only if the source has just paused its writes, and is about to propose the move. */
  readonly writes: readonly W[];
}

export interface MoveAnswer extends MoveAttempt {
  readonly kind: 'move/answer';
  /**
   * The number of batches that the target's whole in-sync set has applied. It is NOT_CLEAN until that set has removed
   * all keys of slots that the target does not own, and ABORTED once the target has given up the attempt.
   */
  readonly confirmed: number;
}

/** After the source has paused its writes, all nodes know the outcome within this time, unless something has failed. */
export const STEP_OUTCOME_MS = 5_000;

export const NOT_CLEAN = -1;
export const ABORTED = -2;

export type MoveMessage<W> = MoveOffer | MoveBatch<W> | MoveAnswer;

export function isSameAttempt(a: MoveAttempt, b: MoveAttempt): boolean {
  return a.shard === b.shard && a.epoch === b.epoch && a.attempt === b.attempt;
}
