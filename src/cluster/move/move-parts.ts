/** What the state machines of a move need from the node that runs them. */
import type { NodeLife } from '../../topology/index.js';
import type { ShardCopy } from '../shard/shard-copy.js';
import type { MovableStore } from './movable-store.js';

export interface MoveOptions {
  /**
   * A new shard gets no slots for this time, so that all clients know it first. Libraries that do not check the topology
   * after a command to all shards would otherwise miss it. A new primary accepts no slots for as long, so that
   * the changes of tags that its predecessor has received have reached the source too.
   */
  readonly newShardMs: number;
  /** A client that does not check the topology has this long to send a change of a tag to all primaries. */
  readonly uncheckedFanOutMs: number;
  /** The time between two steps that drop their keys, in which the application loads the most used ones again. */
  readonly coldStepMs: number;
  /** A shard stays in the topology for this time after its last slot has left, until all clients know of that move. */
  readonly drainedShardMs: number;
  /** The most bytes that the source sends before the target has confirmed them. */
  readonly windowBytes: number;
  /**
   * The source reads no more keys while a batch has been unconfirmed for this long. The target's own writes reach its
   * replicas behind the copied keys, and a window of small keys can keep a busy replica working for seconds.
   */
  readonly maxUnconfirmedMs: number;
}

export const moveDefaults: MoveOptions = Object.freeze({
  newShardMs: 5_000,
  uncheckedFanOutMs: 60_000,
  coldStepMs: 5_000,
  drainedShardMs: 1_000,
  windowBytes: 4 * 1024 * 1024,
  maxUnconfirmedMs: 20,
});

export interface MoveParts<W> {
  readonly self: NodeLife;
  readonly copy: Pick<ShardCopy<W>, 'role' | 'shard' | 'held' | 'confirmed' | 'isFull'>;
  readonly store: MovableStore<W>;
  /** The size of a write on the wire, in bytes. */
  readonly sizeOf: (write: W) => number;
  readonly options: MoveOptions;
}

/** The state of the node at the time of a step. */
export interface MoveConditions {
  /** True if the node holds its write lease, and is not handing its shard over. */
  readonly isActive: boolean;
  /** True while the reply to a write waits for replicas or near caches. */
  readonly hasHeldReplies: boolean;
}
