/** The cached queries of an application process, and its writes. They use a tracked pool, and a pool of single tracked clients. */
import pg from 'pg';
import type { FollowedCache } from '#src/postgres/index.js';
import { TrackedPool } from '#src/postgres/pg/tracked-pool.js';
import { nowNs } from '../../harness/rows.js';
import type { Seeded } from '../../harness/seeded.js';
import type { Commit, QueryCall, Read } from './history.js';
import { USER_AND_TEAM } from './readers.js';
import { COUNTERS, drawUser, QUIET_ROWS, QUIET_TABLES } from './schema.js';

const OPTIONS = { cache: true, functions: { versions_of: {} } };
const CONNECTIONS = 2;
const RAISE = `UPDATE counters SET count = count + 1 WHERE id = $1 RETURNING raise_version('counters:' || id) AS version`;

export interface QueryNews {
  readonly reads: Read[];
  readonly commits: Commit[];
  readonly queryCalls: QueryCall[];
}

export class Queries {
  readonly #name: string;
  readonly #pools: readonly pg.Pool[];
  readonly #random: Seeded;
  readonly #news: () => QueryNews;

  get #unconfirmed(): number | undefined {
    return TrackedPool.of(this.#pools[0]).cache?.writes.unconfirmedWrites;
  }

  constructor(
    followed: Pick<FollowedCache, 'track'>,
    url: string,
    name: string,
    random: Seeded,
    news: () => QueryNews,
  ) {
    const create = (): pg.Pool =>
      new pg.Pool({ connectionString: url, max: CONNECTIONS })
        .on('error', () => {})
        .on('connect', (client) => client.on('error', () => {}));
    this.#pools = [
      followed.track(create(), OPTIONS),
      create().on('connect', (client) => followed.track(client, OPTIONS)),
    ];
    this.#name = name;
    this.#random = random;
    this.#news = news;
  }

  /** Half of the reads concern the few counters, so that they closely follow the writes of other processes. */
  read(): Promise<void> {
    const random = this.#random;
    if (random.chance(0.5)) return this.#readRow('counters', random.below(COUNTERS));
    const user = drawUser(random);
    return random.pick([
      () => this.#readRow('users', user),
      () => this.#readRow('orders', user),
      () => this.#readRow(random.pick(QUIET_TABLES), random.below(QUIET_ROWS)),
      () => this.#select(USER_AND_TEAM, `users:${user}`, user),
    ])();
  }

  /** Raises a counter, and reads it at once. */
  async write(): Promise<void> {
    const [id, pool] = [this.#random.below(COUNTERS), this.#random.pick(this.#pools)];
    const send = this.#random.pick([
      () => pool.query(RAISE, [id]),
      () => pool.query(`WITH raised AS (${RAISE}) TABLE raised`, [id]),
      () => inTransaction(pool, RAISE, [id]),
    ]);
    await this.#call('write', async () => {
      const unconfirmed = this.#unconfirmed;
      const [{ version }] = (await send()).rows;
      const isConfirmed = this.#unconfirmed === unconfirmed;
      const commit = { subject: `counters:${id}`, version, acknowledgedNs: nowNs() };
      this.#news().commits.push({ ...commit, process: this.#name, isConfirmed });
    });
    await this.#readRow('counters', id);
  }

  #readRow(table: string, id: number): Promise<void> {
    const column = table === 'orders' ? this.#random.pick(['user_id', 'owner_id']) : 'id';
    const text = `SELECT versions_of($1), count(*) FROM ${table} WHERE ${column} = $2`;
    return this.#select(text, `${table}:${id}`, id);
  }

  #select(text: string, key: string, id: number): Promise<void> {
    return this.#call('read', async () => {
      const startNs = nowNs();
      const { rows } = await this.#random.pick(this.#pools).query(text, [[key], id]);
      const [process, source] = [this.#name, `${this.#name}: the cached query for ${key}`];
      const read = { startNs, endNs: nowNs(), loadedNs: undefined, process, source };
      for (const [subject, version] of Object.entries<number>(rows[0].versions_of))
        this.#news().reads.push({ ...read, subject, version });
    });
  }

  async #call(kind: QueryCall['kind'], work: () => Promise<void>): Promise<void> {
    const startNs = nowNs();
    const error = await work().then(() => undefined, String);
    this.#news().queryCalls.push({ kind, startNs, endNs: nowNs(), error });
  }
}

async function inTransaction(pool: pg.Pool, text: string, values: unknown[]): Promise<pg.QueryResult> {
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    const result = await client.query(text, values);
    await client.query('COMMIT');
    client.release();
    return result;
  } catch (error) {
    client.release(true);
    throw error;
  }
}
