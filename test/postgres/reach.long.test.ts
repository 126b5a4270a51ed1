/** Compares the reach of statements with what they really do in PostgreSQL. Everything runs in one transaction, which is rolled back. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, beforeEach, describe, test } from 'vitest';
import type { Catalog } from '#src/postgres/catalog/catalog.pure.js';
import { definitionsQuery } from '#src/postgres/catalog/definitions-query.js';
import { EVERY_TABLE } from '#src/postgres/channel/flags.pure.js';
import { NameMap } from '#src/postgres/reach/name-map.pure.js';
import { reachOf } from '#src/postgres/reach/reach.pure.js';
import { REACH_VERSION, reachQuery } from '#src/postgres/reach/reach-query.js';
import { flagEntriesOf } from '#src/postgres/reach/written-rows.pure.js';
import { missingPostgres, startPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { describedCatalog } from './described-catalog.js';
import * as schemas from './reach-schemas.js';

const GENERATED_SCHEMAS = process.env['TEST_SIZE'] === 'full' ? 500 : 60;
const SESSION = `SELECT concat_ws(' ', current_user, current_setting('search_path'), nullif(current_setting('app.x', true), ''),
  ARRAY(SELECT oid FROM pg_class WHERE relnamespace = pg_my_temp_schema()))`;
const DEFINITIONS = `SELECT array_agg(xmin ORDER BY oid)::text FROM pg_class WHERE oid >= 16384 AND relpersistence <> 't'`;
const LOCKS = `SELECT count(*)::int FROM pg_locks WHERE pid = pg_backend_pid() AND (locktype = 'advisory' OR mode = 'RowShareLock')`;

interface Known {
  readonly map: NameMap;
  readonly catalog: Catalog;
}

interface State {
  readonly session: string;
  readonly definitions: string;
  readonly locks: number;
  /** Each version of a published row is given as its tag, a space and its position. */
  readonly rows: readonly string[];
}

describe('the reach of a statement', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  let client: pg.Client;
  beforeAll(async () => {
    // Generated functions can call each other for every row. Either limit then makes PostgreSQL reject the statement.
    postgres = (await startPostgres({
      jit: 'off',
      max_stack_depth: '200kB',
      statement_timeout: '10s',
    })) as TestPostgres;
    client = new pg.Client(postgres.url);
    await client.connect();
    await client.query('CREATE ROLE guest');
  });
  afterAll(async () => {
    await client.end();
    await postgres.stop();
  });
  beforeEach(() => client.query('BEGIN'));
  afterEach(() => client.query('ROLLBACK'));

  async function ask<Value>(text: string): Promise<Value> {
    return Object.values([await client.query(text)].flat().at(-1)?.rows[0])[0] as Value;
  }

  async function undone<Value>(action: () => Promise<Value>): Promise<Value> {
    await client.query('SAVEPOINT undone');
    return action().finally(() => client.query('ROLLBACK TO undone; RELEASE undone'));
  }

  const askMap = (): Promise<Record<string, unknown[]>> =>
    undone(() => ask(`SET LOCAL ROLE guest; ${reachQuery('nuthatch')}`));

  async function load(): Promise<Known> {
    return {
      map: new NameMap(await askMap()),
      catalog: await describedCatalog(client),
    };
  }

  async function stateOf({ catalog }: Known): Promise<State> {
    const session = await ask<string>(SESSION);
    const tables = catalog.facts.tables.map(({ parts }) => parts[0].oid);
    const names = await ask<string[]>(`RESET ROLE; SELECT '{${tables}}'::oid[]::regclass[]::text[]`);
    const rows = tables
      .map((oid, at) => `SELECT concat('${oid}:id=', id, ' ', tableoid, ctid) FROM ${names[at]}`)
      .join(' UNION ALL ');
    const state = `SELECT json_build_object('definitions', (${DEFINITIONS}), 'locks', (${LOCKS}), 'rows', ARRAY(${rows}))`;
    return { ...(await ask<State>(state)), session };
  }

  /** Runs a statement, and fails if its reach is too narrow. Returns undefined if PostgreSQL rejects it. */
  async function compare(
    text: string,
    known: Known,
    before: State,
  ): Promise<'exact rows' | 'exact' | 'wide' | undefined> {
    const after = await undone(() =>
      client.query(text).then(
        () => stateOf(known),
        () => undefined,
      ),
    );
    if (after === undefined) return undefined;
    const reach = reachOf(text, known.map);
    const entries = flagEntriesOf(reach, [], known.catalog);
    const versions = [...before.rows, ...after.rows].filter(
      (row) => before.rows.includes(row) !== after.rows.includes(row),
    );
    const rows = new Set(versions.map((row) => row.split(' ')[0]));
    const tables = new Set(versions.map((row) => row.split(':')[0]));
    const changesSession = before.session !== after.session;
    const message = `${text} has the reach ${JSON.stringify(reach)}, but changed ${[...rows]}`;
    for (const row of rows)
      assert.ok(
        [EVERY_TABLE, row, row.split(':')[0]].some((entry) => entries.includes(entry)),
        message,
      );
    assert.ok(reach.changesSession || !changesSession, message);
    assert.ok(reach.write === 'schema' || before.definitions === after.definitions, message);
    if (rows.size > 0 || (after.locks > before.locks && reach.write === undefined))
      assert.match(`${reach.write}`, /rows|lock|schema/, message);
    if (reach.changesSession !== changesSession || reach.tables.some((tag) => !tables.has(tag)))
      return 'wide';
    const narrowed = entries.filter((entry) => entry.includes(':'));
    return narrowed.length > 0 && narrowed.every((entry) => rows.has(entry)) ? 'exact rows' : 'exact';
  }

  test('the estimator of an operator, and a function that is named like a column, are not called by a write', async () => {
    await client.query(`CREATE TABLE visits (id int PRIMARY KEY, label text); CREATE PUBLICATION nuthatch FOR TABLE visits;
      CREATE FUNCTION touches(box, point) RETURNS bool AS 'box_contain_pt' LANGUAGE internal IMMUTABLE;
      CREATE FUNCTION selectivity(internal, oid, internal, int) RETURNS float8 AS 'contsel' LANGUAGE internal;
      CREATE OPERATOR &&& (LEFTARG = box, RIGHTARG = point, FUNCTION = touches, RESTRICT = selectivity);
      CREATE FUNCTION label(int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE ''; END $$;
      CREATE FUNCTION audit(visits) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN EXECUTE ''; END $$`);
    const { map } = await load();
    assert.equal(reachOf(`UPDATE visits v SET id = 2 WHERE v.label = ''`, map).unclear, undefined);
    assert.match(reachOf('UPDATE visits v SET id = 2 WHERE v.audit', map).unclear ?? '', /audit/);
  });

  async function versions(): Promise<{ version: string; rows: string }> {
    const version = await ask<string>(`SELECT ${REACH_VERSION} || (${definitionsQuery('nuthatch')})`);
    const rows = Object.values(await askMap()).map((list) => list.map((row) => JSON.stringify(row)).sort());
    return { version, rows: JSON.stringify(rows) };
  }

  /** The savepoint gives the migration a transaction ID of its own. Returns false if PostgreSQL rejects it. */
  async function migrate(text: string): Promise<boolean> {
    await client.query('SAVEPOINT migration');
    const hasRun = await client.query(text).then(
      () => true,
      () => false,
    );
    await client.query(`${hasRun ? '' : 'ROLLBACK TO migration;'} RELEASE migration`);
    return hasRun;
  }

  test('covers what awkward statements do', async () => {
    await client.query(schemas.AWKWARD_SCHEMA);
    const known = await load();
    const before = await stateOf(known);
    const expectations = { exact: schemas.EXACT, 'exact rows': schemas.BY_KEY, wide: schemas.TOO_WIDE };
    const surprises: string[] = [];
    for (const [expected, texts] of Object.entries(expectations))
      for (const text of texts) {
        const outcome = await compare(text, known, before);
        if (outcome !== expected) surprises.push(`${outcome ?? 'rejected'}: ${text}`);
      }
    assert.deepEqual(surprises, []);
  });

  test.for([
    ['CREATE OPERATOR ### (leftarg = int, rightarg = int, function = step)', 'SELECT 1 ### 2'],
    [
      'CREATE DOMAIN counted AS int CHECK (bump() > 0); CREATE TABLE counts (n counted[])',
      "INSERT INTO counts VALUES ('{1}')",
    ],
    ['CREATE CAST (logs AS int) WITH FUNCTION field AS IMPLICIT', 'SELECT abs(l) FROM logs l'],
  ])('covers %s', async ([migration, text]) => {
    await client.query(`${schemas.AWKWARD_SCHEMA}; ${migration}`);
    const known = await load();
    assert.equal(await compare(text, known, await stateOf(known)), 'exact');
  });

  test('has a version that follows migrations, but not temporary objects', async () => {
    await client.query(schemas.AWKWARD_SCHEMA);
    let before = await versions();
    assert.doesNotMatch(before.version, /\s/);
    await client.query(`CREATE TEMP TABLE t (id serial PRIMARY KEY CHECK (lying(id) = 0), up int REFERENCES t ON UPDATE CASCADE);
      CREATE TEMP TABLE u () INHERITS (logs); CREATE INDEX ON t (lying(id)); CREATE TEMP VIEW v AS SELECT bump();
      CREATE TRIGGER t BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION stamp(); CREATE RULE r AS ON DELETE TO t DO NOTHING`);
    assert.deepEqual(await versions(), before);
    for (const migration of schemas.MIGRATIONS) {
      assert.ok(await migrate(migration), migration);
      const after = await versions();
      assert.ok(after.rows !== before.rows && after.version !== before.version, migration);
      before = after;
    }
  });

  test('covers generated statements in generated schemas', async () => {
    await client.query(schemas.BASE_SCHEMA);
    const outcomes = new Set<string | undefined>();
    const migrations = fc.array(schemas.anyMigration, { minLength: 4, maxLength: 12 });
    const statements = fc.array(schemas.anyStatement, { minLength: 20, maxLength: 20 });
    const property = fc.asyncProperty(
      schemas.anyPublished,
      migrations,
      statements,
      (published, [last, ...others], texts) =>
        undone(async () => {
          await client.query(`ALTER PUBLICATION nuthatch ADD TABLE ${published}`);
          for (const migration of others) await migrate(migration);
          const earlier = await versions();
          await migrate(last);
          const later = await versions();
          assert.ok(later.rows === earlier.rows || later.version !== earlier.version, last);
          const known = await load();
          const before = await stateOf(known);
          for (const text of texts) outcomes.add(await compare(text, known, before));
        }),
    );
    await fc.assert(property, { numRuns: GENERATED_SCHEMAS, endOnFailure: true });
    assert.ok(outcomes.has('exact') && outcomes.has('exact rows'));
  });
});
