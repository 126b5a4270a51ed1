/**
 * The cached queries of an application process, and its writes. They use a tracked pool, and a pool of single tracked clients.
 * Locks and jobs let a process find out about a commit from PostgreSQL, before the write has resolved in its own process.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import type { CachedQueryStats } from '#layers/client';
import type { FollowedCache } from '#src/postgres/index.js';
import { nowNs } from '../../harness/rows.js';
import type { Seeded } from '../../harness/seeded.js';
import { watchFlags } from './flag-watch.js';
import type { Commit, QueryCall, Read } from './history.js';
import { USER_AND_TEAM } from './readers.js';
import { drawUser, QUIET_ROWS, QUIET_TABLES, WRITTEN_ROWS, WRITTEN_TABLES } from './schema.js';
import type { Sighting } from './visibility.js';

export const FUNCTIONS = { versions_of: {} };
const CONNECTIONS = 2;
/** All processes ask for a lock at the multiples of this time, so that one has to wait for the other. */
const ROUND_MS = 300;
const MAX_WRITE_PAUSE_MS = 80;

const update = (table: string, count: string): string =>
  `UPDATE ${table} SET count = ${count} WHERE id = $1 RETURNING raise_version('${table}:' || id) AS version`;
const RAISE = update('counters', 'count + 1');
/** Each lock protects the account whose ID is its index. */
const LOCKS = ['SELECT pg_advisory_xact_lock($1)', 'SELECT FROM accounts WHERE id = $1 FOR UPDATE'];
const CLAIM = `DELETE FROM jobs WHERE id = (SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)
  RETURNING ticket_id, version`;

export interface QueryNews {
  readonly reads: Read[];
  readonly commits: Commit[];
  readonly sightings: Sighting[];
  readonly queryCalls: QueryCall[];
}

type Followed = Pick<FollowedCache, 'track' | 'stats'>;
export type CachingPools = (create: () => pg.Pool) => readonly pg.Pool[];

export function trackedPools(followed: Followed): CachingPools {
  const options = { cache: true, functions: FUNCTIONS };
  return (create) => [
    followed.track(create(), options),
    create().on('connect', (client) => followed.track(client, options)),
  ];
}

export class Queries {
  readonly #followed: Followed;
  readonly #name: string;
  readonly #pools: readonly pg.Pool[];
  readonly #untracked: pg.Pool;
  readonly #flags = watchFlags();
  readonly #random: Seeded;
  readonly #news: () => QueryNews;

  constructor(
    followed: Followed,
    pools: CachingPools,
    url: string,
    name: string,
    random: Seeded,
    news: () => QueryNews,
  ) {
    const create = (config?: pg.PoolConfig): pg.Pool =>
      new pg.Pool({ connectionString: url, max: CONNECTIONS, ...config })
        .on('error', () => {})
        .on('connect', (client) => client.on('error', () => {}));
    this.#pools = pools(create);
    // A claim that waited for the standby would give the cache time to catch up.
    this.#untracked = create({ options: '-c synchronous_commit=off' });
    this.#followed = followed;
    this.#name = name;
    this.#random = random;
    this.#news = news;
  }

  /** Most reads concern the few rows that the processes write, so that they closely follow those writes. */
  read(): Promise<unknown> {
    const random = this.#random;
    if (random.chance(0.6)) return this.#readRow(random.pick(WRITTEN_TABLES), random.below(WRITTEN_ROWS));
    const user = drawUser(random);
    return random.pick([
      () => this.#readRow('users', user),
      () => this.#readRow('orders', user),
      () => this.#readRow(random.pick(QUIET_TABLES), random.below(QUIET_ROWS)),
      () => this.#select(USER_AND_TEAM, `users:${user}`, user),
    ])();
  }

  /** Makes one write of each kind. They must not overlap, because `#commit` tells from the counters of the process what became of each. */
  async write(): Promise<void> {
    await this.#raiseCounter();
    await sleep(this.#random.below(MAX_WRITE_PAUSE_MS));
    await this.#addJob();
    const round = Math.ceil(nowNs() / 1e6 / ROUND_MS);
    await sleep(Math.max(0, round * ROUND_MS - nowNs() / 1e6));
    await this.#takeTurn(round % LOCKS.length);
  }

  /** Claims a job, if there is one, on a connection that the library does not know, and reads its ticket through a caching pool. */
  async work(): Promise<void> {
    const job = (await this.#call('write', () => this.#untracked.query(CLAIM)))?.rows[0];
    if (job === undefined) return;
    const { ticket_id: id, version } = job;
    this.#news().sightings.push({ subject: `tickets:${id}`, version, atNs: nowNs() });
    await this.#readRow('tickets', id, 'job');
  }

  /** Raises a counter, and reads it at once. */
  async #raiseCounter(): Promise<void> {
    const [id, pool] = [this.#random.below(WRITTEN_ROWS), this.#random.pick(this.#pools)];
    const subject = `counters:${id}`;
    const send = (text: string) => this.#commit(subject, async () => versionIn(await pool.query(text, [id])));
    await this.#call(
      'write',
      this.#random.pick([
        () => send(RAISE),
        () => send(`WITH raised AS (${RAISE}) TABLE raised`),
        () => this.#inTransaction(subject, async (client) => versionIn(await client.query(RAISE, [id]))),
      ]),
    );
    await this.#readRow('counters', id);
  }

  #addJob(): Promise<unknown> {
    const id = this.#random.below(WRITTEN_ROWS);
    return this.#call('write', () =>
      this.#inTransaction(`tickets:${id}`, async (client) => {
        const version = versionIn(await client.query(update('tickets', 'count + 1'), [id]));
        await client.query('INSERT INTO jobs (ticket_id, version) VALUES ($1, $2)', [id, version]);
        return version;
      }),
    );
  }

  /** Reads an account under its lock, and writes the next number. The update of the previous holder is lost if that read is stale. */
  #takeTurn(id: number): Promise<unknown> {
    const subject = `accounts:${id}`;
    return this.#call('write', () =>
      this.#inTransaction(subject, async (client) => {
        await client.query(LOCKS[id], [id]);
        const atNs = nowNs();
        const count = await this.#readRow('accounts', id, 'lock');
        if (count === undefined) throw new Error('The account could not be read.');
        const version = versionIn(await client.query(update('accounts', '$2'), [id, count + 1]));
        this.#news().sightings.push({ subject, version: version - 1, atNs });
        return version;
      }),
    );
  }

  /** @param work Returns the version that it has written. */
  async #inTransaction(subject: string, work: (client: pg.PoolClient) => Promise<number>): Promise<void> {
    const client = await this.#random.pick(this.#pools).connect();
    try {
      await client.query('BEGIN');
      const version = await work(client);
      await this.#commit(subject, () => client.query('COMMIT').then(() => version));
      client.release();
    } catch (error) {
      client.release(true);
      throw error;
    }
  }

  /** Records the call that commits. A read whose effect is not known yet can change the same counters, which only excuses the write. */
  async #commit(subject: string, send: () => Promise<number>): Promise<void> {
    const [flags, unconfirmed, startNs] = [{ ...this.#flags }, this.#stats()?.unconfirmedWrites, nowNs()];
    const version = await send();
    const acknowledgedNs = nowNs();
    const hasRisen = (count: keyof typeof flags): boolean => this.#flags[count] > flags[count];
    const flag = hasRisen('onEveryTable') ? 'every table' : hasRisen('onRows') ? 'rows' : 'tables';
    this.#news().commits.push({
      subject,
      version,
      acknowledgedNs,
      process: this.#name,
      isConfirmed: this.#stats()?.unconfirmedWrites === (unconfirmed ?? 0),
      announcement: { startNs, flag, isUndelivered: hasRisen('undelivered') },
    });
  }

  #readRow(table: string, id: number, purpose?: Read['purpose']): Promise<number | undefined> {
    const column = table === 'orders' ? this.#random.pick(['user_id', 'owner_id']) : 'id';
    const text = `SELECT versions_of($1), count(*) FROM ${table} WHERE ${column} = $2`;
    return this.#select(text, `${table}:${id}`, id, purpose);
  }

  /** Returns the version of `key`, or undefined if the query has failed. */
  #select(text: string, key: string, id: number, purpose?: Read['purpose']): Promise<number | undefined> {
    return this.#call('read', async () => {
      const [wasAbsent, startNs] = [this.#stats()?.channel === 'absent', nowNs()];
      const { rows } = await this.#random.pick(this.#pools).query(text, [[key], id]);
      const [endNs, process] = [nowNs(), this.#name];
      const lacksChannel = wasAbsent || this.#stats()?.channel === 'absent';
      const source = `${process}: the cached query for ${key}${purpose ? `, after a ${purpose},` : ''}`;
      const read = { startNs, endNs, loadedNs: undefined, process, source, purpose, lacksChannel };
      for (const [subject, version] of Object.entries<number>(rows[0].versions_of))
        this.#news().reads.push({ ...read, subject, version });
      return rows[0].versions_of[key];
    });
  }

  async #call<T>(kind: QueryCall['kind'], work: () => Promise<T>): Promise<T | undefined> {
    const startNs = nowNs();
    let error: string | undefined;
    const result = await work().catch((cause) => void (error = String(cause)));
    this.#news().queryCalls.push({ kind, startNs, endNs: nowNs(), error });
    return result;
  }

  #stats(): CachedQueryStats | undefined {
    return this.#followed.stats().cachedQueries;
  }
}

function versionIn({ rows }: pg.QueryResult): number {
  return rows[0].version;
}
