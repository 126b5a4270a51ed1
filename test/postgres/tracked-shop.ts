/** A shop whose loaders read through a tracked pool, and list no dependencies. */
import assert from 'node:assert/strict';
import pg from 'pg';
import type { TestContext } from 'vitest';
import type { FollowedReadOptions, TrackOptions } from '#src/postgres/index.js';
import type { TestPostgres } from '../harness/postgres.js';
import { Shop } from './shop.js';

export const SCHEMA = `
  CREATE TABLE teams (id int PRIMARY KEY, name text);
  CREATE TABLE users (id int PRIMARY KEY, name text, team_id int);
  INSERT INTO teams VALUES (1, 'red'), (2, 'blue');
  INSERT INTO users VALUES (1, 'Ada', 1), (2, 'Bob', 2), (3, 'Cy', 3);
  CREATE SCHEMA other;
  CREATE TABLE other.users (id int PRIMARY KEY, name text);
  INSERT INTO other.users VALUES (1, 'Eve');
  CREATE VIEW names AS SELECT id, name FROM users;
  CREATE PUBLICATION nuthatch FOR TABLE users, teams, other.users`;
export const USER = 'SELECT name FROM users WHERE id = $1';
export const TEAM_OF_USER = 'SELECT t.name FROM users u JOIN teams t ON t.id = u.team_id WHERE u.id = $1';

export async function openTrackedShop(t: TestContext, postgres: TestPostgres) {
  const shop = await Shop.create(t, postgres, SCHEMA);
  const followed = shop.follow();
  await followed.ready();
  const plainPool = (config: pg.PoolConfig = {}): pg.Pool => {
    const created = new pg.Pool({ connectionString: shop.url('shop'), max: 1, ...config });
    t.onTestFinished(() => created.end());
    return created.on('error', () => {});
  };
  const trackedPool = (config?: pg.PoolConfig, options?: TrackOptions) =>
    followed.track(plainPool(config), options);
  const pool = trackedPool();
  const loaded: string[] = [];
  const reads = new Map<string, () => Promise<unknown>>();
  return {
    shop,
    followed,
    pool,
    plainPool,
    trackedPool,
    /** Returns the column `name` of the first row. */
    name: async (text: string, id: number, through: pg.Pool | pg.PoolClient = pool) =>
      (await through.query(text, [id])).rows[0]?.name ?? null,
    /** Reads a key, and remembers how, so that `change` can repeat it. */
    read(key: string, loader: () => unknown, options?: FollowedReadOptions) {
      const load = () => {
        loaded.push(key);
        return loader();
      };
      const read = () => followed.getOrLoad(key, load, options);
      reads.set(key, read);
      return read();
    },
    /** Runs statements, and asserts that exactly these keys are loaded again, with these values. */
    async change(text: string, expected: Record<string, unknown>) {
      await shop.sql(text);
      await followed.caughtUp();
      loaded.length = 0;
      const values = new Map<string, unknown>();
      for (const [key, read] of [...reads]) values.set(key, await read());
      assert.deepEqual(
        { text, ...Object.fromEntries(loaded.map((key) => [key, values.get(key)])) },
        { text, ...expected },
      );
    },
    assertReported(effect: string, pattern: RegExp) {
      const listed = followed.stats().impreciseQueries;
      assert.ok(
        listed.some((one) => one.effect === effect && pattern.test(one.reason)),
        JSON.stringify(listed),
      );
    },
  };
}

export type TrackedShop = Awaited<ReturnType<typeof openTrackedShop>>;
