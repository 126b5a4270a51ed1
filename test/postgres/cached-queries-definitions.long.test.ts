/** What cached queries keep and lose when something other than their tables is altered. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { afterAll, beforeAll, describe, vi } from 'vitest';
import { PgDatabase } from '#src/postgres/pg/pg-database.js';
import { Analyses } from '#src/postgres/pools/analyses.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { definitionMutants, setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { type Queryable, scenariosFor } from './caching-shop.js';
import { startServer } from './shop.js';
import { TEAM_OF_USER, USER } from './tracked-shop.js';

interface Change {
  readonly before?: string;
  /** The search path of the role ada, which sends the query. */
  readonly path?: string;
  readonly text: string;
  readonly values?: unknown[];
  readonly change: string;
  /** True if the change invalidates all values, so that the result need not have the tag `definitions`. */
  readonly resetsAll?: true;
}

const NAME = 'SELECT name FROM users WHERE id = 1';
const LOWER = 'SELECT lower(name::varchar) FROM users WHERE id = 1';
const constant = (head: string): string => `CREATE OR REPLACE FUNCTION ${head} RETURNS text RETURN 'changed'`;
const tableIn = (schema: string): string =>
  `CREATE TABLE ${schema}.users AS SELECT 1 AS id, 'Zoe' AS name; GRANT SELECT ON ${schema}.users TO ada`;

/** After each of these, PostgreSQL answers the query differently, although no row has changed. */
const CHANGES: Record<string, Change> = {
  'a replaced view': {
    text: 'SELECT name FROM names WHERE id = 1',
    change: 'CREATE OR REPLACE VIEW names AS SELECT id, upper(name) AS name FROM users',
  },
  'a lost view': { text: 'SELECT name FROM names', change: 'REVOKE SELECT ON names FROM ada' },
  'a replaced function': {
    before: 'CREATE FUNCTION declared() RETURNS text RETURN 1',
    text: 'SELECT declared() FROM users',
    change: constant('declared()'),
  },
  'a definition that a built-in function reads': {
    text: `SELECT pg_get_viewdef('names'::text) FROM users`,
    change: 'CREATE OR REPLACE VIEW names AS SELECT id, name FROM other.users',
  },
  'a new policy': {
    before: 'ALTER TABLE users ENABLE ROW LEVEL SECURITY',
    text: NAME,
    change: 'CREATE POLICY everything ON users USING (true)',
  },
  'a renamed label': {
    before: `CREATE TYPE mood AS ENUM ('good'); ALTER TABLE users ADD mood mood DEFAULT 'good'`,
    text: 'SELECT mood FROM users',
    change: `ALTER TYPE mood RENAME VALUE 'good' TO 'fine'`,
  },
  'a new check on the domain of a parameter': {
    before: 'CREATE DOMAIN small AS int',
    text: 'SELECT $1::small FROM users',
    values: [7],
    change: 'ALTER DOMAIN small ADD CHECK (VALUE < 5)',
  },
  'a replaced range': {
    before: 'CREATE TYPE span AS RANGE (subtype = numeric)',
    text: 'SELECT $1::span FROM users',
    values: ['[1.0,2.0)'],
    change: 'DROP TYPE span; CREATE TYPE span AS RANGE (subtype = float8)',
    resetsAll: true,
  },
  'a type that hides a built-in one': {
    path: 'public, pg_catalog',
    text: 'SELECT name::text FROM users',
    change: 'CREATE DOMAIN public.text AS varchar(1)',
  },
  'a table in a new schema of the search path': {
    path: 'early, public',
    text: NAME,
    change: `CREATE SCHEMA early AUTHORIZATION ada; ${tableIn('early')}`,
  },
  'a schema of the search path that becomes usable': {
    path: 'other, public',
    before: `CREATE SCHEMA early; ${tableIn('early')}; ALTER SCHEMA other RENAME TO late; ALTER SCHEMA early RENAME TO other`,
    text: NAME,
    change: 'GRANT USAGE ON SCHEMA other TO ada',
  },
  'a new current_schema': {
    text: 'SELECT current_schema FROM users',
    change: 'CREATE SCHEMA AUTHORIZATION ada',
  },
  'a new result of current_schemas': {
    text: 'SELECT current_schemas(false) FROM users',
    change: 'CREATE SCHEMA AUTHORIZATION ada',
  },
  'a table in the schema of the role': {
    text: NAME,
    change: `CREATE SCHEMA AUTHORIZATION ada; ${tableIn('ada')}`,
    resetsAll: true,
  },
  'an overload': { text: LOWER, change: constant('lower(varchar)'), resetsAll: true },
  'an overload that gets a default': {
    before: constant('lower(varchar, more int)'),
    text: LOWER,
    change: constant('lower(varchar, more int = 0)'),
    resetsAll: true,
  },
  'an overload whose schema becomes usable': {
    before: `CREATE SCHEMA late; ${constant('late.lower(varchar)')}`,
    path: 'public, late',
    text: LOWER,
    change: 'GRANT USAGE ON SCHEMA late TO ada',
    resetsAll: true,
  },
  'an operator whose schema enters the search path': {
    before: `CREATE SCHEMA spare AUTHORIZATION ada; ${constant('joined(text, int)')};
      CREATE OPERATOR spare.|| (leftarg = text, rightarg = int, function = joined)`,
    path: 'public, late',
    text: 'SELECT name || id FROM users',
    change: 'ALTER SCHEMA spare RENAME TO late',
    resetsAll: true,
  },
  'a function with the name of a type': {
    text: 'SELECT bytea(name) FROM users',
    change: constant('bytea(text)'),
    resetsAll: true,
  },
  'a cast': {
    before: constant('spelled(int)'),
    text: 'SELECT id::text FROM users',
    change: 'CREATE CAST (int AS text) WITH FUNCTION spelled',
    resetsAll: true,
  },
};

/** Returns the rows, or the code of the error. */
const outcomeOf = (through: Queryable, text: string, values?: unknown[]): Promise<unknown> =>
  through.query(text, values).then(
    ({ rows }) => rows,
    ({ code }) => code,
  );

describe('a pool with the option cache', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    await postgres.sql('CREATE ROLE ada LOGIN');
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  const scenario = scenariosFor(definitionMutants, () => postgres);

  scenario('keeps the results and analyses of plain queries', ['findsNothingPlain'], async (s) => {
    const texts = [USER, TEAM_OF_USER, 'SELECT upper(name), to_json(u) FROM other.users u WHERE id = $1'];
    const pools = [s.pool, await s.startPeer()];
    for (const pool of pools) for (const text of texts) await s.warm(pool, text, 1);
    using trees = vi.spyOn(Analyses.prototype, 'treeOf');
    for (const change of [
      'CREATE FUNCTION unrelated() RETURNS text RETURN 1',
      constant('unrelated()'),
      'CREATE OR REPLACE VIEW names AS SELECT id, upper(name) AS name FROM users',
      'CREATE SCHEMA empty',
      'CREATE SCHEMA AUTHORIZATION shop',
      `CREATE TYPE mood AS ENUM ('good')`,
      'DROP SCHEMA empty',
    ]) {
      await s.pool.query(change);
      for (const pool of pools) for (const text of texts) await s.warm(pool, text, 1);
    }
    const missed = s.shop.instances.map((one) => one.stats().cachedQueries?.missed);
    assert.deepEqual([missed, trees.mock.calls.length], [[texts.length, 0], 0]);
  });

  for (const [what, { before = '', path, text, values = [], change, resetsAll }] of Object.entries(CHANGES))
    scenario(`notices ${what}`, resetsAll ? [] : ['omitsDefinitions'], async (s, t) => {
      await s.shop.sql(`GRANT SELECT ON users, names TO ada; ${before}`);
      await s.followed.caughtUp();
      const config = {
        connectionString: s.shop.url('ada'),
        ...(path && { options: `-c search_path=${path.replace(' ', '')}` }),
      };
      const pool = s.poolOf(s.followed, config, { functions: { declared: {}, pg_get_viewdef: {} } });
      const plain = new pg.Pool(config);
      t.onTestFinished(() => plain.end());
      await s.warm(pool, text, ...values);
      const old = await outcomeOf(pool, text, values);
      await s.shop.sql(change);
      await s.followed.caughtUp();
      const expected = await outcomeOf(plain, text, values);
      if (JSON.stringify(expected) === JSON.stringify(old)) throw new Error('The change has no effect.');
      // A call says nothing if it goes to the database only because it waits for the catalog, an analysis or a flag.
      const waits = (): string => {
        const passedBy = s.followed.stats().cachedQueries?.passedBy ?? {};
        return ['new', 'behind', 'written', 'unanswered'].map((label) => passedBy[label]).join();
      };
      let rounds = 0;
      await eventually(async () => {
        const before = waits();
        assert.deepEqual(await outcomeOf(pool, text, values), expected);
        return waits() === before && ++rounds === 20;
      }, 'twenty calls have not waited');
    });

  scenario('caches on a new connection whose search path hides built-in types', [], async (s) => {
    for (const type of ['text', 'json', 'oid', 'bool', 'regclass'])
      await s.shop.sql(`CREATE DOMAIN public.${type} AS varchar(1)`);
    await s.followed.caughtUp();
    const client = await s.connect(s.poolOf(s.followed, { options: '-c search_path=public,pg_catalog' }));
    await client.query('CREATE TEMPORARY TABLE notes ()');
    await s.warm(client, USER, 1);
    await s.warm(client, TEAM_OF_USER, 1);
  });

  scenario('notices a privilege that was gone again before the reader looked', [], async (s) => {
    await s.shop.sql('GRANT SELECT ON other.users TO ada');
    await s.followed.caughtUp();
    const { resets } = s.followed.stats();
    await s.pool.query('GRANT USAGE ON SCHEMA other TO ada; REVOKE USAGE ON SCHEMA other FROM ada');
    await s.pool.query('GRANT USAGE ON SCHEMA other TO ada; REVOKE USAGE ON SCHEMA other FROM ada');
    assert.equal(s.followed.stats().resets, resets + 2);
  });

  scenario('caches a view that has replaced an unpublished table', ['omitsDefinitions'], async (s) => {
    const text = 'SELECT name FROM guests';
    await s.pool.query('CREATE TABLE guests (name text)');
    await s.assertPasses(text, /guests/);
    await s.pool.query('DROP TABLE guests; CREATE VIEW guests AS TABLE users');
    for (let round = 0; round < 200 && !(await s.run(s.pool, text)).isHit; round++) await sleep(10);
    assert.ok((await s.run(s.pool, text)).isHit);
  });

  scenario('repeats little work in a suite that truncates its tables', ['analyzesAtOnce'], async (s) => {
    await s.warm(s.pool, USER, 1);
    using trees = vi.spyOn(Analyses.prototype, 'treeOf');
    using maps = vi.spyOn(PgDatabase.prototype, 'reach');
    for (let round = 0; round < 30; round++) {
      await s.pool.query('TRUNCATE users, teams');
      assert.equal(await s.name(s.pool, USER, 1), undefined);
      await s.pool.query('INSERT INTO users VALUES (1, $1)', [round]);
      assert.equal(await s.name(s.pool, USER, 1), `${round}`);
    }
    assert.ok(trees.mock.calls.length <= 6, `${trees.mock.calls.length} analyses`);
    assert.equal(maps.mock.calls.length, 0);
    await s.warm(s.pool, USER, 1);
  });
});
