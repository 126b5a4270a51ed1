/** An application with a schema for each of many tenants must warm up, at a cost that does not grow with tenants times statements. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, vi } from 'vitest';
import { Analyses } from '#src/postgres/pools/analyses.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { setWriteWait, tenancyMutants } from '#src/postgres/queries/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { type CachingShop, scenariosFor } from './caching-shop.js';
import { startServer } from './shop.js';
import { USER } from './tracked-shop.js';

/** These are more tenants than the misses that the account of a statement allows at first. */
const MANY = 230;
const FEW = 6;

/** The ways to send a query as a tenant. Each has the statement that comes first, and the name of the table. */
const MANNERS: Record<string, (tenant: string) => [string, string]> = {
  'a search path': (tenant) => [`SET search_path TO ${tenant}`, 'items'],
  'a role': (tenant) => [`SET ROLE ${tenant}`, 'items'],
  'its schema in the text': (tenant) => ['RESET ROLE', `"${tenant}"."items"`],
};

const tenantsOf = (length: number): string[] => Array.from({ length }, (_, at) => `t${at}`);

async function addTenants({ shop, followed, pool, warm }: CachingShop, count: number): Promise<string[]> {
  const tenants = tenantsOf(count);
  const schemas = tenants.map(
    (name) => `CREATE SCHEMA ${name}; CREATE TABLE ${name}.items (id int PRIMARY KEY, name text);
      INSERT INTO ${name}.items VALUES (1, '${name}'); GRANT USAGE ON SCHEMA ${name} TO PUBLIC; GRANT SELECT ON ${name}.items TO PUBLIC;`,
  );
  await shop.sql(
    `${schemas.join('')} ALTER PUBLICATION nuthatch ADD TABLE ${tenants.map((name) => `${name}.items`)}`,
  );
  await followed.caughtUp();
  await warm(pool, `SELECT name FROM ${tenants.at(-1)}.items`);
  return tenants;
}

describe('a pool whose tenants have equal schemas', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer({ log_min_messages: 'fatal' });
    await postgres.sql(
      tenantsOf(FEW)
        .map((name) => `CREATE ROLE ${name}`)
        .join(';'),
    );
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  const scenario = scenariosFor(tenancyMutants, () => postgres);

  scenario(
    'has hits for all of them, even if each sends one query at a time',
    ['confusesKeysOfTenants'],
    async (s) => {
      const tenants = await addTenants(s, MANY);
      const client = await s.connect();
      using analyses = vi.spyOn(Analyses.prototype, 'find');
      const hitsOfPass = async (): Promise<number> => {
        let hits = 0;
        for (const tenant of tenants) {
          await client.query(`SET search_path TO ${tenant}`);
          const { rows, isHit } = await s.run(client, 'SELECT name FROM items WHERE id = 1');
          assert.deepEqual(rows, [{ name: tenant }]);
          hits += Number(isHit);
        }
        await Promise.all(analyses.mock.results.map(({ value }) => value));
        return hits;
      };
      // The first pass has the tenants described, and the second one loads their rows.
      const passes = [await hitsOfPass(), await hitsOfPass(), await hitsOfPass()];
      assert.ok(passes[2] > 0.9 * MANY, `The passes had ${passes} hits.`);
    },
  );

  scenario(
    'does not turn a statement off while its analysis is pending',
    ['chargesPendingAnalyses'],
    async (s) => {
      await s.warm(s.pool, USER, 1);
      const client = await s.connect();
      await client.query('SET search_path TO other');
      const pending = vi.spyOn(Analyses.prototype, 'find').mockReturnValue(new Promise(() => {}));
      for (let call = 0; call < MANY; call++) await client.query(USER, [1]);
      pending.mockRestore();
      assert.equal(s.followed.stats().cachedQueries?.passedBy['unprofitable'], undefined);
      await s.warm(client, USER, 1);
    },
  );

  for (const [manner, sentAs] of Object.entries(MANNERS))
    for (const isLoader of [false, true])
      scenario(
        `needs two trees for ${isLoader ? 'the loaders' : 'the queries'} of all tenants with ${manner}, and invalidates only the one that writes`,
        manner === 'a search path' ? [isLoader ? 'analyzesEachTenant' : 'keepsTablesOfModel'] : [],
        async (s) => {
          const tenants = await addTenants(s, FEW);
          s.followed.track(s.pool, { settingsInKeys: ['search_path'] });
          const client = await s.connect();
          using trees = vi.spyOn(Analyses.prototype, 'treeOf');
          /** Returns the names that have come from the database. */
          const loaded = async (): Promise<string[]> => {
            const names: string[] = [];
            for (const tenant of tenants) {
              const [first, table] = sentAs(tenant);
              await client.query(first);
              const load = async (): Promise<null> => {
                const { rows, isHit } = await s.run(client, `SELECT name FROM ${table} WHERE id = $1`, [1]);
                if (!isHit) names.push(rows[0].name);
                return null;
              };
              await (isLoader ? s.followed.getOrLoad(tenant, load) : load());
            }
            await s.followed.caughtUp();
            return names;
          };
          await eventually(async () => (await loaded()).length === 0, 'all tenants are cached');
          for (const tenant of tenants) {
            await s.pool.query(`UPDATE ${tenant}.items SET name = 'new ${tenant}'`);
            assert.deepEqual(await loaded(), [`new ${tenant}`]);
          }
          assert.ok(trees.mock.calls.length <= 2, `${trees.mock.calls.length} trees`);
        },
      );

  scenario('follows the rows of each tenant while a migration goes through them', [], async (s) => {
    const tenants = await addTenants(s, FEW);
    const client = await s.connect();
    const text = 'SELECT name FROM items WHERE id = 1';
    const renameAll = async (name: string): Promise<void> => {
      for (const tenant of tenants) {
        await client.query(`SET search_path TO ${tenant}`);
        await s.warm(client, text);
        await s.shop.sql(`UPDATE ${tenant}.items SET name = '${name} ${tenant}'`);
        await s.followed.caughtUp();
        assert.equal(await s.name(client, text), `${name} ${tenant}`);
      }
    };
    await renameAll('before');
    // Afterwards, the primary key has another name and another value, and `id` is an ordinary column.
    for (const tenant of tenants.toReversed()) {
      await s.shop.sql(`SET search_path TO ${tenant}; ALTER TABLE items RENAME id TO number;
        ALTER TABLE items ADD id int DEFAULT 1; UPDATE items SET number = 2; RESET search_path`);
      await s.followed.caughtUp();
      await renameAll(`after ${tenant}`);
    }
  });

  scenario(
    'caches the first call of a text that differs only in its schema',
    ['waitsForSecondCall'],
    async (s) => {
      const [last, ...others] = await addTenants(s, FEW);
      const textOf = (tenant: string): string => `SELECT name FROM ${tenant}.items WHERE id = 1`;
      await s.warm(s.pool, `SELECT id FROM ${others[1]}.items`);
      for (const tenant of others) await s.warm(s.pool, textOf(tenant));
      // Another statement has the tenant described.
      await s.warm(s.pool, `SELECT id FROM ${last}.items`);
      await s.pool.query(textOf(last));
      assert.ok((await s.run(s.pool, textOf(last))).isHit);
    },
  );
});
