/**
 * The mistakes in setting up `nuthatch/postgres`, on a real PostgreSQL. Each test checks the message, that reads stay correct,
 * and that the SQL in the message fixes the mistake. The mistakes in tables and in `dependsOn` are in postgres-advice.long.test.ts.
 */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { type Relay, TcpProxy } from '../harness/tcp-proxy.js';
import { firstRead, fix, untilFixed } from './advice.js';
import { Shop, startServer } from './shop.js';

vi.setConfig({ maxConcurrency: 4 });

const TABLES = `
  CREATE TABLE users (id int PRIMARY KEY, name text);
  CREATE TABLE orders (id int PRIMARY KEY, user_id int NOT NULL);
  INSERT INTO users VALUES (1, 'Ada'), (2, 'Bob');`;
const PUBLISHED = `${TABLES} CREATE PUBLICATION nuthatch FOR TABLE users, orders;`;
const RENAME_ADA = `UPDATE users SET name = name || '!' WHERE id = 1`;
const POLL = { intervalMs: 50 };

describe('the set-up of PostgreSQL', { ...skipFor(missingPostgres), concurrent: true }, () => {
  describe('in a database', { concurrent: true }, () => {
    let postgres: TestPostgres;
    beforeAll(async () => {
      postgres = await startServer();
    });
    afterAll(() => postgres.stop());

    test('a missing publication', async (t) => {
      const shop = await Shop.create(t, postgres, TABLES);
      shop.follow();
      await fix(shop, await refusal(shop, /^The database shop\d+ has no publication nuthatch\. /));
      await assertRecovers(shop);
    });

    test('a publication that omits some changes', async (t) => {
      const shop = await Shop.create(
        t,
        postgres,
        `${PUBLISHED} ALTER PUBLICATION nuthatch SET (publish = 'insert')`,
      );
      shop.follow();
      await fix(shop, await refusal(shop, /^The publication nuthatch omits some kinds of change\. /));
      await assertRecovers(shop);
    });

    test('a role without REPLICATION', async (t) => {
      const shop = await Shop.create(t, postgres, `${PUBLISHED} CREATE ROLE "App" LOGIN`);
      shop.follow({ url: shop.url('App') });
      await fix(shop, await refusal(shop, /^The role "App" may not read the log\. /));
      await assertRecovers(shop);
    });

    test('a function that has been revoked from a role with REPLICATION', async (t) => {
      const privilege = 'EXECUTE ON FUNCTION pg_copy_logical_replication_slot(name, name, boolean)';
      const shop = await Shop.create(t, postgres, `${PUBLISHED} REVOKE ${privilege} FROM PUBLIC`);
      shop.follow();
      await refusal(shop, /for function pg_copy_logical_replication_slot\. Grant it with GRANT\.$/);
      await shop.sql(`GRANT ${privilege} TO cache`);
      await assertRecovers(shop);
    });

    test('a role that does not exist', async (t) => {
      const shop = await Shop.create(t, postgres, PUBLISHED);
      shop.follow({ url: shop.url('nobody') });
      await refusal(
        shop,
        /^The login to PostgreSQL failed\. Role "nobody" does not exist\. Check the connection string/,
      );
      await shop.stop();
      shop.follow();
      await assertRecovers(shop);
    });

    for (const [name, relay] of Object.entries({ refuses: refusingPooler, ignores: ignoringPooler })) {
      test(`a pooler that ${name} the request for replication`, async (t) => {
        const shop = await Shop.create(t, postgres, PUBLISHED);
        const pooler = await TcpProxy.start(postgres.server.port, { relay });
        t.onTestFinished(() => pooler.stop());
        shop.follow({ url: shop.url('cache', pooler.port) });
        await refusal(shop, /^url leads to a connection pooler .* Connect directly to PostgreSQL/);
        assert.deepEqual(
          await shop.sql('SELECT FROM pg_replication_slots WHERE database = current_database()'),
          [],
        );
        await shop.stop();
        shop.follow();
        await assertRecovers(shop);
      });
    }

    const unfollowed: Record<string, [publication: string, message: RegExp]> = {
      'a table that is not published': ['FOR TABLE orders', /^The table public\.users is not published\. /],
      'a publication of all tables': ['FOR ALL TABLES', /must list the table public\.users by name\. /],
      'a publication of a schema': [
        'FOR TABLES IN SCHEMA public',
        /must list the table public\.users by name\. /,
      ],
      'a row filter': ['FOR TABLE users WHERE (id > 1)', /public\.users is published with a row filter/],
      'a column list': [
        'FOR TABLE users (id)',
        /public\.users is published with a row filter or a column list/,
      ],
    };
    for (const [name, [publication, pattern]] of Object.entries(unfollowed)) {
      test(name, async (t) => {
        const shop = await Shop.create(t, postgres, `${TABLES} CREATE PUBLICATION nuthatch ${publication}`);
        const values = [1, 2].map((id) => shop.watch('users', { id }));
        const message = await firstRead(shop, pattern);
        await shop.change(RENAME_ADA, values);
        await fix(shop, message);
        await assertRecovers(shop);
      });
    }
  });

  // Each test leaves the server in a working state.
  describe('in the server', { concurrent: false }, () => {
    let postgres: TestPostgres;
    beforeAll(async () => {
      postgres = await startServer({ wal_level: 'replica', max_replication_slots: 1, max_wal_senders: 0 });
    });
    afterAll(() => postgres.stop());

    test('a wrong wal_level, and too few slots and senders', async (t) => {
      const shop = await Shop.create(t, postgres, PUBLISHED);
      for (const pattern of [
        /^wal_level is 'replica', .* restart PostgreSQL/,
        /max_replication_slots .* restart/,
        /max_wal_senders .* restart/,
      ]) {
        await shop.instances.pop()?.close();
        shop.follow();
        await fix(shop, await refusal(shop, pattern));
        await postgres.shutDown();
        await postgres.start();
      }
      await assertRecovers(shop);
    });

    test('a * in synchronous_standby_names, which is set while the log is being read', async (t) => {
      const shop = await Shop.create(t, postgres, `${PUBLISHED} SET synchronous_commit = local`);
      await shop.start();
      await shop.sql(`ALTER SYSTEM SET synchronous_standby_names = '*'`);
      await shop.sql('SELECT pg_reload_conf()');
      const pattern = /^synchronous_standby_names is '\*', so commits would wait for the cache/;
      await shop.problem(pattern);
      const isAlone = async (): Promise<boolean> =>
        (await shop.sql('TABLE pg_stat_replication')).length === 0;
      await eventually(isAlone, 'nothing acts as a standby', POLL);
      shop.follow();
      await fix(shop, await refusal(shop, pattern));
      await shop.instances.shift()?.close();
      await shop.sql('SELECT pg_reload_conf()');
      await assertRecovers(shop);
      await shop.sql('ALTER SYSTEM RESET synchronous_standby_names');
      await shop.sql('SELECT pg_reload_conf()');
    });

    test('a list of output plugins without pgoutput', async (t) => {
      const shop = await Shop.create(t, postgres, PUBLISHED);
      const setting = 'output_plugin_libraries';
      // The oldest versions lack this setting, and so have nothing to report.
      if ((await shop.sql(`SELECT FROM pg_settings WHERE name = '${setting}'`)).length === 0) return;
      const allow = async (plugin: string): Promise<void> => {
        await shop.sql(`ALTER SYSTEM SET ${setting} = ${plugin}`);
        await shop.sql('SELECT pg_reload_conf()');
      };
      await allow('test_decoding');
      shop.follow();
      await refusal(shop, /"pgoutput" may not be used .* add it to "output_plugin_libraries"/);
      await allow('pgoutput');
      await assertRecovers(shop);
    });

    test('the library alters nothing and leaves nothing behind, even as a superuser', async (t) => {
      const shop = await Shop.create(t, postgres, `${TABLES} CREATE PUBLICATION nuthatch FOR TABLE orders`);
      // Every change of a row gives it a new xmin.
      const everything = `
        SELECT relname, query_to_xml(format('SELECT xmin FROM %s ORDER BY ctid', oid::regclass), false, false, '')
        FROM pg_class WHERE relkind = 'r'
        UNION ALL SELECT name::name, xmltext FROM pg_file_settings, xmlelement(name setting, setting) xmltext
        ORDER BY 1`;
      const original = await shop.sql(everything);
      shop.watch('users', { id: 1 });
      shop.watch('orders', { user_id: 1 });
      await shop.follow({ url: shop.url('shop') }).ready();
      await shop.read();
      await assert.rejects(shop.follow({ url: shop.url('shop'), name: 'missing' }).ready(), /no publication/);
      const slots = 'SELECT temporary FROM pg_replication_slots WHERE database = current_database()';
      assert.deepEqual(await shop.sql(slots), [{ temporary: true }]);
      await Promise.all(shop.instances.map((followed) => followed.close()));
      const leftovers = `${slots} UNION ALL SELECT true FROM pg_stat_activity WHERE application_name ~ 'nuthatch'`;
      await eventually(
        async () => (await shop.sql(leftovers)).length === 0,
        'no slot or session is left',
        POLL,
      );
      assert.deepEqual(await shop.sql(everything), original);
    });
  });
});

/** Asserts that `ready` rejects, and that reads follow a change nonetheless. It returns the message. */
async function refusal(shop: Shop, pattern: RegExp): Promise<string> {
  await assert.rejects(shop.followed.ready(), { code: 'POSTGRES_SETUP', message: pattern });
  await assert.rejects(shop.followed.caughtUp(), { code: 'BEHIND' });
  assert.equal(shop.followed.stats().current, false);
  const message = await shop.problem(pattern);
  const query = async (): Promise<string> =>
    (await shop.sql('SELECT name FROM users WHERE id = 1'))[0]['name'];
  const read = (): Promise<string> =>
    shop.followed.getOrLoad('name', query, { dependsOn: { users: { id: 1 } } });
  const name = await read();
  await shop.sql(RENAME_ADA);
  await eventually(async () => (await read()) === `${name}!`, 'a read sees the change', POLL);
  return message;
}

async function assertRecovers(shop: Shop): Promise<void> {
  const [cy] = [3, 4].map((id) => shop.watch('users', { id }));
  await untilFixed(shop);
  await shop.change(`INSERT INTO users VALUES (3, 'Cy')`, [cy]);
}

const REPLICATION = 'replication\0database\0';

/** Answers like PgBouncer before version 1.23. */
function refusingPooler(...[client, server]: Parameters<Relay>): ReturnType<Relay> {
  const fields = 'SFATAL\0C08P01\0Munsupported startup parameter: replication\0\0';
  const error = Buffer.concat([Buffer.from([0x45, 0, 0, 0, 4 + fields.length]), Buffer.from(fields)]);
  return {
    onClientData: (chunk) => void (chunk.includes(REPLICATION) ? client.end(error) : server.write(chunk)),
  };
}

/** Opens an ordinary connection instead. The parameter is replaced by a harmless one of the same length. */
function ignoringPooler(...[, server]: Parameters<Relay>): ReturnType<Relay> {
  const rewrite = (text: string): string => text.replace(REPLICATION, 'search_path\0database\0');
  return { onClientData: (chunk) => void server.write(rewrite(chunk.toString('latin1')), 'latin1') };
}
