/** One process of tenants.ts. It follows the database from its first request on, so that all processes can start together. */
import { createRequire } from 'node:module';
import { createCache } from 'nuthatch';
import pg from 'pg';
import type * as Postgres from '#src/postgres/index.js';
import { sleep } from '../processes.js';
import type { Connections } from './application.js';

const { followPostgres }: typeof Postgres = createRequire(import.meta.url)('nuthatch/postgres');

const QUERY_INTERVAL_MS = 100;

/** The process catches up, and repeats this query until it is a hit, or the time is up. It answers whether it has had a hit. */
export interface Request {
  readonly text: string;
  readonly maxMs: number;
}

// On a small machine, each process would warn that the start is slow.
process.removeAllListeners('warning');
process.once('disconnect', () => process.exit());
process.once('message', async ({ cacheUrl, databaseUrl }: Connections) => {
  const cache = createCache({ url: cacheUrl, prefix: `${databaseUrl}:`, ttl: '1h', deadline: '10s' });
  const pool = new pg.Pool({ connectionString: databaseUrl, max: 1, idleTimeoutMillis: 0 });
  let followed: Postgres.FollowedCache | undefined;
  process.on('message', async ({ text, maxMs }: Request) => {
    followed ??= followPostgres(cache, { url: databaseUrl });
    followed.track(pool, { cache: true });
    // Without this, the hit could come before the reader has noticed the altered table.
    await followed.ready().catch(() => {});
    const served = (): number => followed?.stats().cachedQueries?.served ?? 0;
    const [before, endMs] = [served(), performance.now() + maxMs];
    while (served() === before && performance.now() < endMs)
      await Promise.all([pool.query(text), sleep(QUERY_INTERVAL_MS)]);
    process.send?.(served() > before);
  });
  await cache.ready();
  process.send?.('ready');
});
