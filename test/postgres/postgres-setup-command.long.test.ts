/** Pipes the output of `nuthatch postgres setup` and `remove` to psql, on a real PostgreSQL that starts with its default settings. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { missingPostgres, postgresPrograms, startPostgres, type TestPostgres } from '../harness/postgres.js';
import { type Ended, nuthatch } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from './shop.js';

const ODD_NAME = 'a"\n\\echo forged\r:x $$ \'é';
const SCHEMA = `
  CREATE TABLE users (id int PRIMARY KEY, name text);
  INSERT INTO users VALUES (1, 'Ada');
  CREATE TABLE "_PostToTag" ("A" int NOT NULL, "B" int NOT NULL);
  CREATE UNIQUE INDEX pair ON "_PostToTag" ("A", "B");
  CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE);
  CREATE TABLE nothing (id int PRIMARY KEY); ALTER TABLE nothing REPLICA IDENTITY NOTHING;
  CREATE UNLOGGED TABLE scratch (id int);
  CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
  CREATE TABLE events1 PARTITION OF events DEFAULT;
  CREATE TABLE logs (id int) PARTITION BY RANGE (id);
  CREATE TABLE animals (id int PRIMARY KEY);
  CREATE TABLE birds () INHERITS (animals);
  CREATE MATERIALIZED VIEW totals AS SELECT 1;
  CREATE VIEW names AS SELECT name FROM users;
  CREATE FOREIGN DATA WRAPPER nowhere; CREATE SERVER nowhere FOREIGN DATA WRAPPER nowhere;
  CREATE FOREIGN TABLE remote (id int) SERVER nowhere;
  CREATE TABLE of_extension (id int PRIMARY KEY); ALTER EXTENSION plpgsql ADD TABLE of_extension;
  CREATE TEMPORARY TABLE passing (id int PRIMARY KEY);
  CREATE TABLE secrets (id int PRIMARY KEY);
  CREATE SCHEMA jobs CREATE TABLE queue (id int PRIMARY KEY);
  CREATE SCHEMA "select" CREATE TABLE "${ODD_NAME.replace('"', '""')}" (id int PRIMARY KEY);
  CREATE TABLE "b${ODD_NAME.replace('"', '""')}" (id int);`;

/** Every change of a row gives it a new xmin. */
const EVERYTHING = `
  SELECT relname, query_to_xml(format('SELECT xmin FROM %s ORDER BY ctid', oid::regclass), false, false, '')::text
  FROM pg_class WHERE relkind = 'r' UNION ALL SELECT name::name, setting FROM pg_file_settings ORDER BY 1`;

/** PostgreSQL checks the replica identity even if no row matches. */
const DELETE_EVERYWHERE = `DO $$ DECLARE one regclass; BEGIN
  FOR one IN SELECT oid FROM pg_class WHERE relkind = 'r' AND oid >= 16384 LOOP
    EXECUTE format('DELETE FROM %s WHERE random() < 0', one);
  END LOOP; END $$`;

describe('nuthatch postgres setup', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = (await startPostgres({ autovacuum: 'off', max_replication_slots: 1 })) as TestPostgres;
    const rules = join(postgres.dataDirectory, 'pg_hba.conf');
    writeFileSync(rules, `host all cache_reader 127.0.0.1/32 scram-sha-256\n${readFileSync(rules)}`);
  });
  afterAll(() => postgres.stop());

  test('leads from a default server to a followed database, and prints only what is new after a migration', async (t) => {
    const shop = await Shop.create(t, postgres, SCHEMA);
    const url = shop.url('shop');
    await shop.sql(`REVOKE CONNECT ON DATABASE ${shop.database} FROM PUBLIC`);
    const original = await shop.sql(EVERYTHING);
    const pasted = `DATABASE_URL="${url.replace('postgres://shop', 'postgresql://shop:hunter2')}?schema=public&sslmode=prefer"`;
    const first = await setUp(pasted, '--exclude', 'secrets', 'jobs');
    assert.deepEqual(await shop.sql(EVERYTHING), original);
    assert.doesNotMatch(first.stdout + first.stderr, /hunter2|passing|"names"|events1/);
    assert.match(first.stderr, /Restart PostgreSQL afterwards.*"_PostToTag".*psql does not accept schema=/s);
    for (const name of ['logs', 'animals', 'totals', 'remote', 'of_extension'])
      assert.ok(first.stdout.includes(`--   "public"."${name}"\n`), name);

    const shown = await psql(url, first.stdout);
    assert.doesNotMatch(shown, /forged/);
    assert.deepEqual(await published(shop), [ODD_NAME, 'events', 'users']);
    await shop.sql(`CREATE TABLE logs1 PARTITION OF logs DEFAULT; ${DELETE_EVERYWHERE}`);
    const pending = await setUp(url, '--check');
    assert.deepEqual([pending.code, statementsOf(pending)], [1, '']);
    assert.match(pending.stdout, /Restart PostgreSQL\. .* is pending/);

    await postgres.shutDown();
    await postgres.start();
    const [, readerUrl = ''] = /Set NUTHATCH_POSTGRES_URL to (\S+)/.exec(shown) ?? [];
    assert.match(readerUrl, /^postgres:\/\/cache_reader:[\w-]{36}@/);
    const ada = shop.watch('users', { id: 1 });
    await shop.start({ url: readerUrl });
    await shop.change(`UPDATE users SET name = 'Bob'`, [ada]);
    const complete = await setUp(url, '--check');
    assert.deepEqual([complete.code, statementsOf(complete)], [0, '']);
    assert.match(complete.stdout, /nothing is missing/);

    await shop.sql(
      'CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE jobs.archive (id int PRIMARY KEY)',
    );
    const migrated = await nuthatch(['postgres', 'setup'], { variables: { DATABASE_URL: url } });
    assert.equal(statementsOf(migrated), 'ALTER PUBLICATION "nuthatch" ADD TABLE ONLY "public"."orders";');
    const remedies = migrated.stdout.match(/(?<=^-- {3})ALTER TABLE .*/gm) ?? [];
    await psql(url, migrated.stdout + remedies.join('\n'));
    await psql(url, (await setUp(url, '--include', 'secrets')).stdout);
    assert.deepEqual(await published(shop), [
      ...['_PostToTag', ODD_NAME, `b${ODD_NAME}`, 'birds', 'deferred', 'events'],
      ...['nothing', 'orders', 'scratch', 'secrets', 'users'],
    ]);
    await shop.sql(`DROP INDEX pair; ${DELETE_EVERYWHERE}`);
    const tags = shop.watch('_PostToTag', {});
    await shop.untilCached();
    await shop.change('INSERT INTO "_PostToTag" VALUES (1, 1)', [tags]);
  });

  test('repairs each kind of publication, and completes a role', async (t) => {
    const shop = await Shop.create(
      t,
      postgres,
      `CREATE TABLE users (id int PRIMARY KEY, name text); CREATE TABLE notes (line text);
      CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE events1 PARTITION OF events DEFAULT;
      CREATE ROLE "Half" REPLICATION`,
    );
    const publications = [
      'FOR ALL TABLES',
      'FOR TABLES IN SCHEMA public',
      `FOR TABLE users WHERE (name <> ''), notes WITH (publish = 'insert')`,
      'FOR TABLE users (name), notes, events1',
    ];
    const flags = ['--name', 'My-cache', '--role', 'Half'];
    for (const publication of publications) {
      await shop.sql(`DROP PUBLICATION IF EXISTS "My-cache"; CREATE PUBLICATION "My-cache" ${publication}`);
      const { stdout } = await setUp(shop.url('shop'), ...flags);
      assert.equal(stdout.includes('\nALTER ROLE "Half" LOGIN;\n'), publication === publications[0]);
      await psql(shop.url('shop'), stdout);
      assert.deepEqual(await published(shop), ['events', 'users'], publication);
      await shop.sql(DELETE_EVERYWHERE);
    }
    assert.equal(statementsOf(await setUp(shop.url('shop'), ...flags)), '');
  });

  test("runs only what the application's own role may do", async (t) => {
    const shop = await Shop.create(
      t,
      postgres,
      `CREATE ROLE app LOGIN; CREATE TABLE others (id int PRIMARY KEY);
      CREATE TABLE own (id int PRIMARY KEY); ALTER TABLE own OWNER TO app`,
    );
    const url = shop.url('app');
    assert.equal(statementsOf(await setUp(url, '--role', 'new')), '');
    await shop.sql(`ALTER DATABASE ${shop.database} OWNER TO app`);
    const { stdout, stderr } = await setUp(url, '--role', 'new');
    await psql(url, stdout);
    assert.deepEqual(await published(shop), ['own']);
    assert.match(stderr, /1 table that another role owns.*"others".*CREATE ROLE "new"/s);
  });

  test('leads the administrator of a managed host through tables that another role owns, and back', async (t) => {
    const shop = await Shop.create(
      t,
      postgres,
      `CREATE ROLE rds_superuser; CREATE ROLE rds_replication; GRANT rds_replication TO rds_superuser WITH ADMIN OPTION;
      CREATE ROLE boss LOGIN CREATEROLE IN ROLE rds_superuser; SET ROLE boss; CREATE ROLE migrator; RESET ROLE;
      CREATE TABLE users (id int PRIMARY KEY); ALTER TABLE users OWNER TO migrator`,
    );
    t.onTestFinished(async () => void (await shop.sql('DROP ROLE rds_superuser, rds_replication')));
    await shop.sql(
      `ALTER DATABASE ${shop.database} OWNER TO boss; REVOKE CONNECT ON DATABASE ${shop.database} FROM PUBLIC`,
    );
    const args = [shop.url('boss'), '--role', 'managed'] as const;
    const first = await setUp(...args);
    await psql(args[0], first.stdout);
    assert.deepEqual(await published(shop), []);
    await psql(args[0], commentedIn(first, 'GRANT'));
    await psql(args[0], (await setUp(...args)).stdout);
    assert.deepEqual(await published(shop), ['users']);

    // The databases of the other tests have publications too.
    const removal = await remove(...args);
    await psql(args[0], removal.stdout + commentedIn(removal, 'DO|DROP ROLE'));
    assert.deepEqual(
      await shop.sql(`SELECT FROM pg_publication UNION ALL SELECT FROM pg_roles WHERE rolname = 'managed'`),
      [],
    );
  });

  test('lets the owner of the tables create the publication, if the administrator may not grant that role', async (t) => {
    const shop = await Shop.create(
      t,
      postgres,
      `CREATE ROLE chief LOGIN; CREATE ROLE stranger LOGIN; CREATE TABLE users (id int PRIMARY KEY); ALTER TABLE users OWNER TO stranger`,
    );
    await shop.sql(`ALTER DATABASE ${shop.database} OWNER TO chief`);
    const first = await setUp(shop.url('chief'));
    await psql(shop.url('chief'), first.stdout + commentedIn(first, 'DROP PUBLICATION|GRANT CREATE'));
    await psql(shop.url('stranger'), (await setUp(shop.url('stranger'))).stdout);
    assert.deepEqual(await published(shop), ['users']);
  });

  test('says what is wrong with the command line, without the password', async () => {
    const closed = `postgres://app:hunter2@127.0.0.1:${await freePort()}/shop`;
    for (const [args, code, message] of [
      [[], 64, /The URL of the database is missing/],
      [[closed.replace('hunter2', '12/hunter2')], 64, /Encode characters such as \/ and @/],
      [['--exclude', 'a', closed], 64, /Put the URL before --exclude/],
      [[closed, '--name', 'a b', '--role', closed], 64, /^--name must .*\n--role must /],
      [[closed, '--role', 'host=db password=hunter2'], 64, /^--role must /],
      [[postgres.url, '--exclude', 'missing'], 64, /has no such table or schema/],
      [[closed], 69, /ECONNREFUSED/],
      [[`${postgres.url}?sslmode=require`], 69, /does not support SSL/],
    ] as const) {
      const ended = await setUp(...args);
      assert.deepEqual([ended.code, ended.stdout], [code, ''], ended.stderr);
      assert.match(ended.stderr, message);
      assert.doesNotMatch(ended.stderr, /hunter2/);
    }
  });
});

describe('nuthatch postgres remove', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
  });
  afterAll(() => postgres.stop());

  test('waits for the processes, removes only what nothing else needs, and can be run twice', async (t) => {
    const shop = await Shop.create(
      t,
      postgres,
      `CREATE TABLE users (id int PRIMARY KEY); CREATE TABLE secrets (id int PRIMARY KEY);
      CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE events1 PARTITION OF events DEFAULT;
      ALTER TABLE users REPLICA IDENTITY FULL; ALTER TABLE events1 REPLICA IDENTITY FULL`,
    );
    const url = shop.url('shop');
    await shop.sql(`REVOKE CONNECT ON DATABASE ${shop.database} FROM PUBLIC`);
    await psql(url, (await setUp(url, '--exclude', 'secrets')).stdout);
    await shop.start({ url: shop.url('cache_reader') });
    const followed = await remove(url);
    assert.equal(statementsOf(followed), '');
    assert.match(followed.stderr, /Processes are still following/);
    await shop.stop();
    await eventually(
      async () =>
        (await shop.sql(`SELECT FROM pg_stat_activity WHERE usename = 'cache_reader'`)).length === 0,
    );

    const onlyPublication = 'DROP PUBLICATION IF EXISTS "nuthatch";';
    const other = postgres.url;
    for (const [where, use, undo, reason] of [
      [
        url,
        'GRANT SELECT ON users TO cache_reader',
        'REVOKE ALL ON users FROM cache_reader',
        /NOREPLICATION/,
      ],
      [
        url,
        'GRANT pg_read_all_data TO cache_reader',
        'REVOKE pg_read_all_data FROM cache_reader',
        /NOREPLICATION/,
      ],
      [other, 'CREATE SCHEMA AUTHORIZATION cache_reader', 'DROP SCHEMA cache_reader', /NOREPLICATION/],
      [other, 'CREATE PUBLICATION nuthatch', 'DROP PUBLICATION nuthatch', /in the database "postgres"/],
      [
        url,
        'CREATE PUBLICATION feed FOR TABLE users',
        'DROP PUBLICATION feed',
        /publication "feed"(?!.*"users")/,
      ],
    ] as const) {
      await postgres.sql(use, where);
      const kept = await remove(url);
      assert.equal(statementsOf(kept), onlyPublication, use);
      assert.match(kept.stderr.replace(/\n-- */g, ' '), reason);
      await postgres.sql(undo, where);
    }

    const original = await shop.sql(EVERYTHING);
    const removal = await remove(url);
    assert.deepEqual(await shop.sql(EVERYTHING), original);
    assert.match(removal.stdout, /secrets.*ALTER SYSTEM RESET wal_level/s);
    await psql(url, removal.stdout + removal.stdout + commentedIn(removal, 'ALTER TABLE'));
    const leftovers = `SELECT FROM pg_publication UNION ALL SELECT FROM pg_roles WHERE rolname = 'cache_reader'
      UNION ALL SELECT FROM pg_class WHERE relreplident = 'f'`;
    assert.deepEqual(await shop.sql(leftovers), []);
    const again = await remove(url);
    assert.deepEqual([again.code, statementsOf(again)], [0, '']);
  });
});

function remove(...args: string[]): Promise<Ended> {
  return nuthatch(['postgres', 'remove', ...args]);
}

/** Returns the statements in the comments that begin with these words. */
function commentedIn({ stdout }: Ended, words: string): string {
  return (stdout.match(new RegExp(`(?<=^-- {3})(${words}) .*\n`, 'gm')) ?? []).join('');
}

function setUp(...args: string[]): Promise<Ended> {
  return nuthatch(['postgres', 'setup', ...args], { variables: { DATABASE_URL: '' } });
}

/** Returns everything that psql prints, and rejects if a statement fails. */
async function psql(url: string, script: string): Promise<string> {
  const running = promisify(execFile)(join(postgresPrograms ?? '', 'psql'), [
    '-X',
    '-v',
    'ON_ERROR_STOP=1',
    url,
  ]);
  running.child.stdin?.end(script);
  const { stdout, stderr } = await running;
  return stdout + stderr;
}

function statementsOf({ stdout }: Ended): string {
  return stdout
    .replace(/^(--|SET client_encoding).*/gm, '')
    .replace(/\s+/g, ' ')
    .trim();
}

/** Returns the tables that a publication lists by name and without a filter. */
async function published(shop: Shop): Promise<string[]> {
  const rows = await shop.sql(`SELECT relname FROM pg_publication_rel JOIN pg_class c ON c.oid = prrelid
    WHERE prqual IS NULL AND prattrs IS NULL ORDER BY 1`);
  return rows.map((row) => row['relname']);
}
