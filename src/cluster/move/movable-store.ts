/**
 * What a move needs of a primary's store. A write W is an effect, as in replication/store.ts.
 *
 * The entries of tags belong to no slot, whatever their names hash to. They are never copied, overwritten or swept.
 */
import type { NodeLife, SlotSpan } from '../../topology/index.js';
import type { ReplicatedStore, StoreWalk } from '../replication/store.js';

export interface MovableStore<W> extends Pick<ReplicatedStore<W>, 'wouldRefuse'> {
  /** Starts to read the keys of these slots, on the source. */
  beginExport(ranges: readonly SlotSpan[], target: NodeLife): SlotExport<W>;
  /** Starts to store the keys of these slots, on the target. Until the import ends, only the source expires them. */
  beginImport(ranges: readonly SlotSpan[]): SlotImport<W>;
  /** Starts to remove the keys of all slots except these. */
  beginSweep(kept: readonly SlotSpan[]): SlotSweep;
}

/**
 * `next` walks over the keys that exist, and `select` follows their changes. Both turn a value with tags into a delete,
 * because the value is valid only together with its shard's entries for those tags.
 */
export interface SlotExport<W> extends StoreWalk<W> {
  /** Returns the parts of a new write that concern the moving slots. */
  select(write: W): readonly W[];
  /** How far the walk has come, from 0 to 1. This is an estimate. */
  readonly progress: number;
}

export interface SlotImport<W> {
  /** Executes the writes as this primary's own. They have been appended to the shard copy when the call returns. */
  apply(writes: readonly W[]): void;
  end(): void;
}

export interface SlotSweep {
  /**
   * Removes some more keys, as deletes that have been appended to the shard copy when the call returns. Returns false
   * once every key that existed at the start has been visited.
   */
  next(): boolean;
}
