/** Scenarios for the rules of docs/internals/cached-queries.md on a real PostgreSQL. Each must also fail with its mutants. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { Registry } from 'prom-client';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { createCache } from '#layers/client';
import { prometheusMetrics } from '#layers/metrics';
import { AdapterApi } from '#src/client/adapter-api.js';
import { LoaderCatalog } from '#src/postgres/coordination/loader-catalog.js';
import { Follower } from '#src/postgres/follower/follower.js';
import { followPostgres } from '#src/postgres/index.js';
import { CachedCall } from '#src/postgres/pg/cached-call.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { queryMutants, setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { ResultTags } from '#src/postgres/queries/result-tags.js';
import { WriteWaits } from '#src/postgres/queries/write-waits.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { openCachingShop, type Queryable, scenariosFor, untilBlocked } from './caching-shop.js';
import { type Shop, startServer } from './shop.js';
import { TEAM_OF_USER, USER } from './tracked-shop.js';

const RENAME = 'UPDATE users SET name = $1 WHERE id = 1';
const rename = (name: string): string => `UPDATE users SET name = '${name}' WHERE id = 1`;
const plpgsql = (head: string, body: string): string =>
  `CREATE FUNCTION ${head} RETURNS void LANGUAGE plpgsql AS $$ BEGIN ${body}; END $$;`;

describe('a pool with the option cache', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    await postgres.sql('CREATE ROLE ada; CREATE ROLE bob');
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  const scenario = scenariosFor(queryMutants, () => postgres);

  scenario('returns what pg returns, and reloads only what has changed', [], async (s) => {
    const { shop, pool, warm, run, followed } = s;
    await shop.sql(`CREATE TABLE kinds (id int PRIMARY KEY, big bigint, at timestamptz, day date, data bytea, doc jsonb, list text[], gap interval, nothing text);
      INSERT INTO kinds VALUES (1, 9007199254740993, '2020-01-02 03:04:05.678901+01', '2020-01-02', '\\x00ff', '{"n": 1e400}', '{"a\\"b", NULL, "ä\n"}', '1 mon 2 s', NULL);
      ALTER PUBLICATION nuthatch ADD TABLE kinds`);
    const text =
      'SELECT *, id AS "__proto__", id FROM kinds WHERE id = $1 AND data = $2 AND at < $3 AND list <> $4';
    const values = [1n, Buffer.from([0, 255]), new Date('2021-01-01'), ['a', null]];
    await warm(pool, text, ...values);
    const plain = new pg.Client(shop.url('shop'));
    await plain.connect();
    const types = { getTypeParser: (oid: number) => (value: string) => `${oid} ${value}` };
    for (const config of [{}, { rowMode: 'array' }, { types }]) {
      const expected = await plain.query({ text, values, ...config });
      const before = s.sent.length;
      const result = await pool.query({ text, values, ...config });
      assert.deepEqual(s.sent.slice(before), []);
      assert.deepEqual({ ...result, _types: 0, _parsers: 0 }, { ...expected, _types: 0, _parsers: 0 });
      assert.equal(expected.rowCount, 1);
      // The next caller must not see this.
      result.fields[0].name = 'changed';
    }
    await plain.end();
    const failing = { getTypeParser: () => () => assert.fail('from the parser') };
    await assert.rejects(pool.query({ text, values, types: failing }), /from the parser/);

    for (const id of [1, 2]) await warm(pool, TEAM_OF_USER, id);
    const peerPool = await s.startPeer();
    await warm(peerPool, TEAM_OF_USER, 1);
    await pool.query(`UPDATE teams SET name = 'new' WHERE id = 1`);
    assert.deepEqual(await run(peerPool, TEAM_OF_USER, [2]), { rows: [{ name: 'blue' }], isHit: true });
    assert.deepEqual(await run(pool, TEAM_OF_USER, [1]), { rows: [{ name: 'new' }], isHit: false });
    assert.equal((await run(pool, `/* trace 7 */ ${TEAM_OF_USER} -- and 8`, [2])).isHit, true);
    await assert.rejects(pool.query(TEAM_OF_USER, ['one']), { code: '22P02', name: 'error' });
    const reloads = () => followed.stats().cachedQueries?.reloads ?? {};
    await eventually(() => Object.keys(reloads()).length > 0, 'the reload is attributed');
    assert.deepEqual(reloads(), { 'public.teams': 1 });
  });

  scenario('sends one query for the concurrent misses of all instances', [], async (s) => {
    const pools = [s.poolOf(s.followed, { max: 5 }), await s.startPeer({ max: 5 })];
    for (const pool of pools) await s.warm(pool, USER, 1);
    const unlock = await s.shop.begin('LOCK TABLE users');
    s.sent.length = 0;
    const reads = Promise.all(pools.flatMap((pool) => [1, 2, 3, 4, 5].map(() => s.name(pool, USER, 2))));
    await untilBlocked(s);
    await unlock();
    assert.deepEqual(await reads, Array(10).fill('Bob'));
    assert.equal(s.sent.filter((text) => text === USER).length, 1);
  });

  scenario('reads the members of a look-up before the query', ['probesAfterQuery'], async (s, t) => {
    const member = 'SELECT name FROM users WHERE team_id = $1';
    await s.shop.sql('CREATE INDEX ON users (team_id)');
    await s.followed.caughtUp();
    await s.warm(s.pool, member, 2);
    await s.pool.query(RENAME, ['new']);
    assert.equal((await s.run(s.pool, member, [2])).isHit, true);
    // The row leaves just before the probe, which must therefore come before the query.
    const { ask } = CachedCall.prototype;
    const spy = vi.spyOn(CachedCall.prototype, 'ask').mockImplementationOnce(function (
      this: CachedCall,
      probe,
    ) {
      return s.shop.sql('UPDATE users SET team_id = 4 WHERE id = 1').then(() => ask.call(this, probe));
    });
    t.onTestFinished(() => spy.mockRestore());
    const { fills, refusedFills } = s.shop.cache.stats();
    await s.name(s.pool, member, 1);
    const isStored = () =>
      s.shop.cache.stats().fills + s.shop.cache.stats().refusedFills > fills + refusedFills;
    await eventually(isStored, 'the miss has ended');
    await s.followed.caughtUp();
    assert.equal(await s.name(s.pool, member, 1), undefined);
  });

  scenario(
    'needs no probe for a look-up whose result has all rows that affect it',
    ['trustsAnyResult'],
    async (s) => {
      await s.shop.sql(
        `CREATE INDEX ON users (team_id); INSERT INTO users SELECT id, id, 4 FROM generate_series(4, 300) id`,
      );
      await s.followed.caughtUp();
      const page = 'SELECT id, name FROM users WHERE team_id = $1 ORDER BY id LIMIT 1 OFFSET $2';
      const count = 'SELECT id, count(*) OVER () AS name FROM users WHERE team_id = $1 ORDER BY id LIMIT 1';
      const names = async () => [
        await s.name(s.pool, page, 4, 0),
        await s.name(s.pool, page, 4, 1),
        await s.name(s.pool, count, 4),
      ];
      await s.warm(s.pool, page, 4, 0);
      assert.deepEqual(
        s.sent.filter((text) => text.startsWith('WITH step')),
        [],
      );
      await s.warm(s.pool, page, 4, 1);
      await s.warm(s.pool, count, 4);
      await s.pool.query('DELETE FROM users WHERE id = 300');
      assert.equal((await s.run(s.pool, page, [4, 0])).isHit, true);
      assert.deepEqual(await names(), ['4', '5', '296']);
      await s.pool.query('UPDATE users SET team_id = 1 WHERE id = 4');
      assert.deepEqual(await names(), ['5', '6', '295']);
    },
  );

  scenario('takes the keys from the result if a probe would scan a large table', [], async (s) => {
    await s.shop.sql(`CREATE TABLE visits (id int PRIMARY KEY, user_id int REFERENCES users, name text);
      INSERT INTO visits SELECT n, 1 + (n > 2)::int FROM generate_series(1, 30000) n;
      ALTER PUBLICATION nuthatch ADD TABLE visits; ANALYZE visits`);
    const visits = 'SELECT id, name FROM visits WHERE user_id = $1 ORDER BY id';
    await s.warm(s.pool, visits, 1);
    await s.pool.query('DELETE FROM visits WHERE id = 9');
    assert.equal((await s.run(s.pool, visits, [1])).isHit, true);
    await s.pool.query('UPDATE visits SET user_id = 2 WHERE id = 1');
    assert.deepEqual((await s.pool.query(visits, [1])).rows, [{ id: 2, name: null }]);
  });

  scenario('sends no probe for a while after one has failed', [], async (s) => {
    await s.warm(s.pool, TEAM_OF_USER, 2);
    let probes = 0;
    using _ = vi.spyOn(CachedCall.prototype, 'ask').mockImplementation(async () => void probes++);
    // The pause doubles with each failure, so the misses soon outrun it.
    let misses = 0;
    await eventually(async () => {
      await s.name(s.pool, TEAM_OF_USER, 100 + misses++);
      return probes > 0 && misses > probes;
    }, 'a miss has no probe');
    assert.match(s.followed.stats().impreciseQueries[0].reason, /has failed, was too slow/);
  });

  scenario('reloads without a probe until the joined table has changed', [], async (s) => {
    using watched = vi.spyOn(ResultTags.prototype, 'hasWatchedTables');
    watched.mockReturnValue(true);
    await s.warm(s.pool, TEAM_OF_USER, 2);
    const statementsAfter = async (change: string): Promise<number> => {
      await s.shop.sql(change);
      await s.followed.caughtUp();
      await s.warm(s.pool, USER, 3);
      s.sent.length = 0;
      await s.name(s.pool, TEAM_OF_USER, 1);
      return s.sent.filter((text) => text === TEAM_OF_USER || text.startsWith('WITH step')).length;
    };
    const otherTeam = `UPDATE teams SET name = name WHERE id = 2`;
    assert.deepEqual([await statementsAfter('SELECT'), await statementsAfter(rename('new'))], [2, 1]);
    await s.shop.sql(otherTeam);
    await eventually(async () => (await statementsAfter(rename('new'))) === 2, 'the change is announced');
    assert.deepEqual([await statementsAfter(otherTeam), s.followed.stats().impreciseQueries], [0, []]);
  });

  scenario('runs the calls of a connection in their order', ['ignoresOrder'], async (s) => {
    const client = await s.connect();
    await s.warm(client, USER, 1);
    const calls = [
      s.name(client, USER, 2),
      client.query(`UPDATE users SET name = 'new'`),
      s.name(client, USER, 2),
    ];
    const [before, , after] = await Promise.all(calls);
    assert.deepEqual([before, after], ['Bob', 'new']);
  });

  scenario('runs the queued writes of a pipeline before it ends', [], async (s) => {
    const client = new pg.Client({ connectionString: s.shop.url('shop'), pipeline: true } as pg.ClientConfig);
    await s.followed.track(client, { cache: true }).connect();
    const inserts = [4, 5, 6].map((id) => client.query('INSERT INTO users (id) VALUES ($1)', [id]));
    await Promise.all([...inserts, client.end()]);
    assert.equal((await s.shop.sql('SELECT FROM users')).length, 6);
  });

  scenario('lets the event loop turn during a series of hits', [], async (s) => {
    await s.warm(s.pool, USER, 1);
    let hasTurned = false;
    setImmediate(() => {
      hasTurned = true;
    });
    for (let hits = 0; hits < 500 && !hasTurned; hits++) await s.pool.query(USER, [1]);
    assert.ok(hasTurned);
  });

  scenario(
    'logs once that a new table is not published, and caches its reads once it is',
    [],
    async (s, t) => {
      const log = vi.spyOn(AdapterApi.prototype, 'log');
      t.onTestFinished(() => log.mockRestore());
      await s.pool.query('CREATE TABLE later (id int PRIMARY KEY)');
      for (const text of ['SELECT id FROM later', 'SELECT count(*) FROM later'])
        await s.assertPasses(text, /public.later, which is not followed/);
      const messages = log.mock.calls.map(([, , message]) => message).filter((one) => one.includes('later'));
      assert.equal(messages.length, 1);
      assert.match(messages[0], /^A query is not cached.*nuthatch postgres setup/);
      await s.shop.sql('ALTER PUBLICATION nuthatch ADD TABLE later');
      await s.warm(s.pool, 'SELECT id FROM later');
    },
  );

  scenario('sends every doubt to the database, and says why', ['cachesDoubts'], async (s) => {
    const { shop, assertPasses, poolOf, followed } = s;
    await shop.sql(`CREATE SEQUENCE numbers; CREATE TABLE secrets (id int PRIMARY KEY);
      CREATE FUNCTION team_count() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM teams';
      CREATE FUNCTION touch() RETURNS int LANGUAGE sql AS 'UPDATE teams SET name = name RETURNING 1';
      CREATE FUNCTION live() RETURNS bool LANGUAGE sql AS $$ SELECT now() > '2020-01-01' $$;
      ALTER TABLE other.users ENABLE ROW LEVEL SECURITY; GRANT ALL ON SCHEMA other TO ada; GRANT SELECT ON other.users TO ada;
      CREATE POLICY own ON other.users USING (name = current_setting('app.user', true));
      CREATE FUNCTION own_count() RETURNS bigint LANGUAGE sql SECURITY DEFINER AS 'SELECT count(*) FROM other.users';
      ALTER FUNCTION own_count OWNER TO ada;
      CREATE VIEW mine AS SELECT * FROM users WHERE name = current_setting('app.user', true)`);
    await followed.caughtUp();
    await assertPasses('SELECT random() FROM users', /the function random, whose .* without a write\.$/);
    await assertPasses(`SELECT nextval('numbers') FROM users`, /regclass|nextval/);
    await assertPasses('SELECT now() FROM users', /reads the clock/);
    await assertPasses('SELECT * FROM mine', /calls current_setting/);
    await assertPasses('SELECT 1', /health check/);
    await assertPasses('SELECT * FROM secrets', /public.secrets, which is not followed/);
    await assertPasses('SELECT * FROM users FOR UPDATE', /writes or locks/);
    await assertPasses('SELECT xmin FROM users', /system column xmin/);
    await assertPasses(`SELECT name FROM teams ${' '.repeat(100_000)}`, /more than 100000 characters/);
    await assertPasses('SELECT team_count()', /{"functions":{"team_count":.* to NUTHATCH_OPTIONS/);
    const since = 'SELECT $1::timestamptz::text AS name FROM teams';
    await s.warm(s.pool, since, '2020-01-01');
    assert.notEqual(await s.name(s.pool, since, 'now'), await s.name(s.pool, since, 'now'));
    // The callers that wait for such a call report its reason, and so do later ones, once the statement has been turned off.
    const passedBy = () => followed.stats().cachedQueries?.passedBy ?? {};
    const before = passedBy();
    for (let round = 0; round < 300; round++)
      await Promise.all([0, 1].map(() => s.name(s.pool, since, 'now')));
    const grown = Object.keys(passedBy()).filter((label) => passedBy()[label] !== before[label]);
    assert.deepEqual(
      grown.filter((label) => label !== 'behind'),
      ['clock'],
    );

    const functions = {
      team_count: { teams: true },
      own_count: { 'other.users': true },
      touch: {},
      live: {},
      now: {},
    };
    const declared = poolOf(followed, {}, { functions });
    await assertPasses('SELECT live() FROM users', /reads the clock/, [], declared);
    await assertPasses('SELECT own_count()', /calls current_setting/, [], declared);
    await assertPasses('SELECT touch() FROM users', /function that may write/, [], declared);
    await assertPasses('SELECT id, now() FROM users', /reads the clock/, [], declared);
    await s.warm(declared, 'SELECT team_count() AS name');
    await declared.query('DELETE FROM teams');
    assert.equal(await s.name(declared, 'SELECT team_count() AS name'), '0');
  });

  scenario('does not cache in a transaction', ['cachesInTransactions'], async (s) => {
    const client = await s.connect();
    await s.warm(client, USER, 1);
    await client.query(`BEGIN; ${rename('uncommitted')}`);
    assert.deepEqual([await s.name(client, USER, 1), await s.name(s.pool, USER, 1)], ['uncommitted', 'Ada']);
  });

  scenario('does not cache in a loader', ['cachesInLoaders'], async (s, t) => {
    const pool = s.poolOf(s.followed, { max: 1 });
    await s.warm(pool, USER, 1);
    const plain = createCache({ memory: { maxBytes: '1mb' } });
    t.onTestFinished(() => plain.close());
    s.holdReader();
    await s.shop.sql(rename('new'));
    // The loader gets its connection from a caller outside of it, and passes it on to another one.
    const load = () => s.name(pool, USER, 1);
    const [before, loading] = [load(), plain.getOrLoad('user', load)];
    assert.deepEqual([await before, await loading, await load()], ['Ada', 'new', 'Ada']);
  });

  scenario('serves followed loaders too', [], async ({ followed, pool, name }) => {
    const read = () => followed.getOrLoad('team', () => name(pool, TEAM_OF_USER, 1));
    assert.equal(await read(), 'red');
    const rows = { 'public.users': [{ id: ['1'] }], 'public.teams': [{ id: ['1'] }] };
    assert.deepEqual((await followed.explain('team')).dependsOn, rows);
    await pool.query(`UPDATE teams SET name = 'new'`);
    assert.equal(await read(), 'new');
  });

  scenario('keeps sessions apart', ['sharesAcrossSessions', 'keepsSession'], async (s) => {
    await s.shop.sql(`ALTER TABLE teams ENABLE ROW LEVEL SECURITY; GRANT SELECT ON teams TO ada, bob;
      CREATE POLICY ada ON teams TO ada USING (id = 1); CREATE POLICY bob ON teams TO bob USING (id = 2);
      ${plpgsql('become(who text)', `EXECUTE format('SET ROLE %I', who)`)}
      CREATE FUNCTION move() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN SET search_path = other; RETURN NULL; END $$;
      CREATE TABLE visits (id int); CREATE TRIGGER move AFTER INSERT ON visits EXECUTE FUNCTION move()`);
    await s.followed.caughtUp();
    const client = await s.connect();
    const after = async (change: string, text: string, expected: string): Promise<void> => {
      await client.query(change);
      assert.deepEqual([change, await s.name(client, text)], [change, expected]);
      await s.warm(client, text);
      assert.equal(await s.name(client, text), expected);
    };
    const [teams, user] = ['SELECT name FROM teams', 'SELECT name FROM users WHERE id = 1'];
    await after('SET ROLE ada', teams, 'red');
    for (let round = 0; round < 2; round++) {
      await after(`SELECT become('bob')`, teams, 'blue');
      await after(`SELECT become('ada')`, teams, 'red');
    }
    await after('RESET ROLE', user, 'Ada');
    await after('INSERT INTO visits VALUES (1)', user, 'Eve');
    await after(`SELECT set_config('search_path', 'public', false)`, user, 'Ada');
    const time = `SELECT to_timestamp(0)::text AS name FROM teams`;
    await after(`SET TimeZone = 'UTC'`, time, '1970-01-01 00:00:00+00');
    await after(`SET TimeZone = 'Asia/Tokyo'`, time, '1970-01-01 09:00:00+09');
  });

  scenario(
    'does not cache beside a temporary table, or for another database',
    ['trustsAnySession'],
    async (s) => {
      const client = await s.connect();
      await s.warm(client, USER, 1);
      await client.query(`SELECT 1 AS id, 'temporary' AS name INTO TEMP users`);
      assert.equal(await s.name(client, USER, 1), 'temporary');
      const elsewhere = s.poolOf(s.followed, { connectionString: postgres.url });
      await assert.rejects(elsewhere.query(USER, [1]), { code: '42P01' });
    },
  );

  scenario('stores nothing that it has judged by an outdated catalog', ['usesOldCatalog'], async (s, t) => {
    const text = 'SELECT name FROM names WHERE id = $1';
    await s.warm(s.pool, text, 1);
    // This instance does not notice the new view before its next miss.
    const { latest } = Object.getOwnPropertyDescriptors(LoaderCatalog.prototype);
    const old = new Map<LoaderCatalog, unknown>();
    const spy = vi.spyOn(LoaderCatalog.prototype, 'latest', 'get').mockImplementation(function (
      this: LoaderCatalog,
    ) {
      return (old.get(this) ?? old.set(this, latest.get?.call(this)).get(this)) as never;
    });
    t.onTestFinished(() => spy.mockRestore());
    await s.name(s.pool, text, 1);
    await s.shop.sql('CREATE OR REPLACE VIEW names AS SELECT id, random()::text AS name FROM users');
    await s.followed.caughtUp();
    assert.notEqual(await s.name(s.pool, text, 1), await s.name(s.pool, text, 1));
  });

  scenario('keeps the time limits of a caller that waits for another', ['waitsForOthers'], async (s) => {
    const limited = [{ statement_timeout: 200 }, { lock_timeout: 200 }, { query_timeout: 200 }];
    const pools = limited.map((limit) => s.poolOf(s.followed, limit));
    await s.warm(s.pool, USER, 1);
    const unlock = await s.shop.begin('LOCK TABLE users');
    const first = s.name(s.pool, USER, 2);
    await untilBlocked(s);
    const errors = Promise.all(
      pools.map((pool) => s.name(pool, USER, 2).catch((error) => error.code ?? error.message)),
    );
    // Without the rule, the calls would get the result of the first one.
    await Promise.race([errors, sleep(2_000)]);
    await unlock();
    assert.deepEqual([await first, await errors], ['Bob', ['57014', '55P03', 'Query read timeout']]);
  });

  const inTurn = async (client: Queryable, ...texts: string[]): Promise<void> => {
    for (const text of texts) await client.query(text);
  };
  /** Each of these gives the first user a name. */
  const writes: Record<
    string,
    (client: pg.PoolClient, name: string, pool: pg.Pool, shop: Shop) => Promise<unknown>
  > = {
    'pool.query': (_, name, pool) => pool.query(RENAME, [name]),
    'pool.query with a callback': (_, name, pool) => new Promise((done) => pool.query(RENAME, [name], done)),
    'a transaction': (client, name) => inTurn(client, 'BEGIN', rename(name), 'SELECT 1', 'COMMIT'),
    'a savepoint': (client, name) =>
      inTurn(client, 'BEGIN', rename(name), 'SAVEPOINT s', 'ROLLBACK TO s', 'END'),
    'COMMIT AND CHAIN': (client, name) => inTurn(client, 'BEGIN', rename(name), 'COMMIT AND CHAIN'),
    'several statements': (client, name) => client.query(`BEGIN; ${rename(name)}; COMMIT; BEGIN; ROLLBACK`),
    'a Query object': (client, name) => once(client.query(new pg.Query(RENAME, [name])), 'end'),
    'a name alone': (client, name) => client.query({ name: 'rename', values: [name] } as pg.QueryConfig),
    WITH: (client, name) => client.query(`WITH changed AS (${RENAME} RETURNING id) TABLE changed`, [name]),
    'a function': (client, name) => client.query('SELECT rename($1)', [name]),
    'a view': (client, name) => client.query(`SELECT * FROM "${name}"`),
    'a lock, after its previous holder': async (client, name, _, shop) => {
      await shop.sql(rename(name));
      await inTurn(client, 'SELECT pg_advisory_lock(7)');
    },
    'a schema change in a function': (client, name) => client.query('SELECT rewrite($1)', [name]),
  };

  scenario(
    'answers a write once every instance reads it',
    ['skipsWaits', 'missesChainedCommits'],
    async (s, t) => {
      const rewrite = `EXECUTE format('ALTER TABLE users ALTER name TYPE text USING %L', name)`;
      await s.shop.sql(`DROP VIEW names; ${plpgsql('rename(text)', RENAME)} ${plpgsql('rewrite(name text)', rewrite)}
      CREATE VIEW "a view" AS SELECT rename('a view')::text`);
      const client = await s.connect();
      await client.query({ name: 'rename', text: RENAME, values: ['Ada'] });
      await s.followed.caughtUp();
      const peerPool = await s.startPeer();
      const { caughtUp } = Follower.prototype;
      let releaseReader = (): void => {};
      const spy = vi.spyOn(Follower.prototype, 'caughtUp').mockImplementation(function (this: Follower, how) {
        setTimeout(releaseReader, 10);
        return caughtUp.call(this, how);
      });
      t.onTestFinished(() => spy.mockRestore());
      // In the second round, the statements have been analyzed.
      for (const [name, write] of [
        ...Object.entries(writes).slice(0, -1),
        ...Object.entries(writes).slice(-5),
      ]) {
        await s.warm(peerPool, USER, 1);
        releaseReader = s.holdReader();
        await write(client, name, s.pool, s.shop);
        assert.equal(await s.name(peerPool, USER, 1), name);
        releaseReader();
        await client.query('ROLLBACK');
      }
    },
  );

  scenario('does not wait after reads and rollbacks', [], async (s, t) => {
    const client = await s.connect();
    const reads = [USER.replace('$1', '1'), 'SELECT random() FROM users', 'SELECT xmin FROM users'];
    await s.warm(client, reads[0]);
    await s.assertPasses(reads[1], /random/);
    await s.assertPasses(reads[2], /xmin/);
    const spy = vi.spyOn(WriteWaits.prototype, 'wait');
    t.onTestFinished(() => spy.mockRestore());
    await inTurn(
      client,
      ...reads,
      'BEGIN',
      ...reads,
      'COMMIT',
      'BEGIN',
      rename('x'),
      'ROLLBACK',
      'SET work_mem = 99',
    );
    assert.equal(spy.mock.calls.length, 0);
  });

  scenario('releases the connection of pool.query before the wait', ['waitsWithConnection'], async (s) => {
    const pool = s.poolOf(s.followed, { application_name: 'writer' });
    const releaseReader = s.holdReader();
    const write = pool.query(RENAME, ['new']).catch((error) => error);
    await eventually(
      async () => (await s.shop.sql(`SELECT FROM users WHERE name = 'new'`)).length > 0,
      'a commit',
    );
    await s.shop.sql(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'writer'`,
    );
    await eventually(() => pool.totalCount === 0, 'the pool has lost its connection');
    releaseReader();
    assert.equal((await write).rowCount, 1);
  });

  scenario('survives a connection that is lost while a call waits', [], async (s) => {
    const client = await s.connect(s.poolOf(s.followed, { application_name: 'writer' }));
    const releaseReader = s.holdReader();
    const [write, next] = [client.query(RENAME, ['new']), client.query(USER, [1]).catch((error) => error)];
    await eventually(
      async () => (await s.shop.sql(`SELECT FROM users WHERE name = 'new'`)).length > 0,
      'a commit',
    );
    const ended = new Promise((resolve) => client.once('end', resolve));
    await s.shop.sql(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'writer'`,
    );
    await ended;
    releaseReader();
    assert.equal((await write).rowCount, 1);
    assert.match((await next).message, /not queryable/);
  });

  scenario(
    'stops waiting for a slow cache, but reads its own writes',
    ['alwaysWaits', 'missesOwnWrites'],
    async (s, t) => {
      const second = s.poolOf(s.followed);
      await s.warm(second, USER, 1);
      const spy = vi.spyOn(WriteWaits.prototype, 'wait');
      t.onTestFinished(() => spy.mockRestore());
      const undoWait = setWriteWait(20);
      const releaseReader = s.holdReader();
      try {
        for (const name of ['first', 'second', 'third']) {
          await s.pool.query(RENAME, [name]);
          assert.equal(await s.name(second, USER, 1), name);
        }
      } finally {
        undoWait();
      }
      const haveWaited = () => spy.mock.results.map(({ value }) => value !== undefined);
      assert.deepEqual(haveWaited(), [true, false, false]);
      assert.equal(s.followed.stats().cachedQueries?.unconfirmedWrites, 3);
      releaseReader();
      await s.warm(second, USER, 1);
      await s.pool.query(RENAME, ['fourth']);
      assert.equal(haveWaited().at(-1), true);
    },
  );

  scenario(
    'reads the rows of a notification, of a write that has failed, and of the previous holder of a lock',
    ['missesOwnWrites'],
    async (s) => {
      const client = await s.connect();
      await client.query('LISTEN changes');
      const lockAfterWrite = (lock: string) => async (name: string) => {
        await s.shop.sql(rename(name));
        await inTurn(client, 'BEGIN', lock);
      };
      for (const change of [
        lockAfterWrite('SELECT pg_advisory_xact_lock(7)'),
        lockAfterWrite('SELECT id FROM users WHERE id = 1 FOR UPDATE'),
        lockAfterWrite('LOCK TABLE users IN EXCLUSIVE MODE'),
        lockAfterWrite(`DO $$ BEGIN EXECUTE 'SELECT pg_advisory_xact_lock(7)'; END $$`),
        (name: string) =>
          Promise.all([once(client, 'notification'), s.shop.sql(`${rename(name)}; NOTIFY changes`)]),
        (name: string) => assert.rejects(client.query(`BEGIN; ${rename(name)}; COMMIT; SELECT 1 / 0`)),
      ]) {
        await s.warm(s.pool, USER, 1);
        const [name, releaseReader] = [`${s.sent.length}`, s.holdReader()];
        await change(name);
        assert.equal(await s.name(s.pool, USER, 1), name);
        releaseReader();
        await client.query('ROLLBACK');
      }
    },
  );

  scenario(
    'goes to the database once the cache is more than maxLag behind',
    ['trustsForever'],
    async (s) => {
      await s.warm(s.pool, USER, 1);
      s.holdReader();
      await s.shop.sql(rename('new'));
      await eventually(() => !s.followed.stats().current, 'the trust has ended');
      assert.equal(await s.name(s.pool, USER, 1), 'new');
    },
    { maxLag: '800ms' },
  );

  scenario('turns itself off for parameters that never repeat', ['neverTurnsOff'], async (s) => {
    await s.warm(s.pool, USER, 1);
    for (let id = 10; id < 510; id++) await s.pool.query(USER, [id]);
    const [{ missed, reason }] = s.followed.stats().cachedQueries?.statements ?? [];
    assert.ok(missed < 300, `${missed} misses`);
    assert.match(String(reason), /rarely repeat/);
    assert.equal((await s.run(s.pool, USER, [1])).isHit, true);
    await s.warm(s.pool, USER, 509);
  });

  scenario('does not analyze texts that never repeat', [], async (s) => {
    const send = (alias: string) => s.pool.query(`SELECT name FROM users "${alias}" WHERE "${alias}".id = 1`);
    for (let count = 0; count < 50; count++) await send(`alias${count}`);
    assert.equal(s.sent.length, 50);
    for (let count = 0; count < 300; count++) await send(randomUUID().replaceAll('-', '_'));
    assert.ok(s.sent.length < 500, `${s.sent.length} statements`);
    const [{ query, reason }] = s.followed.stats().cachedQueries?.statements ?? [];
    assert.equal(query, 'SELECT name FROM users "?" WHERE "?".id = ?');
    assert.match(String(reason), /rarely repeat|not been analyzed/);
  });

  scenario('stores no large result, and soon stops trying', [], async (s) => {
    const text = `SELECT repeat('x', 1000001) FROM teams WHERE id = 1`;
    await s.assertPasses(text, /more than 1000000 characters/);
    const isOff = async (): Promise<boolean> => {
      assert.equal((await s.run(s.pool, text)).isHit, false);
      return Number(s.followed.stats().cachedQueries?.passedBy['too large']) >= 30;
    };
    await eventually(isOff, 'the statement is off', { intervalMs: 1 });
    assert.ok(Number(s.followed.stats().cachedQueries?.missed) < 20);
  });

  test('shows no parameter or literal in its keys, statistics and metrics', async (t) => {
    const { shop, poolOf, warm } = await openCachingShop(t, postgres);
    await shop.stop();
    await using cache = createCache({ memory: { maxBytes: '4mb' } });
    const keys: string[] = [];
    cache.on('load', ({ key }) => keys.push(key));
    const followed = followPostgres(cache, { url: shop.url(), maxLag: '1m' });
    const pool = poolOf(followed);
    await warm(pool, `SELECT id FROM users WHERE name = $1 OR name = 'secret' /* secret */`, 'secret');
    for (let round = 0; round < 3; round++)
      await assert.rejects(pool.query(`SELECT 'secret'::int FROM users`));
    assert.match(keys[0], /^nuthatch:sql3:[\w-]{43}$/);
    const register = new Registry();
    prometheusMetrics({ cache, register });
    const metrics = await register.metrics();
    assert.match(metrics, /^nuthatch_cache_postgres_statements_total{.*outcome="served"} 1$/m);
    assert.match(metrics, /^nuthatch_cache_postgres_passed_statements_total{.*reason="new"} [1-9]/m);
    assert.doesNotMatch(JSON.stringify([keys, followed.stats(), cache.stats(), metrics]), /secret/);
  });

  test('keeps its results in the part that follows, whichever view tracks the pool', async (t) => {
    const { shop, poolOf, warm, name, run } = await openCachingShop(t, postgres);
    await shop.stop();
    await using cache = createCache({ memory: { maxBytes: '4mb' } });
    const keys: string[] = [];
    cache.on('load', ({ key }) => keys.push(key));
    const part = cache.part('shop:');
    const followed = followPostgres(part, { url: shop.url(), maxLag: '1m' });
    const pools = [poolOf(followed.part('user:', { ttl: '1ms' })), poolOf(followed)];
    await warm(pools[0], USER, 1);
    assert.match(keys[0], /^shop:nuthatch:sql3:/);
    assert.equal((await run(pools[1], USER, [1])).isHit, true);
    await pools[1].query(RENAME, ['new']);
    assert.equal(await name(pools[0], USER, 1), 'new');
    await part.clear();
    assert.equal((await run(pools[0], USER, [1])).isHit, false);
  });

  scenario('tracks single clients, which an analysis borrows between their calls', [], async (s, t) => {
    const connect = async (cache: boolean): Promise<pg.Client> => {
      const client = s.followed.track(new s.Client(s.shop.url('shop')), { cache });
      t.onTestFinished(() => client.end());
      await client.connect();
      return client;
    };
    const [client, uncached] = [await connect(true), await connect(false)];
    // The client is never idle for longer than a microtask.
    while (!(await s.run(client, TEAM_OF_USER, [1])).isHit)
      await inTurn(client, 'BEGIN', 'SAVEPOINT s', 'COMMIT');
    await client.query(`UPDATE teams SET name = 'new'`);
    assert.equal(await s.name(client, TEAM_OF_USER, 1), 'new');

    assert.equal(await s.followed.getOrLoad('user', () => s.name(uncached, USER, 2)), 'Bob');
    assert.deepEqual((await s.followed.explain('user')).dependsOn, { 'public.users': [{ id: ['2'] }] });
    assert.equal((await s.run(uncached, TEAM_OF_USER, [1])).isHit, false);
  });
});
