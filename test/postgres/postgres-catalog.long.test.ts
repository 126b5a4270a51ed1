/** A table is described again only when its version has changed, so the version must cover all of its description. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { createCache } from '#layers/client';
import { LoaderCatalog } from '#src/postgres/coordination/loader-catalog.js';
import { followPostgres } from '#src/postgres/index.js';
import { PgConnection } from '#src/postgres/pg/pg-connection.js';
import { PgDatabase } from '#src/postgres/pg/pg-database.js';
import { Reaches } from '#src/postgres/queries/reaches.js';
import { eventually } from '../harness/eventually.js';
import { asOwnProcess } from '../harness/own-process.js';
import { freePort } from '../harness/ports.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from './shop.js';

const POLL = { intervalMs: 25 };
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

/** Returns the versions of all tables, and the names of those that were described. */
async function list(database: PgDatabase, known: readonly string[] = []) {
  const lines: string[] = [];
  await database.describeTables(known, (line) => lines.push(line));
  const described = lines.flatMap((line) => /\t\{"name" : "\w+\.(\w+)"/.exec(line)?.[1] ?? []);
  return { versions: lines.map((line) => line.split('\t')[0]), described: described.sort().join() };
}

describe('the catalog', skipFor(missingPostgres), () => {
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

  test('is not described again while no table changes', async (t) => {
    const { shop, database } = await open(t);
    const { versions } = await list(database);
    // Only the description calls to_jsonb, and PostgreSQL prefers this overload.
    await shop.sql(
      `CREATE FUNCTION to_jsonb(pg_publication_rel) RETURNS jsonb LANGUAGE plpgsql AS $$BEGIN RAISE 'described'; END$$`,
    );
    assert.equal(await database.catalogVersion(), `${versions.reduce((sum, one) => sum + BigInt(one), 0n)}`);
    assert.deepEqual(await list(database, versions), { versions, described: '' });
    await assert.rejects(list(database, versions.slice(1)), /Described/);
  });

  test('has only the altered table described again, even if its row in pg_class stays as it is', async (t) => {
    const { shop, database } = await open(t);
    const changes = [
      ['CREATE INDEX by_note ON events1 (note)', 'events'],
      ['DROP INDEX by_note', 'events'],
      ['TRUNCATE events1', 'events'],
      ['ALTER TABLE events DETACH PARTITION events1', 'events'],
      ['ALTER TABLE users ADD FOREIGN KEY (name) REFERENCES names', 'users'],
      ['ALTER TABLE users DROP CONSTRAINT users_name_fkey', 'users'],
      ['ALTER TABLE users DROP CONSTRAINT users_pkey CASCADE', 'users'],
      ['ALTER TABLE admins RENAME badge TO card', 'users'],
      ['ALTER TYPE mood RENAME TO temper', 'users'],
      ['ALTER TYPE color RENAME TO hue', 'users'],
      ['ALTER PUBLICATION nuthatch ADD TABLE names', 'names'],
      ['ALTER SCHEMA public RENAME TO renamed; CREATE SCHEMA public', 'events,names,users'],
    ];
    if ((await database.status()).version >= 18)
      changes.unshift(
        ['ALTER TABLE users ADD CONSTRAINT named NOT NULL name NOT VALID', 'users'],
        ['ALTER TABLE users VALIDATE CONSTRAINT named', 'users'],
      );
    for (const [change, expected] of changes) {
      const [{ versions }, version] = [await list(database), await database.catalogVersion()];
      await shop.sql(change);
      assert.notEqual(await database.catalogVersion(), version, change);
      assert.equal((await list(database, versions)).described, expected, change);
    }
  });

  test('is described once for many processes, which then all get hits', async (t) => {
    const tables = Array.from({ length: 120 }, (_, at) => `t${at}`);
    const created = tables.map((name) => `CREATE TABLE ${name} (id int PRIMARY KEY);`).join('');
    const shop = await Shop.create(t, postgres, `${created} CREATE PUBLICATION nuthatch FOR TABLE ${tables}`);
    const server = await startNuthatch();
    t.onTestFinished(() => server.stop());
    using listings = vi.spyOn(PgDatabase.prototype, 'describeTables');
    using maps = vi.spyOn(PgDatabase.prototype, 'reach');
    using announced = vi.spyOn(Reaches.prototype, 'onAnnounced');
    const untilHits = Array.from({ length: 6 }, () => {
      // The followers of one process would take each other for hot reloads, and the oldest would close in the middle of a query.
      const cache = createCache({
        url: `redis://127.0.0.1:${server.port}`,
        ttl: '1h',
        deadline: '10s',
        ...asOwnProcess(),
      });
      const followed = followPostgres(cache, { url: shop.url(), maxLag: '1m' });
      const pool = followed.track(new pg.Pool({ connectionString: shop.url('shop'), max: 1 }), {
        cache: true,
      });
      t.onTestFinished(async () => void (await Promise.all([cache.close(), pool.end()])));
      const served = (): number => followed.stats().cachedQueries?.served ?? 0;
      return async (): Promise<void> => {
        await followed.ready();
        const before = served();
        await eventually(() => pool.query('TABLE t0').then(() => served() > before), 'a hit', POLL);
      };
    });
    await Promise.all(untilHits.map((untilHit) => untilHit()));
    // A hit needs no map. A process that still wanted the first one after the migration would have to read it again.
    const haveMaps = (): boolean =>
      announced.mock.contexts.every((one) => (one as Reaches).map !== undefined);
    await eventually(haveMaps, 'all have the map', POLL);
    await shop.sql('ALTER TABLE t0 ADD note text DEFAULT 1');
    await Promise.all(untilHits.map((untilHit) => untilHit()));
    await eventually(haveMaps, 'all have the new map', POLL);
    assert.deepEqual(
      listings.mock.calls.map(([known]) => known.length),
      [0, tables.length],
    );
    assert.equal(maps.mock.calls.length, 2);
  });

  test(
    'reaches a user who may not write to the cache, even if it has been evicted',
    skipFor(missingRedis()),
    async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const server = (await startRedis('--user guest on >guest %R~* &* +@all'.split(' '))) as TestServer;
      t.onTestFinished(() => server.stop());
      const follow = (login: string) => {
        const cache = createCache({
          url: `redis://${login}127.0.0.1:${server.port}`,
          ttl: '1h',
          deadline: '10s',
        });
        t.onTestFinished(() => cache.close());
        return { cache, followed: followPostgres(cache, { url: shop.url(), maxLag: '1m' }) };
      };
      const owner = follow('');
      await owner.followed.ready();
      assert.ok(await owner.cache.delete('nuthatch:pg1-descriptions'));
      using listings = vi.spyOn(PgDatabase.prototype, 'describeTables');
      using catalogs = vi.spyOn(LoaderCatalog.prototype, 'coversReplicas');
      follow('guest:guest@');
      const all = (): LoaderCatalog[] => [...new Set(catalogs.mock.contexts as LoaderCatalog[])];
      await eventually(
        () => all().filter(({ latest }) => latest).length === 2,
        'both have the catalog',
        POLL,
      );
      assert.equal(listings.mock.calls.length, 1);
    },
  );

  describe('a costly query', { concurrent: true }, () => {
    async function connect(t: TestContext, urlOf = (shop: Shop) => shop.url()) {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const connection = new PgConnection(urlOf(shop), {});
      t.onTestFinished(() => connection.close());
      const running = `SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'`;
      const untilEnded = () =>
        eventually(async () => (await shop.sql(running)).length === 0, 'the query ends', POLL);
      return { connection, untilEnded };
    }
    /** Each row fills the buffer of the server, so it is sent at once. */
    const slowRows = (count: number) => ({
      text: `SELECT repeat('x', 20000), pg_sleep(0.5) FROM generate_series(1, ${count})`,
      settings: { statement_timeout: 0 },
    });

    test('is cancelled when we give up on it, on the host that has been reached', async (t) => {
      const ports = [await freePort(), postgres.server.port];
      const hosts = ({ database }: Shop): string =>
        `host=127.0.0.1,127.0.0.1 port=${ports} user=cache dbname=${database}`;
      const { connection, untilEnded } = await connect(t, hosts);
      await assert.rejects(connection.query('SELECT pg_sleep(3600)', [], 1_500), /did not answer/);
      await untilEnded();
    });

    test('has a timeout in PostgreSQL, which later queries do not inherit', async (t) => {
      const { connection } = await connect(t);
      assert.equal(await connection.queryCostly({ text: 'SHOW statement_timeout' }), '5s');
      assert.equal(await connection.query('SHOW statement_timeout'), '0');
    });

    test('may outlast the deadline while rows arrive', async (t) => {
      const { connection } = await connect(t);
      const values: string[] = [];
      await connection.queryCostly({ ...slowRows(12), onValue: (value) => values.push(value) });
      assert.equal(values.length, 12);
    });

    test('ends in PostgreSQL when nobody receives its rows', async (t) => {
      const { connection, untilEnded } = await connect(t);
      await assert.rejects(connection.queryCostly({ ...slowRows(7_200), onValue: JSON.parse }), SyntaxError);
      await untilEnded();
    });
  });
});
