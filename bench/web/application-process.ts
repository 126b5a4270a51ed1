/**
 * The application that is measured: a `node:http` server that reads three products for each request.
 *
 *   GET /4/17/9        reads the products 4, 17 and 9, concurrently unless the setup says otherwise
 *   GET /4/17/9/2/5    first invalidates the product 2, and awaits that. On PostgreSQL, it begins by writing the version 5.
 *
 * The response is `[time, id, version, id, version, id, version]`. The time is taken after the invalidation and before
 * the reads, from the monotonic clock that all processes share. After an invalidation, its duration in milliseconds is
 * appended. An error ends the process, and with it the benchmark.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Session } from 'node:inspector/promises';
import type { AddressInfo } from 'node:net';
import { PerformanceObserver } from 'node:perf_hooks';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { type CacheSetup, openCache } from './caches.js';
import { Database } from './database.js';
import { PostgresDatabase } from './postgres-database.js';

export interface ApplicationSetup extends CacheSetup {
  readonly databasePath: string;
  /** If this is set, the products are in PostgreSQL instead. */
  readonly postgresUrl: string | undefined;
  readonly valueKb: number;
  readonly isSequential: boolean;
}

/** After the setup, the process answers these messages. */
export type Question = 'port' | 'counts' | 'heap' | 'start profile' | 'stop profile';

/** The answer to `counts`, which covers the time since that question was last asked. */
export interface Counts {
  readonly loads: number;
  readonly nearHits: number;
  /** The longest pause of the garbage collector. */
  readonly longestPauseMs: number;
}

const SAMPLING_INTERVAL_US = 250;

let longestPauseMs = 0;
new PerformanceObserver((pauses) => {
  for (const { duration } of pauses.getEntries()) longestPauseMs = Math.max(longestPauseMs, duration);
}).observe({ type: 'gc' });

const [setup] = (await once(process, 'message')) as [ApplicationSetup];
const postgres = setup.postgresUrl === undefined ? undefined : new PostgresDatabase(setup.postgresUrl);
const database = postgres ?? new Database(setup.databasePath, setup.valueKb);
const cache = await openCache(setup, (id) => database.load(id), postgres);

// The connections are idle while other rows start.
const withoutTimeouts = { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 };
const server = createServer(withoutTimeouts, async (request, response) => {
  const [, first, second, third, changed, version] = (request.url as string).split('/');
  const deleteMs = changed === undefined ? undefined : await invalidate(Number(changed), Number(version));
  const timeNs = Number(process.hrtime.bigint());
  const [a, b, c] = setup.isSequential
    ? [await cache.read(Number(first)), await cache.read(Number(second)), await cache.read(Number(third))]
    : await Promise.all([cache.read(Number(first)), cache.read(Number(second)), cache.read(Number(third))]);
  const body = [timeNs, a.id, a.version, b.id, b.version, c.id, c.version];
  if (deleteMs !== undefined) body.push(deleteMs);
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify(body));
});
await once(server.listen(0, '127.0.0.1'), 'listening');

async function invalidate(id: number, version: number): Promise<number> {
  const startMs = performance.now();
  if (postgres !== undefined) await postgres.update(id, version);
  await cache.invalidate(id);
  return performance.now() - startMs;
}

let counted = { loads: 0, nearHits: 0 };
function takeCounts(): Counts {
  const totals = { loads: database.loads - (cache.servedLoads?.() ?? 0), nearHits: cache.nearHits?.() ?? 0 };
  const counts = {
    loads: totals.loads - counted.loads,
    nearHits: totals.nearHits - counted.nearHits,
    longestPauseMs,
  };
  counted = totals;
  longestPauseMs = 0;
  return counts;
}

const inspector = new Session();
const answers: Record<Question, () => unknown> = {
  port: () => (server.address() as AddressInfo).port,
  counts: takeCounts,
  heap: async () => {
    inspector.connect();
    await inspector.post('HeapProfiler.collectGarbage');
    // Disconnecting inside the inspector's own callback would deadlock.
    await nextIteration();
    inspector.disconnect();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  },
  'start profile': async () => {
    inspector.connect();
    await inspector.post('Profiler.enable');
    await inspector.post('Profiler.setSamplingInterval', { interval: SAMPLING_INTERVAL_US });
    return inspector.post('Profiler.start');
  },
  'stop profile': async () => {
    const { profile } = await inspector.post('Profiler.stop');
    inspector.disconnect();
    return profile;
  },
};
process.on('message', async (question: Question) => process.send?.(await answers[question]()));
process.on('disconnect', () => process.exit());
process.send?.('ready');
