/**
 * An invariant of a run. A checker sees all events of all hosts in their order, and throws a `Violation`. Each run gets
 * new checkers, which must not change it.
 */
import type { NodeId } from '#layers/topology';

/** Where and when something happened. The time is that of the simulator; the clocks of hosts may differ. */
export interface Moment {
  readonly nowMs: number;
  readonly node: NodeId;
  /** Unique over all hosts. */
  readonly life: number;
}

export interface Checker<F> {
  readonly name: string;
  onFact?(fact: F, moment: Moment): void;
  onMark?(mark: string, moment: Moment): void;
  onStart?(moment: Moment): void;
  onCrash?(moment: Moment): void;
  /** In some runs: all faults but one have ended. */
  onLastFault?(nowMs: number): void;
  /** All faults have ended: hosts start within a second, and the network and the disks are fast. */
  onHeal?(nowMs: number): void;
  onEnd?(nowMs: number): void;
}

/** Ends the run. */
export class Violation extends Error {
  override readonly name = 'Violation';
}
