/**
 * What the register needs to know about its value, which it does not interpret otherwise, and what it asks its owner.
 */
import type { NodeId } from '../../topology/index.js';
import type { Base } from './messages.js';

/** V: the value, immutable. */
export interface ValueFacts<V> {
  /** The cluster. A node never accepts a value of another one. */
  idOf(value: V): string;
  /** Raised by each `apply`. */
  versionOf(value: V): number;
  /** The current voters, then those before a change that is under way. Neither is empty. */
  votersOf(value: V): readonly (readonly NodeId[])[];
  /** All nodes that are told about commits. */
  nodesOf(value: V): readonly NodeId[];
}

/** C: a conditional change. D: the difference between two values. */
export interface ValueKind<V, C, D> extends ValueFacts<V> {
  /** Applies all changes or none; `refused` says why. */
  apply(value: V, changes: readonly C[]): Applied<V>;
  /** Throws if the value is invalid. */
  check(value: V): void;
  /** Undefined if the whole value is shorter. */
  diff(base: V, next: V): D | undefined;
  patch(base: V, diff: D): V;
}

export interface Applied<V> {
  readonly value: V;
  readonly refused: string | undefined;
}

export type Verdict = 'publish' | 'wait' | { readonly refuse: string };

/** R: what a voter reports to the leader. */
export interface RegisterCallbacks<V, C, R> {
  /**
   * Whether this voter may accept `next`, which was derived from `base`, after `current`. Asked again at each tick,
   * and by `reconsider`, until it may.
   */
  gate(current: V | undefined, next: V, base: Base): boolean;
  /** Asked right before the leader publishes, since the state of the nodes may have changed. */
  mayPublish(change: C): Verdict;
  readonly report: R;
  /** Other nodes to ask for the committed value: all known voters may have been replaced. */
  readonly contacts: readonly NodeId[];
}
