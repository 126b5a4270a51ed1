/** What `settled` and `close` wait for: answers of the cache, and the work that follows from them. */
import type { CacheContext } from '../cache-context.js';
import { pause } from '../time.js';

const POLL_MS = 5;

/** For `settled`: resolves when all reads, loads, writes and invalidations that have begun are done. */
export async function workSettled(context: CacheContext): Promise<void> {
  const { table, loading, regions, writes } = context;
  await Promise.allSettled(context.batches.unfinished());
  const others = regions?.settled();
  await untilDeadline(context, () => table.size === 0);
  await loading.settled();
  await writes.settled();
  await others;
}

/** For `close`: gives back the leases of running loads, and resolves when the server has answered all writes. */
export async function leasesGivenBack(context: CacheContext): Promise<void> {
  const { leases, waiters, writes } = context;
  for (const lease of leases) void lease.giveBack();
  // Reads that wait for another process load without the cache.
  waiters.wakeAll();
  // An answer under way may grant a lease, which can only be given back over this connection.
  await untilDeadline(context, () => context.unansweredReads === 0);
  for (const lease of leases) void lease.giveBack();
  await writes.settled();
}

/** Resolves when `isDone`, or after the deadline of reads, by which all have ended. */
async function untilDeadline({ time, deadlineMs }: CacheContext, isDone: () => boolean): Promise<void> {
  const endMs = time.now() + deadlineMs;
  while (!isDone() && time.now() < endMs) await pause(time, POLL_MS);
}
