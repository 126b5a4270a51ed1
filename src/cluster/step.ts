/**
 * The inputs and outputs of the state machines of a cluster. They are pure: a step is a call with what happened, and
 * puts what is to be done into an outbox.
 *
 *   tick | message | persisted | proposal  ──step──>  sends | persists | sends after a persist | notes
 *
 * Messages may be lost, delayed, repeated or reordered. Writes to disk are done in order; after a restart the last one
 * that was confirmed is found, or a later one.
 */
import type { NodeId } from '../topology/index.js';
import type { NoteTaker } from './agent-events.js';

/** The clocks of the host, read once for a step. */
export interface Clocks {
  /** Never goes back; stands still while the machine is suspended. For voters. */
  readonly monotonicMs: number;
  /** Also counts while the machine is suspended: see base/holder-clock.ts. For holders of a lease. */
  readonly holderMs: number;
}

/** M: the messages, D: the state on disk. */
export interface Outbox<M, D = never> extends NoteTaker {
  send(to: NodeId, message: M): void;
  /** Replaces the state on disk. `persisted` is called with the same number afterwards. */
  persist(state: D, number: number): void;
  /** Sends when that write is confirmed. */
  sendAfterPersist(number: number, to: NodeId, message: M): void;
}
