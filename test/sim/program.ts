/**
 * What runs in the simulated world. A program is started once per life of a host:
 *
 *   Experiment ── begin ──> Trial: the program and its checkers
 *   program.start(host) ──> Life ── tick | receive | persisted | persistFailed ──> Effects
 *
 * A life is a state machine as in src/cluster: clocks, randomness and the disk are passed to it, and are valid during
 * the call. Messages, states and facts are plain data that nobody may change, since receivers get the same object.
 * Faults are visible only as a process would see them.
 */
import type { RandomSource } from '#layers/base';
import type { Clocks, Outbox } from '#layers/cluster';
import type { Incarnation, NodeId } from '#layers/topology';
import type { Checker } from './checker.js';
import type { Mutants } from './mutants/mutants.js';
import type { Settings } from './settings.js';
import type { PreparedMessage } from './supervisors.js';

export interface HostClocks extends Clocks {
  /** In ms; it jumps. */
  readonly wallMs: number;
}

/**
 * A host with an empty or damaged disk has a new id. A torn write was never confirmed; `state` is the one before it.
 */
export type DiskContents<D> =
  | { readonly kind: 'kept'; readonly state: D; readonly hasTornWrite: boolean }
  | { readonly kind: 'empty'; readonly hasTornWrite: boolean }
  | { readonly kind: 'damaged' };

export interface Host<D> {
  readonly id: NodeId;
  readonly incarnation: Incarnation;
  readonly isClient: boolean;
  readonly disk: DiskContents<D>;
  readonly clocks: HostClocks;
  /** From the seed. */
  readonly random: RandomSource;
}

/** Valid only during the step for which it was passed. */
export interface Effects<M, D, F> extends Outbox<M, D> {
  /**
   * A moment that is worth a fault, such as 'accept'. `peer` is the other node involved. After a crash here the rest of
   * the step has no effect.
   */
  mark(name: string, peer?: NodeId): void;
  /** For the checkers. */
  report(fact: F): void;
  /** The process ends, and is started again. The rest of the step has no effect. */
  exit(): void;
}

export interface Life<M, D, F> {
  /** About every `tickMs`; may be seconds late. */
  tick(clocks: HostClocks, effects: Effects<M, D, F>): void;
  /** `from`: the id of the sender at the time of sending. */
  receive(from: NodeId, message: M, clocks: HostClocks, effects: Effects<M, D, F>): void;
  persisted(number: number, clocks: HostClocks, effects: Effects<M, D, F>): void;
  /** After a restart the state is the one before, or rarely the new one. */
  persistFailed(number: number, clocks: HostClocks, effects: Effects<M, D, F>): void;
  /** SIGTERM: calls `exit` when it is ready, and is killed if that takes too long. Default: it ends at once. */
  leave?(clocks: HostClocks, effects: Effects<M, D, F>): void;
  /** The main thread hangs, or has recovered. */
  hang?(isHung: boolean, clocks: HostClocks, effects: Effects<M, D, F>): void;
  /** The messages that a supervisor sends if this life ends now. */
  exitNotices?(): readonly PreparedMessage<M>[];
}

export interface Program<M, D, F> {
  start(host: Host<D>, effects: Effects<M, D, F>): Life<M, D, F>;
}

export interface TrialSetup {
  /** n1, n2 ... A host that lost its disk returns as n2-2. */
  readonly nodes: readonly NodeId[];
  /** c1, c2 ... */
  readonly clients: readonly NodeId[];
  /** Nodes are distributed over these in turn; 0: no zones. */
  readonly zones: number;
  /** The same for machines; 0 if each node has its own. */
  readonly machines: number;
  /** The duration of the write lease. */
  readonly leaseMs: number;
  /** For choices of the experiment. */
  readonly random: RandomSource;
}

export interface Trial<M, D, F> {
  readonly program: Program<M, D, F>;
  /** New ones for each run. */
  readonly checkers: readonly Checker<F>[];
  /** Per run. */
  readonly maxLostDisks: number;
  /** Whether clients are killed and stopped, too, and their clocks go wrong. */
  readonly clientsFail?: boolean;
  /** Called when all faults end, so that the program can stop causing work of its own. */
  readonly onHeal?: () => void;
}

export interface Range {
  readonly least: number;
  readonly most: number;
}

export interface Experiment<M, D, F> {
  readonly name: string;
  /** One line. */
  readonly description: string;
  readonly nodes: Range;
  readonly clients: Range;
  readonly tickMs: number;
  /** The usual length of a run, and the time without faults at its end. The defaults are 60 s and 15 s. */
  readonly lengthMs?: number;
  readonly healedMs?: number;
  /** Largest drift of the clocks. */
  readonly driftPermille: number;
  readonly mutants: Mutants;
  /** The mutants that no seed notices, each with the reason. */
  readonly unnoticed?: Readonly<Record<string, string>>;
  /** Marks that many seeds together must reach. */
  readonly marks: readonly string[];
  /** If this is set, faults are aimed only at these marks. */
  readonly aimsAt?: readonly string[];
  /** Adapts the settings that a seed has drawn. */
  adapt?(settings: Settings): Settings;
  begin(setup: TrialSetup): Trial<M, D, F>;
}
