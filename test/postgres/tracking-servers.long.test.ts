/** Tracked pools that lead to a standby or a pooler, or that have unusual options. */
import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import Cursor from 'pg-cursor';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { SessionQuery } from '#src/postgres/pools/session-facts.js';
import { setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { installed, missing, start } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { cachedNames } from './cached-names.js';
import { startServer } from './shop.js';
import { openTrackedShop, TEAM_OF_USER, type TrackedShop, USER } from './tracked-shop.js';

/** Debian's directory for it is not on the PATH of ordinary users. */
const PGBOUNCER = installed('/usr/sbin/pgbouncer') ? '/usr/sbin/pgbouncer' : 'pgbouncer';
const MEMBERS = 'SELECT count(*)::text AS name FROM users WHERE team_id = $1';
const PATH_IN_KEYS = { settingsInKeys: ['search_path'] };
const RENAME_TEAM = `UPDATE teams SET name = 'new' WHERE id = 1`;

describe('a tracked pool', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  test('does not rely on the members of a look-up if a pooler could spread its queries over replicas', async (t) => {
    const { shop, followed, plainPool, name } = await openTrackedShop(t, postgres);
    await followed.close();
    await shop.sql('CREATE INDEX ON users (team_id)');
    const standby = await postgres.startStandby('spread');
    t.onTestFinished(() => standby.stop());
    const listing = shop.follow({ replicas: [shop.url('cache', standby.server.port)] });
    await listing.ready();
    const pool = listing.track(plainPool());
    let loads = 0;
    const read = () => listing.getOrLoad('red', () => name(MEMBERS, 1, pool).finally(() => loads++));
    for (let round = 1; round <= 3; round++) {
      await shop.sql('UPDATE users SET name = name WHERE id = 2');
      await listing.caughtUp();
      assert.deepEqual([await read(), await read(), loads], ['1', '1', round]);
    }
    assert.match(listing.stats().impreciseQueries[0].reason, /the replicas option is set/);
    await eventually(async () => /"users" REPLICA IDENTITY FULL/.test(await listing.advise()));
  });

  test('closes a cursor that is still queued behind a probe or the question about the session', async (t) => {
    const { shop, trackedPool, read, change } = await openTrackedShop(t, postgres);
    await change('CREATE INDEX ON users (team_id)', {});
    const pool = trackedPool({ connectionString: shop.url('shop'), max: 1, query_timeout: 20_000 });
    const readCursor = async (rows: number): Promise<unknown> => {
      const client = await pool.connect();
      const cursor = client.query(new Cursor(MEMBERS, [1]));
      const result = rows > 0 ? await cursor.read(rows) : [];
      await cursor.close().finally(() => client.release());
      await pool.query(USER, [1]);
      return result;
    };
    assert.deepEqual(await read('behind the question', () => readCursor(0)), []);
    assert.deepEqual(await read('whole', () => readCursor(2)), [{ name: '1' }]);
    assert.deepEqual(await read('behind the probe', () => readCursor(0)), []);
  });

  test('of a standby is followed only if replicas lists that standby', async (t) => {
    const { shop, followed, plainPool, trackedPool, read, name, change, assertReported } =
      await openTrackedShop(t, postgres);
    const standby = await postgres.startStandby('standby');
    t.onTestFinished(() => standby.stop());
    const config = { connectionString: shop.url('shop', standby.server.port) };
    const pool = trackedPool(config);
    await read('unlisted', () => name(TEAM_OF_USER, 1, pool));
    await change('SELECT', { unlisted: 'red' });
    assertReported('brief', /list that in the replicas option/);
    const unlisted = cachedNames(followed, trackedPool(config, { cache: true }));
    const passedBy = () => followed.stats().cachedQueries?.passedBy ?? {};
    await eventually(async () => (await unlisted.read(USER, 1)) === 'Ada' && 'server' in passedBy());
    assert.equal(unlisted.hits(), 0);
    await followed.close();

    const listing = shop.follow({ replicas: [shop.url('cache', standby.server.port)] });
    listing.track(pool);
    await listing.ready();
    const loaded: number[] = [];
    const team = (id: number) =>
      listing.getOrLoad(id, () => name(TEAM_OF_USER, id, pool).finally(() => loaded.push(id)));
    const pause = async (): Promise<void> => {
      await standby.sql('SELECT pg_wal_replay_pause()');
      const paused = `SELECT WHERE pg_get_wal_replay_pause_state() = 'paused'`;
      await eventually(async () => (await standby.sql(paused)).length > 0, 'the standby pauses');
    };
    await pause();
    await shop.sql(RENAME_TEAM);
    assert.deepEqual([await team(1), await team(2)], ['red', 'blue']);
    await standby.sql('SELECT pg_wal_replay_resume()');
    await listing.caughtUp();
    assert.deepEqual([await team(1), await team(2), loaded], ['new', 'blue', [1, 2, 1]]);
    assert.deepEqual(listing.stats().impreciseQueries, []);

    // A write through the primary's pool waits for the standby, so the next query there reads it.
    const names = cachedNames(listing, listing.track(pool, { cache: true }));
    const primary = listing.track(plainPool(), { cache: true });
    assert.equal(await names.hit(USER, 1), 'Ada');
    await pause();
    const written = primary
      .query(`UPDATE users SET name = 'Grace'`)
      .then(() => Promise.all([names.read(USER, 1), names.read(USER, 2)]));
    await eventually(
      async () => (await shop.sql(`SELECT FROM users WHERE name = 'Grace'`)).length > 0,
      'a commit',
    );
    // This stores the standby's row, although the write's flag is up.
    assert.equal(await names.read(USER, 2), 'Bob');
    await standby.sql('SELECT pg_wal_replay_resume()');
    assert.deepEqual(await written, ['Grace', 'Grace']);
    assert.equal(await names.hit(USER, 1), 'Grace');
  });

  test(
    'works through PgBouncer in transaction mode, and leaves no settings behind',
    skipFor(missing(PGBOUNCER, 'pgbouncer')),
    async (t) => {
      const tracked = await openTrackedShop(t, postgres);
      const { port } = await startPgBouncer(t, postgres);
      const pool = tracked.trackedPool(
        { connectionString: tracked.shop.url('shop', port), max: 4 },
        PATH_IN_KEYS,
      );
      /** Two open transactions occupy both of the pooler's connections. */
      const settings = async (): Promise<unknown[]> => {
        const clients = [await pool.connect(), await pool.connect()];
        for (const client of clients) await client.query('BEGIN');
        const results = await Promise.all(clients.map((client) => client.query('SHOW ALL')));
        for (const client of clients) await client.query('COMMIT').finally(() => client.release());
        return results.map(({ rows }) => rows);
      };
      const before = await settings();
      await assertFollows(tracked, pool);
      assert.deepEqual(await settings(), before);
    },
  );

  test(
    'caches queries through PgBouncer, beside transactions with their own roles and named statements',
    skipFor(missing(PGBOUNCER, 'pgbouncer')),
    async (t) => {
      const { shop, followed, trackedPool } = await openTrackedShop(t, postgres);
      await shop.sql(`GRANT SELECT ON users TO cache; ALTER TABLE users ENABLE ROW LEVEL SECURITY;
        CREATE POLICY hides ON users USING (id <> 1)`);
      await followed.caughtUp();
      const poolOf = ({ port }: { port: number }, max: number): pg.Pool =>
        trackedPool({ connectionString: shop.url('shop', port), max }, { cache: true });
      const pool = poolOf(await startPgBouncer(t, postgres), 4);
      const names = cachedNames(followed, pool);
      const asTenant = async (): Promise<unknown> => {
        const client = await pool.connect();
        await client.query('BEGIN');
        await client.query('SET LOCAL ROLE cache');
        const name = await cachedNames(followed, client).read(USER, 1);
        await client.query('COMMIT').finally(() => client.release());
        return name;
      };
      for (const name of ['first', 'second']) {
        await names.hit(USER, 1);
        await pool.query('UPDATE users SET name = $1', [name]);
        const reads = [asTenant(), names.read(USER, 1), asTenant(), names.read(USER, 1)];
        assert.deepEqual(await Promise.all(reads), [undefined, name, undefined, name]);
        assert.deepEqual([await names.hit(USER, 1), await asTenant()], [name, undefined]);
      }

      // Before version 1.21, PgBouncer supports named statements only if it has a single connection.
      const single = poolOf(await startPgBouncer(t, postgres, 1), 1);
      const [named, team] = [cachedNames(followed, single), { name: 'team', text: TEAM_OF_USER }];
      assert.equal(await named.hit(team, 1), 'red');
      await single.query({ name: 'rename', text: RENAME_TEAM });
      assert.deepEqual([await named.read(team, 1), await named.hit(team, 1)], ['new', 'new']);
    },
  );

  test(
    'notices that PgBouncer has moved its connections to a new primary, although the previous one is still followed',
    skipFor(missing(PGBOUNCER, 'pgbouncer')),
    async (t) => {
      const { shop, followed, trackedPool, name } = await openTrackedShop(t, postgres);
      const next = await postgres.startStandby('next');
      t.onTestFinished(() => next.stop());
      const pooler = await startPgBouncer(t, postgres);
      const config = { connectionString: shop.url('shop', pooler.port), max: 1, idleTimeoutMillis: 0 };
      const [names, forLoaders] = [
        cachedNames(followed, trackedPool(config, { cache: true })),
        trackedPool(config),
      ];
      let keys = 0;
      const isKept = async (): Promise<boolean> => {
        const key = `key${keys++}`;
        await followed.getOrLoad(key, () => name(USER, 1, forLoaders));
        return !followed.stats().impreciseQueries.some(({ reason }) => /does not lead to/.test(reason));
      };
      assert.deepEqual([await names.hit(USER, 1), await isKept()], ['Ada', true]);

      await next.sql('SELECT pg_promote()');
      await pooler.leadTo(next);
      await forLoaders.query(`UPDATE users SET name = 'Grace'`);
      // The default of maxLag must hold here too.
      await sleep(5_000);
      assert.deepEqual([await names.read(USER, 1), await isKept()], ['Grace', false]);
      const isReported = (): boolean => /does not lead to/.test(followed.stats().problem ?? '');
      await eventually(async () => (await names.read(USER, 1)) === 'Grace' && isReported(), 'it is reported');
      await eventually(() => !isReported(), 'the report ends with the queries');
    },
  );

  test(
    'invalidates what was loaded before it noticed that PgBouncer had moved to a server that is not followed',
    skipFor(missing(PGBOUNCER, 'pgbouncer')),
    async (t) => {
      const { shop, followed: reader, plainPool, trackedPool, name } = await openTrackedShop(t, postgres);
      const next = await postgres.startStandby('abandoned');
      t.onTestFinished(() => next.stop());
      await next.sql('SELECT pg_promote()');
      const ofNext = plainPool({ connectionString: shop.url('shop', next.server.port) });
      await ofNext.query(`UPDATE users SET name = 'Grace'`);
      const pooler = await startPgBouncer(t, postgres);
      const followed = shop.follow();
      await followed.ready();
      const config = { connectionString: shop.url('shop', pooler.port), max: 2 };
      const pool = followed.track(plainPool(config), { cache: true });
      const client = await pool.connect();
      t.onTestFinished(() => client.release());
      const pooled = cachedNames(followed, client);
      const direct = cachedNames(reader, trackedPool({}, { cache: true }));
      const load = (id: number) => followed.getOrLoad(id, () => name(USER, id, pool));
      assert.deepEqual([await pooled.hit(USER, 1), await direct.hit(USER, 1)], ['Ada', 'Ada']);
      // The client asks for its server again after this, so it stays unaware of the move for as long as possible.
      await client.query('RESET search_path');
      assert.deepEqual([await pooled.hit(USER, 1), await load(1)], ['Ada', 'Ada']);

      await pooler.leadTo(next);
      // The pool's other connection notices the move at once.
      await pool.query('RESET search_path');
      assert.equal(await load(3), 'Grace');
      await eventually(async () => (await load(1)) === 'Grace', 'the value of the loader is invalidated');
      for (let round = 0; round < 3; round++) await pooled.read(USER, 2);
      // Without pauses, the reader's process keeps its lease, and would go on serving the row from its memory.
      await eventually(async () => (await direct.hit(USER, 2)) === 'Bob', 'the wrong row is invalidated');

      await pooler.leadTo(postgres);
      assert.deepEqual([await pooled.hit(USER, 2), await direct.hit(USER, 2)], ['Bob', 'Bob']);
    },
  );

  test(
    'checks the server on one connection of a pool behind PgBouncer, and on none of a direct pool',
    skipFor(missing(PGBOUNCER, 'pgbouncer')),
    async (t) => {
      const { shop, followed, trackedPool } = await openTrackedShop(t, postgres);
      const pooler = await startPgBouncer(t, postgres);
      const questionsAfterPause = async (connectionString: string): Promise<number> => {
        const pool = trackedPool({ connectionString, max: 3 }, { cache: true });
        await cachedNames(followed, pool).hit(USER, 1);
        const clients = await Promise.all([pool.connect(), pool.connect(), pool.connect()]);
        try {
          for (const client of clients) await cachedNames(followed, client).hit(USER, 1);
          await sleep(5_000);
          using questions = vi.spyOn(SessionQuery.prototype, 'factsIn');
          for (const client of clients) await cachedNames(followed, client).read(USER, 1);
          return questions.mock.calls.length;
        } finally {
          for (const client of clients) client.release();
        }
      };
      assert.equal(await questionsAfterPause(shop.url('shop', pooler.port)), 1);
      assert.equal(await questionsAfterPause(shop.url('shop')), 0);
    },
  );

  for (const [option, value] of Object.entries({
    pipeline: true,
    binary: true,
    types: { getTypeParser: () => (text: string) => text.slice(0, 4) },
  }))
    test(`works with the option ${option}`, async (t) => {
      const tracked = await openTrackedShop(t, postgres);
      await assertFollows(tracked, tracked.trackedPool({ [option]: value }, PATH_IN_KEYS));
    });
});

/** Runs joins beside a transaction with another search path, whose statements are sent at once if the pool allows that. */
async function assertFollows({ read, name, change, followed }: TrackedShop, pool: pg.Pool): Promise<void> {
  const loadOther = async (): Promise<unknown> => {
    const client = await pool.connect();
    const begun = client.query('BEGIN; SET LOCAL search_path = other');
    if (!Reflect.get(client, 'pipeline')) await begun;
    const [found] = await Promise.all([name(USER, 1, client), client.query('COMMIT'), begun]);
    client.release();
    return found;
  };
  const other = read('other', loadOther);
  const teams = [1, 2, 3].map((id) => read(`u${id}`, () => name(TEAM_OF_USER, id, pool)));
  assert.deepEqual(await Promise.all([other, ...teams]), ['Eve', 'red', 'blue', null]);
  assert.deepEqual(followed.stats().impreciseQueries, []);
  await change(RENAME_TEAM, { u1: 'new' });
  await change(`INSERT INTO teams VALUES (3, 'pink')`, { u3: 'pink' });
  await change(`UPDATE other.users SET name = 'new'`, { other: 'new' });
}

/** Starts a pooler that alternates between its connections. It runs as the same user as the database. */
async function startPgBouncer(t: TestContext, postgres: TestPostgres, connections = 2) {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-pgbouncer-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  chmodSync(directory, 0o755);
  const path = join(directory, 'pgbouncer.ini');
  const command = (port: number, target = postgres): string[] => {
    const lines = [
      '[databases]',
      `* = host=127.0.0.1 port=${target.server.port} user=shop`,
      '[pgbouncer]',
      'listen_addr = 127.0.0.1',
      `listen_port = ${port}`,
      'unix_socket_dir =',
      'auth_type = any',
      'pool_mode = transaction',
      `default_pool_size = ${connections}`,
      'server_round_robin = 1',
      'admin_users = shop',
    ];
    writeFileSync(path, `${lines.join('\n')}\n`);
    return [PGBOUNCER, path];
  };
  const server = await start('pgbouncer', command, { uid: statSync(postgres.dataDirectory).uid });
  t.onTestFinished(() => server.stop());
  return {
    port: server.port,
    /** The connections of its clients stay open. */
    async leadTo(target: TestPostgres): Promise<void> {
      command(server.port, target);
      const admin = new pg.Client(`postgres://shop@127.0.0.1:${server.port}/pgbouncer`);
      await admin.connect();
      for (const text of ['PAUSE', 'RELOAD', 'RESUME']) await admin.query(text);
      await admin.end();
    },
  };
}
