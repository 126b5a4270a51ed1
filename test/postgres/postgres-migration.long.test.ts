/** `followed.advise()` on a real PostgreSQL. Each test runs the migration, and checks that one is enough. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { AdapterApi } from '#src/client/adapter-api.js';
import type { FollowedCache } from '#src/postgres/index.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from './shop.js';

/** The name of the last table must not be able to end a comment of the migration. */
const SCHEMA = `
  CREATE TABLE users (id int PRIMARY KEY, email text, token text UNIQUE, state text, visits int DEFAULT 0);
  CREATE TABLE posts (id int PRIMARY KEY, user_id int, topic_id int, body text);
  CREATE INDEX ON posts (topic_id);
  CREATE TABLE events (id int PRIMARY KEY, user_id int) PARTITION BY HASH (id);
  CREATE TABLE events0 PARTITION OF events FOR VALUES WITH (MODULUS 1, REMAINDER 0);
  CREATE TABLE U&"a\\000aDROP TABLE users;" (id int PRIMARY KEY, "Code" text);
  INSERT INTO users SELECT n, 'user' || n, 'token' || n, 'active' FROM generate_series(1, 300) n;
  INSERT INTO posts SELECT n, n % 300, n % 5, repeat('x', 200) FROM generate_series(1, 1500) n;
  CREATE PUBLICATION nuthatch FOR TABLE users, posts, events, U&"a\\000aDROP TABLE users;";
  ANALYZE`;

describe('followed.advise()', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    return setTrackerWait();
  });
  afterAll(() => postgres.stop());

  async function open(t: TestContext, texts: readonly string[], schema = '') {
    const shop = await Shop.create(t, postgres, `${SCHEMA}; ${schema}`);
    const followed = shop.follow();
    const pool = followed.track(new pg.Pool({ connectionString: shop.url('shop'), max: 1 }));
    t.onTestFinished(() => pool.end());
    await followed.ready();
    /** Returns the number of queries that had to be sent after these statements. */
    const loadsAfter = async (statements: string): Promise<number> => {
      await shop.sql(statements);
      await followed.caughtUp();
      let loads = 0;
      for (const text of texts) await followed.getOrLoad(text, () => pool.query(text).then(() => ++loads));
      return loads;
    };
    await loadsAfter('SELECT');
    return { shop, followed, pool, loadsAfter };
  }

  const statementsIn = (sql: string): string[] => sql.split('\n').filter((line) => /^[A-Z]/.test(line));
  /** Reloads are counted about a second later. */
  async function adviceWith(followed: FollowedCache, pattern: RegExp): Promise<string> {
    await eventually(async () => pattern.test(await followed.advise()), 'the reloads are counted');
    return followed.advise();
  }
  const CHANGE_USER = 'UPDATE users SET visits = visits + 1 WHERE id = 9';
  const CHANGE_POST = 'UPDATE posts SET body = body WHERE id = 9';

  test('has one change for each table, ordered by reloads, after which nothing is left to advise', async (t) => {
    const { shop, followed, loadsAfter } = await open(t, [
      `SELECT FROM users u JOIN posts p ON p.user_id = u.id JOIN events e ON e.user_id = u.id WHERE email = 'user1'`,
      'SELECT count(*) FROM posts WHERE topic_id = 1',
      `SELECT FROM U&"a\\000aDROP TABLE users;" WHERE "Code" = 'a'`,
    ]);
    for (let round = 0; round < 3; round++) assert.equal(await loadsAfter(CHANGE_POST), 2);
    // The index on the email address also helps the join.
    const counts =
      /posts: This would have saved up to 5 reloads.*users: This would have saved up to 3 reloads/s;
    const sql = await adviceWith(followed, counts);
    assert.match(sql.replaceAll('\n--', ''), /old row to the log, which has about 2\d0 bytes/);
    assert.deepEqual(statementsIn(sql), [
      'CREATE INDEX CONCURRENTLY ON "public"."posts" ("user_id");',
      'ALTER TABLE "public"."posts" REPLICA IDENTITY FULL;',
      'CREATE INDEX CONCURRENTLY ON "public"."users" USING hash ("email");',
    ]);
    // The other two tables have not changed until now, so their indexes would have saved nothing.
    await loadsAfter(
      `INSERT INTO events VALUES (8, 8); INSERT INTO U&"a\\000aDROP TABLE users;" VALUES (1, 'b')`,
    );
    const all = statementsIn(await adviceWith(followed, /(?=.*"events0")(?=.*"Code")/s));
    assert.equal(all.length, 6);
    for (const statement of all) await shop.sql(statement);
    const changeOthers = `${CHANGE_USER}; ${CHANGE_POST}; DELETE FROM events; INSERT INTO events VALUES (9, 9)`;
    for (let round = 0; round < 2; round++) await loadsAfter(changeOthers);
    assert.equal(await loadsAfter(changeOthers), 0);
    assert.deepEqual([await followed.advise(), followed.stats().impreciseQueries], ['', []]);
  });

  test('lets long strings and the updates of a table with a column list pass', async (t) => {
    const { shop, followed, loadsAfter } = await open(
      t,
      [`SELECT FROM users WHERE email = 'user1'`, 'SELECT count(*) FROM posts WHERE topic_id = 1'],
      'CREATE PUBLICATION feed FOR TABLE posts (id, body)',
    );
    shop.watch('posts', { topic_id: 1 });
    await shop.read();
    await loadsAfter(`${CHANGE_POST}; ${CHANGE_USER}`);
    await shop.read();
    const sql = await adviceWith(followed, /(?=.*public\.posts)(?=.*public\.users)/s);
    assert.match(sql.replaceAll('\n--', ''), /a publication has a column list/);
    assert.equal(statementsIn(sql).length, 1);
    await shop.sql(statementsIn(sql)[0]);
    const long = `(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 200) n)`;
    await shop.sql(`${CHANGE_POST}; UPDATE users SET email = ${long} WHERE id = 9`);
  });

  test('advises the full identity instead of a probe that would scan a large table', async (t) => {
    const { followed, loadsAfter } = await open(
      t,
      ['SELECT count(*) FROM visits WHERE user_id = 1'],
      `CREATE TABLE visits (id int PRIMARY KEY, user_id int REFERENCES users);
      INSERT INTO visits SELECT n, 1 + n % 300 FROM generate_series(1, 30000) n;
      ALTER PUBLICATION nuthatch ADD TABLE visits; ANALYZE visits`,
    );
    const change = 'UPDATE visits SET id = id WHERE id = 9';
    assert.deepEqual([await loadsAfter(change), await loadsAfter(change)], [1, 1]);
    assert.deepEqual(statementsIn(await adviceWith(followed, /visits/)), [
      'ALTER TABLE "public"."visits" REPLICA IDENTITY FULL;',
    ]);
  });

  test('advises nothing for a short list, or for a value that most rows have', async (t) => {
    const { followed, loadsAfter } = await open(t, [
      `SELECT FROM users WHERE token = 'token1'`,
      `SELECT FROM users WHERE state = 'active'`,
    ]);
    assert.deepEqual([await loadsAfter(CHANGE_USER), await loadsAfter(CHANGE_USER)], [2, 1]);
    assert.equal(await followed.advise(), '');
  });

  test('advises the full identity once a look-up has needed many probes, and logs that', async (t) => {
    const { shop, followed, pool } = await open(t, []);
    const inform = vi.spyOn(AdapterApi.prototype, 'log');
    const lookUp = (n: number) =>
      followed.getOrLoad(n, () =>
        pool.query('SELECT FROM users WHERE token = $1', [`token${n}`]).then(() => n),
      );
    for (let n = 0; n < 1_100; n++) await lookUp(n);
    const sql = await followed.advise();
    assert.match(sql.replaceAll('\n--', ''), /users: This would have saved 1\d{3} look-ups of matching rows/);
    assert.deepEqual(statementsIn(sql), ['ALTER TABLE "public"."users" REPLICA IDENTITY FULL;']);
    const logged = () => inform.mock.calls.flatMap(([, , text]) => statementsIn(text).slice(1));
    await eventually(() => logged().length > 0, 'the SQL is logged');
    assert.deepEqual(logged(), statementsIn(sql));
    await shop.sql(statementsIn(sql)[0]);
    await followed.caughtUp();
    assert.equal(await followed.advise(), '');
  });

  test('does not credit an index with the probes that only the full identity would save', async (t) => {
    const { followed, pool, loadsAfter } = await open(t, [`SELECT FROM users WHERE email = 'user1'`]);
    const lookUp = (n: number) =>
      pool.query('SELECT FROM users WHERE token = $1', [`token${n}`]).then(() => n);
    const adviceAfter = async (first: number, last: number): Promise<string> => {
      for (let n = first; n <= last; n++) await followed.getOrLoad(n, () => lookUp(n));
      return (await followed.advise()).replaceAll('\n--', '');
    };
    assert.equal(await adviceAfter(1, 20), '');
    await loadsAfter(CHANGE_USER);
    await adviceWith(followed, /users: This would have saved up to 1 reload so far.*CREATE INDEX/s);
    assert.match(
      await adviceAfter(21, 150),
      /users: This would have saved up to 1 reload and 1\d\d look-ups/,
    );
  });

  test('covers dependsOn, whose null is listed without a warning', async (t) => {
    const { shop, followed } = await open(t, []);
    for (const token of ['token1', null]) shop.watch('users', { token });
    await shop.read();
    const { problems, impreciseQueries } = followed.stats();
    assert.deepEqual([problems.length, impreciseQueries.length], [1, 1]);
    assert.match(impreciseQueries[0].reason, /column token, because dependsOn has null/);
    await shop.sql(CHANGE_USER);
    await followed.caughtUp();
    await shop.read();
    assert.deepEqual(statementsIn(await adviceWith(followed, /users/)), [
      'ALTER TABLE "public"."users" REPLICA IDENTITY FULL;',
    ]);
  });
});
