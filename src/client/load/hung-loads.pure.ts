/**
 * Decides when to take a key away from a process whose loader hangs. That process keeps renewing its load lease until `hardTimeout`,
 * so every read elsewhere would wait for `waitTimeout`, query the database, and store nothing.
 *
 * A query that is slow for everybody must keep its lease, or its value would never be stored. A read therefore revokes the lease
 * only if its own loader has succeeded, and has taken a fraction of the time that the read had waited. The next read then stores the value.
 */

/** A load counts as hung once it has taken this many times as long as another load of its key. */
const HUNG_FACTOR = 4;
/** A short `waitTimeout` must not make the ordinary variation of a query look like a hang. */
const MIN_HUNG_MS = 1_000;

export function isHung(awaitedMs: number, ownLoadMs: number): boolean {
  return awaitedMs >= Math.max(MIN_HUNG_MS, HUNG_FACTOR * ownLoadMs);
}
