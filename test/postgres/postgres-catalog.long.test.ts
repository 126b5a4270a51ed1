/** The reader skips the costly description of the tables while their version is unchanged, so the version must cover all of it. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { PgDatabase } from '#src/postgres/pg/pg-database.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from './shop.js';

const SCHEMA = `
  CREATE TYPE mood AS ENUM ('good');
  CREATE TYPE color AS ENUM ('red');
  CREATE DOMAIN paint AS color;
  CREATE TABLE users (id int PRIMARY KEY, name text, mood mood, paint paint);
  CREATE TABLE names (name text PRIMARY KEY);
  ALTER TABLE users ADD FOREIGN KEY (id) REFERENCES users;
  CREATE TABLE admins (badge int PRIMARY KEY) INHERITS (users);
  CREATE TABLE events (id int PRIMARY KEY, note text) PARTITION BY LIST (id);
  CREATE TABLE events1 PARTITION OF events FOR VALUES IN (1);
  ALTER TABLE events1 REPLICA IDENTITY FULL;
  CREATE PUBLICATION nuthatch FOR TABLE ONLY users, events`;

describe('the check of the catalog', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
  });
  afterAll(() => postgres.stop());

  async function open(t: TestContext) {
    const shop = await Shop.create(t, postgres, SCHEMA);
    const database = new PgDatabase({
      url: shop.url(),
      replicas: new Map(),
      publication: 'nuthatch',
      connection: {},
    });
    t.onTestFinished(() => database.close());
    return { shop, database };
  }

  test('does not describe unchanged tables again', async (t) => {
    const { shop, database } = await open(t);
    const facts = await database.catalog(undefined);
    // Only the description calls to_jsonb, and PostgreSQL prefers this overload.
    await shop.sql(
      `CREATE FUNCTION to_jsonb(pg_publication_rel) RETURNS jsonb LANGUAGE plpgsql AS $$BEGIN RAISE 'described'; END$$`,
    );
    assert.equal(await database.catalog(facts?.fingerprint), undefined);
    await assert.rejects(database.catalog('other'), /Described/);
  });

  test('notices the changes that leave the row of a table in pg_class as it is', async (t) => {
    const { shop, database } = await open(t);
    const changes = [
      'CREATE INDEX by_note ON events1 (note)',
      'DROP INDEX by_note',
      'ALTER TABLE users ADD FOREIGN KEY (name) REFERENCES names',
      'ALTER TABLE users DROP CONSTRAINT users_name_fkey',
      'ALTER TABLE users DROP CONSTRAINT users_pkey CASCADE',
      'ALTER TABLE admins RENAME badge TO card',
      'ALTER TYPE mood RENAME TO temper',
      'ALTER TYPE color RENAME TO hue',
    ];
    if ((await database.status()).version >= 18)
      changes.push(
        'ALTER TABLE users ADD CONSTRAINT named NOT NULL name NOT VALID',
        'ALTER TABLE users VALIDATE CONSTRAINT named',
      );
    let facts = await database.catalog(undefined);
    for (const change of [...changes, 'ALTER SCHEMA public RENAME TO renamed']) {
      const version = await database.catalogVersion();
      await shop.sql(change);
      assert.notEqual(await database.catalogVersion(), version, change);
      facts = await database.catalog(facts?.fingerprint);
      assert.ok(facts, change);
    }
  });
});
