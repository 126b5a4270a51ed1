/** What following costs while nothing is read or written. The deployments are idle, so they are measured at the same time. */
import { sleep } from '../processes.js';
import type { Deployment } from './deployment.js';
import type { PostgresBenchOptions } from './main.js';
import { inTurns, medianOf, type Table, tableOf, watchCpu } from './rounds.js';

/** An idle process sends its marks and polls the database at this interval, so each round sees them once. */
const ROUND_MS = 20_000;
const SETTLE_MS = 5_000;
const COUNTERS = `SELECT pg_current_wal_insert_lsn() - '0/0' AS bytes, sum(calls) AS statements
  FROM pg_stat_statements WHERE query NOT LIKE '%pg_stat_%'`;

export async function measureIdle(
  deployments: readonly Deployment[],
  { rounds }: PostgresBenchOptions,
): Promise<Table> {
  const results = await Promise.all(
    deployments.map(async (deployment) => {
      await deployment.scaleTo(3);
      await sleep(SETTLE_MS);
      const [measured] = await inTurns([deployment], Math.ceil(rounds / 3), measure);
      return measured;
    }),
  );
  return tableOf(deployments, results, {
    'CPU of the reader, ms/s': medianOf(({ reader }) => reader, 1),
    'of the spare, ms/s': medianOf(({ spare }) => spare, 1),
    'of the third process, ms/s': medianOf(({ waiting }) => waiting, 1),
    'of the cache server, ms/s': medianOf(({ cache }) => cache, 1),
    'of PostgreSQL, ms/s': medianOf(({ postgres }) => postgres, 1),
    'SQL statements per second': medianOf(({ statements }) => statements, 1),
    'log (WAL), bytes per second': medianOf(({ bytes }) => bytes),
  });
}

async function measure(deployment: Deployment) {
  const pids = [await deployment.backendPids(), [deployment.server.pid]];
  for (const role of ['reader', 'spare', 'waiting'] as const) pids.push([(await deployment.find(role)).pid]);
  const [before] = await deployment.postgres.sql(COUNTERS);
  const startMs = performance.now();
  const watches = pids.map((some) => watchCpu(...some));
  await sleep(ROUND_MS);
  const usedMs = watches.map((watch) => watch());
  const [after] = await deployment.postgres.sql(COUNTERS);
  const seconds = (performance.now() - startMs) / 1_000;
  const [postgres, cache, reader, spare, waiting] = usedMs.map((ms) => ms / seconds);
  const [statements, bytes] = ['statements', 'bytes'].map((name) => (after[name] - before[name]) / seconds);
  return { reader, spare, waiting, cache, postgres, statements, bytes };
}
