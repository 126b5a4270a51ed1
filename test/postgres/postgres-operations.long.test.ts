/** How `nuthatch/postgres` behaves towards a real server and its standby, and while the application is deployed. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { eventually, succeeds } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { Shop, startServer } from './shop.js';

const SCHEMA = `
  CREATE TABLE users (id int PRIMARY KEY, name text);
  INSERT INTO users VALUES (1, 'Ada'), (2, 'Bob');
  CREATE PUBLICATION nuthatch FOR TABLE users`;
const RENAME_ADA = `UPDATE users SET name = name || '!' WHERE id = 1`;
const POLL = { intervalMs: 50 };
/** A reader that blocks a shutdown does so for a minute, until it gives up its slot. */
const SHUTDOWN = { ...POLL, timeoutMs: 20_000 };

describe('operating a cache that follows PostgreSQL', {
  ...skipFor(missingPostgres),
  concurrent: true,
}, () => {
  describe('the application', { concurrent: true }, () => {
    let postgres: TestPostgres;
    beforeAll(async () => {
      postgres = await startServer();
    });
    afterAll(() => postgres.stop());

    test('exits without calling close', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const program = fileURLToPath(new URL('./unclosed-program.js', import.meta.url));
      const { stdout } = await promisify(execFile)(process.execPath, [program, shop.url()], {
        timeout: 60_000,
      });
      assert.equal(stdout, 'reader');
    });

    for (const count of [1, 3]) {
      test(`stays warm through rolling deployments of ${count} instances`, async (t) => {
        const shop = await Shop.create(t, postgres, SCHEMA);
        const [ada] = [1, 2].map((id) => shop.watch('users', { id }));
        for (let started = 0; started < count; started++) await shop.start();
        for (let replaced = 0; replaced <= count; replaced++) {
          await shop.follow().ready();
          await Promise.all([shop.instances.shift()?.close(), shop.sql(RENAME_ADA)]);
          await shop.change(RENAME_ADA, [ada]);
        }
      });
    }

    test('releases the log while only another database is written to', async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      await shop.start();
      const spare = shop.follow();
      await eventually(() => spare.stats().role === 'spare', 'the second instance is the spare', POLL);
      await postgres.sql('CREATE TABLE other AS SELECT generate_series(1, 10000)');
      const [{ lsn }] = await postgres.sql('SELECT pg_current_wal_lsn() AS lsn');
      // A slot can only advance to a record of the running transactions. Without a checkpoint, there is one every 15 s.
      const released = `CHECKPOINT;
        SELECT FROM pg_replication_slots WHERE database = current_database() AND restart_lsn > '${lsn}'`;
      const isReleased = async (): Promise<boolean> => (await shop.sql(released)).length === 2;
      await eventually(isReleased, 'both slots have passed the write', { intervalMs: 500 });
    });
  });

  test('follows its address to a promoted standby and back, while both servers accept writes', async (t) => {
    const first = await startServer();
    t.onTestFinished(() => first.stop());
    const shop = await Shop.create(t, first, SCHEMA);
    const second = await first.startStandby('standby');
    const address = await TcpProxy.start(first.server.port);
    t.onTestFinished(async () => void (await Promise.all([second.stop(), address.stop()])));
    const apps = [1, 2, 3].map(() => shop.follow({ url: shop.url('cache', address.port), maxLag: '3s' }));
    // The cache cannot see which server this connection leads to.
    const connect = async (): Promise<pg.Client> => {
      const client = new pg.Client(shop.url('shop', address.port)).on('error', () => {});
      await client.connect();
      return client;
    };
    let client = await connect();
    let loads = 0;
    const load = async (): Promise<string> => {
      loads++;
      return (await client.query('SELECT name FROM users WHERE id = 1')).rows[0].name;
    };
    const read = () => apps[2].getOrLoad('ada', load, { dependsOn: { users: { id: 1 } } });
    const untilCached = (name: string): Promise<void> => {
      const isCached = async (): Promise<boolean> => {
        const before = loads;
        if (!(await succeeds(Promise.all(apps.map((app) => app.caughtUp()))))) return false;
        return (await read()) === name && loads === before;
      };
      return eventually(isCached, `${name} is cached`, POLL);
    };
    await untilCached('Ada');
    await second.sql('SELECT pg_promote()');

    for (const [from, to, name] of [
      [first, second, 'Eve'],
      [second, first, 'Joy'],
    ] as const) {
      const rename = (text: string) =>
        to.sql(`UPDATE users SET name = '${text}' WHERE id = 1`, shop.url('shop', to.server.port));
      address.targetPort = to.server.port;
      await rename(name);
      const slots = async ({ server }: TestPostgres) =>
        (await from.sql('SELECT FROM pg_replication_slots', shop.url('shop', server.port))).length;
      await eventually(
        async () => (await slots(from)) === 0 && (await slots(to)) === 2,
        'the slots move',
        POLL,
      );
      const isReported = async (): Promise<boolean> => {
        await read();
        await client.query('SELECT pg_stat_force_next_flush()');
        return apps.some((app) => app.stats().problems.some((text) => text.includes('still being read')));
      };
      // Every process watches the previous server, but the reader does so most often.
      await eventually(isReported, 'the reads of the previous server are noticed', POLL);
      assert.notEqual(await read(), name);
      await client.end();
      client = await connect();
      await untilCached(name);
      await rename(`${name}!`);
      await untilCached(`${name}!`);
    }
    await client.end();
  });

  describe('a primary with a standby', { concurrent: false }, () => {
    let primary: TestPostgres;
    let standby: TestPostgres;
    beforeAll(async () => {
      primary = await startServer();
      standby = await primary.startStandby('standby');
    });
    afterAll(() => Promise.all([primary.stop(), standby.stop()]));

    /** Returns a shop whose loaders read from the standby. */
    async function replicatedShop(t: TestContext): Promise<Shop> {
      const shop = await Shop.create(t, primary, SCHEMA);
      const replica = shop.url('cache', standby.server.port);
      await eventually(() => succeeds(standby.sql('SELECT', replica)), 'the standby has the database', POLL);
      shop.loadFrom(standby);
      shop.watch('users', { id: 1 });
      await shop.start({ replicas: [replica] });
      return shop;
    }

    /** Commits a change that the reader receives, but cannot invalidate until the replay is resumed. */
    async function changeWhilePaused(t: TestContext, shop: Shop): Promise<void> {
      await standby.sql('SELECT pg_wal_replay_pause()');
      t.onTestFinished(async () => {
        await standby.sql('SELECT pg_wal_replay_resume()');
      });
      const paused = `SELECT WHERE pg_get_wal_replay_pause_state() = 'paused'`;
      await eventually(async () => (await standby.sql(paused)).length > 0, 'the replay is paused', POLL);
      await shop.sql(RENAME_ADA);
      await shop.problem(/^The replica 127\.0\.0\.1:\d+ is lagging behind the primary\./);
    }

    async function restartPrimary(): Promise<void> {
      const { server } = primary;
      server.signal('SIGINT');
      await eventually(() => server.ended !== undefined, 'the primary has shut down', SHUTDOWN);
      assert.equal(server.ended, 'exit code 0');
      await primary.start();
    }

    test('invalidates a change only when the replica has replayed it', async (t) => {
      const shop = await replicatedShop(t);
      await changeWhilePaused(t, shop);
      const caughtUp = shop.followed.caughtUp();
      assert.deepEqual((await shop.read()).loaded, []);
      await standby.sql('SELECT pg_wal_replay_resume()');
      await caughtUp;
      assert.deepEqual((await shop.read()).stale, []);
    });

    test('shuts down while a batch is pending', async (t) => {
      const shop = await replicatedShop(t);
      await changeWhilePaused(t, shop);
      await restartPrimary();
    });

    test('shuts down with a reader and a spare, which recover after the restart', async (t) => {
      const shop = await Shop.create(t, primary, SCHEMA);
      const [ada, bob] = [1, 2].map((id) => shop.watch('users', { id }));
      await shop.start();
      const spare = shop.follow();
      await eventually(() => spare.stats().role === 'spare', 'the second instance is the spare', POLL);
      await restartPrimary();
      // A process ends its trust when it notices the restart, which can be after its first mark on the new server.
      const roles = (): string => String(shop.instances.map((one) => one.stats().role).sort());
      await eventually(() => roles() === 'reader,spare', 'both instances have a slot again', POLL);
      await shop.change(RENAME_ADA, [ada, bob]);
      await shop.change(RENAME_ADA, [ada]);
    });

    // This must be the last test, because it promotes the standby.
    test('reports a standby as url, and a replica that is not a standby', async (t) => {
      const shop = await replicatedShop(t);
      const [follower] = shop.instances;
      await assert.rejects(shop.follow({ url: shop.url('cache', standby.server.port) }).ready(), {
        code: 'POSTGRES_SETUP',
        message: /^url leads to a standby\. /,
      });
      await shop.followed.close();
      await standby.sql('SELECT pg_promote()');
      await shop.problem(/^The server 127\.0\.0\.1:\d+ is not a standby of the primary\. /, follower);
      await shop.stop();
      shop.loadFrom(primary);
      const ada = shop.watch('users', { id: 1 });
      await shop.start();
      await shop.change(RENAME_ADA, [ada]);
    });
  });
});
