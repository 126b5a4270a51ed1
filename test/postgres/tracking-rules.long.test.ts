/** Scenarios for the rules of docs/internals/tracking-queries.md on a real PostgreSQL. Each must also fail with its mutants. */

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { createCache } from '#layers/client';
import { Follower } from '#src/postgres/follower/follower.js';
import type { TrackOptions } from '#src/postgres/index.js';
import { Analyses } from '#src/postgres/pools/analyses.js';
import { setTrackerWait, trackingMutants } from '#src/postgres/pools/mutants.testkit.js';
import { ProbeSender } from '#src/postgres/pools/probe-sender.js';
import { runApart, runOutside } from '#src/postgres/pools/query-contexts.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from './shop.js';
import { openTrackedShop, SCHEMA, TEAM_OF_USER, type TrackedShop, USER } from './tracked-shop.js';

const rename = (table: string, id: number, name = 'new') =>
  `UPDATE ${table} SET name = '${name}' WHERE id = ${id}`;
const NOTHING = 'SELECT';

// The CommonJS build is a second instance of the library.
const require = createRequire(import.meta.url);
const secondClient: typeof import('#layers/client') = require('nuthatch');
const secondAdapter: typeof import('#src/postgres/index.js') = require('nuthatch/postgres');

describe('a tracked pool', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    await postgres.sql('CREATE ROLE tenant; CREATE ROLE gateway LOGIN NOINHERIT IN ROLE tenant');
    return setTrackerWait();
  });
  afterAll(() => postgres.stop());

  const tested = new Set<string>();
  function scenario(
    title: string,
    mutants: (keyof typeof trackingMutants)[],
    check: (shop: TrackedShop, t: Parameters<typeof openTrackedShop>[0]) => Promise<void>,
  ) {
    test(title, async (t) => check(await openTrackedShop(t, postgres), t));
    for (const mutant of mutants) {
      tested.add(mutant);
      test(`${title}, but not with the mutant ${mutant}`, async (t) => {
        const shop = await openTrackedShop(t, postgres);
        t.onTestFinished(trackingMutants[mutant]());
        await assert.rejects(check(shop, t), { name: 'AssertionError' });
      });
    }
  }

  test('a kept pool serves a reloaded library, which does not wrap it again', async (t) => {
    const { shop, followed, pool, name } = await openTrackedShop(t, postgres);
    await followed.close();
    await using cache = secondClient.createCache({ memory: { maxBytes: '4mb' } });
    const reloaded = secondAdapter.followPostgres(cache, { url: shop.url(), maxLag: '1m' });
    await reloaded.ready();
    const read = () => reloaded.getOrLoad('user', () => name(USER, 1), { dependsOn: { teams: { id: 1 } } });
    assert.equal(await read(), 'Ada');
    await shop.sql(rename('users', 1));
    await reloaded.caughtUp();
    assert.equal(await read(), 'new');
    const { connect } = pool;
    assert.equal(reloaded.track(pool).connect, connect);
  });

  test('a reloaded library follows a kept cache, whose plain values inherit its dependencies', async (t) => {
    const { shop, followed, name } = await openTrackedShop(t, postgres);
    await followed.close();
    await using cache = createCache({ memory: { maxBytes: '4mb' } });
    const reloaded = secondAdapter.followPostgres(cache, { url: shop.url(), maxLag: '1m' });
    await reloaded.ready();
    const loadUser = vi.fn(async () => new Map([[1, await name(USER, 1)]]));
    const card = () => reloaded.getOrLoad('card', () => reloaded.part('user:').getOrLoadMany([1], loadUser));
    for (const expected of ['Ada', 'new', 'new']) {
      assert.deepEqual(await cache.getOrLoad('page', card), [expected]);
      await shop.sql(rename('users', expected === 'Ada' ? 1 : 2));
      await reloaded.caughtUp();
    }
    assert.equal(loadUser.mock.calls.length, 2);
  });

  scenario(
    'follows single rows through a join, including one that is missing',
    [],
    async ({ read, name, change, followed }) => {
      for (const id of [1, 2, 3]) await read(`u${id}`, () => name(TEAM_OF_USER, id));
      assert.deepEqual((await followed.explain('u3')).dependsOn, {
        'public.users': [{ id: ['3'] }],
        'public.teams': [{ id: ['3'] }],
      });
      await change(rename('teams', 1), { u1: 'new' });
      await change("INSERT INTO teams VALUES (3, 'green')", { u3: 'green' });
      await change('UPDATE users SET team_id = 3 WHERE id = 2', { u2: 'green' });
      await change(rename('teams', 2), {});
      assert.deepEqual(followed.stats().impreciseQueries, []);
    },
  );

  scenario(
    'keeps no value whose key has moved between the query and the probe',
    [],
    async ({ read, name, change, shop }) => {
      await read(
        'u1',
        () =>
          name(TEAM_OF_USER, 1).finally(() =>
            shop.sql('UPDATE users SET team_id = 2 WHERE id = 1 AND team_id = 1'),
          ),
        { dependsOn: {} },
      );
      await change(NOTHING, { u1: 'blue' });
      await change(NOTHING, {});
    },
  );

  scenario(
    'lists a query that needs a whole table, with the SQL that helps',
    [],
    async ({ read, name, change, assertReported, followed }) => {
      await read('members', () => name('SELECT name FROM users WHERE team_id = $1', 1));
      assertReported('whole table', /CREATE INDEX CONCURRENTLY ON public.users \(team_id\)/);
      assert.match((await followed.explain('members')).reasons[0], /CREATE INDEX.*WHERE team_id/);
      await change(rename('users', 2), { members: 'Ada' });
      await change('ALTER TABLE users REPLICA IDENTITY FULL; CREATE INDEX ON users (team_id)', {
        members: 'Ada',
      });
      await change(rename('users', 2), {});
      assert.deepEqual(followed.stats().impreciseQueries, []);
    },
  );

  scenario(
    'follows a function once it is declared',
    [],
    async ({ read, name, change, assertReported, followed, pool }) => {
      const define = (body: string) =>
        `CREATE OR REPLACE FUNCTION team_name(int) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT ${body} FROM teams WHERE id = $1'`;
      await change(define('name'), {});
      await read('u1', () => name('SELECT team_name(team_id) AS name FROM users WHERE id = $1', 1));
      assertReported('brief', /function team_name/);
      followed.track(pool, { functions: { 'public.team_name': { teams: true } } });
      await change(NOTHING, { u1: 'red' });
      await change(NOTHING, {});
      await change(rename('teams', 1), { u1: 'new' });
      await change(define('upper(name)'), { u1: 'NEW' });
    },
  );

  scenario(
    'looks up the tables of a declared function in the search path',
    [],
    async ({ read, name, change, trackedPool }) => {
      await change(`CREATE FUNCTION user_name(int) RETURNS text LANGUAGE sql AS '${USER}'`, {});
      const functions = { user_name: { users: true } };
      for (const schema of ['other', 'later']) {
        const pool = trackedPool(
          { options: `-c search_path=${schema},public` },
          { functions, settingsInKeys: ['search_path'] },
        );
        await read(schema, () => name('SELECT user_name($1) AS name', 1, pool));
      }
      await change(rename('other.users', 1), { other: 'new' });
      await change('CREATE SCHEMA later; CREATE TABLE later.users AS TABLE users', {
        other: 'new',
        later: 'Ada',
      });
      await change(rename('later.users', 1, 'unpublished'), { later: 'unpublished' });
    },
  );

  scenario('notices a renamed label of an enum', [], async ({ read, name, change }) => {
    await change(
      `CREATE TYPE mood AS ENUM ('good');
      ALTER TABLE users ADD mood mood DEFAULT 'good'; ALTER TABLE teams ADD moods mood[] DEFAULT '{good}'`,
      {},
    );
    await read('plain', () => name(USER, 1));
    await read('column', () => name('SELECT mood AS name FROM users WHERE id = $1', 1));
    await read('row', () => name(`SELECT to_json(t) -> 'moods' AS name FROM teams t WHERE id = $1`, 1));
    await change(NOTHING, {});
    await change(`ALTER TYPE mood RENAME VALUE 'good' TO 'fine'`, { column: 'fine', row: ['fine'] });
  });

  for (const [kind, as, field] of [
    ['TYPE', 'AS', 'ATTRIBUTE'],
    ['TABLE', '', 'COLUMN'],
  ])
    scenario(`notices an altered type from CREATE ${kind}`, [], async ({ read, name, change }) => {
      await change(
        `CREATE ${kind} size ${as} (a int); ALTER TABLE users ADD sizes size[] DEFAULT '{(1)}'`,
        {},
      );
      await read('plain', () => name(`SELECT to_json(t) AS name FROM teams t WHERE id = $1`, 1));
      await read('column', () => name('SELECT to_json(sizes[1]) AS name FROM users WHERE id = $1', 1));
      await change('CREATE TABLE unrelated (a int); CREATE TYPE pg_temp.passing AS (a int)', {});
      await change(`ALTER ${kind} size ADD ${field} b int`, { column: { a: 1, b: null } });
      await change(`ALTER ${kind} size DROP ${field} b`, { column: { a: 1 } });
      await read('cast', () => name('SELECT to_json(ROW(id)::size) AS name FROM teams WHERE id = $1', 2));
      await change(`ALTER ${kind} size RENAME ${field} a TO c`, { column: { c: 1 }, cast: { c: 2 } });
    });

  scenario('notices an altered type that only a cast uses', [], async ({ read, name, change }) => {
    await change('CREATE DOMAIN short AS varchar(1); CREATE TYPE size AS (a int)', {});
    await read('domain', () => name('SELECT name::short FROM users WHERE id = $1', 1));
    await change('DROP DOMAIN short; CREATE DOMAIN short AS varchar(2)', { domain: 'Ad' });
    await read('row', () => name('SELECT to_json(ROW(id)::size) AS name FROM users WHERE id = $1', 1));
    await change('ALTER TYPE size RENAME ATTRIBUTE a TO b', { domain: 'Ad', row: { b: 1 } });
  });

  scenario('notices that a new schema of the role shadows a table', [], async ({ read, name, change }) => {
    await read('u1', () => name(USER, 1));
    await change('CREATE SCHEMA unrelated CREATE TABLE users (); CREATE SCHEMA shop', {});
    await change('ALTER TABLE other.users SET SCHEMA shop', { u1: 'Eve' });
    await change(rename('shop.users', 1), { u1: 'new' });
    await change('DROP SCHEMA shop CASCADE', { u1: 'Ada' });
  });

  scenario(
    'notices that a granted schema shadows a table',
    [],
    async ({ read, name, change, trackedPool }) => {
      await change('ALTER SCHEMA other RENAME TO tenant; GRANT SELECT ON users, tenant.users TO tenant', {});
      const pool = trackedPool({ options: '-c role=tenant' });
      await read('u1', () => name(USER, 1, pool));
      await change(NOTHING, {});
      await change('GRANT USAGE ON SCHEMA tenant TO tenant', { u1: 'Eve' });
    },
  );

  for (const [kind, expression, statement] of [
    ['function', 'concat(name, id)', 'ALTER FUNCTION mine RENAME TO concat'],
    ['operator', 'name || id', 'CREATE OPERATOR || (LEFTARG = text, RIGHTARG = int, FUNCTION = mine)'],
  ])
    scenario(`notices that an overload shadows a built-in ${kind}`, [], async ({ read, name, change }) => {
      await read('u1', () => name(`SELECT ${expression} AS name FROM users WHERE id = $1`, 1));
      await change(`CREATE FUNCTION mine(text, int) RETURNS text RETURN 'mine'`, {});
      await change(statement, { u1: 'mine' });
    });

  scenario('notices an altered text search configuration', [], async ({ read, name, change }) => {
    await read('u1', () =>
      name(`SELECT to_tsvector('english', 'cats')::text AS name FROM users WHERE id = $1`, 1),
    );
    await change(NOTHING, {});
    await change('ALTER TEXT SEARCH CONFIGURATION english ALTER MAPPING FOR asciiword WITH simple', {
      u1: `'cats':1`,
    });
  });

  scenario('notices a replaced collation', [], async ({ read, name, change }) => {
    await change('CREATE COLLATION mine FROM "C"', {});
    await read('u2', () => name(`SELECT name < 'a' COLLATE mine AS name FROM users WHERE id = $1`, 2));
    await change(NOTHING, {});
    await change('DROP COLLATION mine; CREATE COLLATION mine FROM "en-x-icu"', { u2: false });
  });

  scenario('notices a new constraint of a domain', [], async ({ read, name, change }) => {
    await change('CREATE DOMAIN short AS text', {});
    await read('u1', () => name('SELECT name::short FROM users WHERE id = $1', 1));
    await assert.rejects(change('ALTER DOMAIN short ADD CHECK (length(VALUE) < 3)', {}), /violates check/);
  });

  scenario('follows a table once it is attached to a published one', [], async ({ read, name, change }) => {
    await change(
      `CREATE TABLE events (id int PRIMARY KEY, name text) PARTITION BY LIST (id); ALTER PUBLICATION nuthatch ADD TABLE events;
      CREATE TABLE recent (LIKE events); INSERT INTO recent VALUES (1, 'old')`,
      {},
    );
    await read('e1', () => name('SELECT name FROM recent WHERE id = $1', 1));
    await change('ALTER TABLE events ATTACH PARTITION recent DEFAULT', { e1: 'old' });
    await change(NOTHING, {});
    await change(rename('events', 1), { e1: 'new' });
  });

  scenario('does not count a pending answer about schemas as a wait of the loader', [], async (shop) => {
    await shop.read('first', () => shop.name(USER, 2));
    let answer = (): void => {};
    const pending = new Promise<void>((resolve) => {
      answer = resolve;
    });
    const { latest } = Analyses.prototype;
    using lookUp = vi.spyOn(Analyses.prototype, 'latest');
    lookUp.mockImplementationOnce(function (this: Analyses, ...given) {
      void Promise.all([pending]);
      return latest.apply(this, given);
    });
    await shop.read('user', async () => {
      await shop.name(USER, 1);
      await sleep(1);
      runOutside(answer);
      return shop.name(USER, 1);
    });
    await shop.change(NOTHING, {});
  });

  scenario(
    'analyzes a text for each search path',
    ['keepsSession'],
    async ({ read, name, change, trackedPool }) => {
      const pool = trackedPool({}, { settingsInKeys: ['search_path'] });
      const user = () => name(USER, 1, pool);
      await read('before', user);
      await read('other', async () => {
        await pool.query('BEGIN; SET LOCAL search_path = other');
        return user().finally(() => pool.query('COMMIT'));
      });
      await read('after', user);
      await change(rename('other.users', 1), { other: 'new' });
      await change(rename('users', 1), { before: 'new', after: 'new' });
    },
  );

  scenario(
    'follows the policy of a role',
    ['ignoresDefinitions'],
    async ({ read, name, change, trackedPool }) => {
      await change(
        `GRANT SELECT ON users, teams TO tenant; ALTER TABLE users ENABLE ROW LEVEL SECURITY;
      CREATE POLICY reds ON users USING (team_id IN (SELECT id FROM teams WHERE name = 'red'))`,
        {},
      );
      const pool = trackedPool().on('connect', (client) => void client.query('SET ROLE tenant'));
      await read('u2', () => name(USER, 2, pool));
      await change(NOTHING, {});
      await change(rename('teams', 2, 'red'), { u2: 'Bob' });
      await change('ALTER POLICY reds ON users USING (false)', { u2: null });
    },
  );

  scenario(
    'credits a query to its caller, and not to whoever released the connection',
    ['leavesCallbacksUnbound'],
    async ({ read, name, change }) => {
      await Promise.all([1, 2, 3].map((id) => read(`u${id}`, () => name(USER, id))));
      for (const id of [1, 2, 3]) await change(rename('users', id), { [`u${id}`]: 'new' });
    },
  );

  for (const leader of ['another loader', 'a caller outside of loaders'])
    scenario(
      `borrows the query that a batcher sends for ${leader}`,
      ['borrowsNothing'],
      async ({ read, name, change, pool }) => {
        let onJoined: (resolve: (name: string) => void) => void;
        const joined = new Promise<(name: string) => void>((resolve) => {
          onJoined = resolve;
        });
        let isFirst = true;
        const lead = async () => {
          const resolve = await joined;
          if (leader !== 'another loader') await pool.query('DELETE FROM teams WHERE false');
          const { rows } = await pool.query('SELECT name FROM users WHERE id = ANY ($1) ORDER BY id', [
            [1, 2],
          ]);
          isFirst = false;
          resolve(rows[1].name);
          return rows[0].name;
        };
        const follow = async () => {
          await name('SELECT name FROM teams WHERE id = $1', 1);
          return isFirst ? new Promise(onJoined) : name(USER, 2);
        };
        const isLoader = leader === 'another loader';
        await Promise.all([isLoader ? read('u1', lead) : lead(), read('u2', follow)]);
        await change(rename('users', 3), {});
        await change(rename('users', 2), { ...(isLoader && { u1: 'Ada' }), u2: 'new' });
      },
    );

  scenario(
    'notices a pool that is not tracked, even in a busy process',
    ['trustsAnyWait'],
    async ({ read, name, change, plainPool, assertReported }) => {
      const untracked = plainPool();
      await untracked.query(NOTHING);
      let isBusy = true;
      const traffic = (async () => {
        while (isBusy) await name(USER, 3);
      })();
      const load = async () => `${await name(USER, 1)} ${await name(USER, 2, untracked)}`;
      await read('forgotten', load);
      await read('declared', load, { dependsOn: { users: { id: 2 } } });
      isBusy = false;
      await traffic;
      await change(rename('users', 3), { forgotten: 'Ada Bob' });
      for (const [id, value] of [
        [1, 'new Bob'],
        [2, 'new new'],
      ] as const)
        await change(rename('users', id), { forgotten: value, declared: value });
      assertReported('brief', /another pool, track it/);
    },
  );

  scenario(
    'stores nothing that was read in an older transaction',
    ['storesEverything'],
    async ({ followed, name, trackedPool, assertReported }) => {
      const pool = trackedPool({ max: 2 });
      for (const options of [{}, { maxAge: '1h' }] as const) {
        const client = await pool.connect();
        await client.query(`BEGIN; ${rename('users', 1, 'uncommitted')}`);
        const inner = () => followed.getOrLoad('inner', () => name(USER, 1, client), options);
        const seen = await followed.getOrLoad('outer', inner);
        await client.query('ROLLBACK');
        const afterwards = [await inner(), await followed.getOrLoad('outer', inner)];
        client.release();
        assert.deepEqual([seen, ...afterwards], ['uncommitted', 'Ada', 'Ada']);
        await followed.delete('outer');
      }
      assertReported('not stored', /began before its loader/);
    },
  );

  scenario('stores nothing after a write, a lock or a temporary table', [], async ({ followed, pool }) => {
    await pool.query('CREATE TEMP TABLE teams (id int)');
    for (const text of [
      'SELECT FROM users FOR SHARE',
      'DELETE FROM users WHERE false',
      'WITH d AS (DELETE FROM users WHERE false) SELECT',
      'TABLE teams',
    ]) {
      await followed.getOrLoad(text, (ctx) => pool.query(text).then(() => ctx.notFound({ ttl: '1h' })));
      assert.equal(
        await followed.getOrLoad(text, () => 'loaded', { dependsOn: { users: true } }),
        'loaded',
        text,
      );
    }
  });

  scenario(
    'takes no check or reset of a connection for a write',
    [],
    async ({ read, name, change, pool }) => {
      const empty = [
        '',
        { text: '' },
        { text: '', name: 'ping' },
        { text: '', values: [] },
        ' \n',
        ';',
        '-- ping',
      ];
      const others = ['/* ping */;', 'SELECT 1', 'SELECT 1+1 AS result; -- ping', 'UNLISTEN *', 'CLOSE ALL'];
      await read('u1', async () => {
        for (const check of [...empty, ...empty, ...others]) await pool.query(check);
        return name(USER, 1);
      });
      await change(NOTHING, {});
      await change(rename('users', 1), { u1: 'new' });
    },
  );

  scenario(
    'follows a replaced view, also in a composed value',
    ['ignoresDefinitions', 'keepsAnalyses'],
    async ({ read, name, change }) => {
      const view = () => read('view', () => name('SELECT name FROM names WHERE id = $1', 1));
      await read('table', () => name(USER, 1));
      await read('page', async () => `${await view()} ${await name(USER, 2)}`);
      await change('CREATE TABLE unrelated (id int); CREATE TEMP VIEW brief AS SELECT 1', {});
      await change('CREATE OR REPLACE VIEW names AS SELECT id, name FROM teams', {
        view: 'red',
        page: 'red Bob',
      });
      await change(rename('teams', 1), { view: 'new', page: 'new Bob' });
      await change(rename('users', 2), { page: 'new new' });
    },
  );

  scenario(
    'leaves a table to the dependsOn of a batch, and still finds the others',
    ['sharesRowsOfBatch', 'trustsBatch'],
    async ({ followed, pool, change }) => {
      const reloadedAfter = async (text: string) => {
        await change(text, {});
        const loaded: number[] = [];
        const load = async (ids: readonly number[]) => {
          loaded.push(...ids);
          const { rows } = await pool.query(
            'SELECT u.id, t.name FROM users u JOIN teams t ON t.id = u.team_id WHERE u.id = ANY ($1)',
            [ids],
          );
          return new Map(rows.map((row) => [row.id, row.name]));
        };
        await followed.getOrLoadMany([1, 2], load, { dependsOn: (id) => ({ users: { id } }) });
        return loaded;
      };
      await reloadedAfter(NOTHING);
      assert.deepEqual(await reloadedAfter(rename('teams', 2)), [1, 2]);
      assert.deepEqual(await reloadedAfter(rename('users', 2)), [2]);
    },
  );

  scenario(
    'analyzes texts that differ in comments and literals once',
    ['analyzesEachText'],
    async ({ read, pool, change }, t) => {
      const trees = vi.spyOn(Analyses.prototype, 'treeOf');
      t.onTestFinished(() => trees.mockRestore());
      for (const id of [1, 2, 3])
        await read(
          `u${id}`,
          async () =>
            (await pool.query(`SELECT name FROM users WHERE id = ${id} /* trace ${id} */`)).rows[0].name,
        );
      assert.equal(trees.mock.calls.length, 2, 'the self-test and the query');
      await change(rename('users', 2), { u2: 'new' });
    },
  );

  scenario(
    'stops analyzing when the trees have used up their budget',
    [],
    async ({ read, name, change, assertReported }, t) => {
      await read('known', () => name(USER, 1));
      const { treeOf } = Analyses.prototype;
      const trees = vi.spyOn(Analyses.prototype, 'treeOf').mockImplementation(function (
        this: Analyses,
        connection,
        ...given
      ) {
        return treeOf.call(this, { ...connection, parse: async () => ['({QUERY'.padEnd(2 ** 25)] }, ...given);
      });
      t.onTestFinished(() => trees.mockRestore());
      await read('huge', () => name(`${USER} ORDER BY 1`, 2));
      await read('late', () => name(TEAM_OF_USER, 2));
      assert.equal(trees.mock.calls.length, 1);
      assertReported('brief', /Too many different queries.*many tenants, use dependsOn/);
      await change(NOTHING, { huge: 'Bob', late: 'blue' });
    },
  );

  scenario(
    'follows nothing on a server whose trees differ',
    [],
    async ({ read, name, change, assertReported }, t) => {
      const { treeOf } = Analyses.prototype;
      const trees = vi.spyOn(Analyses.prototype, 'treeOf').mockImplementation(async function (
        this: Analyses,
        ...given
      ) {
        return (await treeOf.apply(this, given)).replace(/:jointype\s+1/g, ':jointype 0');
      });
      t.onTestFinished(() => trees.mockRestore());
      await read('u1', () => name(USER, 1));
      await change(NOTHING, { u1: 'Ada' });
      assertReported('brief', /Upgrade Nuthatch/);
    },
  );

  scenario(
    'does not follow a pool of another database',
    ['trustsAnyServer'],
    async ({ read, name, change, trackedPool, assertReported }, t) => {
      const twin = await Shop.create(t, postgres, SCHEMA);
      const pool = trackedPool({ connectionString: twin.url('shop') });
      await read('u1', () => name(USER, 1, pool));
      await twin.sql(rename('users', 1));
      await change(NOTHING, { u1: 'new' });
      assertReported('brief', /replicas option/);
    },
  );

  scenario(
    'answers although a transaction holds the only connection',
    [],
    async ({ read, name, change, pool, assertReported }) => {
      await read('first', () => name(USER, 2));
      const client = await pool.connect();
      const restoreWait = setTrackerWait(20);
      let isFirst = true;
      const value = await read('u1', async () => {
        if (isFirst) await client.query('BEGIN');
        return name(TEAM_OF_USER, 1, isFirst ? client : pool);
      }).finally(restoreWait);
      isFirst = false;
      await client.query('COMMIT').finally(() => client.release());
      assert.equal(value, 'red');
      assertReported('brief', /no free connection/);
      await change(NOTHING, { u1: 'red' });
      await change(NOTHING, {});
    },
  );

  scenario(
    'shares no result of a transaction with a concurrent caller',
    [],
    async ({ followed, name, trackedPool }) => {
      const pool = trackedPool({ max: 2 });
      const client = await pool.connect();
      await client.query(`BEGIN; ${rename('users', 1, 'uncommitted')}`);
      const ways: ((load: () => Promise<string>) => Promise<unknown>)[] = [
        (load) => followed.getOrLoad('plain', load),
        (load) => followed.getOrLoad('aged', load, { maxAge: '1h' }),
        (load) => followed.getOrLoad('outer', () => followed.getOrLoad('inner', load)),
        (load) =>
          followed.getOrLoadMany(['many'], async () => ({ many: await load() })).then(([value]) => value),
        (load) =>
          followed
            .getOrLoad('error', async () => Promise.reject(new Error(await load())))
            .catch((error) => error.message),
      ];
      const results = [];
      for (const way of ways)
        results.push(await Promise.all([client, pool].map((through) => way(() => name(USER, 1, through)))));
      await client.query('ROLLBACK');
      client.release();
      assert.deepEqual(
        results,
        ways.map(() => ['uncommitted', 'Ada']),
      );
    },
  );

  scenario(
    'does not trust a followed read that another loader has made',
    ['trustsAnyWait'],
    async ({ read, name, change }) => {
      let pending: Promise<unknown> | undefined;
      const shared = () =>
        (pending ??= read('inner', () => name(USER, 3)).finally(() => {
          pending = undefined;
        }));
      await Promise.all(
        [1, 2].map((id) => read(`u${id}`, async () => `${await shared()} ${await name(USER, id)}`)),
      );
      await change(rename('users', 3), { inner: 'new', u1: 'new Ada', u2: 'new Bob' });
    },
  );

  scenario(
    'keeps no value whose loader got no connection',
    [],
    async ({ read, name, change, trackedPool }) => {
      const closed = trackedPool({ connectionString: `${postgres.url}_missing` });
      await read('callback', () => name(USER, 2, closed).catch(() => name(USER, 1)));
      await read('promise', () => closed.connect().catch(() => name(USER, 1)));
      await change(NOTHING, { callback: 'Ada', promise: 'Ada' });
    },
  );

  scenario(
    'keeps no value whose loader has tracked the first pool',
    [],
    async ({ shop, name, plainPool }) => {
      const [followed, pool] = [shop.follow({ url: shop.url('shop') }), plainPool()];
      const read = () =>
        followed.getOrLoad('u1', () => name(USER, 1, followed.track(pool)), { dependsOn: { teams: true } });
      await followed.ready();
      await read();
      await shop.sql(rename('users', 1));
      await followed.caughtUp();
      assert.equal(await read(), 'new');
    },
  );

  scenario(
    'follows a loader that waits for the follower itself',
    [],
    async ({ read, name, change, followed }) => {
      await read('u1', () => Promise.all([followed.ready(), followed.caughtUp()]).then(() => name(USER, 1)));
      await change(NOTHING, {});
    },
  );

  scenario('is also used by the follower of a hot reload', [], async ({ shop, name }) => {
    const followed = shop.follow();
    await followed.ready();
    await followed.getOrLoad('u1', () => name(USER, 1));
    assert.deepEqual((await followed.explain('u1')).dependsOn, { 'public.users': [{ id: ['1'] }] });
  });

  scenario(
    'notices a schema of the search path that is created later',
    [],
    async ({ read, name, change, trackedPool }) => {
      const pool = trackedPool({ options: '-c search_path=late,public' });
      await read('u1', () => name(USER, 1, pool));
      await change("CREATE SCHEMA late; CREATE TABLE late.users AS SELECT 1 AS id, 'own' AS name", {
        u1: 'own',
      });
    },
  );

  scenario('probes under the role of the query', [], async ({ read, name, change, trackedPool, shop }) => {
    await change('GRANT SELECT ON users, teams TO tenant', {});
    const pool = trackedPool({ connectionString: shop.url('gateway') });
    await read('u1', async () => {
      await pool.query('BEGIN; SET LOCAL ROLE tenant');
      return name(TEAM_OF_USER, 1, pool).finally(() => pool.query('COMMIT'));
    });
    await change(rename('teams', 2), {});
    await change('REVOKE SELECT ON pg_class FROM public; GRANT SELECT ON pg_class TO cache', {});
    await change(rename('teams', 1), { u1: 'new' });
  });

  scenario(
    'gives up precision, but not the value, if a probe gets no connection',
    [],
    async ({ followed, name, pool }) => {
      await followed.getOrLoad('first', () => name(TEAM_OF_USER, 2));
      const client = await pool.connect();
      const restoreWait = setTrackerWait(20);
      for (const key of ['a', 'b', 'c'])
        await followed
          .getOrLoad(key, async () => {
            await client.query('BEGIN');
            return name(TEAM_OF_USER, 1, client);
          })
          .then(() => client.query('COMMIT'));
      restoreWait();
      client.release();
      assert.deepEqual((await followed.explain('c')).dependsOn, {
        'public.users': [{ id: ['1'] }],
        'public.teams': true,
      });
    },
  );

  scenario(
    'probes on the connection that the caller still holds',
    [],
    async ({ read, name, change, pool }) => {
      await read('u2', () => name(TEAM_OF_USER, 2));
      const client = await pool.connect();
      await read('u1', () => name(TEAM_OF_USER, 1, client)).finally(() => client.release());
      await change(rename('teams', 2), { u2: 'new' });
    },
  );

  const MEMBER = 'SELECT name FROM users WHERE team_id = $1';

  scenario('reads the members of a look-up before its query', ['probesMembersAfterwards'], async (s) => {
    await s.change('CREATE INDEX ON users (team_id)', {});
    await s.read('first', () => s.name(MEMBER, 2));
    await s.read('known', () => s.name(MEMBER, 3));
    await s.change(rename('users', 1), { first: 'Bob' });
    await s.change(rename('users', 1), {});
    assert.deepEqual(s.followed.stats().impreciseQueries, []);
    let isFirst = true;
    await s.read('left', async () => {
      const name = await s.name(MEMBER, 1);
      if (isFirst) await runApart(() => s.shop.sql('UPDATE users SET team_id = 4 WHERE id = 1'));
      isFirst = false;
      return name;
    });
    await s.change(NOTHING, { left: null });
    await s.change('DELETE FROM users WHERE id = 3', { known: null });
  });

  scenario('sends no probe inside a transaction, and says what that costs', [], async (s) => {
    await s.change('CREATE INDEX ON users (team_id)', {});
    await s.followed.getOrLoad('first', () => s.name(MEMBER, 2));
    await s.read('team', async () => {
      const client = await s.pool.connect();
      await client.query('BEGIN');
      const name = await s.name(MEMBER, 2, client);
      await client.query('COMMIT').finally(() => client.release());
      return name;
    });
    await s.change(`INSERT INTO users VALUES (4, 'Di', 1)`, {});
    await s.change(rename('users', 1), { team: 'Bob' });
    s.assertReported('whole table', /ran in a transaction.* REPLICA IDENTITY FULL/);
  });

  scenario(
    'sends no probe for a table that another query needs as a whole, or twice for too many rows',
    [],
    async (s) => {
      using probes = vi.spyOn(ProbeSender.prototype, 'sendLater');
      await s.read('page', async () => [
        await s.name(TEAM_OF_USER, 1),
        await s.name('SELECT name FROM teams WHERE id > $1', 1),
      ]);
      assert.equal(probes.mock.calls.length, 0);
      assert.deepEqual(
        s.followed.stats().impreciseQueries.map(({ query }) => query),
        ['SELECT name FROM teams WHERE id > $1'],
      );
      await s.shop.sql(`CREATE TABLE fans (team_id int, user_id int, PRIMARY KEY (team_id, user_id));
      INSERT INTO fans SELECT 1, generate_series(1, 201); ALTER PUBLICATION nuthatch ADD TABLE fans`);
      await s.followed.caughtUp();
      const fan = 'SELECT name FROM fans JOIN users ON id = user_id WHERE fans.team_id = $1 ORDER BY id';
      await s.read('fan', () => s.name(fan, 1));
      await s.change(rename('users', 1), { page: ['red', 'blue'], fan: 'new' });
      assert.equal(probes.mock.calls.length, 1);
      s.assertReported('whole table', /more than 200 rows/);
    },
  );

  scenario(
    'analyzes and probes on the connection that a loader releases, although others wait for it',
    ['keepsNoConnection'],
    async ({ read, name, change, pool }) => {
      await read('known', () => name(USER, 3));
      using probes = vi.spyOn(ProbeSender.prototype, 'sendLater');
      let waiting: Promise<unknown> | undefined;
      const wait = async () => {
        (await pool.connect()).release();
        return probes.mock.settledResults.map(({ type }) => type);
      };
      await read('u1', () => {
        const team = name(TEAM_OF_USER, 1);
        waiting ??= runOutside(wait);
        return team;
      });
      assert.deepEqual(await waiting, ['fulfilled']);
      await change(rename('teams', 2), {});
      await change(rename('teams', 1), { u1: 'new' });
    },
  );

  scenario(
    'sends its own statements before those of waiting callers',
    [],
    async ({ read, name, change, pool }) => {
      let served = 0;
      let traffic: Promise<unknown> | undefined;
      const load = async () => {
        const team = await name(TEAM_OF_USER, 1);
        const slow = () => pool.query('SELECT pg_sleep(0.002)').then(() => served++);
        traffic ??= runOutside(() => Promise.all(Array.from({ length: 100 }, slow)));
        await runApart(() => eventually(() => served > 0, 'the pool is busy', { intervalMs: 1 }));
        return team;
      };
      await read('u1', load);
      const servedBefore = served;
      await traffic;
      assert.ok(servedBefore < 100);
      await change(rename('teams', 2), {});
    },
  );

  scenario('stores no write with maxAge either', [], async ({ followed, name }) => {
    const text = "WITH w AS (UPDATE users SET name = name || '!' WHERE id = $1 RETURNING name) TABLE w";
    const read = () => followed.getOrLoad('w', () => name(text, 1), { maxAge: '1h' });
    assert.deepEqual([await read(), await read()], ['Ada!', 'Ada!!']);
  });

  scenario(
    'a loader may await a followed read late, or one with maxAge',
    [],
    async ({ followed, read, name, change }) => {
      // As with a cache on a server, the read must not finish in the same tick as its query.
      const slowName = async (id: number) => sleep(200, await name(USER, id));
      await read('aged', () => followed.getOrLoad('user:1', () => slowName(1), { maxAge: '1h' }));
      await read('late', async () => {
        const user = followed.getOrLoad('user:2', () => slowName(2));
        await sleep(100);
        return await user;
      });
      assert.deepEqual(followed.stats().impreciseQueries, []);
      await change(`UPDATE users SET name = 'Dan'`, { late: 'Dan' });
    },
  );

  scenario(
    'takes the present time in a parameter or a literal for the clock',
    ['ignoresClockParameters'],
    async ({ read, pool, change, assertReported }) => {
      await change(`ALTER TABLE users ADD until timestamptz DEFAULT '2999-01-01'`, {});
      const count = (filter: string, ...values: unknown[]) =>
        pool.query(`SELECT FROM users WHERE id = 1 AND ${filter}`, values).then(({ rowCount }) => rowCount);
      const cursor = new Date();
      await read('date', () => count('until > $1', new Date()));
      await read('epoch', () => count('until > to_timestamp($1)', Date.now() / 1000 - 7 * 86_400));
      await read('literal', () => count(`until BETWEEN '${new Date().toISOString()}' AND 'infinity'`));
      await read(`after:${cursor.getTime()}`, () => count('until > $1', cursor));
      await read('report:2020-03', () => count(`until > $1 /* ${new Date().toISOString()} */`, '2020-03-01'));
      await read('aged', () => count('until > $1', new Date()), { maxAge: '1h' });
      await change(NOTHING, { date: 1, epoch: 1, literal: 1 });
      assertReported('brief', /come from the clock.*maxAge/);
    },
  );

  /** Each user may see only the own row. The result reads the row of Ada for a user. */
  async function securedUsers({ change, trackedPool, name }: TrackedShop, options?: TrackOptions) {
    await change(
      `GRANT SELECT ON users TO tenant; ALTER TABLE users ENABLE ROW LEVEL SECURITY;
      CREATE POLICY own ON users USING (current_setting('app.user', true) IN (name, id::text) OR current_setting('app.admin', true) = 'on');
      CREATE FUNCTION log_in(text) RETURNS text RETURN set_config('app.user', $1, true)`,
      {},
    );
    const pool = trackedPool({ options: '-c role=tenant' }, { functions: { log_in: {} }, ...options });
    return async (user: string, statement = `SELECT set_config('app.user', '${user}', true)`) => {
      const client = await pool.connect();
      try {
        await client.query('BEGIN');
        await client.query(statement);
        return await name(USER, 1, client);
      } finally {
        await client.query('COMMIT').finally(() => client.release());
      }
    };
  }

  scenario(
    'gives no user the rows of another whatever the key looks like',
    ['sharesAcrossSessions'],
    async (shop) => {
      const load = await securedUsers(shop);
      const { followed } = shop;
      const ways: Record<string, (user: string) => Promise<unknown>> = {
        plain: (user) => followed.getOrLoad('user:1', () => load(user)),
        aged: (user) => followed.getOrLoad('user:1', () => load(user), { maxAge: '1h' }),
        nested: (user) => followed.getOrLoad('page', () => followed.getOrLoad('inner', () => load(user))),
        named: (user) =>
          followed.getOrLoad('Ada:outer', () => followed.getOrLoad(`for:${user}`, () => load(user))),
        alike: (user) => followed.getOrLoad('Ada:Bob', () => load(user)),
        set: (user) => followed.getOrLoad('set', () => load(user, `SET LOCAL "app.user" = '${user}'`)),
        function: (user) => followed.getOrLoad('function', () => load(user, `SELECT log_in('${user}')`)),
        untrusted: async (user) => {
          using _ = vi.spyOn(Follower.prototype, 'isTrusted').mockReturnValue(false);
          return await followed.getOrLoad('untrusted', () => load(user));
        },
      };
      for (const [way, read] of Object.entries(ways)) {
        const seen = [
          await read('Ada'),
          await read('Bob'),
          ...(await Promise.all([read('Ada'), read('Bob')])),
        ];
        assert.deepEqual([way, ...seen], [way, 'Ada', null, 'Ada', null]);
      }
      assert.deepEqual([await ways.plain('1'), await ways.plain('2')], ['Ada', null]);
      shop.assertReported('not stored', /depends on app.user.*settingsInKeys/);
    },
  );

  scenario('caches the rows of a policy if settingsInKeys names its settings', [], async (shop) => {
    const load = await securedUsers(shop, { settingsInKeys: ['App.User', 'app.admin'] });
    for (const user of ['Ada', 'Bob', '1']) await shop.read(`user:1:for:${user}`, () => load(user));
    await shop.change(NOTHING, {});
    await shop.change('UPDATE users SET team_id = 2 WHERE id = 1', {
      'user:1:for:Ada': 'Ada',
      'user:1:for:Bob': null,
      'user:1:for:1': 'Ada',
    });
    const inPart = vi.fn(() => load('Ada'));
    for (const _ of [1, 2]) await shop.followed.part('Ada:').getOrLoad('me', inPart);
    assert.deepEqual([inPart.mock.calls.length, shop.followed.stats().impreciseQueries], [1, []]);
  });

  scenario('gives no tenant the rows of another search path', ['sharesAcrossSessions'], async (shop) => {
    const { followed, pool, name, trackedPool } = shop;
    const byOption = trackedPool({ options: '-c search_path=other' });
    const loaders = {
      option: () => name(USER, 1, byOption),
      statement: () =>
        pool
          .query('SET search_path = other, public')
          .then(() => name(USER, 1))
          .finally(() => pool.query('RESET search_path')),
    };
    for (const [key, load] of Object.entries(loaders))
      assert.deepEqual(
        [await followed.getOrLoad(key, load), await followed.getOrLoad(key, () => name(USER, 1))],
        ['Eve', 'Ada'],
      );
    shop.assertReported('not stored', /depends on search_path.*settingsInKeys/);
  });

  scenario(
    'gives no user the rows of another through a plain loader',
    ['sharesPlainValues'],
    async (shop) => {
      const load = await securedUsers(shop);
      const { cache } = shop.shop;
      const read = (user: string) => cache.getOrLoad('page', () => cache.getOrLoad('user', () => load(user)));
      const isReported = async (): Promise<boolean> => {
        assert.deepEqual(
          [await read('Ada'), await read('Bob'), ...(await Promise.all([read('Ada'), read('Bob')]))],
          ['Ada', null, 'Ada', null],
        );
        return shop.followed.stats().impreciseQueries.some(({ reason }) => reason.includes('settingsInKeys'));
      };
      await eventually(isReported, 'the remedy is reported');
      await isReported();
    },
  );

  scenario(
    'gives no user the rows of another through a write, or several statements in one string',
    ['sharesPlainValues'],
    async ({ shop: { cache }, followed, trackedPool }) => {
      const whoIs = async (pool: pg.Pool, text: string): Promise<unknown> =>
        [await pool.query(text)].flat().at(-1)?.rows[0].who;
      const setting = "current_setting('app.who') AS who";
      const loaders: Record<string, (pool: pg.Pool, who: string) => Promise<unknown>> = {
        setting: (pool, who) => whoIs(pool, `SET LOCAL app.who = '${who}'; SELECT ${setting}`),
        role: (pool, who) => whoIs(pool, `SET LOCAL ROLE ${who}; SELECT current_user AS who`),
        path: (pool, who) =>
          whoIs(pool, `SET LOCAL search_path = ${who}; SELECT current_setting('search_path') AS who`),
        write: (_, who) =>
          whoIs(
            trackedPool({ options: `-c app.who=${who}` }),
            `UPDATE users SET name = name RETURNING ${setting}`,
          ),
      };
      const users = ['tenant', 'gateway'];
      for (const [key, load] of Object.entries(loaders))
        for (const reads of [cache, followed] as Pick<typeof cache, 'getOrLoad'>[]) {
          const pool = trackedPool({});
          const read = (who: string) => reads.getOrLoad(key, () => load(pool, who));
          assert.deepEqual(
            [...(await Promise.all(users.map(read))), await read('gateway')],
            [...users, 'gateway'],
            key,
          );
        }
      const pool = trackedPool({}, { settingsInKeys: ['app.who'] });
      await cache.getOrLoad('for:Ada', () => loaders['setting'](pool, 'Ada'));
      assert.equal(await cache.getOrLoad('for:Ada', () => 'loaded'), 'Ada');
    },
  );

  for (const setting of ['app.who', 'role', 'search_path'])
    scenario(
      `gives no user the rows of another if only a function sets ${setting}`,
      ['asksForNoNames'],
      async ({ shop, followed, trackedPool, change, name }) => {
        await change(
          `CREATE FUNCTION become(who text) RETURNS text LANGUAGE sql AS $$ SELECT set_config('${setting}', who, false) $$;
        CREATE VIEW me AS SELECT current_setting('${setting}') AS who FROM teams LIMIT 1; GRANT SELECT ON me TO PUBLIC`,
          {},
        );
        for (const key of ['later', 'first'])
          for (const reads of [shop.cache, followed] as Pick<typeof shop.cache, 'getOrLoad'>[]) {
            const pool = trackedPool();
            const load = async () => (await pool.query('SELECT who FROM public.me')).rows[0].who;
            if (key === 'later') await reads.getOrLoad('warm', () => name(USER, 1, pool));
            for (const who of ['tenant', 'gateway']) {
              await pool.query('SELECT public.become($1)', [who]);
              assert.equal(await reads.getOrLoad(key, load), who, key);
            }
          }
      },
    );

  scenario('caches a plain loader whose setting is in the keys, or is not read', [], async (shop) => {
    const load = await securedUsers(shop, { settingsInKeys: ['app.user', 'app.admin'] });
    await shop.pool.query(`SET "app.user" = 'Ada'`);
    const loaders = {
      user: () => load('Ada'),
      team: () => shop.name('SELECT name FROM teams WHERE id = $1', 1),
    };
    for (const [key, loader] of Object.entries(loaders)) {
      const counted = vi.fn(loader);
      const isHit = async (): Promise<boolean> => {
        await shop.shop.cache.getOrLoad(key, counted.mockClear());
        return counted.mock.calls.length === 0;
      };
      await eventually(isHit, `the ${key} is cached`);
    }
  });

  for (const isCaching of [false, true])
    scenario(
      `stores nothing that a plain loader has read in a transaction, ${isCaching ? 'with' : 'without'} cached queries`,
      ['storesPlainTransactions'],
      async ({ shop: { cache }, followed, trackedPool, name }, t) => {
        const client = await trackedPool({}, { cache: isCaching }).connect();
        t.onTestFinished(() => client.release());
        const write = rename('users', 1);
        const select = () => name(USER, 1, client);
        const byCallback = () =>
          new Promise((resolve) => client.query(USER, [1], (_, { rows }) => resolve(rows[0].name)));
        const beginnings: Record<string, () => unknown> = {
          begin: () => client.query('BEGIN').then(() => client.query(write)),
          together: () => client.query(`/* tx */ START TRANSACTION; ${write}`),
          chained: () => client.query('BEGIN; COMMIT AND CHAIN').then(() => client.query(write)),
          unawaited: () => void client.query(`BEGIN; ${write}`),
          snapshot: () => client.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY'),
        };
        const reads: Record<string, (key: string, load: () => unknown) => Promise<unknown>> = {
          single: (key, load) => cache.getOrLoad(key, load),
          nested: (key, load) => cache.getOrLoad(key, () => cache.getOrLoad(`inner ${key}`, load)),
          'in a followed one': (key, load) =>
            followed.getOrLoad(key, () => cache.getOrLoad(`inner ${key}`, load)),
          'around a followed one': (key, load) => cache.getOrLoad(key, () => followed.getOrLoad(key, load)),
          batch: async (key, load) =>
            (await cache.getOrLoadMany([key], async () => new Map([[key, await load()]])))[0],
        };
        const assertNotStored = async (key: string, load: () => unknown, begin?: () => unknown) => {
          for (const [kind, read] of Object.entries(reads)) {
            await begin?.();
            await read(key + kind, load);
            await client.query('ROLLBACK');
            assert.equal(await read(key + kind, () => 'loaded'), 'loaded', `${key}, ${kind}`);
          }
        };
        for (const [key, begin] of Object.entries(beginnings)) await assertNotStored(key, select, begin);
        await assertNotStored('callback', byCallback, beginnings['begin']);
        await assertNotStored('own', () => client.query(`BEGIN; ${write}`).then(select));
        await assertNotStored('one string', () =>
          client.query(`BEGIN; ${write} RETURNING name; ROLLBACK`).then(String),
        );
        await cache.getOrLoad('read-only', () =>
          client
            .query('BEGIN')
            .then(select)
            .finally(() => client.query('COMMIT')),
        );
        assert.equal(await cache.getOrLoad('read-only', () => 'loaded'), 'Ada');
      },
    );

  scenario(
    'shares no rows of a role that is exempt from the policies',
    ['sharesAcrossSessions'],
    async ({ followed, name, change, pool, trackedPool, shop }) => {
      await change('GRANT SELECT ON users TO gateway; ALTER TABLE users ENABLE ROW LEVEL SECURITY', {});
      const seen = [await followed.getOrLoad('u1', () => name(USER, 1, pool))];
      // The other role appears only now, as it would in another process.
      const other = trackedPool({ connectionString: shop.url('gateway') });
      seen.push(await followed.getOrLoad('u1', () => name(USER, 1, other)));
      assert.deepEqual(seen, ['Ada', null]);
    },
  );

  /** No search of source code shows that the policy reads the setting, or that `log_in` sets it. */
  async function hiddenPolicy({ change, trackedPool, name }: TrackedShop, options?: TrackOptions) {
    await change(
      `GRANT SELECT ON users TO tenant; ALTER TABLE users ENABLE ROW LEVEL SECURITY;
      CREATE FUNCTION peek(text, bool) RETURNS text STABLE LANGUAGE internal AS 'show_config_by_name_missing_ok';
      CREATE FUNCTION me() RETURNS text LANGUAGE sql AS $$ SELECT peek('app.who', true) $$;
      CREATE FUNCTION log_in(text) RETURNS text RETURN set_config('app.who', $1, false);
      CREATE POLICY own ON users USING (name = me())`,
      {},
    );
    const pool = trackedPool(
      { options: '-c role=tenant' },
      { functions: { me: {}, log_in: {} }, ...options },
    );
    return (user: string, statement = `SET app.who = '${user}'`) =>
      pool.query(statement).then(() => name(USER, 1, pool));
  }

  for (const [way, statementFor] of Object.entries({
    SET: (user: string) => `SET app.who = '${user}'`,
    'a function': (user: string) => `SELECT log_in('${user}')`,
    'a computed name': (user: string) => `SELECT set_config('app.' || 'who', '${user}', false)`,
  }))
    scenario(
      `assumes that a function reads a setting that is made with ${way}`,
      ['trustsSourceCode'],
      async (shop) => {
        const load = await hiddenPolicy(shop);
        const seen = [];
        for (const user of ['Ada', 'Ada', 'Ada', 'Bob'])
          seen.push(await shop.followed.getOrLoad('me', () => load(user, statementFor(user))));
        assert.deepEqual(seen, ['Ada', 'Ada', 'Ada', null]);
        shop.assertReported(
          'not stored',
          /may, through the function \w+, depend on.*functionsWithoutSettings/,
        );
      },
    );

  scenario('caches the result of such a function if settingsInKeys names the setting', [], async (shop) => {
    const load = await hiddenPolicy(shop, { settingsInKeys: ['app.who'] });
    await shop.followed.getOrLoad('first:Ada', () => load('Ada'));
    for (const user of ['Ada', 'Bob']) await shop.read(`me:${user}`, () => load(user));
    await shop.change(NOTHING, {});
  });

  scenario('believes the option functionsWithoutSettings', [], async (shop) => {
    const load = await hiddenPolicy(shop, { functionsWithoutSettings: ['public.me'] });
    await shop.read('anybody', () => load('Ada'));
    await shop.change(NOTHING, {});
  });

  scenario(
    'assumes that a function reads the role, or a temporary table',
    ['trustsSourceCode'],
    async (shop) => {
      await shop.change(
        `CREATE FUNCTION who() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN user; END';
      CREATE FUNCTION first_team() RETURNS text LANGUAGE sql AS 'SELECT min(name) FROM teams'`,
        {},
      );
      const functions = { who: { teams: true }, first_team: { teams: true } };
      const pool = shop.trackedPool({}, { functions });
      const after = async (statement: string, text: string) => {
        await pool.query(statement);
        const read = () => shop.followed.getOrLoad(text, async () => (await pool.query(text)).rows[0].name);
        // The first load only finds that there is a temporary schema, and is never stored.
        return read().then(read);
      };
      const team = 'SELECT first_team() AS name';
      const own = await after(`CREATE TEMP TABLE teams AS SELECT 'own' AS name`, team);
      assert.deepEqual([own, await after('DISCARD TEMP', team)], ['own', 'blue']);
      const who = 'SELECT who() AS name';
      assert.deepEqual(
        [await after('SET ROLE tenant', who), await after('RESET ROLE', who)],
        ['tenant', 'shop'],
      );
    },
  );

  test('has a scenario for every mutant', () =>
    assert.deepEqual([...tested].sort(), Object.keys(trackingMutants).sort()));
});
