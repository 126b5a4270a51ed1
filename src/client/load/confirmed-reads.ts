/**
 * Serves the reads whose key is in the working set (near/working-set.ts). Each of them waits for a confirmation, and then
 * ends in one of three ways:
 *
 *   the entry is still there                          `hit` receives a clone of its value.
 *   the entry is gone, or the confirmation failed     `miss` reads the key from the server.
 *   this process has begun to write the key           `sendAhead` has read the key before that write.
 */
import type { Confirmation } from '../../engines/index.js';
import type { NearReader } from '../near/near-facts.js';
import { NOT_KEPT, type WorkingSet } from '../near/working-set.js';
import type { Schema } from '../values/schema.js';

export interface ConfirmedRead<R> {
  readonly name: string;
  readonly reader: NearReader;
  readonly schema: Schema | undefined;
  hit(value: unknown, isRefreshDue: boolean): R;
  /** @param deadlineMs It is set if the confirmation has used up a part of the cache's `deadline`. */
  miss(deadlineMs?: number): R | Promise<R>;
  /** It runs in the async context of the write, so it must not start a loader. If it resolves to NOT_KEPT, `miss` follows. */
  sendAhead(): Promise<R | typeof NOT_KEPT>;
}

/** `hit` and `miss` run in the async context of this call. */
export function serveConfirmed<R>(
  workingSet: WorkingSet,
  confirmation: Promise<Confirmation>,
  read: ConfirmedRead<R>,
): Promise<R> {
  const waiting = workingSet.waiting.add(read.name, read);
  return confirmation.then((outcome) => {
    workingSet.waiting.finish(waiting);
    if (waiting.result !== undefined)
      return waiting.result.then((result) => (result === NOT_KEPT ? read.miss() : result));
    const value = workingSet.take(read.name, outcome, read.reader, read.schema);
    if (value === NOT_KEPT) return read.miss(outcome.leftMs);
    return read.hit(value, workingSet.isRefreshDue);
  });
}
