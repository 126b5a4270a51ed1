/**
 * The report of an operation, a row of numbers. The start is read before it begins and the end after its answer, on the
 * machine's monotonic clock, so the order of operations that do not overlap is certain.
 *
 *   | kind | key | value | start | end | outcome | node | epoch |
 */
import { eachRow } from '../harness/rows.js';

/** Kinds, with the meaning of the value. Values are unique. */
export const WRITE = 1; // what was written
export const DELETE = 2; // 0
export const READ = 3; // what was seen; 0: nothing

/** Outcomes. */
export const DONE = 1; // acknowledged; of a read: answered by a primary that says it may
export const REFUSED = 2; // an error that says it was not executed
export const UNKNOWN = 3; // no answer, or one that says nobody knows: it may be executed at any time from its start on
export const UNSURE = 4; // a read that was answered by a replica, or by a primary without its lease

export interface Operation {
  readonly kind: number;
  readonly key: number;
  readonly value: number;
  readonly startNs: number;
  readonly endNs: number;
  readonly outcome: number;
  /** The node that answered, or was asked. */
  readonly node: number;
  /**
   * The epoch of the node, or 0 if it is unknown or changed during the operation. For Nuthatch, this is the version of
   * the node's topology, which orders the writers of a slot even if they belong to different shards.
   */
  readonly epoch: number;
}

const FIELDS = 8;

export function rowOf(one: Operation): number[] {
  return [one.kind, one.key, one.value, one.startNs, one.endNs, one.outcome, one.node, one.epoch];
}

export function* operationsOf(numbers: Float64Array): Generator<Operation> {
  for (const [kind, key, value, startNs, endNs, outcome, node, epoch] of eachRow(numbers, FIELDS))
    yield { kind, key, value, startNs, endNs, outcome, node, epoch };
}

/** Times in ms from `zeroNs`. */
export function describeOperation(one: Operation, zeroNs: number): string {
  const kind = ['', 'write', 'delete', 'read'][one.kind];
  const outcome = ['', 'acknowledged', 'refused', 'without an answer', 'possibly stale'][one.outcome];
  const [start, end] = [one.startNs, one.endNs].map((ns) => ((ns - zeroNs) / 1e6).toFixed(3));
  return `${start} to ${end} ms  ${kind} ${one.value}  ${outcome}, node ${one.node}, epoch ${one.epoch}`;
}
