/**
 * The columns of the catalog whose meaning is weaker in newer versions of PostgreSQL. Where the server is older than that, the
 * test imitates the newer catalog.
 */
import { afterAll, beforeAll, describe, test } from 'vitest';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { firstRead } from './advice.js';
import { Shop, startServer } from './shop.js';

const USERS = `
  CREATE TABLE users (id int PRIMARY KEY, team int);
  INSERT INTO users VALUES (1, NULL), (2, 2);`;

describe('the catalog of a newer PostgreSQL', { ...skipFor(missingPostgres), concurrent: true }, () => {
  let postgres: TestPostgres;
  let version: number;
  beforeAll(async () => {
    postgres = await startServer();
    [{ version }] = await postgres.sql(
      `SELECT current_setting('server_version_num')::int / 10000 AS version`,
    );
  });
  afterAll(() => postgres.stop());

  test('a column can be null until its NOT NULL constraint has been validated', async (t) => {
    const [add, validate] =
      version >= 18
        ? [
            'ALTER TABLE users ADD CONSTRAINT known NOT NULL team NOT VALID',
            'ALTER TABLE users VALIDATE CONSTRAINT known',
          ]
        : [
            `ALTER TABLE users ADD CONSTRAINT known CHECK (team IS NOT NULL) NOT VALID;
            UPDATE pg_constraint SET contype = 'n' WHERE conname = 'known';
            UPDATE pg_class SET relchecks = 0 WHERE relname = 'users';
            UPDATE pg_attribute SET attnotnull = true WHERE attrelid = 'users'::regclass`,
            `UPDATE pg_constraint SET convalidated = true WHERE conname = 'known'`,
          ];
    const shop = await Shop.create(
      t,
      postgres,
      `${USERS} CREATE INDEX ON users (team); ALTER TABLE users REPLICA IDENTITY FULL;
      CREATE PUBLICATION nuthatch FOR TABLE users; ${add}`,
    );
    const [withoutTeam, first, second] = [null, 1, 2].map((team) => shop.watch('users', { team }));
    await shop.start();
    await shop.change('UPDATE users SET team = 1 WHERE id = 1', [withoutTeam, first]);
    await shop.migrate(validate);
    await shop.change('DELETE FROM users WHERE id = 2', [second]);
  });

  test('a table that the publication excludes is not followed', async (t) => {
    const publication =
      version >= 19
        ? 'CREATE PUBLICATION nuthatch FOR ALL TABLES EXCEPT (TABLE users)'
        : `CREATE PUBLICATION nuthatch;
          CREATE SCHEMA newer; GRANT USAGE ON SCHEMA newer TO cache;
          CREATE VIEW newer.pg_publication_rel AS SELECT oid, xmin, oid AS prpubid, 'users'::regclass::oid AS prrelid,
            true AS prexcept, NULL AS prqual, NULL AS prattrs FROM pg_publication;
          GRANT SELECT ON newer.pg_publication_rel TO cache`;
    const shop = await Shop.create(t, postgres, USERS + publication);
    await shop.sql(`ALTER ROLE cache IN DATABASE ${shop.database} SET search_path = newer, pg_catalog`);
    const values = [1, 2].map((id) => shop.watch('users', { id }));
    await firstRead(shop, /public\.users (is not published|by name)\. /);
    await shop.change('UPDATE users SET team = 1 WHERE id = 1', values);
  });
});
