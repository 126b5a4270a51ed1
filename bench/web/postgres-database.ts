/** The products of the web benchmark in PostgreSQL. Here, the application changes them itself, before it invalidates them. */
import { dirname } from 'node:path';
import pg from 'pg';
import { startPostgres, type TestPostgres } from '#test/harness/postgres.js';
import { removeAtExit } from '../processes.js';
import { type Product, product } from './database.js';

/** Autovacuum would disturb single rounds. */
const SETTINGS = { wal_level: 'logical', autovacuum: 'off' };

export async function startDatabase(products: number, valueKb: number): Promise<TestPostgres> {
  const postgres = (await startPostgres(SETTINGS)) as TestPostgres;
  removeAtExit(dirname(postgres.dataDirectory));
  await postgres.sql(`CREATE TABLE products (id int PRIMARY KEY, version int NOT NULL, details jsonb);
    INSERT INTO products SELECT id, 0, '${JSON.stringify(product(1, 0, valueKb))}' FROM generate_series(0, ${products - 1}) id;
    CREATE PUBLICATION nuthatch FOR TABLE products; ANALYZE`);
  return postgres;
}

export class PostgresDatabase {
  loads = 0;
  readonly url: string;
  readonly pool: pg.Pool;

  constructor(url: string) {
    this.url = url;
    // The connections are idle while other rows start.
    this.pool = new pg.Pool({ connectionString: url, idleTimeoutMillis: 0 });
  }

  async load(id: number): Promise<Product> {
    this.loads++;
    return (await this.pool.query('SELECT id, version, details FROM products WHERE id = $1', [id])).rows[0];
  }

  /** Two requests can overtake each other, so the version only ever grows. */
  async update(id: number, version: number): Promise<void> {
    await this.pool.query('UPDATE products SET version = greatest(version, $2) WHERE id = $1', [id, version]);
  }
}
