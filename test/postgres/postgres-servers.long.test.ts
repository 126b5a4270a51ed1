/** `nuthatch/postgres` on servers and with logins that are set up in less usual ways. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { chownSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { certificate, privateKey } from '#src/engines/connection/certificate.testkit.js';
import { ServerRules } from '#src/postgres/database/server-rules.pure.js';
import { PgDatabase } from '#src/postgres/pg/pg-database.js';
import { LostRace } from '#src/postgres/problems/failures.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from './shop.js';

const SCHEMA = `
  CREATE TABLE users (id int PRIMARY KEY, name text);
  INSERT INTO users VALUES (1, 'Ada');
  CREATE PUBLICATION nuthatch FOR TABLE users;`;
const RENAME = `UPDATE users SET name = name || '!'`;
const POLL = { intervalMs: 50 };

describe('following PostgreSQL', { ...skipFor(missingPostgres), concurrent: true }, () => {
  describe('with special logins and tables', { concurrent: true }, () => {
    let postgres: TestPostgres;
    beforeAll(async () => {
      postgres = await startServer();
      const write = (name: string, text: string): void => {
        const path = join(postgres.dataDirectory, name);
        writeFileSync(path, text, { mode: 0o600 });
        chownSync(path, statSync(postgres.dataDirectory).uid, -1);
      };
      write('server.crt', certificate);
      write('server.key', privateKey);
      const rules = readFileSync(join(postgres.dataDirectory, 'pg_hba.conf'), 'utf8');
      write('pg_hba.conf', `hostssl all secure all scram-sha-256\nhost all secure all reject\n${rules}`);
      await postgres.sql(`CREATE ROLE secure LOGIN REPLICATION PASSWORD 'secret'`);
      await postgres.sql('ALTER SYSTEM SET ssl = on');
      await postgres.shutDown();
      await postgres.start();
    });
    afterAll(() => postgres.stop());

    test('the password and the TLS options of connection override those of the URL', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const ada = shop.watch('users', { id: 1 });
      const connection = {
        password: async () => 'secret',
        ssl: { ca: certificate, servername: 'cache.test' },
      };
      await shop.start({ url: `${shop.url('secure')}?sslmode=verify-full`, connection });
      await shop.change(RENAME, [ada]);
    });

    test('a certificate file that cannot be read is a mistake in the set-up', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const url = `${shop.url()}?sslmode=verify-full&sslrootcert=${join(postgres.dataDirectory, 'missing.crt')}`;
      await assert.rejects(shop.follow({ url }).ready(), { code: 'POSTGRES_SETUP', message: /missing\.crt/ });
    });

    test('query_timeout does not end the stream', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const ada = shop.watch('users', { id: 1 });
      await shop.start({ url: `${shop.url()}?query_timeout=1`, connection: { query_timeout: 1 } });
      await shop.change(RENAME, [ada]);
      assert.equal(shop.followed.stats().resets, 1);
    });

    test('the position that replicas must reach lies after an asynchronous commit', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const database = databaseOf(t, shop);
      await database.status();
      await shop.sql('SET synchronous_commit = off; ALTER TABLE users ADD age int');
      const [{ lsn }] = await shop.sql(`SELECT pg_current_wal_insert_lsn() - '0/0' AS lsn`);
      assert.ok((await database.flushedLsn()) > BigInt(lsn));
    });

    test('a process has a second connection only while it has a replication connection', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const database = databaseOf(t, shop);
      const connections = `SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'nuthatch'`;
      const has = (count: number) => async (): Promise<boolean> => {
        await database.snapshot();
        return (await shop.sql(connections)).length === count;
      };
      const session = await database.openSession();
      await eventually(has(2), 'the second connection is open', POLL);
      session.close();
      await eventually(has(1), 'the second connection is closed', POLL);
    });

    test('a column that is renamed and renamed back resets its table', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      shop.watch('users', { id: 1 });
      await shop.start();
      await shop.migrate('ALTER TABLE users RENAME name TO other; ALTER TABLE users RENAME other TO name');
    });

    test('a full replica identity is recommended only where it keeps updates working', async (t) => {
      const columns = 'ADD team int, ADD shout text GENERATED ALWAYS AS (upper(name)) STORED';
      const shop = await Shop.create(t, postgres, `${SCHEMA} ALTER TABLE users ${columns}`);
      shop.watch('users', { team: 1 });
      await shop.start();
      const advice = await shop.problem(/that column has no index/);
      await shop.sql('ALTER TABLE users REPLICA IDENTITY FULL');
      const isUpdatable = await succeeds(shop.sql(RENAME));
      assert.equal(advice.includes('REPLICA IDENTITY FULL'), isUpdatable);
      if (!isUpdatable) await shop.problem(/rejects every UPDATE.*REPLICA IDENTITY DEFAULT/);
    });
  });

  describe('with few connections', { concurrent: false }, () => {
    let postgres: TestPostgres;
    beforeAll(async () => {
      postgres = await startServer({ max_connections: 12, max_wal_senders: 2 });
    });
    afterAll(() => postgres.stop());

    test('a process that closes nothing exits after a write, even if the cache never confirms that', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const program = fileURLToPath(new URL('./unclosed-writer.js', import.meta.url));
      // A mark is awaited for up to a minute.
      const run = () =>
        promisify(execFile)(process.execPath, [program, shop.url(), shop.url('shop')], { timeout: 45_000 });
      assert.equal((await run()).stdout, 'Ada!');
      // No process can read the log until this transaction has ended.
      const commit = await shop.begin('SELECT pg_current_xact_id()');
      assert.equal((await run()).stdout, 'Ada!!');
      await commit();
      const hasSenders = async (): Promise<boolean> =>
        (await shop.sql('SELECT FROM pg_stat_replication')).length > 0;
      await eventually(async () => !(await hasSenders()), 'the replication connections are closed', POLL);
    });

    test('max_wal_senders is too low only if candidates of an election are not the cause', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const [first, second, third] = [1, 2, 3].map(() => databaseOf(t, shop));
      const sessions = [await first.openSession(), await second.openSession()];
      for (const [at, session] of sessions.entries()) {
        await assert.rejects(third.openSession(), LostRace);
        await session.createSlot(`slot${at}`);
      }
      await assert.rejects(third.openSession(), { code: 'POSTGRES_SETUP', message: /^max_wal_senders is 2/ });
    });

    test('the reader works although max_connections leaves no room for its second connection', async (t) => {
      const isQuiet = async (): Promise<boolean> =>
        (await postgres.sql(`SELECT FROM pg_stat_activity WHERE usename = 'cache'`)).length === 0;
      await eventually(isQuiet, 'earlier connections are closed', POLL);
      const shop = await Shop.create(t, postgres, SCHEMA);
      const database = databaseOf(t, shop);
      await database.status();
      const takeAll = async (): Promise<never> => {
        const client = new pg.Client(shop.url()).on('error', () => {});
        await client.connect();
        t.onTestFinished(() => client.end());
        return takeAll();
      };
      await assert.rejects(takeAll(), { code: '53300' });
      await database.openSession();
      const lines: string[] = [];
      await database.describeTables([], (line) => lines.push(line));
      assert.equal(lines.length, 1);
      assert.match(await database.snapshot(), /^\d+:\d+:/);
    });
  });

  test('the slots are given up when an open transaction makes them hold back too much of the log', async (t) => {
    const postgres = await startServer({ min_wal_size: '32MB', max_wal_size: '32MB' });
    try {
      const shop = await Shop.create(t, postgres, `${SCHEMA} CREATE TABLE other (id int)`);
      const ada = shop.watch('users', { id: 1 });
      await shop.start();
      const fillLog = async (): Promise<() => Promise<void>> => {
        const commit = await shop.begin('INSERT INTO other VALUES (1)');
        for (let segment = 0; segment < 5; segment++)
          await shop.sql('INSERT INTO other VALUES (2); SELECT pg_switch_wal()');
        return commit;
      };
      const commit = await fillLog();
      const large = `SELECT FROM pg_replication_slots WHERE pg_current_wal_lsn() - restart_lsn > 64 * 2 ^ 20`;
      await eventually(async () => (await shop.sql(large)).length === 0, 'no slot holds back 64 MB', POLL);
      await shop.problem(/transactions that were already running/);
      await commit();
      await shop.untilCached();
      await shop.change(RENAME, [ada]);

      // This is the first remedy that the message names.
      await shop.sql(`ALTER SYSTEM SET max_wal_size = '1GB'`);
      await shop.sql('SELECT pg_reload_conf()');
      await fillLog();
      const status = await databaseOf(t, shop).status();
      const holdsTooMuch = (slot: string): boolean => new ServerRules().holdsTooMuchLog(status, slot);
      assert.deepEqual(Object.keys(status.slots).map(holdsTooMuch), [false]);
      await shop.change(RENAME, [ada]);
    } finally {
      await postgres.stop();
    }
  });
});

function databaseOf(t: TestContext, shop: Shop): PgDatabase {
  const options = { url: shop.url(), replicas: new Map(), publication: 'nuthatch', connection: {} };
  const database = new PgDatabase(options);
  t.onTestFinished(() => database.close());
  return database;
}
