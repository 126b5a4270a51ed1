/** The tables of the benchmark, and how each client reads them. */
import pg from 'pg';
import { importRival } from '../rival-packages.js';

/** The number of rows that each query returns. `wide` is sent as an ORM would send it. */
export const ROWS = { row: 1, join: 20, wide: 5 };
export type Shape = keyof typeof ROWS;

export const TEXTS = {
  row: 'SELECT * FROM users WHERE id = $1',
  join: 'SELECT u.*, t.name AS team FROM teams t JOIN users u ON u.team_id = t.id WHERE t.id = $1',
};

const TEXT_COLUMNS = Array.from({ length: 25 }, (_, n) => `text${n}`);
const WIDE_COLUMNS = ['id', 'team_id', 'created', 'updated', 'details', ...TEXT_COLUMNS];

export const SCHEMA = `
CREATE TABLE teams (id integer PRIMARY KEY, name text NOT NULL, visits integer NOT NULL);
CREATE TABLE users (id integer PRIMARY KEY, team_id integer NOT NULL REFERENCES teams, name text NOT NULL, visits integer NOT NULL);
CREATE TABLE documents (id integer PRIMARY KEY, team_id integer NOT NULL REFERENCES teams,
  created timestamptz DEFAULT '2026-01-02 03:04:05Z', updated timestamptz DEFAULT '2026-06-07 08:09:10Z',
  details jsonb DEFAULT '{"tags": ["new", "shared"], "size": {"pages": 3, "words": 870}}',
  ${TEXT_COLUMNS.map((name) => `${name} text DEFAULT 'Value of ${name}'`).join(', ')});
INSERT INTO teams SELECT id, 'Team ' || id, 0 FROM generate_series(0, 1999) id;
INSERT INTO users SELECT id, id / ${ROWS.join}, 'User ' || id, 0 FROM generate_series(0, 39999) id;
INSERT INTO documents SELECT id, id / ${ROWS.wide} FROM generate_series(0, 9999) id;
CREATE INDEX ON users (team_id);
CREATE INDEX ON documents (team_id);
CREATE PUBLICATION nuthatch FOR TABLE teams, users, documents;
ANALYZE`;

export interface Client {
  readonly pool: pg.Pool;
  /** Only `pg` supports the shape `wide`. */
  read(shape: Shape, id: number): Promise<unknown[]>;
}

/** With a `cacheUrl`, an ORM uses its own cache. Neither of those invalidates anything here. */
export const clients = { pg: openPg, TypeORM: openTypeOrm, Drizzle: openDrizzle };

/** The connections are idle during the turns of the other sides. */
const POOL_OPTIONS = { idleTimeoutMillis: 0 };
const TTL_MS = 3_600_000;

async function openPg(connectionString: string): Promise<Client> {
  const pool = new pg.Pool({ connectionString, ...POOL_OPTIONS });
  return {
    pool,
    async read(shape, id) {
      if (shape !== 'wide') return (await pool.query(TEXTS[shape], [id])).rows;
      const columns = WIDE_COLUMNS.map((name) => `"Document"."${name}" AS "Document_${name}"`);
      const text = `SELECT ${columns.join(', ')} FROM "documents" "Document" WHERE "Document"."team_id" = $1`;
      const client = await pool.connect();
      const { rows } = await client.query(text, [id]);
      client.release();
      return rows;
    },
  };
}

async function openTypeOrm(url: string, cacheUrl?: string): Promise<Client> {
  const { DataSource, EntitySchema } = await load('typeorm');
  const columns = { id: { type: 'int', primary: true }, name: { type: 'text' }, visits: { type: 'int' } };
  const team = { type: 'many-to-one', target: 'teams', joinColumn: { name: 'team_id' } };
  const source = await new DataSource({
    type: 'postgres',
    url,
    extra: POOL_OPTIONS,
    entities: [
      new EntitySchema({ name: 'teams', columns }),
      new EntitySchema({ name: 'users', columns, relations: { team } }),
    ],
    cache: cacheUrl !== undefined && {
      type: 'ioredis',
      port: cacheUrl,
      alwaysEnabled: true,
      duration: TTL_MS,
    },
  }).initialize();
  return {
    pool: source.driver.master,
    read(shape, id) {
      const users = source.createQueryBuilder('users', 'u');
      if (shape === 'row') return users.where('u.id = :id', { id }).getMany();
      return users.innerJoinAndSelect('u.team', 't').where('t.id = :id', { id }).getMany();
    },
  };
}

async function openDrizzle(url: string, cacheUrl?: string): Promise<Client> {
  const { eq, getTableColumns } = await load('drizzle-orm');
  const { pgTable, integer, text } = await load('drizzle-orm/pg-core');
  const { drizzle } = await load('drizzle-orm/node-postgres');
  const users = pgTable('users', { id: integer(), team_id: integer(), name: text(), visits: integer() });
  const teams = pgTable('teams', { id: integer(), name: text() });
  const { pool } = await openPg(url);
  const db = drizzle(pool, { cache: cacheUrl && (await openDrizzleCache(cacheUrl)) });
  return {
    pool,
    read(shape, id) {
      if (shape === 'row') return db.select().from(users).where(eq(users.id, id));
      const selection = db.select({ ...getTableColumns(users), team: teams.name });
      return selection.from(teams).innerJoin(users, eq(users.team_id, teams.id)).where(eq(teams.id, id));
    },
  };
}

/** Drizzle ships a cache only for Upstash, so this is the smallest adapter for Redis. */
async function openDrizzleCache(url: string): Promise<object> {
  const redis = new (await load('ioredis')).Redis(url);
  return {
    strategy: () => 'all',
    get: async (key: string) => JSON.parse(await redis.get(key)) ?? undefined,
    put: (key: string, rows: unknown) => redis.set(key, JSON.stringify(rows), 'PX', TTL_MS),
    onMutate: async () => {},
  };
}

async function load(name: string) {
  // biome-ignore lint/suspicious/noExplicitAny: The rivals need not be installed when the benchmarks are compiled.
  return (await importRival<{ default: any }>(name)).default;
}
