/** A tenant that shares the tree of another one must get exactly the analysis that it would have got from its own. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { setTrackerWait, tenantMutants } from '#src/postgres/pools/mutants.testkit.js';
import { Tenants } from '#src/postgres/pools/tenants.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { Seeded } from '../harness/seeded.js';
import { skipFor } from '../harness/skip.js';
import { sized } from '../harness/test-size.js';
import { FULL_IDENTITIES, ORDINARY, RandomData, SCHEMA, TINY } from './differential/database.js';
import { QueryGenerator } from './differential/generated-queries.js';
import { CASES, JOIN, TABLES, type TenantCase } from './differential/tenant-cases.js';
import { CountedAnalyses, type Sender, TenantComparison } from './differential/tenants.js';
import { WRITTEN } from './differential/written-queries.js';
import { Shop, startServer } from './shop.js';

type MutantName = keyof typeof tenantMutants;

const TENANTS = ['first', 'model', 'other'];
const COMMON = `CREATE PUBLICATION nuthatch; CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
  ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC; ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO PUBLIC`;
/** The views, the partitions, and the table with a policy. A query that names one needs a tree for each tenant. */
const HIDES_TABLES = /\b(profiles|totals|cards|ranks|activity|events\d|notes)\b/;
const SWAP = (schema: string): string =>
  ['id TO spare', 'team_id TO id', 'spare TO team_id']
    .map((names) => `ALTER TABLE ${schema}.users RENAME ${names};`)
    .join('');

let postgres: TestPostgres;

describe('the analysis of a tenant', skipFor(missingPostgres), () => {
  beforeAll(async () => {
    postgres = await startServer({ log_min_messages: 'fatal' });
    await postgres.sql('CREATE ROLE app LOGIN');
    return setTrackerWait();
  });
  afterAll(() => postgres?.stop());

  test('is its own for written and generated queries', async (t) => {
    const random = new Seeded(1);
    const schemas = TENANTS.map((name, at) => {
      const tables = SCHEMA.replace('SCHEMA public', `SCHEMA ${name}`).replace(
        'CREATE PUBLICATION nuthatch FOR',
        'ALTER PUBLICATION nuthatch ADD',
      );
      const rest =
        at === 1
          ? FULL_IDENTITIES + new RandomData(random, TINY).fill()
          : new RandomData(random, ORDINARY).fill();
      return `CREATE SCHEMA ${name}; SET search_path = ${name}; ${tables} ${rest}`;
    });
    const { comparison } = await open(t, schemas);
    const generator = new QueryGenerator(random);
    const written = Object.values(WRITTEN).flat().map(numbered);
    const generated = Array.from({ length: sized({ usual: 40, full: 1_000 }) }, () => generator.query());
    const analyses = new CountedAnalyses();
    let shared = 0;
    for (const text of [...written, ...generated]) {
      const senderOf = (searchPath: string): Sender => ({ text, role: 'app', searchPath });
      for (const name of ['first', 'model']) await comparison.analyze(analyses, senderOf(name));
      const isShared = await comparison.assertEqual(analyses, 'other', senderOf('other'));
      if (written.includes(text)) shared += Number(isShared);
      else assert.ok(isShared || HIDES_TABLES.test(text), text);
    }
    assert.ok(shared > written.length / 2, `Only ${shared} written queries were shared.`);
  });

  test('is its own however the tenants differ, but not with the mutants', async (t) => {
    const cases = Object.entries(CASES).map(([title, one], at) => ({ ...one, title, prefix: `c${at}_` }));
    const { comparison } = await open(
      t,
      cases.map((one) => schemasOf(one, one.prefix)),
    );
    for (const one of cases) {
      const shares = (): Promise<boolean> => compare(comparison, new CountedAnalyses(), one, one.prefix);
      assert.deepEqual([one.title, await shares()], [one.title, one.shares ?? false]);
      if (one.mutant !== undefined) await assertCaught(one.mutant, shares);
    }
  });

  /** Each of these happens after all tenants have been described. */
  const LATER: Record<string, [change: string, mutant: MutantName]> = {
    'a migration': [SWAP('other'), 'keepsShapes'],
    'a function that hides a built-in one': [
      'CREATE FUNCTION other.lower(varchar) RETURNS text RETURN 1',
      'keepsAnswers',
    ],
    'a table that hides a common one': ['CREATE TABLE other.plans (id int PRIMARY KEY)', 'keepsAnswers'],
    'a schema that leaves the path': ['REVOKE USAGE ON SCHEMA other FROM PUBLIC', 'keepsAnswers'],
  };
  for (const [title, [change, mutant]] of Object.entries(LATER))
    test(`follows ${title}, but not with the mutant ${mutant}`, async (t) => {
      const { shop, comparison } = await open(t, [schemasOf({}, '')]);
      const [sound, broken] = [new CountedAnalyses(), new CountedAnalyses()];
      const one = { text: 'SELECT lower(name::varchar) FROM users JOIN plans USING (id) WHERE id = $1' };
      for (const analyses of [sound, broken]) assert.ok(await compare(comparison, analyses, one));
      await shop.sql(change);
      await comparison.catchUp();
      assert.equal(await compare(comparison, sound, one), false);
      await assertCaught(mutant, () => compare(comparison, broken, one));
    });

  test('does not come from a table that was altered while its tree was fetched, but with the mutant trustsDescriptions', async (t) => {
    const { shop, comparison } = await open(t, [schemasOf({}, '')]);
    const race = async (): Promise<void> => {
      const analyses = new CountedAnalyses();
      await comparison.analyze(analyses, senderOf({}, '', 'first'));
      const treeOf = analyses.treeOf.bind(analyses);
      // The change is undone at once, so that the shape is the same before and afterwards.
      vi.spyOn(analyses, 'treeOf').mockImplementationOnce(async (...given) => {
        await shop.sql(SWAP('model'));
        return treeOf(...given).finally(() => shop.sql(SWAP('model')));
      });
      await comparison.analyze(analyses, senderOf({}, '', 'model'));
      await comparison.assertEqual(analyses, 'other', senderOf({}, '', 'other'));
    };
    await race();
    await assertCaught('trustsDescriptions', race);
  });

  test('follows a table that is not published, but not with the mutant sharesUnfollowedTables', async (t) => {
    const both = `CREATE TABLE notes (owner text); CREATE POLICY own ON notes USING (owner = current_user)`;
    const { shop, comparison } = await open(t, [schemasOf({ both }, '')]);
    const [sound, broken] = [new CountedAnalyses(), new CountedAnalyses()];
    for (const analyses of [sound, broken]) assert.ok(await compare(comparison, analyses, {}));
    await shop.sql('ALTER TABLE other.notes ENABLE ROW LEVEL SECURITY');
    await comparison.catchUp();
    await compare(comparison, sound, { text: 'TABLE notes' });
    await assertCaught('sharesUnfollowedTables', () => compare(comparison, broken, { text: 'TABLE notes' }));
  });

  test('is its own while its schema cannot be described, which is tried less and less often', async (t) => {
    const { comparison } = await open(t, [schemasOf({}, '')]);
    const analyses = new CountedAnalyses();
    using asked = vi
      .spyOn(Tenants.prototype, 'shapesQuery')
      .mockReturnValue({ text: 'SELECT 1 / 0', values: [] });
    const texts = Array.from({ length: 12 }, (_, at) => `SELECT id AS column${at} FROM users`);
    for (const text of texts) assert.equal(await compare(comparison, analyses, { text }), false);
    const attempts = asked.mock.calls.filter(([[schema]]) => schema === 'other').length;
    assert.ok(attempts > 1 && attempts < texts.length, `${attempts} attempts`);
  });

  test('has a case for every mutant', () => {
    const tested = [
      ...Object.values(CASES).map(({ mutant }) => mutant),
      ...Object.values(LATER).map(([, mutant]) => mutant),
    ];
    assert.deepEqual(
      Object.keys(tenantMutants).filter((name) => !tested.includes(name as MutantName)),
      ['sharesUnfollowedTables', 'trustsDescriptions'],
    );
  });
});

async function open(
  t: TestContext,
  schemas: readonly string[],
): Promise<{ shop: Shop; comparison: TenantComparison }> {
  const shop = await Shop.create(t, postgres, [COMMON, ...schemas, 'RESET search_path'].join(';'));
  const comparison = new TenantComparison(t, shop);
  await comparison.catchUp();
  return { shop, comparison };
}

function schemasOf({ both = '', other = '', hasRoles }: TenantCase, prefix: string): string {
  const tenants = TENANTS.map(
    (name) =>
      `${hasRoles ? `CREATE ROLE @${name};` : ''} CREATE SCHEMA @${name}; SET search_path = @${name}; ${TABLES}; ${both}`,
  );
  const shared =
    'CREATE SCHEMA @shared; CREATE TABLE @shared.plans (id int PRIMARY KEY); ALTER PUBLICATION nuthatch ADD TABLE @shared.plans';
  return [shared, ...tenants, other].join(';').replaceAll('@', prefix);
}

function senderOf(
  { text = JOIN, path = '@own, @shared', hasRoles }: TenantCase,
  prefix: string,
  tenant: string,
): Sender {
  const filled = (sql: string): string => sql.replaceAll('@own', `@${tenant}`).replaceAll('@', prefix);
  return { text: filled(text), role: hasRoles ? prefix + tenant : 'app', searchPath: filled(path) };
}

/** Returns true if the last tenant has shared the tree of the model. */
async function compare(
  comparison: TenantComparison,
  analyses: CountedAnalyses,
  one: TenantCase,
  prefix = '',
): Promise<boolean> {
  await comparison.analyze(analyses, senderOf(one, prefix, 'first'));
  await comparison.analyze(analyses, senderOf(one, prefix, 'model'));
  return comparison.assertEqual(analyses, `${prefix}other`, senderOf(one, prefix, 'other'));
}

async function assertCaught(mutant: MutantName, check: () => Promise<unknown>): Promise<void> {
  const undo = tenantMutants[mutant]();
  await assert.rejects(
    check().finally(undo),
    { name: 'AssertionError' },
    `The mutant ${mutant} has survived.`,
  );
}

/** Replaces the kinds of values in a written query by parameters. */
function numbered(text: string): string {
  let count = 0;
  return text.replace(/\$[a-z]+/g, () => `$${++count}`);
}
