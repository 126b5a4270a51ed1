/**
 * The holders of a pool's connections may be waiting for loaders that need a connection themselves. Two things prevent a deadlock:
 *
 * - While at least half of the connections are held but idle, loaders go first in the queue. Otherwise, each free connection
 *   could go to one more transaction that then waits for them.
 * - If the pool has come to a halt nevertheless, the cache is notified, and releases callers (client/load/blocked-callers.ts).
 *   One idle holder is enough for a stall, because the queries of all others may be waiting for its locks.
 */
import type { Client, Pool, PoolClient } from 'pg';
import { currentLoader } from '../../client/adapter-api.js';
import type { TimeSource } from '../../engines/index.js';
import type { Callback } from './bound-callback.js';
import { internalsOf, queuedCallersOf } from './pg-internals.js';

/** A holder that sends no statement for this long is probably waiting for something else. */
const IDLE_MS = 5;
export const STALL_MS = 200;

/** Changes the pool in place. */
export function preventStalls(pool: Pool, time: TimeSource): void {
  let acquiredMs = time.now();
  /** When each connection was acquired, or finished its latest query. */
  const usedMs = new Map<PoolClient, number>();
  /** The entries of the pool's queue that belong to loaders. */
  const ofLoaders = new WeakSet<object>();
  const queueOf = (): object[] => queuedCallersOf(pool);
  /** The times are kept only once a loader has used the pool. */
  let hasLoaders = false;

  const markUsed = (client: PoolClient): void => {
    if (hasLoaders && usedMs.has(client)) usedMs.set(client, time.now());
  };
  /** Counts only while callers are waiting, because every connection then has a holder. */
  const countIdleHolders = (idleMs: number): number => {
    if (pool.waitingCount === 0) return 0;
    const sinceMs = time.now() - idleMs;
    let count = 0;
    usedMs.forEach((ms, client) => {
      if (ms <= sinceMs && internalsOf(client as unknown as Client).readyForQuery) count++;
    });
    return count;
  };
  const isStalled = (): boolean => time.now() - acquiredMs >= STALL_MS && countIdleHolders(STALL_MS) > 0;

  pool.on('acquire', (client) => {
    if (!usedMs.has(client)) client.on('drain', () => markUsed(client));
    if (hasLoaders) acquiredMs = time.now();
    usedMs.set(client, acquiredMs);
  });
  pool.on('remove', (client) => usedMs.delete(client));
  pool.on('release', (_error, client) => {
    if (!hasLoaders) return;
    markUsed(client);
    if (2 * countIdleHolders(IDLE_MS) < usedMs.size) return;
    const queue = queueOf();
    const at = queue.findIndex((entry) => ofLoaders.has(entry));
    if (at > 0) queue.unshift(...queue.splice(at, 1));
  });

  const connect = pool.connect.bind(pool) as Callback;
  pool.connect = ((callback?: Callback) => {
    const loader = currentLoader();
    if (loader === undefined) return connect(callback);
    if (!hasLoaders) {
      hasLoaders = true;
      acquiredMs = time.now();
      for (const client of usedMs.keys()) markUsed(client);
    }
    const { length } = queueOf();
    const result = connect(callback);
    const entry = queueOf()[length];
    if (entry !== undefined) {
      ofLoaders.add(entry);
      loader.isStalled = () => isStalled() && queueOf().includes(entry);
    }
    return result;
  }) as Pool['connect'];
}
