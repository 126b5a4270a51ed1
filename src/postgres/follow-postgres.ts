/** The entry point of `nuthatch/postgres`, and its options. */
import { createHash } from 'node:crypto';
import { checkCache, checkOptions, type OptionRule } from '../adapters/index.js';
import { DURATION_FORMS, durationMs } from '../base/index.js';
import { AdapterApi } from '../client/adapter-api.js';
import { type Cache, ClientError, ClientOptionsError, type Duration } from '../client/index.js';
import { hostTime } from '../engines/index.js';
import { Follower } from './follower/follower.js';
import { targetOfOption } from './pg/connection-target.js';
import { checkConnectionOption, checkPg } from './pg/pg-connection.js';
import { PgDatabase } from './pg/pg-database.js';
import type { FollowedCache } from './reads/followed-cache.js';
import { FollowedReads } from './reads/followed-reads.js';

/**
 * The options of `followPostgres`.
 *
 * @example
 * followPostgres(cache, { url: 'postgres://cache@db1/shop', replicas: ['postgres://cache@db2/shop'], maxLag: '10s' });
 */
export interface FollowOptions {
  /**
   * The URL of the primary that the application writes to. Its role needs the `REPLICATION` attribute, and no privilege on
   * any table. It is required. The connection strings of psql work too, such as `'host=db1,db2 dbname=shop'`. In a URL,
   * `sslmode` has the stricter meaning that `pg` gives it. The type allows `undefined` so that you can pass an environment variable.
   */
  readonly url: string | undefined;
  /**
   * The longest time for which a read may miss a commit, from 200 ms to a day. If the cache falls further behind, values
   * are cached for a second at most until it has caught up. Default: `'5s'`.
   */
  readonly maxLag?: Duration | undefined;
  /**
   * The URLs of all standbys that loaders read from, in any process. A change is invalidated only after each of them has
   * replayed it. Default: none.
   */
  readonly replicas?: readonly string[] | undefined;
  /**
   * The name of the publication, with up to 40 letters, digits, `_` and `-`. It also separates the keys of several
   * databases that one cache follows. Default: `'nuthatch'`.
   */
  readonly name?: string | undefined;
  /**
   * The share of the hits, from 0 to 1, that are compared with the database in order to find stale values. The caller of such a
   * hit waits while its loader or its query runs again. A stale value is deleted and loaded again, and causes a warning. Default: 0.
   */
  readonly verify?: number | undefined;
  /**
   * Whether the processes announce their writes to each other, which lets cached queries be served from memory. Every write then sends
   * messages to all processes, so turn it off in all of them if you have hundreds, and many writes. Default: true.
   */
  readonly channel?: boolean | undefined;
  /** Further options for each `pg.Client`. Its `ssl` and its `password`, which may be a function, override those of the URLs. Default: none. */
  readonly connection?: object | undefined;
}

const MIN_LAG_MS = 200;
const MAX_LAG_MS = 86_400_000;

/** The URLs are checked separately, because a message must not show their passwords. */
const anything: OptionRule = ['anything', () => true];
const rules: Record<keyof FollowOptions, OptionRule> = {
  url: anything,
  maxLag: [
    `a duration from ${MIN_LAG_MS} ms to a day (${DURATION_FORMS})`,
    (given) => durationMs(given as Duration) >= MIN_LAG_MS && durationMs(given as Duration) <= MAX_LAG_MS,
  ],
  replicas: anything,
  name: [
    'a string of up to 40 letters, digits, _ and -',
    (given) => typeof given === 'string' && /^[\w-]{1,40}$/.test(given),
  ],
  verify: [
    'a number from 0 to 1, such as 0.001',
    (given) => typeof given === 'number' && given >= 0 && given <= 1,
  ],
  channel: ['a boolean', (given) => typeof given === 'boolean'],
  connection: anything,
};

/**
 * Makes a cache follow PostgreSQL. The queries and values that are cached through the result are invalidated when the rows behind them
 * change, whoever changes them. Call it once in every process. The processes elect one of them to read the
 * database's log.
 *
 * It requires PostgreSQL 15 or newer with `wal_level = logical`, a publication of your tables, and the package `pg`.
 *
 * @param cache The cache that stores the values.
 * @param options The URL of the database, and further options.
 * @returns The view through which to read. It can be used immediately.
 * @throws {ClientError} `OPTIONS` if an option is invalid or `pg` is not installed, or `ARGUMENT` if `cache` is not an
 *   open cache.
 * @example
 * const followed = followPostgres(cache, { url: process.env.READER_URL });
 * const pool = followed.track(new pg.Pool({ connectionString: process.env.DATABASE_URL }), { cache: true });
 * const { rows } = await pool.query('SELECT * FROM users');
 */
export function followPostgres<V = unknown>(
  cache: Cache<V, never>,
  options: FollowOptions,
): FollowedCache<V> {
  checkCache('followPostgres', cache);
  if (cache.isClosed)
    throw new ClientError('ARGUMENT', 'followPostgres expects an open cache, but this one is closed.');
  if (typeof options === 'string')
    throw new ClientOptionsError([
      'followPostgres expects an options object, but received a string. Pass { url }.',
    ]);
  checkOptions('followPostgres', options, rules);
  const {
    name = 'nuthatch',
    maxLag = '5s',
    verify = 0,
    channel: usesChannel = true,
    connection = {},
  } = options;
  const problems: string[] = [];
  const { url } = checkUrl('url', options.url, problems);
  const replicas = checkReplicas(options.replicas ?? [], problems);
  checkConnectionOption(connection, problems);
  if (problems.length > 0) throw new ClientOptionsError(problems);
  checkPg();

  const api = new AdapterApi(cache as Cache);
  // The URL can contain a password, and the ID is visible to the whole process.
  const id = createHash('sha256')
    .update(JSON.stringify([api.serversId, cache.prefix, name, url]))
    .digest('hex');
  const connect = (onSent: Follower['onSent']): PgDatabase =>
    new PgDatabase({ url, replicas, publication: name, connection, onSent });
  const follower = new Follower(
    api,
    connect,
    { id, name, verify, usesChannel, maxLagMs: durationMs(maxLag) },
    hostTime,
  );
  return FollowedReads.of(api, follower) as unknown as FollowedCache<V>;
}

/** Returns the trimmed URL, and the `host:port` of its servers. */
function checkUrl(
  option: string,
  given: unknown,
  problems: string[],
): { url: string; addresses: readonly string[] } {
  const url = typeof given === 'string' ? given.trim() : '';
  const actual =
    given === undefined || typeof given === 'string' ? 'is not set' : `is of type ${typeof given}`;
  const target =
    url === ''
      ? `must be a string such as 'postgres://user:password@host:5432/database', but ${actual}.`
      : targetOfOption(url);
  if (typeof target !== 'string') return { url, addresses: target.addresses };
  problems.push(`${option} ${target}`);
  return { url, addresses: [] };
}

/** Returns the URLs by their addresses. */
function checkReplicas(given: unknown, problems: string[]): Map<string, string> {
  if (!Array.isArray(given)) problems.push('replicas must be an array of URLs.');
  const entries = (Array.isArray(given) ? given : []).map((one, at): [string, string] => {
    const { url, addresses } = checkUrl(`replicas[${at}]`, one, problems);
    if (addresses.length > 1)
      problems.push(`replicas[${at}] has several hosts. List each standby by itself.`);
    return [addresses[0], url];
  });
  return new Map(entries);
}
