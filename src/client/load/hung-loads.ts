/**
 * Takes a key away from a process whose loader hangs. That process keeps renewing its load lease until `hardTimeout`, so every
 * read elsewhere would wait for `waitTimeout`, query the database, and store nothing.
 *
 * A query that is slow for everybody must keep its lease, or its value would never be stored. A read therefore revokes the lease
 * only if its own loader has succeeded in a fraction of the time that it had waited for that one load. The next read then stores the value.
 */
import type { Dispatcher } from '../dispatch/key-order-dispatcher.js';

/** A load counts as hung once it has taken this many times as long as another load of its key. */
const HUNG_FACTOR = 4;
/** A short `waitTimeout` must not make the ordinary variation of a query look like a hang. */
const MIN_HUNG_MS = 1_000;

/** Call this when a loader has succeeded. The errors are ignored, because `hardTimeout` ends the lease too. */
export function revokeIfHung(dispatcher: Dispatcher, name: string, awaitedMs: number, loadMs: number): void {
  if (awaitedMs < Math.max(MIN_HUNG_MS, HUNG_FACTOR * loadMs)) return;
  const { engine, deadlineMs, writes } = dispatcher;
  const revoked = dispatcher
    .ask(name, 'look')
    .then(({ status }) => status !== 'hit' && engine.markStale(name, deadlineMs));
  void writes.add(revoked.catch(() => false));
}
