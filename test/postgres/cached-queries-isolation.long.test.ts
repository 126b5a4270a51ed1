/** No cached query gives one user the rows of another, or rows that the database would refuse, and no key shows any data. */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { createClient } from 'redis';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { createCache } from '#layers/client';
import { Secret } from '#src/postgres/catalog/sealing.js';
import { type Announcement, SharedKeys } from '#src/postgres/coordination/shared-keys.js';
import { followPostgres } from '#src/postgres/index.js';
import { CatalogKeeper } from '#src/postgres/log/catalog-keeper.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { isolationMutants, setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { cachedNames } from './cached-names.js';
import { type CachingShop, type Queryable, scenariosFor } from './caching-shop.js';
import { Shop, startServer } from './shop.js';
import { SCHEMA, USER } from './tracked-shop.js';

/** Repeats a query often enough for an analysis, a miss and a hit, and asserts that each result has this name. */
async function assertAlways(
  { name }: CachingShop,
  through: Queryable,
  text: string,
  expected: unknown,
): Promise<void> {
  for (let round = 0; round < 12; round++, await sleep(5))
    assert.equal(await name(through, text), expected, text);
}

describe('a pool with the option cache', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    await postgres.sql('CREATE ROLE ada');
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  const scenario = scenariosFor(isolationMutants, () => postgres);
  const FIRST_USER = 'SELECT name FROM users WHERE id = 1';

  scenario(
    'keeps two databases under one name apart, and reports them',
    ['sharesAcrossDatabases'],
    async (s, t) => {
      const other = await Shop.create(t, postgres, `${SCHEMA}; UPDATE users SET name = 'other'`);
      // Two readers that start together do not find each other at once either. With a channel, the flag of the start would cover that time.
      using _ = vi.spyOn(CatalogKeeper.prototype, 'findsRivalAtStart').mockResolvedValue(false);
      // Nothing is cached once they have found each other, so that must not happen before both have had a hit.
      using hasRival = vi.spyOn(CatalogKeeper.prototype, 'hasRival').mockReturnValue(false);
      using isContradicted = vi.spyOn(CatalogKeeper.prototype, 'isContradicted').mockReturnValue(false);
      // A process stores nothing while the other's announcement stands. Both renew it at the same interval, so that can be almost always.
      const { announce, announcement } = SharedKeys.prototype;
      const own = new Map<SharedKeys, Announcement>();
      using announces = vi.spyOn(SharedKeys.prototype, 'announce');
      announces.mockImplementation(function (this: SharedKeys, announced) {
        own.set(this, announced);
        return announce.call(this, announced);
      });
      using seesOwn = vi.spyOn(SharedKeys.prototype, 'announcement');
      seesOwn.mockImplementation(async function (this: SharedKeys) {
        const announced = await announcement.call(this);
        return own.get(this) ?? announced;
      });
      // A process keeps its secret when it moves to another database, so two of those can have the same one.
      const { boxFor } = Secret.prototype;
      using sameSecret = vi.spyOn(Secret.prototype, 'boxFor');
      sameSecret.mockImplementation((name) => boxFor.call(new Secret(Buffer.from('same')), name));
      const rival = s.shop.follow({ url: other.url(), channel: false });
      const pool = s.poolOf(rival, { connectionString: other.url('shop') });
      await rival.ready();
      await eventually(() => own.size === 2, 'both have announced their catalog');
      const readBoth = async () => {
        const reads = [await s.run(s.pool, FIRST_USER), await s.run(pool, FIRST_USER)];
        assert.deepEqual(
          reads.map(({ rows }) => rows[0].name),
          ['Ada', 'other'],
        );
        return reads;
      };
      await eventually(async () => (await readBoth()).every(({ isHit }) => isHit), 'both have a hit', {
        intervalMs: 1,
      });
      seesOwn.mockRestore();
      hasRival.mockRestore();
      isContradicted.mockRestore();
      await eventually(
        async () => {
          await readBoth();
          return [s.followed, rival].every((one) => /its own name/.test(`${one.stats().problem}`));
        },
        'both report the other one',
        { intervalMs: 1 },
      );
    },
  );

  scenario('keeps the results of different declarations apart', ['sharesAcrossDeclarations'], async (s) => {
    await s.shop.sql(
      `CREATE FUNCTION team_count() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM teams'`,
    );
    await s.followed.caughtUp();
    const text = 'SELECT team_count() AS name FROM users WHERE id = 1';
    const mistaken = s.poolOf(s.followed, {}, { functions: { team_count: {} } });
    const corrected = s.poolOf(s.followed, {}, { functions: { team_count: { teams: true }, other: {} } });
    const reordered = s.poolOf(
      s.followed,
      {},
      { functions: { other: {}, 'public.team_count': { teams: true } } },
    );
    await s.warm(mistaken, text);
    await corrected.query('DELETE FROM teams');
    for (const pool of [corrected, reordered, s.pool]) await assertAlways(s, pool, text, '0');
    const { missed } = s.followed.stats().cachedQueries?.statements[0] ?? {};
    assert.equal(missed, 2);
  });

  scenario(
    'keeps the settings of an extension apart',
    ['sharesAcrossTunings', 'exploresNothing'],
    async (s) => {
      await s.shop.sql(
        `CREATE EXTENSION pg_trgm; CREATE FUNCTION alike(text) RETURNS bool RETURN $1 % 'Adam'`,
      );
      await s.followed.caughtUp();
      const [setting, options] = [
        'pg_trgm.similarity_threshold',
        { functions: { similarity_op: {}, alike: {} } },
      ];
      for (const filter of [`name % 'Adam'`, 'alike(name)']) {
        const text = `SELECT count(*) AS name FROM users WHERE ${filter}`;
        const usual = s.poolOf(s.followed, {}, options);
        await s.warm(usual, text);
        // None of these connections has loaded the library, and the cache sees only the first of these statements.
        const client = await s.connect(s.poolOf(s.followed, {}, options));
        await client.query(`SET ${setting} = 0.9`);
        const onConnect = (connected: pg.ClientBase) => connected.query(`SET ${setting} = 0.9`);
        const others = [{ options: `-c ${setting}=0.9` }, { onConnect }].map((config) =>
          s.poolOf(s.followed, config as pg.PoolConfig, options),
        );
        for (const strict of [client, ...others]) {
          await assertAlways(s, strict, text, '0');
          await s.warm(strict, text);
        }
        await assertAlways(s, usual, text, '1');
      }
    },
  );

  scenario('does not cache below a subclass that changes the session', ['trustsSubclasses'], async (s) => {
    let schema = 'public';
    class Client extends s.Client {
      override query(...given: unknown[]): never {
        void super.query(`SET search_path = ${schema}`);
        return Reflect.apply(super.query, this, given) as never;
      }
    }
    const pool = s.poolOf(s.followed, { Client, max: 1 });
    await s.warm(s.pool, FIRST_USER);
    await assertAlways(s, pool, FIRST_USER, 'Ada');
    schema = 'other';
    await assertAlways(s, pool, FIRST_USER, 'Eve');
    await s.assertPasses(FIRST_USER, /subclass or a wrapper/, [], pool);
  });

  scenario('does not store the rows of a statement that a subclass adds', [], async (s) => {
    class Client extends s.Client {
      override query(...given: unknown[]): never {
        if (given[0] === FIRST_USER) void super.query('SHOW timezone');
        return Reflect.apply(super.query, this, given) as never;
      }
    }
    const pool = s.poolOf(s.followed, { Client, max: 1 });
    const hasUsedCache = async (): Promise<boolean> => {
      assert.equal(await s.name(pool, FIRST_USER), 'Ada');
      const { missed = 0, served = 0 } = s.followed.stats().cachedQueries ?? {};
      return missed + served >= 3;
    };
    await eventually(hasUsedCache, 'the statement has used the cache');
  });

  const ME = 'SELECT name FROM users WHERE name = coalesce(me(), name) ORDER BY id';
  /** No search of source code shows that this function reads a setting. */
  const HIDDEN_READ = `CREATE FUNCTION peek(text, bool) RETURNS text STABLE LANGUAGE internal AS 'show_config_by_name_missing_ok';
    CREATE FUNCTION me() RETURNS text LANGUAGE sql AS $$ SELECT nullif(peek('app.who', true), '') $$;`;

  for (const [way, statement] of Object.entries({
    SET: `SET SESSION "app"."who" = 'Bob'`,
    'a computed name': `SELECT set_config('app.' || 'who', 'Bob', false)`,
    'a block': `DO $$ BEGIN SET app.who = 'Bob'; END $$`,
    'a trigger': 'INSERT INTO logins DEFAULT VALUES',
  }))
    scenario(
      `assumes that a function reads a setting that is made with ${way}, until it is reset`,
      way === 'SET' ? ['storesPrivateResults', 'servesPrivateSessions'] : [],
      async (s) => {
        await s.shop.sql(HIDDEN_READ);
        if (way === 'a trigger')
          await s.shop.sql(`CREATE TABLE logins ();
            CREATE FUNCTION "Log in"() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN SET app.who = 'Bob'; RETURN NULL; END $$;
            CREATE TRIGGER log_in AFTER INSERT ON logins EXECUTE FUNCTION "Log in"()`);
        await s.followed.caughtUp();
        const client = await s.connect(s.poolOf(s.followed, {}, { functions: { me: {} } }));
        await client.query(`BEGIN; SELECT set_config(lower('app.who'), 'Cy', true); COMMIT`);
        await s.warm(client, ME);
        await client.query(statement);
        await assertAlways(s, client, ME, 'Bob');
        await s.assertPasses(ME, /the function me, which may read .*functionsWithoutSettings/, [], client);
        await s.warm(client, FIRST_USER);
        await client.query('RESET ALL');
        await s.warm(client, ME);
        await assertAlways(s, client, ME, 'Ada');
      },
    );

  scenario(
    'sees the settings in the options of a connection, and believes functionsWithoutSettings',
    [],
    async (s) => {
      await s.shop.sql(HIDDEN_READ);
      await s.followed.caughtUp();
      const poolFor = (user: string, more = {}) =>
        s.poolOf(
          s.followed,
          { options: `-c app.who=${user}` },
          { functions: { me: {} }, settingsInKeys: ['*'], ...more },
        );
      for (const user of ['Bob', 'Cy']) await assertAlways(s, poolFor(user), ME, user);
      await s.warm(poolFor('Bob', { functionsWithoutSettings: ['me'] }), ME);
      await assertAlways(s, poolFor('Cy'), ME, 'Cy');
    },
  );

  scenario(
    'does not take the verdict of a role for that of another, whose policy calls a function',
    [],
    async (s) => {
      await s.shop.sql(`${HIDDEN_READ} ALTER TABLE teams ENABLE ROW LEVEL SECURITY; GRANT SELECT ON teams TO ada;
      CREATE POLICY own ON teams USING (name = coalesce(me(), name))`);
      await s.followed.caughtUp();
      const text = 'SELECT name FROM teams ORDER BY id';
      const client = await s.connect(s.poolOf(s.followed, {}, { functions: { me: {} } }));
      await s.warm(client, text);
      await client.query('SET ROLE ada');
      await s.warm(client, text);
      await client.query(`SET app.who = 'blue'`);
      await assertAlways(s, client, text, 'blue');
    },
  );

  scenario('finds the clock and the settings that a function reads in less usual ways', [], async (s) => {
    const reading = `RETURNS text LANGUAGE sql AS $$ SELECT current_setting('application_name') $$`;
    await s.shop.sql(`CREATE FUNCTION by_default(at timestamptz DEFAULT now()) RETURNS text RETURN at::text;
      CREATE FUNCTION by_show() RETURNS text LANGUAGE plpgsql AS $$ DECLARE name text; BEGIN SHOW application_name INTO name; RETURN name; END $$;
      CREATE FUNCTION "the näme"() ${reading};
      CREATE FUNCTION by_quotes() RETURNS text LANGUAGE sql AS 'SELECT "the näme"()';
      CREATE FUNCTION step(text, int) ${reading};
      CREATE AGGREGATE by_step(int) (sfunc = step, stype = text);
      CREATE OPERATOR ### (leftarg = text, rightarg = int, function = step);
      CREATE FUNCTION by_operator() RETURNS text LANGUAGE sql AS $$ SELECT '' ### 1 $$;
      CREATE FUNCTION by_process() RETURNS text LANGUAGE sql AS 'SELECT name FROM users WHERE id = pg_backend_pid()'`);
    await s.followed.caughtUp();
    for (const call of [
      'by_default()',
      'by_show()',
      'by_quotes()',
      'by_step(id)',
      'by_operator()',
      'by_process()',
    ]) {
      const pool = s.poolOf(s.followed, {}, { functions: { [call.split('(')[0]]: {} } });
      await s.assertPasses(
        `SELECT ${call} FROM users`,
        call === 'by_default()' ? /reads the clock/ : /current_setting/,
        [],
        pool,
      );
    }
  });

  for (const [reader, definition] of Object.entries({
    policy: `ALTER TABLE teams RENAME TO mine; ALTER TABLE mine ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON mine USING (name = WHO)`,
    view: 'CREATE VIEW mine AS SELECT * FROM teams WHERE name = WHO',
  }))
    scenario(
      `asks for a setting that only a ${reader} names, which a function may reach with dynamic SQL`,
      [],
      async (s) => {
        await s.shop.sql(`${definition.replace('WHO', `current_setting('app.who')`)}; GRANT SELECT ON mine TO ada;
        CREATE FUNCTION name_in(text) RETURNS text LANGUAGE plpgsql
          AS $$ DECLARE found text; BEGIN EXECUTE format('SELECT name FROM %I', $1) INTO found; RETURN found; END $$`);
        await s.followed.caughtUp();
        for (const name of ['red', 'blue']) {
          const onConnect = (client: pg.ClientBase) => client.query(`SET ROLE ada; SET app.who = ${name}`);
          const functions = { name_in: { [reader === 'view' ? 'teams' : 'mine']: true as const } };
          const pool = s.poolOf(s.followed, { onConnect } as pg.PoolConfig, { functions });
          for (let round = 0; round < 3; round++)
            assert.equal(
              await s.followed.getOrLoad('team', () => s.name(pool, `SELECT name_in('mine') AS name`)),
              name,
            );
        }
      },
    );

  scenario('assumes that a function reads a temporary table', [], async (s) => {
    await s.shop.sql(`CREATE FUNCTION me() RETURNS text LANGUAGE plpgsql
      AS 'BEGIN RETURN (SELECT name FROM visitor); EXCEPTION WHEN undefined_table THEN RETURN NULL; END'`);
    await s.followed.caughtUp();
    const client = await s.connect(s.poolOf(s.followed, {}, { functions: { me: {} } }));
    await s.warm(client, ME);
    await client.query(`CREATE TEMP TABLE visitor AS SELECT 'Bob' AS name`);
    await assertAlways(s, client, ME, 'Bob');
  });

  for (const [what, text, revocation] of [
    ['a column of a partition', 'SELECT note FROM events0', 'REVOKE SELECT (note) ON events0 FROM ada'],
    [
      'a built-in function',
      'SELECT md5(note) FROM events0',
      'REVOKE EXECUTE ON FUNCTION md5(text) FROM PUBLIC',
    ],
    [
      'a built-in operator',
      `SELECT note || 'a' FROM events0`,
      'REVOKE EXECUTE ON FUNCTION textcat FROM PUBLIC',
    ],
    [
      "what the database's owner may read",
      'SELECT name FROM teams',
      'ALTER DATABASE $database OWNER TO shop',
    ],
    ['a membership', 'SELECT name FROM users', 'REVOKE $database FROM ada'],
    ['a schema', 'SELECT name FROM public.users', 'REVOKE USAGE ON SCHEMA public FROM PUBLIC'],
  ])
    scenario(`notices that a role has lost ${what}`, [], async (s) => {
      await s.shop.sql(`CREATE TABLE events (id int PRIMARY KEY, note text) PARTITION BY HASH (id);
        CREATE TABLE events0 PARTITION OF events FOR VALUES WITH (MODULUS 1, REMAINDER 0);
        INSERT INTO events VALUES (1, 'secret'); ALTER PUBLICATION nuthatch ADD TABLE events; GRANT SELECT (id, note) ON events0 TO ada;
        ALTER DATABASE ${s.shop.database} OWNER TO ada; GRANT SELECT ON teams TO pg_database_owner;
        CREATE ROLE ${s.shop.database} ROLE ada; GRANT SELECT ON users TO ${s.shop.database}; ALTER SCHEMA public OWNER TO shop`);
      await s.followed.caughtUp();
      const client = await s.connect();
      await client.query('SET ROLE ada');
      await s.warm(client, text);
      const load = () => s.followed.getOrLoad('value', async () => (await client.query(text)).rowCount);
      const isFollowed = async () =>
        load().then(async () => typeof (await s.followed.explain('value')).dependsOn === 'object');
      await eventually(isFollowed, 'the value is followed');
      await s.shop.sql(revocation.replace('$database', s.shop.database));
      await s.followed.caughtUp();
      await assert.rejects(load, { code: '42501' });
      for (let round = 0; round < 12; round++, await sleep(5))
        await assert.rejects(client.query(text), { code: '42501' });
    });

  test('shows no value of a row in the names of keys', skipFor(missingRedis()), async (t) => {
    const redis = (await startRedis()) as TestServer;
    t.onTestFinished(() => redis.stop());
    const url = `redis://127.0.0.1:${redis.port}`;
    const shop = await Shop.create(
      t,
      postgres,
      'CREATE TABLE logins (id uuid PRIMARY KEY, name text UNIQUE, card bigint UNIQUE); CREATE PUBLICATION nuthatch FOR TABLE logins',
    );
    await using cache = createCache({ url, deadline: '10s' });
    const followed = followPostgres(cache, { url: shop.url(), maxLag: '1m' });
    const pool = followed.track(new pg.Pool({ connectionString: shop.url('shop') }), { cache: true });
    t.onTestFinished(() => pool.end());
    await followed.ready();
    const row = {
      id: 'c0ffee00-1111-4222-8333-444444444444',
      name: 'Ada@example.com',
      card: '4111111111111111',
    };
    const { read, hit } = cachedNames(followed, pool);
    const lookups = Object.entries(row).map(
      ([column, value]) => [`SELECT name FROM logins WHERE ${column} = $1`, value as never] as const,
    );
    for (const lookup of lookups) assert.equal(await hit(...lookup), undefined);
    await followed.getOrLoad('login', () => 1, { dependsOn: { logins: { name: 'Secret' } } });
    assert.deepEqual((await followed.explain('login')).dependsOn, { 'public.logins': true });
    await pool.query('INSERT INTO logins VALUES ($1, $2, $3)', Object.values(row));
    for (const lookup of lookups) assert.equal(await read(...lookup), row.name);
    const client = await createClient({ url }).connect();
    const names = await client.keys('*').finally(() => client.close());
    assert.ok(names.some((name) => /:card=..=#/.test(name)));
    assert.doesNotMatch(names.join(), /c0ffee00|example\.com|41111111|secret/i);
  });

  scenario(
    'reports an in-memory cache for as long as another process follows the database',
    [],
    async (s, t) => {
      s.shop.follow({ name: 'nuthatch' });
      await using second = createCache({ memory: { maxBytes: '1mb' } });
      await followPostgres(second, { url: s.shop.url(), maxLag: '1m' }).ready();
      await sleep(600);
      assert.deepEqual(s.followed.stats().problems, []);
      const child = fork(new URL('./memory-follower.js', import.meta.url), [s.shop.url()], {
        stdio: 'ignore',
      });
      t.onTestFinished(() => void child.kill());
      const [warning] = await once(child, 'message');
      assert.equal(warning, await s.shop.problem(/kept in memory.*url of a cache server/, s.followed));
      await s.warm(s.pool, USER, 1);
      child.kill();
      await eventually(() => s.followed.stats().problems.length === 0, 'the problem ends');
    },
  );
});
