/** The application cannot tell that the library works on its connections, even while something goes wrong there. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import Cursor from 'pg-cursor';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { CachedCall } from '#src/postgres/pg/cached-call.js';
import { type OnAnswer, OwnQueries } from '#src/postgres/pg/own-queries.js';
import { PgDatabase } from '#src/postgres/pg/pg-database.js';
import { idleTimerOf } from '#src/postgres/pg/pg-internals.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { disturbanceMutants, setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { type CachingShop, type Queryable, scenariosFor, untilBlocked } from './caching-shop.js';
import { Shop, startServer } from './shop.js';
import { StallingProxy } from './stalling-proxy.js';
import { SCHEMA, TEAM_OF_USER, USER } from './tracked-shop.js';

const PATIENT = { query_timeout: 600_000 };
const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    (error) => error.code ?? error.message,
  );

describe('a pool with the option cache', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  const scenario = scenariosFor(disturbanceMutants, () => postgres);

  async function stallingPool({ shop, poolOf, followed }: CachingShop, t: TestContext, config: object) {
    const proxy = await StallingProxy.start(postgres.server.port);
    t.onTestFinished(() => proxy.stop());
    return { proxy, pool: poolOf(followed, { connectionString: shop.url('shop', proxy.port), ...config }) };
  }

  scenario(
    'leaves no transaction behind if an analysis fails or meets a lock',
    ['opensTransactions'],
    async (s) => {
      const client = await s.connect(s.poolOf(s.followed, { max: 1 }));
      const outcomes = new Set();
      for (let round = 0; round < 10; round++, await sleep(5))
        outcomes.add(await outcomeOf(client.query('SELECT typo FROM users')));
      assert.deepEqual([...outcomes], ['42703']);

      const unlock = await s.shop.begin('LOCK TABLE teams');
      await client.query('SET lock_timeout = 1');
      for (let round = 0; round < 3; round++)
        assert.equal(await outcomeOf(client.query(TEAM_OF_USER, [1])), '55P03');
      await client.query('RESET lock_timeout');
      await s.warm(client, USER, 1);
      await unlock();
      await s.warm(client, TEAM_OF_USER, 1);
    },
  );

  for (const marker of ['json_build_array', 'debug_print_rewritten', 'RECURSIVE parts', 'WITH step'])
    scenario(
      `keeps a connection and its session through a stall at ${marker}`,
      marker === 'RECURSIVE parts' ? ['abandonsOwnQueries'] : [],
      async (s, t) => {
        const { proxy, pool } = await stallingPool(s, t, { query_timeout: 200, pipeline: true });
        const client = await s.connect(pool);
        const patiently = (text: string, values?: unknown[]) =>
          client.query({ text, values, ...PATIENT } as pg.QueryConfig);
        await patiently(`SET application_name = 'kept'`);
        proxy.stallAt(marker);
        const reads: Promise<unknown>[] = [];
        for (let id = 0; !proxy.hasStalled; id++) {
          reads.push(outcomeOf(patiently(TEAM_OF_USER, [id])));
          await Promise.race([reads.at(-1)?.then(() => sleep(5)), proxy.stalled]);
        }
        // This call would time out without the cache too.
        assert.match(
          await outcomeOf(client.query('DELETE FROM users')),
          /^Query read timeout|^Connection|not queryable/,
        );
        const write = outcomeOf(patiently(`UPDATE users SET name = 'new'`));
        await sleep(200);
        proxy.resume();
        assert.deepEqual([...new Set(await Promise.all([...reads, write]))], ['ok']);
        assert.deepEqual((await patiently('SHOW application_name')).rows, [{ application_name: 'kept' }]);
        assert.equal((await s.shop.sql(`SELECT FROM users WHERE name = 'new'`)).length, 3);
      },
    );

  /** Repeats a new statement until its analysis has borrowed a connection, and has stalled. */
  async function stallAnalysis(through: Queryable, proxy: StallingProxy): Promise<void> {
    proxy.stallAt('debug_print_rewritten');
    while (!proxy.hasStalled)
      await Promise.race([through.query(USER, [1]).then(() => sleep(20)), proxy.stalled]);
  }

  scenario('closes a cursor that is waiting for an analysis', [], async (s, t) => {
    const { proxy, pool } = await stallingPool(s, t, {});
    const client = await s.connect(pool);
    await stallAnalysis(client, proxy);
    await client.query(new Cursor('SELECT * FROM users')).close();
    proxy.resume();
    assert.equal(await s.name(client, USER, 1), 'Ada');
  });

  scenario('restarts the idle timer of a connection that it borrows', [], async (s) => {
    await s.warm(s.pool, USER, 1);
    const [first, second] = [await s.pool.connect(), await s.pool.connect()];
    first.release();
    using refresh = vi.spyOn(idleTimerOf(s.pool, first as pg.Client) as NodeJS.Timeout, 'refresh');
    await second.query('SELECT 1');
    await s.warm(second, TEAM_OF_USER, 1).finally(() => second.release());
    assert.notEqual(refresh.mock.calls.length, 0);
  });

  scenario('emits no error if it loses an idle connection that it has borrowed', [], async (s, t) => {
    const { proxy, pool } = await stallingPool(s, t, { max: 1, application_name: 'lost' });
    const errors: unknown[] = [];
    await stallAnalysis(
      pool.on('error', (error) => errors.push(error)),
      proxy,
    );
    const terminate = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'lost'`;
    await s.shop.sql(terminate);
    proxy.resume();
    await eventually(() => pool.totalCount === 0, 'the pool has removed the connection');
    assert.deepEqual(errors, []);
    await s.warm(pool, USER, 1);
    await s.shop.sql(terminate);
    await eventually(() => errors.length > 0, 'the loss of another connection is reported');
  });

  scenario(
    'holds no connection while it waits for those of the follower',
    ['waitsWhileBorrowing'],
    async (s) => {
      let answer = (): void => {};
      const answered = new Promise<void>((resolve) => {
        answer = resolve;
      });
      const { identity } = PgDatabase.prototype;
      using spy = vi.spyOn(PgDatabase.prototype, 'identity').mockImplementation(function (
        this: PgDatabase,
        replica,
      ) {
        return answered.then(() => identity.call(this, replica));
      });
      const client = await s.connect();
      const reads = (async () => {
        for (let round = 0; round < 10; round++, await sleep(5)) await client.query(USER, [1]);
      })();
      const outcome = await Promise.race([outcomeOf(reads), sleep(3_000, 'still waiting')]);
      answer();
      assert.deepEqual([outcome, spy.mock.calls.length > 0], ['ok', true]);
      await s.warm(client, USER, 1);
    },
  );

  scenario('cancels a call if its probe is canceled, but not if that times out', [], async (s) => {
    const client = await s.connect();
    await s.warm(client, TEAM_OF_USER, 1);
    const unlock = await s.shop.begin('LOCK TABLE users');
    const canceled = outcomeOf(client.query(TEAM_OF_USER, [2]));
    await untilBlocked(s);
    const probes = `FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE '%WITH step%'`;
    assert.equal((await s.shop.sql(`SELECT pg_cancel_backend(pid) ${probes}`)).length, 1);
    assert.equal(await canceled, '57014');
    await unlock();

    await client.query(`SET statement_timeout = '1s'`);
    const other = `${TEAM_OF_USER} LIMIT 1`;
    await s.warm(client, other, 1);
    const { ask } = OwnQueries.prototype;
    using spy = vi.spyOn(OwnQueries.prototype, 'ask').mockImplementationOnce(function (this: OwnQueries) {
      return ask.call(this, { text: 'SELECT pg_sleep(60)', values: [] });
    });
    assert.equal(await outcomeOf(client.query(other, [2])), 'ok');
    assert.equal(spy.mock.settledResults[0].type, 'rejected');
  });

  scenario(
    'opens no connection that a sequential script does not need, and takes none from the pool',
    [],
    async (s) => {
      const pool = s.poolOf(s.followed, { max: 10 });
      let [calls, acquired] = [0, 0];
      pool.on('acquire', () => acquired++);
      const query = (text: string, ...values: unknown[]) => pool.query(text, values).finally(() => calls++);
      for (let test = 0; test < 5; test++) {
        await query('BEGIN');
        await query('INSERT INTO users (id) VALUES (4)');
        for (let round = 0; round < 3; round++)
          await query(`SELECT name AS name${test} FROM users WHERE id = $1`, 4);
        await query('ROLLBACK');
        await s.followed.getOrLoad(
          test,
          async () => (await query(`${TEAM_OF_USER} ORDER BY ${'1, '.repeat(test)} 1`, 1)).rows,
        );
      }
      assert.deepEqual(
        [pool.totalCount, acquired, await s.shop.sql('SELECT FROM users WHERE id = 4')],
        [1, calls, []],
      );
      await s.warm(pool, 'SELECT name AS name4 FROM users WHERE id = $1', 4);
    },
  );

  scenario('caches on a client that had queued queries before it was tracked', [], async (s, t) => {
    await s.warm(s.pool, USER, 1);
    const client = new s.Client(s.shop.url('shop'));
    t.onTestFinished(() => client.end());
    void client.query('SET search_path = other');
    const [name] = await Promise.all([
      s.name(s.followed.track(client, { cache: true }), USER, 1),
      client.connect(),
    ]);
    assert.equal(name, 'Eve');
    await s.warm(client, USER, 1);
  });

  scenario('caches although each connection is used only once', [], (s) =>
    s.warm(s.poolOf(s.followed, { maxUses: 1 }), USER, 1),
  );

  scenario(
    'gives a query its whole time limit after a wait for the cache',
    ['spendsTimeLimit'],
    async (s) => {
      const client = await s.connect();
      await s.warm(client, USER, 1);
      const unlock = await s.shop.begin('LOCK TABLE users');
      const first = s.name(s.pool, USER, 2);
      await untilBlocked(s);
      // The second call is behind one that waits for the first caller.
      const calls = [
        client.query(USER, [2]),
        client.query({ text: 'SELECT 1', query_timeout: 500 } as pg.QueryConfig),
      ].map(outcomeOf);
      await sleep(700);
      await unlock();
      assert.deepEqual(await Promise.all([first, ...calls]), ['Bob', 'ok', 'ok']);
    },
  );

  scenario(
    'does not make callers wait for a query whose results keep being refused',
    ['waitsForRefusedLoads'],
    async (s) => {
      const count = 'SELECT count(*) AS name FROM teams';
      const pool = s.poolOf(s.followed, { max: 3 });
      await s.warm(pool, count);
      await s.pool.query('UPDATE teams SET name = name');
      const { run } = CachedCall.prototype;
      let afterQuery = (): Promise<unknown> => s.pool.query('UPDATE teams SET name = name');
      using _ = vi.spyOn(CachedCall.prototype, 'run').mockImplementation(function (
        this: CachedCall,
        session,
      ) {
        return run.call(this, session).finally(afterQuery);
      });
      await eventually(
        async () => (await s.name(pool, count)) && s.shop.cache.stats().refusedFills >= 3,
        'three refusals',
      );
      let second: unknown;
      afterQuery = async () => {
        afterQuery = async () => {};
        second = await Promise.race([s.name(pool, count), sleep(2_000, 'still waiting')]);
      };
      await eventually(async () => (await s.name(pool, count)) && second !== undefined, 'another miss');
      assert.equal(second, '2');
      await s.warm(pool, count);
    },
  );

  scenario('stops caching only while a temporary object hides another one', [], async (s) => {
    const client = await s.connect();
    for (const harmless of [
      'CREATE TEMP TABLE incoming (LIKE users) ON COMMIT DROP',
      'CREATE TEMP TABLE scratch (id serial PRIMARY KEY)',
      'CREATE FUNCTION pg_temp.one() RETURNS int RETURN 1',
      `CREATE TYPE pg_temp.mood AS ENUM ('sad')`,
    ]) {
      await client.query(harmless);
      await s.warm(client, USER, 1);
    }
    await s.assertPasses(`SELECT 'sad'::mood FROM users`, /temporary type|could not be analyzed/, [], client);
    for (const [kind, definition] of Object.entries({
      VIEW: 'AS SELECT 1 AS id, 2 AS name',
      SEQUENCE: '',
      DOMAIN: 'AS int',
    })) {
      await client.query(`CREATE ${kind} pg_temp.users ${definition}`);
      await s.warm(s.pool, USER, 1);
      const { served } = s.followed.stats().cachedQueries ?? {};
      await outcomeOf(client.query(USER, [1]));
      assert.equal(s.followed.stats().cachedQueries?.served, served);
      await client.query(`DROP ${kind} pg_temp.users`);
      await s.warm(client, USER, 1);
    }
  });

  for (const marker of [
    'json_build_array',
    'RECURSIVE parts',
    'RECURSIVE odd',
    'regexp_matches',
    'boot_val',
    'WITH step',
  ])
    scenario(
      `answers every call although the answer to ${marker} is malformed, and recovers`,
      [],
      async (s) => {
        await s.shop.sql(`CREATE FUNCTION same(text) RETURNS text RETURN $1`);
        await s.followed.caughtUp();
        const pool = s.poolOf(s.followed, {}, { functions: { same: {} } });
        const text = TEAM_OF_USER.replace('t.name', 'same(t.name) AS name');
        const answers = ['', '{', 'null', '7', '[7]'];
        const { send } = OwnQueries.prototype;
        const spy = vi.spyOn(OwnQueries.prototype, 'send').mockImplementation(function (
          this: OwnQueries,
          statements,
          onAnswer,
        ) {
          const malformed = statements.some((one) => one.text.includes(marker)) ? answers.shift() : undefined;
          const spoil: OnAnswer = (error, answer) => onAnswer(error, malformed ?? answer);
          send.call(this, statements, spoil);
        });
        using _ = spy;
        let round = 0;
        const readAll = async (): Promise<boolean> => {
          const name = `name ${round++}`;
          await pool.query('UPDATE teams SET name = $1', [name]);
          const load = () => s.followed.getOrLoad('team', () => s.name(pool, text, 1));
          assert.deepEqual(
            [await s.name(pool, text, 1), await s.name(pool, text, 1), await load()],
            [name, name, name],
          );
          // A new definition repeats the analysis without its pause.
          if (round % 3 === 0) await pool.query(`CREATE FUNCTION f${round}() RETURNS int RETURN 1`);
          return answers.length === 0;
        };
        await eventually(readAll, 'all malformed answers have been given');
        await s.warm(pool, text, 1);
      },
    );

  for (const cache of [true, false])
    scenario(`emits drain once after the calls of a client (cache: ${cache})`, [], async (s) => {
      const client = await s.connect(s.poolOf(s.followed, { max: 1 }, { cache }));
      let [calls, drains] = [0, 0];
      client.on('drain', () => drains++);
      for (; calls < 12; calls++, await sleep(5)) {
        const read = () => s.name(client, TEAM_OF_USER, 1);
        await (calls % 3 === 2 ? s.followed.getOrLoad(calls, read) : read());
        await eventually(() => drains > calls, 'drain is emitted');
      }
      assert.equal(drains, calls);
    });

  test('a migration can build an index concurrently while it holds a lock row, and a slot waits for that row', async (t) => {
    const shop = await Shop.create(t, postgres, SCHEMA);
    const commit = await shop.begin('SELECT FROM teams FOR UPDATE');
    const followed = shop.follow();
    const waiting = `SELECT FROM pg_stat_activity WHERE backend_type = 'walsender' AND wait_event = 'transactionid'`;
    const isWaiting = async () => (await shop.sql(waiting)).length > 0;
    await eventually(isWaiting, 'the slot waits');
    await shop.sql('CREATE INDEX CONCURRENTLY ON users (name)');
    // PostgreSQL also notices during that wait that the process has gone.
    await followed.close();
    await eventually(async () => !(await isWaiting()), 'the slot is gone');
    await commit();
  });
});
