/** The option `verify` on a real PostgreSQL: it finds stale values, and raises no false alarms. */
import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import { Registry } from 'prom-client';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { prometheusMetrics } from '#layers/metrics';
import { warningsOf } from '#src/engines/errors/warnings.testkit.js';
import { Verifier } from '#src/postgres/follower/verifier.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { sized } from '../harness/test-size.js';
import { openCachingShop } from './caching-shop.js';
import { startServer } from './shop.js';
import { TEAM_OF_USER, USER } from './tracked-shop.js';

const RENAME_TEAMS = `UPDATE teams SET name = 'secret'`;

describe('the option verify', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    return setTrackerWait();
  });
  afterAll(() => postgres.stop());

  async function open(t: TestContext) {
    const s = await openCachingShop(t, postgres, { verify: 1 });
    const untracked = new s.Client(s.shop.url('shop'));
    await untracked.connect();
    t.onTestFinished(() => untracked.end());
    const change = (text: string) => s.shop.sql(text).then(() => s.followed.caughtUp());
    return { ...s, untracked, change, counts: () => s.followed.stats().verified };
  }

  test('names the key of a value whose dependsOn lacks a table, and loads it again', async (t) => {
    const { shop, followed, name, untracked, change, counts } = await open(t);
    const outcomes: string[] = [];
    const options = {
      dependsOn: { users: { id: 1 } },
      onOutcome: (outcome: string) => outcomes.push(outcome),
    };
    const load = async () => ({ at: new Date(0), team: await name(untracked, TEAM_OF_USER, 1) });
    const read = async () => (await followed.part('team:').getOrLoad(1, load, options)).team;
    assert.deepEqual([await read(), await read(), counts()], ['red', 'red', { checked: 1, stale: 0 }]);
    await change(RENAME_TEAMS);
    const warnings = await warningsOf('POSTGRES_STALE_VALUE', async () =>
      assert.equal(await read(), 'secret'),
    );
    assert.match(warnings[0], /^The value of 'team:1' is stale.* dependsOn/);
    assert.doesNotMatch(warnings[0], /secret|\bred\b/);
    assert.deepEqual([await read(), counts()], ['secret', { checked: 3, stale: 1 }]);
    assert.deepEqual(outcomes, ['load', 'hit', 'hit', 'hit']);
    const register = new Registry();
    prometheusMetrics({ cache: shop.cache, register });
    assert.match(await register.metrics(), /^nuthatch_cache_postgres_stale_values_total{.*} 1$/m);
  });

  test('checks one key of a batch', async (t) => {
    const { followed, name, untracked, change, counts } = await open(t);
    const calls: number[][] = [];
    const load = async (ids: readonly number[]) => {
      calls.push([...ids]);
      const found = new Map<number, string>();
      for (const id of ids) found.set(id, await name(untracked, TEAM_OF_USER, id));
      return found;
    };
    const read = (ids: number[]) =>
      followed.getOrLoadMany(ids, load, { dependsOn: (id) => ({ users: { id } }) });
    await read([1]);
    await change(RENAME_TEAMS);
    assert.deepEqual(await read([1, 2]), ['secret', 'secret']);
    assert.deepEqual([calls, counts()], [[[1], [2], [1], [1], [1]], { checked: 1, stale: 1 }]);
  });

  test('finds a cached query whose function reads more than was declared', async (t) => {
    const { followed, poolOf, name, change, counts } = await open(t);
    await change(`CREATE FUNCTION team() RETURNS text LANGUAGE sql AS 'SELECT min(name) FROM teams'`);
    const pool = poolOf(followed, {}, { functions: { team: {} } });
    const text = 'SELECT team() AS name FROM users WHERE id = $1';
    while (counts()?.checked === 0) await name(pool, text, 1);
    await change(RENAME_TEAMS);
    const [warning] = await warningsOf('POSTGRES_STALE_VALUE', async () =>
      assert.equal(await name(pool, text, 1), 'secret'),
    );
    assert.match(
      warning,
      /^The result of the statement SELECT team\(\) AS name FROM users WHERE id = \? is stale/,
    );
    assert.deepEqual(counts(), { checked: 2, stale: 1 });
    assert.deepEqual([await name(pool, text, 1), counts()?.stale], ['secret', 1]);
  });

  test('ignores a loader that adds the time, fails, or runs in a transaction that has written', async (t) => {
    const { followed, name, connect, counts } = await open(t);
    const dependsOn = { users: true };
    const client = await connect();
    let isBroken = false;
    const reads = [
      () => followed.getOrLoad('time', () => performance.now(), { dependsOn }),
      () => followed.getOrLoad('broken', () => (isBroken ? assert.fail('down') : 1), { dependsOn }),
      () => followed.getOrLoad('user', () => name(client, USER, 1)),
    ];
    const readAll = async (): Promise<unknown[]> => [await reads[0](), await reads[1](), await reads[2]()];
    const values = await readAll();
    isBroken = true;
    await client.query(`BEGIN; UPDATE users SET name = 'uncommitted'`);
    assert.deepEqual([await readAll(), counts()], [values, { checked: 1, stale: 0 }]);
  });

  test('does not take a new entry with the same value for the old one', async (t) => {
    const { followed, name, untracked, change, counts } = await open(t);
    const rename = (to: string) => change(`UPDATE users SET name = '${to}' WHERE id = 1`);
    const read = (load: () => Promise<string>) =>
      followed.getOrLoad('user', load, { dependsOn: { users: { id: 1 } }, jitter: 0 });
    const plain = () => name(untracked, USER, 1);
    // The row has another name only while the check reads it, and another caller then stores the first one again.
    const flipping = async (): Promise<string> => {
      await rename('other');
      const found = await plain();
      await rename('Ada');
      await outside(() => read(plain));
      return found;
    };
    const outside = AsyncResource.bind((work: () => Promise<unknown>) => work());
    await read(plain);
    await read(flipping);
    assert.deepEqual(counts(), { checked: 1, stale: 0 });
    using mutant = vi.spyOn(Verifier.prototype, 'isSameEntry');
    mutant.mockImplementation((before, after) => before.value === after?.value);
    await read(flipping);
    assert.deepEqual(counts(), { checked: 2, stale: 1 });
  });

  test('raises no false alarm for rows that keep changing', async (t) => {
    const { shop, followed, pool, name, counts } = await open(t);
    const isDone = (): boolean => Number(counts()?.checked) >= sized({ usual: 200, full: 2_000 });
    const repeat = async (step: () => Promise<unknown>): Promise<void> => {
      while (!isDone()) await step().then(() => new Promise((resolve) => setTimeout(resolve, 1)));
    };
    const flip = `UPDATE users SET name = CASE name WHEN 'a' THEN 'b' ELSE 'a' END; SELECT pg_sleep(0.01)`;
    const load = () => followed.getOrLoad('user', () => name(pool, USER, 1), { jitter: 0 });
    await Promise.all([() => shop.sql(flip), load, load, () => name(pool, USER, 2)].map(repeat));
    assert.equal(counts()?.stale, 0);
  });
});
