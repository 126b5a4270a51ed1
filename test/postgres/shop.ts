/**
 * A database on a real PostgreSQL, a cache that follows it, and the values that a test watches. Each value is the result of a
 * query that is built from its own `dependsOn`, so PostgreSQL decides which rows match.
 */
import assert from 'node:assert/strict';
import { inspect, isDeepStrictEqual } from 'node:util';
import pg from 'pg';
import type { TestContext } from 'vitest';
import { type Cache, CacheMemory, createCache } from '#layers/client';
import { type FollowedCache, type FollowOptions, followPostgres } from '#src/postgres/index.js';
import { eventually } from '../harness/eventually.js';
import { startPostgres, type TestPostgres } from '../harness/postgres.js';

const POLL = { intervalMs: 25 };

type Columns = Readonly<Record<string, string | number | bigint | Date | null>>;

export interface Watched {
  readonly key: string;
  readonly table: string;
  readonly columns: Columns;
  /** The query. By default, it selects the rows that the value depends on. */
  readonly query: pg.QueryConfig;
}

/** Starts a server for many shops. Its role `cache` has no privilege other than REPLICATION. */
export async function startServer(settings: Record<string, string | number> = {}): Promise<TestPostgres> {
  const postgres = (await startPostgres({
    wal_level: 'logical',
    max_replication_slots: 40,
    max_wal_senders: 40,
    max_prepared_transactions: 2,
    autovacuum: 'off',
    ...settings,
  })) as TestPostgres;
  await postgres.sql('CREATE ROLE cache LOGIN REPLICATION');
  return postgres;
}

export class Shop {
  static #count = 0;
  readonly database = `shop${++Shop.#count}`;
  /** The running instances of the application. Reads go through the newest one. */
  readonly instances: FollowedCache[] = [];
  /** The cache of the newest instance. */
  cache!: Cache;
  readonly #test: TestContext;
  readonly #postgres: TestPostgres;
  readonly #memory = new CacheMemory();
  readonly #watched: Watched[] = [];
  #writer!: pg.Pool;
  #reader!: pg.Pool;

  /** Creates the database. `options` are those of CREATE DATABASE. All connections are closed when the test ends. */
  static async create(
    test: TestContext,
    postgres: TestPostgres,
    schema: string,
    options = '',
  ): Promise<Shop> {
    const shop = new Shop(test, postgres);
    await postgres.sql(`CREATE DATABASE ${shop.database} ${options}`);
    shop.#writer = shop.#reader = shop.#pool(postgres);
    await shop.sql(schema);
    return shop;
  }

  private constructor(test: TestContext, postgres: TestPostgres) {
    this.#test = test;
    this.#postgres = postgres;
  }

  get followed(): FollowedCache {
    return this.instances[this.instances.length - 1];
  }

  url(user = 'cache', port = this.#postgres.server.port): string {
    return `postgres://${user}@127.0.0.1:${port}/${this.database}`;
  }

  /** Starts an instance of the application. Its `lease` and default `maxLag` are so long that a busy machine causes no loads. */
  follow(options: Partial<FollowOptions> = {}): FollowedCache {
    const cache = createCache({ memory: this.#memory, ttl: '1h', lease: '1m' });
    this.#test.onTestFinished(() => cache.close());
    this.cache = cache;
    this.instances.push(followPostgres(cache, { url: this.url(), maxLag: '1m', ...options }));
    return this.followed;
  }

  /** Closes all instances and forgets the watched values, as before a deployment that changes `dependsOn`. */
  async stop(): Promise<void> {
    this.#watched.length = 0;
    await Promise.all(this.instances.splice(0).map((followed) => followed.close()));
  }

  loadFrom(standby: TestPostgres): void {
    this.#reader = this.#pool(standby);
  }

  async sql(text: string): Promise<pg.QueryResultRow[]> {
    return [await this.#writer.query(text)].flat().at(-1)?.rows ?? [];
  }

  /** Runs statements in a transaction that stays open. The returned function commits it. */
  async begin(text: string): Promise<() => Promise<void>> {
    const client = new pg.Client(this.url('shop')).on('error', () => {});
    this.#test.onTestFinished(() => client.end());
    await client.connect();
    await client.query(`BEGIN; ${text}`);
    return async () => void (await client.query('COMMIT'));
  }

  /** Adds a value that depends on the rows with these column values, or without any on the whole table. */
  watch(table: string, columns: Columns = {}, text?: string): Watched {
    const conditions = Object.keys(columns).map((name, at) => `"${name}" IS NOT DISTINCT FROM $${at + 1}`);
    const where = ['true', ...conditions].join(' AND ');
    const query =
      text === undefined
        ? {
            text: `SELECT to_json(t)::text FROM "${table.replace('.', '"."')}" t WHERE ${where} ORDER BY 1`,
            values: Object.values(columns),
          }
        : { text };
    const key = `${this.#watched.length} ${table} ${inspect(columns, { maxStringLength: 40 })}`;
    this.#watched.push({ key, table, columns, query });
    return this.#watched[this.#watched.length - 1];
  }

  /** Reads all watched values. It returns the keys that were loaded, and those that differ from the primary. */
  async read(): Promise<{ loaded: string[]; stale: string[] }> {
    const [loaded, stale]: string[][] = [[], []];
    for (const { key, table, columns, query } of this.#watched) {
      const load = async (): Promise<unknown> => {
        loaded.push(key);
        return (await this.#reader.query(query)).rows;
      };
      const dependsOn = { [table]: Object.keys(columns).length === 0 || columns };
      const value = await this.followed.getOrLoad(key, load, { dependsOn });
      if (!isDeepStrictEqual(value, (await this.#writer.query(query)).rows)) stale.push(key);
    }
    return { loaded, stale };
  }

  /** Waits until all watched values are cached, stay so after `caughtUp`, and agree with the database. */
  async untilCached(): Promise<void> {
    const isCached = async (): Promise<boolean> => {
      await this.read();
      await this.followed.caughtUp();
      const { loaded, stale } = await this.read();
      return loaded.length + stale.length === 0;
    };
    await eventually(isCached, 'all values are cached and up to date', POLL);
  }

  /** Starts an instance, and fills the cache. */
  async start(options: Partial<FollowOptions> = {}): Promise<void> {
    await this.follow(options).ready();
    await this.untilCached();
  }

  /** Runs statements, and asserts that exactly these values are loaded again, and that none is stale. */
  async change(text: string, invalidated: readonly Watched[]): Promise<void> {
    await this.sql(text);
    await this.followed.caughtUp();
    const loaded = this.#watched.filter((value) => invalidated.includes(value)).map(({ key }) => key);
    assert.deepEqual({ text, ...(await this.read()) }, { text, loaded, stale: [] });
  }

  /** Runs statements that `caughtUp` does not cover, and waits until the cache reflects them. */
  async migrate(text: string): Promise<void> {
    const { resets } = this.followed.stats();
    await this.sql(text);
    await eventually(() => this.followed.stats().resets > resets, `a table is reset after ${text}`, POLL);
    await this.untilCached();
  }

  /** Waits until an instance reports a problem, and returns its message. */
  async problem(pattern: RegExp, followed = this.followed): Promise<string> {
    const find = (): string | undefined => followed.stats().problems.find((text) => pattern.test(text));
    await eventually(() => find() !== undefined, `a problem that matches ${pattern}`, POLL).catch((error) => {
      throw new Error(`${error.message}. The problems are: ${followed.stats().problems.join('\n')}`);
    });
    return find() as string;
  }

  #pool({ server }: TestPostgres): pg.Pool {
    const pool = new pg.Pool({ connectionString: this.url('shop', server.port), max: 1 });
    this.#test.onTestFinished(() => pool.end());
    return pool.on('error', () => {});
  }
}
