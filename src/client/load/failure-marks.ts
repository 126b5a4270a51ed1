/**
 * Tells waiting processes why a load has stored nothing. After a few loads that were invalidated, they stop waiting
 * (contended-keys.pure.ts). After loads that have failed, they must keep taking turns, or they would all query a failing
 * database at once.
 *
 * The mark is an empty entry beside the key. It is not a failure in the key's load lease, because the server would then grant no
 * other lease, and processes that share errors would reject. A mark is only a hint, so its own errors are ignored.
 */

import { FAILURE_SUFFIX, type Payload } from '../../engines/index.js';
import type { Dispatcher } from '../dispatch/key-order-dispatcher.js';

/** This is twice the longest pause of a reader that polls the server. */
const MARK_MS = 1_000;
const MARK: Payload = { data: '', isAbsent: true, ttlMs: MARK_MS, freshMs: MARK_MS, loadMs: 1 };

/** Call this before the load lease is released, because that wakes the waiting processes. */
export function markFailure({ engine, deadlineMs, writes }: Dispatcher, name: string): void {
  void writes.add(engine.put(name + FAILURE_SUFFIX, MARK, deadlineMs).catch(() => {}));
}

export function hasFailureMark(dispatcher: Dispatcher, name: string): Promise<boolean> {
  return dispatcher.ask(name + FAILURE_SUFFIX, 'look').then(
    ({ status }) => status === 'hit',
    () => false,
  );
}

export function isFailureMark(name: string): boolean {
  return name.endsWith(FAILURE_SUFFIX);
}
