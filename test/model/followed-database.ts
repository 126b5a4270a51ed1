/**
 * The real database behind the followed reads of the model test, and the record of which write has changed which query.
 * Writes run one at a time, and each raises the version of the database in a table that is not published.
 */
import pg from 'pg';
import type { DependsOn, FollowedCache, TrackOptions } from '#src/postgres/index.js';
import type { TestPostgres } from '../harness/postgres.js';

export const IDS = [1, 2, 3];
export const TENANTS = ['tenant1', 'tenant2', 'tenant3', 'tenant4'];

/** The function `clock` hides its table, on which no value is meant to depend. All loaders use the role that owns `teams`, and is exempt from its policy. */
export const TRACK_OPTIONS: TrackOptions = {
  functions: { clock: {}, hidden_id: {} },
  functionsWithoutSettings: ['clock'],
  settingsInKeys: ['current_user'],
};

const TABLES = ['users', 'teams', 'notes'] as const;

/** This table tells two databases apart. */
const ORIGIN = `CREATE TABLE origin AS SELECT current_database()::text AS name; CREATE PUBLICATION twins FOR TABLE origin`;

/** The first tenant has its columns in another order, as if it were in the middle of a migration. */
const PLANS = TENANTS.map(
  (name, at) => `CREATE SCHEMA ${name};
    CREATE TABLE ${name}.plans (${at === 0 ? 'version int, id int' : 'id int, version int'}, tenant text, PRIMARY KEY (id));
    INSERT INTO ${name}.plans VALUES (1, 1, '${name}');
    ALTER PUBLICATION nuthatch ADD TABLE ${name}.plans;`,
);

/** Each tenant sees its own account, whether it is set by a statement or by `log_in`. */
const ACCOUNTS = `
  CREATE TABLE accounts (tenant text PRIMARY KEY);
  INSERT INTO accounts SELECT unnest('{${TENANTS}}'::text[]);
  ALTER PUBLICATION nuthatch ADD TABLE accounts;
  CREATE VIEW own_account AS SELECT * FROM accounts WHERE tenant = current_setting('app.tenant', true);
  CREATE FUNCTION log_in(text) RETURNS text LANGUAGE sql AS $$ SELECT set_config('app.tenant', $1, false) $$;`;

/**
 * The role `cache` does not see team 1, and the schema `other` lacks user 2. A policy on `users` would make joins imprecise. No search of
 * source code shows that `hidden_id` reads a setting.
 */
const SCHEMA = `
  CREATE TABLE clock AS SELECT 0 AS version, '0'::xid8 AS transaction;
  CREATE FUNCTION clock() RETURNS int STABLE LANGUAGE sql AS 'SELECT version FROM clock';
  CREATE TABLE users (id int PRIMARY KEY, team int NOT NULL, age int, version int);
  CREATE UNIQUE INDEX identity ON users (id, team);
  ALTER TABLE users REPLICA IDENTITY USING INDEX identity;
  CREATE INDEX ON users (age);
  CREATE TABLE teams (id int PRIMARY KEY, version int);
  CREATE TABLE notes (id int PRIMARY KEY, version int);
  INSERT INTO users VALUES (1, 1, 1, 0), (2, 1, 2, 0);
  INSERT INTO teams VALUES (1, 0);
  CREATE FUNCTION tick() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    UPDATE clock SET version = version + 1, transaction = pg_current_xact_id() WHERE transaction <> pg_current_xact_id();
    RETURN NULL;
  END $$;
  ${TABLES.map((table) => `CREATE TRIGGER tick AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON ${table} EXECUTE FUNCTION tick();`).join('')}
  CREATE FUNCTION run(statement text) RETURNS void LANGUAGE plpgsql AS 'BEGIN EXECUTE statement; END';
  CREATE FUNCTION latest_note() RETURNS int STABLE LANGUAGE sql AS 'SELECT max(version) FROM notes';
  CREATE FUNCTION peek(text, bool) RETURNS text STABLE LANGUAGE internal AS 'show_config_by_name_missing_ok';
  CREATE FUNCTION hidden_id() RETURNS text STABLE LANGUAGE sql AS $$ SELECT coalesce(peek('app.hidden', true), '') $$;
  ALTER TABLE teams ENABLE ROW LEVEL SECURITY;
  CREATE POLICY hides ON teams USING (id <> 1);
  CREATE SCHEMA other;
  CREATE VIEW other.users AS SELECT * FROM users WHERE id <> 2;
  GRANT USAGE ON SCHEMA other TO cache;
  GRANT SELECT ON ALL TABLES IN SCHEMA public, other TO cache;
  CREATE PUBLICATION nuthatch FOR TABLE users, teams;
  ${PLANS.join('')}
  ${ACCOUNTS}
  ${ORIGIN}`;

export type Table = (typeof TABLES)[number];
export type Row = Readonly<Partial<Record<'id' | 'team' | 'age' | 'version', number>>>;
/** The rows of each table, in the order of their IDs. */
export type Tables = Readonly<Record<Table, readonly Row[]>>;
/** Commits the statement of a write, which gives the database this version. */
export type Send = (statement: string, version: number) => Promise<unknown>;

/** Selects the rows with a value in a column, or all rows. `age` is a look-up column, and `notes` is not published. */
export interface Query {
  readonly table: Table;
  readonly where?: readonly [column: 'id' | 'team' | 'age', value: number];
}

/** A query, and the version of the database at which it ran. */
export interface Observation {
  readonly query: Query;
  readonly version: number;
}

interface Write {
  readonly version: number;
  readonly table: Table;
  readonly isTruncation: boolean;
  /** The reader resets the table for a row that it has received before it knew the table's new definition. */
  readonly mayReset: boolean;
  /** The old and new forms of the changed rows. */
  readonly rows: readonly Row[];
}

export function dependsOnOf({ table, where }: Query): DependsOn {
  // PostgreSQL reads '01' as 1.
  return { [table]: where === undefined || { [where[0]]: where[1] === 1 ? '01' : where[1] } };
}

export class FollowedDatabase {
  static #count = 0;
  readonly url: string;
  /** The version of the latest write that is known to be committed. */
  version = 0;
  /** The version that the latest `caughtUp` has covered. */
  caughtUpVersion = 0;
  readonly writes: Write[] = [];
  /** The contents of the database at each version. */
  readonly states: Tables[] = [];
  readonly #pool: pg.Pool;
  readonly #trackedPool: pg.Pool;
  #lastWrite: Promise<void> = Promise.resolve();
  #twinUrl: string | undefined;

  static async create(postgres: TestPostgres): Promise<FollowedDatabase> {
    const name = `model${++FollowedDatabase.#count}`;
    await postgres.sql(`CREATE DATABASE ${name}`);
    const url = postgres.url.replace(/postgres$/, name);
    await postgres.sql(SCHEMA, url);
    const database = new FollowedDatabase(url);
    await database.#recordState();
    return database;
  }

  private constructor(url: string) {
    this.url = url;
    this.#pool = new pg.Pool({ connectionString: url, max: 3 }).on('error', () => {});
    this.#trackedPool = new pg.Pool({ connectionString: url, max: 2 }).on('error', () => {});
  }

  /** Returns the URL of another database on the same server, which has only the table `origin`. */
  async twinUrl(): Promise<string> {
    if (this.#twinUrl !== undefined) return this.#twinUrl;
    this.#twinUrl = `${this.url}_twin`;
    await this.#pool.query(`CREATE DATABASE ${new URL(this.#twinUrl).pathname.slice(1)}`);
    const pool = new pg.Pool({ connectionString: this.#twinUrl });
    await pool.query(ORIGIN).finally(() => pool.end());
    return this.#twinUrl;
  }

  /** All caches share one tracked pool. */
  trackFor(followed: FollowedCache): void {
    followed.track(this.#trackedPool, TRACK_OPTIONS);
  }

  poolFor(isTracked: boolean): pg.Pool {
    return isTracked ? this.#trackedPool : this.#pool;
  }

  async select(query: Query, pool: pg.Pool): Promise<{ rows: Row[]; observation: Observation }> {
    const [{ rows, version }] = (await pool.query(snapshotOf(query))).rows;
    return { rows, observation: { query, version } };
  }

  /** Reads the team of a user with a tracked join, whose text does not say which team that is. */
  async joinTeam(user: number, pool: pg.Pool): Promise<Observation[]> {
    const text =
      'SELECT clock() AS version, u.team, t.id FROM users u LEFT JOIN teams t ON t.id = u.team WHERE u.id = $1';
    const { rows } = await pool.query(text, [user]);
    return rows.map(({ version, team }) => ({ query: { table: 'teams', where: ['id', team] }, version }));
  }

  /** In the statement, NEXT stands for the version of this write. */
  write(table: Table, statement: string, send: Send = (text) => this.#pool.query(text)): Promise<void> {
    const run = async (): Promise<void> => {
      const version = this.version + 1;
      const isTruncation = statement.startsWith('TRUNCATE');
      const followsTruncation = this.#writesAfter(this.caughtUpVersion, { table }).some(
        (write) => write.isTruncation,
      );
      await send(statement.replaceAll('NEXT', String(version)), version);
      await this.#recordState();
      const [before, after] = this.states.slice(-2).map((state) => state[table]);
      const gone = before.filter((old) => !after.some((row) => row.id === old.id && row.version !== version));
      const rows = [...gone, ...after.filter((row) => row.version === version)];
      this.writes.push({ version, table, isTruncation, mayReset: isTruncation || followsTruncation, rows });
      this.version = version;
    };
    this.#lastWrite = this.#lastWrite.then(run);
    return this.#lastWrite;
  }

  /** True once other sessions see the write with this version, even if it has not resolved yet. */
  async isVisible(version: number): Promise<boolean> {
    return (await this.#pool.query('SELECT version FROM clock')).rows[0].version >= version;
  }

  /** Returns the version of the first later write that has changed the result of the query. */
  outdatedAt({ query, version }: Observation): number {
    const write = this.#writesAfter(version, query).find(({ rows }) =>
      rows.some((row) => matches(query, row)),
    );
    return write?.version ?? Number.POSITIVE_INFINITY;
  }

  /** Whether the cache may invalidate the result of a query for a write after the first version, up to the second one. */
  mayInvalidate(query: Query, after: number, upTo: number): boolean {
    const widened = query.where?.[0] === 'age' ? { table: query.table } : query;
    return this.#writesAfter(after, query).some(
      ({ version, mayReset, rows }) =>
        version <= upTo && (mayReset || rows.some((row) => matches(widened, row))),
    );
  }

  /** TRUNCATE gives a table a new file, and thereby changes the catalog. */
  hasChangedCatalog(after: number, upTo: number): boolean {
    return this.writes
      .slice(after, upTo)
      .some(({ table, isTruncation }) => isTruncation && table !== 'notes');
  }

  /** Ends the sessions of the caches, and with them both slots. */
  async dropFollowers(): Promise<void> {
    await this.#pool.query(`
      SELECT pg_terminate_backend(pid) FROM pg_stat_activity
      WHERE datname = current_database() AND application_name LIKE 'nuthatch%'`);
  }

  async close(): Promise<void> {
    await Promise.all([this.#pool.end(), this.#trackedPool.end()]);
  }

  async #recordState(): Promise<void> {
    const lists = TABLES.map(
      (table) => `(SELECT coalesce(json_agg(t ORDER BY id), '[]') FROM ${table} t) AS ${table}`,
    );
    this.states.push((await this.#pool.query(`SELECT ${lists}`)).rows[0]);
  }

  #writesAfter(version: number, { table }: Query): Write[] {
    return this.writes.filter((write) => write.version > version && write.table === table);
  }
}

function snapshotOf({ table, where }: Query): string {
  const condition = where?.join(' = ') ?? 'true';
  return `SELECT clock() AS version, (SELECT coalesce(json_agg(t), '[]') FROM ${table} t WHERE ${condition}) AS rows`;
}

function matches({ where }: Query, row: Row): boolean {
  return where === undefined || row[where[0]] === where[1];
}
