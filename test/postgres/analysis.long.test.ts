/** Runs the examples of the query analysis, and its self-test, on the trees of a real PostgreSQL. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { afterAll, beforeAll, describe, test } from 'vitest';
import {
  type Analysis,
  analyze,
  factsQuery,
  functionsOf,
  type OwnQuery,
  outlineOf,
  settingsOf,
  withSources,
} from '#src/postgres/analysis/analysis.pure.js';
import { mutants } from '#src/postgres/analysis/mutants.testkit.js';
import { probeOf } from '#src/postgres/analysis/probe.pure.js';
import { generalize } from '#src/postgres/analysis/query-text.pure.js';
import { rowsOf } from '#src/postgres/analysis/rows.pure.js';
import { passesSelfTest, SELF_TEST } from '#src/postgres/analysis/self-test.pure.js';
import type { Catalog } from '#src/postgres/catalog/catalog.pure.js';
import { type Dependency, resolve } from '#src/postgres/catalog/dependencies.pure.js';
import { missingPostgres, startPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { EXAMPLES, type Example, SCHEMA } from './analysis-examples.js';
import { describedCatalog } from './described-catalog.js';

const JOIN = 'SELECT FROM users u JOIN teams t ON t.id = u.team_id WHERE u.id = 1';

let postgres: TestPostgres;
let client: pg.Client;
let catalog: Catalog;
/** The database never changes, so the mutants can reuse its answers. */
const answers = new Map<string, string>();

describe('the analysis of queries', skipFor(missingPostgres), () => {
  beforeAll(async () => {
    postgres = (await startPostgres({ autovacuum: 'off', log_min_messages: 'fatal' })) as TestPostgres;
    await postgres.sql(SCHEMA);
    client = new pg.Client(postgres.url);
    await client.connect();
    catalog = await describedCatalog(client);
    await client.query(`SET ROLE app; SET search_path = public, later; CREATE TEMP TABLE scratch ();
      SET client_min_messages = log; SET debug_pretty_print = off`);
  });
  afterAll(async () => {
    await client?.end();
    await postgres?.stop();
  });

  for (const [name, examples] of Object.entries(EXAMPLES))
    test(`${name}, as written and generalized`, async () => {
      const mismatches: (string | undefined)[] = [];
      for (const example of [...examples, ...examples.map(generalized)])
        mismatches.push(await mismatchOf(example));
      assert.deepEqual(mismatches.filter(Boolean), []);
    });

  for (const [name, mutant] of Object.entries(mutants))
    test(`an example catches the mutant ${name}`, async (t) => {
      t.onTestFinished(mutant());
      for (const example of Object.values(EXAMPLES).flat())
        if ((await mismatchOf(example)) !== undefined) return;
      assert.fail('All examples have passed.');
    });

  test('a failed probe widens only the joined table', async () => {
    const analysis = await analysisOf(JOIN);
    assert.ok(analysis.kind === 'read');
    assert.deepEqual(rowsOf(analysis, [], undefined).dependencies.map(shown), ['teams', 'users.id=1']);
  });

  test('a probe after the query finds no members, and none is sent for a table that is needed as a whole', async () => {
    const [lookup, join] = [
      await analysisOf(`SELECT FROM pages WHERE author_id = 1`),
      await analysisOf(JOIN),
    ];
    assert.ok(lookup.kind === 'read' && join.kind === 'read');
    assert.equal(probeOf(lookup, [], false), undefined);
    assert.deepEqual(rowsOf(lookup, [], undefined).dependencies.map(shown), [
      'pages.author_id=1 (or any update)',
    ]);
    assert.notEqual(probeOf(join, [], false, new Set(['public.users'])), undefined);
    assert.equal(probeOf(join, [], false, new Set(['public.teams'])), undefined);
    const twice = await analysisOf(`${JOIN} AND EXISTS (TABLE teams)`);
    assert.equal(twice.kind === 'read' && probeOf(twice, [], true), undefined);
  });

  test('a table can be hidden by one in a schema of the search path that does not exist yet', async (t) => {
    const outline = outlineOf(await treeOf(JOIN), JOIN);
    await client.query('BEGIN');
    t.onTestFinished(async () => void (await client.query('ROLLBACK')));
    const paths = {
      'missing, public': true,
      '"$user", missing, public': true,
      '"$user", public, missing': false,
      missing: false,
    };
    for (const [path, expected] of Object.entries(paths)) {
      await client.query(`SET LOCAL search_path = ${path}`);
      const { rows } = await client.query({ ...factsQuery(outline), rowMode: 'array' });
      const analysis = analyze(outline, rows[0][0], catalog);
      assert.ok(analysis.kind === 'read');
      assert.equal(analysis.usesDefinitions, expected, path);
    }
  });

  test('the query for the facts is too cheap for PostgreSQL to compile it', async () => {
    const wide = 'SELECT * FROM users, teams, posts, pg_class, pg_proc, pg_stat_activity';
    const { text, values } = factsQuery(outlineOf(await treeOf(wide), wide));
    const plan = await ask({ text: `EXPLAIN ${text}`, values });
    assert.ok(Number(/\.\.(\d+)/.exec(plan)?.[1]) < 20_000, plan);
  });

  test('the self-test passes, and notices changes of the format', async () => {
    const tree = await treeOf(SELF_TEST);
    assert.ok(passesSelfTest(tree));
    const changes = [
      [':jointype 1', ':jointype 3'],
      [':jointype 2', ':jointype 1'],
      [':subLinkType 1', ':subLinkType 2'],
      [':rtekind 6', ':rtekind 5'],
      [':nulltesttype 0', ':nulltesttype 1'],
      [':limitOffset', ':offset'],
      [':hasWindowFuncs true', ':hasWindowFuncs false'],
      ['[ 1 0 0 0 0 0 0 0 ]', '[ 0 0 0 0 0 0 0 1 ]'],
    ];
    for (const [from, to] of changes)
      assert.ok(!passesSelfTest(tree.replaceAll('\n', ' ').replaceAll(from, to)), from);
  });
});

function generalized([sql, expected, parameters = []]: Example): Example {
  const general = generalize(sql);
  return [general.text, expected, general.parametersOf(parameters)];
}

async function mismatchOf([sql, expected, parameters = []]: Example): Promise<string | undefined> {
  const { found, reasons } = await outcomeOf(await analysisOf(sql), parameters);
  const matches = typeof expected === 'string' ? found === expected : expected.test(reasons);
  return matches ? undefined : `${sql} yields ${found} instead of ${expected}. ${reasons}`;
}

async function outcomeOf(
  analysis: Analysis,
  parameters: readonly unknown[],
): Promise<{ found: string; reasons: string }> {
  if (analysis.kind !== 'read')
    return { found: analysis.kind, reasons: analysis.kind === 'unclear' ? analysis.reason : '' };
  const probe = probeOf(analysis, parameters, true);
  const { dependencies, losses } = rowsOf(analysis, parameters, probe && { probe, answer: await ask(probe) });
  const found = [
    ...dependencies.map(shown).sort(),
    ...functionsOf(analysis, parameters).map((name) => `${name}()`),
    ...settingsOf(analysis, parameters)
      .sort()
      .map((name) => `@${name}`),
  ];
  if (analysis.usesDefinitions) found.push('+definitions');
  resolve(dependencies, catalog, ({ kind }) => {
    if (kind !== 'table') found.push(`+mistake:${kind}`);
  });
  return { found: found.join(' '), reasons: losses.map(({ reason }) => reason).join(' ') };
}

/** A key is used in preference to a look-up column. */
function shown({ table, columns, hasMembers }: Dependency): string {
  const key = columns.find(([name]) => catalog.find(table)?.keys.has(name));
  const [name, values] = key ?? columns[0] ?? [];
  const rest = key || hasMembers || !values?.length ? '' : ' (or any update)';
  return `${table.replace('public.', '')}${name === undefined ? '' : `.${name}=${values?.toSorted()}`}${rest}`;
}

async function analysisOf(text: string): Promise<Analysis> {
  const outline = outlineOf(await treeOf(text), text);
  const analysis = analyze(outline, await ask(factsQuery(outline)), catalog);
  return analysis.kind === 'read' && analysis.sources
    ? withSources(analysis, await ask(analysis.sources))
    : analysis;
}

async function ask(statement: OwnQuery): Promise<string> {
  const key = JSON.stringify(statement);
  if (!answers.has(key))
    answers.set(key, (await client.query({ ...statement, rowMode: 'array' })).rows[0][0]);
  return answers.get(key) as string;
}

/** PostgreSQL prints the tree of PREPARE itself, and then that of its query. */
async function treeOf(text: string): Promise<string> {
  if (!answers.has(text)) {
    client.on('notice', ({ detail }) => answers.set(text, detail ?? ''));
    await client
      .query(`DEALLOCATE ALL; SET LOCAL debug_print_rewritten = on; PREPARE example AS ${text}`)
      .finally(() => client.removeAllListeners('notice'));
  }
  return answers.get(text) as string;
}
