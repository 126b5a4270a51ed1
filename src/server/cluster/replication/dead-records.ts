/**
 * Keeps a replica's copy of a collection about as small as that of its primary.
 *
 * A primary makes room for a whole command at once, and a replica for one member at a time, so they would drop their dead
 * records at different times. The replica's copy could then be twice as large, and make it evict keys that the primary still
 * has. Each change of members therefore says how long the primary's records are, and a replica with more rewrites its copy.
 */
import { Collection } from '../../../collections/index.js';
import { COLLECTION, type Ref, type Store } from '../../../store/index.js';

const stored = new Collection();
const copy = new Collection();

/** Returns the length of all records of a collection, including the dead ones. */
export function recordBytesOf(store: Store, ref: Ref): number {
  const { end, firstRecord } = stored.open(store, ref);
  stored.bytes.close();
  return end - firstRecord;
}

/** Rewrites a collection whose records are longer than `maxRecordBytes`. Without room for that, it stays as it is. */
export function dropDeadRecords(store: Store, ref: Ref, maxRecordBytes: number): void {
  if (store.type(ref) !== COLLECTION || recordBytesOf(store, ref) <= maxRecordBytes) return;
  const { block, length } = copy.openCopy(stored.open(store, ref), 0, 0).bytes;
  const resized = store.resizeValue(ref, length);
  if (resized !== 0) store.writeValue(resized, 0, block, 0, length);
  stored.bytes.close();
  copy.bytes.close();
}
