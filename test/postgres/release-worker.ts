/** An application process of this version or of a release. It answers each request of release-host.ts with one message. */
import pg from 'pg';
import type { createCache } from '#layers/client';
import type { FollowedStats, followPostgres } from '#src/postgres/index.js';
import type { WriteWaits } from '#src/postgres/queries/write-waits.js';
import { buildRelease } from '../harness/releases.js';
import { type Identity, joinHost } from '../harness/worker-host.js';

export interface Settings extends Identity {
  /** It is undefined for this version. */
  readonly commit: string | undefined;
  readonly cacheUrl: string;
  readonly prefix: string;
  readonly followedUrl: string;
  readonly poolUrl: string;
}

/** Without SQL, the process only reports its statistics. */
export interface Request {
  readonly text?: string;
  readonly values?: unknown[];
}

export interface Reply {
  readonly rows: unknown[];
  readonly stats: FollowedStats;
}

interface Modules {
  readonly createCache: typeof createCache;
  readonly followPostgres: typeof followPostgres;
  readonly WriteWaits: typeof WriteWaits;
}

const [{ commit, cacheUrl, prefix, followedUrl, poolUrl }, send] = joinHost<Settings, Reply>();
const release = commit === undefined ? undefined : await buildRelease(commit);
const load = (path: string): Promise<Modules> =>
  release?.load(path) ?? import(new URL(`../../${path}`, import.meta.url).href);
const [client, postgres, waits] = await Promise.all(
  ['client/index.js', 'postgres/index.js', 'postgres/queries/write-waits.js'].map(load),
);
// On a busy machine, a write could otherwise resolve without its confirmation.
waits.WriteWaits.prototype.maxWaitMs = () => 60_000;

const cache = client.createCache({ url: cacheUrl, prefix, ttl: '1h', deadline: '10s' });
const followed = postgres.followPostgres(cache, { url: followedUrl, maxLag: '1m' });
const pool = followed.track(new pg.Pool({ connectionString: poolUrl, max: 1 }), { cache: true });
await followed.ready();

process.on('message', async ({ text, values }: Request) => {
  const rows = text === undefined ? [] : (await pool.query(text, values)).rows;
  send({ rows, stats: followed.stats() });
});
process.once('SIGTERM', () => void cache.close().then(() => process.exit(0)));
send({ rows: [], stats: followed.stats() });
