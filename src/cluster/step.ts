/**
 * The inputs and outputs of the state machines of a cluster. The machines are pure. A step is one call, which reports
 * what has happened, and the machine responds by putting actions into an outbox.
 *
 *   tick | message | persisted | proposal  ──step──>  sends | persists | sends after a persist | notes
 *
 * Messages may be lost, delayed, duplicated or reordered. Writes to disk happen in order. After a restart, a node finds
 * the last write that was confirmed, or a later one.
 */
import type { NodeId } from '../topology/index.js';
import type { NoteTaker } from './agent-events.js';

/** The clocks of the host, read once for a step. */
export interface Clocks {
  /** The clock of voters. It never goes back, and it stands still while the machine is suspended. */
  readonly monotonicMs: number;
  /** The clock of lease holders. It also advances while the machine is suspended. See base/holder-clock.ts. */
  readonly holderMs: number;
}

/** `M` is the type of the messages, and `D` is the type of the state on disk. */
export interface Outbox<M, D = never> extends NoteTaker {
  send(to: NodeId, message: M): void;
  /** Replaces the state on disk. `persisted` is called with the same number afterwards. */
  persist(state: D, number: number): void;
  /** Sends the message once the write with this number has been confirmed. */
  sendAfterPersist(number: number, to: NodeId, message: M): void;
}
