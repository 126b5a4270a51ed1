/**
 * The model test of standing flags, on all kinds of engine. The other models run followed loaders, beside which no flag stands. Here,
 * instances write and read two tables in phases, while they restart, lose their connections, and are joined by processes that ignore flags.
 * Every read must return the latest write that has resolved.
 */
import assert from 'node:assert/strict';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { Random } from '#layers/base';
import { createCache } from '#layers/client';
import { override } from '#src/client/mutant.testkit.js';
import { followPostgres } from '#src/postgres/index.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { CachedQueries } from '#src/postgres/queries/cached-queries.js';
import { setStandingPause, setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { Shop, startServer } from '../postgres/shop.js';
import { SCHEMA } from '../postgres/tracked-shop.js';
import { clusterEngine, type ModelEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';

/** A run goes on until it has seen this many writes without a wait, and as many hits. */
const WANTED = sized({ usual: 150, full: 1_000 });
const MAX_PHASES = 200 * WANTED;
const TABLES = ['users', 'teams'];
const IDS = [1, 2];

type Instance = Awaited<ReturnType<typeof startInstance>>;

async function startInstance(t: TestContext, shop: Shop, engine: ModelEngine, channel = true) {
  const cache = createCache({ ...engine.storage(1, false).options, ttl: '1h', lease: '1m' });
  const followed = followPostgres(cache, { url: shop.url(), channel });
  const pool = followed.track(new pg.Pool({ connectionString: shop.url('shop'), max: 2 }), { cache: true });
  const close = () => Promise.all([pool.ending || pool.end(), cache.close()]);
  t.onTestFinished(async () => void (await close()));
  await followed.ready();
  return { followed, pool, close };
}

async function runModel(
  t: TestContext,
  postgres: TestPostgres,
  start: () => Promise<ModelEngine>,
): Promise<void> {
  const engine = await start();
  t.onTestFinished(() => engine.stop());
  await engine.reset();
  const shop = await Shop.create(
    t,
    postgres,
    `${SCHEMA}; UPDATE users SET name = '0'; UPDATE teams SET name = '0'`,
  );
  const random = new Random(Number(process.env['MODEL_SEED'] ?? 1));
  const pick = <T>(choices: readonly T[]): T => choices[random.below(choices.length)];
  const instances = await Promise.all([1, 2, 3].map(() => startInstance(t, shop, engine)));
  const written = new Map<string, number>();
  let version = 0;

  const write = async ({ pool }: Instance, table: string, id: number): Promise<void> => {
    const text = `UPDATE ${table} SET name = '${++version}' WHERE id = ${id}`;
    const own = version;
    await pool.query(random.below(4) === 0 ? `BEGIN; ${text}; COMMIT` : text);
    written.set(`${table} ${id}`, own);
  };
  const check = async (table: string, id: number, read: (text: string) => Promise<pg.QueryResultRow[]>) => {
    const expected = written.get(`${table} ${id}`) ?? 0;
    const [{ name }] = await read(`SELECT name FROM ${table} WHERE id = ${id}`);
    assert.ok(
      Number(name) >= expected,
      `A read of ${table} ${id} has returned ${name} instead of ${expected}.`,
    );
  };
  const query = ({ pool }: Instance, table: string, id: number) =>
    check(table, id, async (text) => (await pool.query(text)).rows);
  const total = (count: 'served' | 'writesWithoutWait'): number =>
    instances.reduce((sum, { followed }) => sum + (followed.stats().cachedQueries?.[count] ?? 0), 0);

  /** One instance writes a table, and then all read it. Another one writes the other row meanwhile. */
  const phase = async (): Promise<void> => {
    const [writer, table, id] = [pick(instances), pick(TABLES), pick(IDS)];
    for (let count = random.below(8); count >= 0; count--) await write(writer, table, id);
    const writing = write(pick(instances), table, 3 - id);
    for (let round = 0; round < 6; round++) await Promise.all(instances.map((one) => query(one, table, id)));
    await writing;
  };
  const until = async (count: number): Promise<void> => {
    for (let phases = 0; Math.min(total('served'), total('writesWithoutWait')) < count; phases++) {
      assert.ok(phases < MAX_PHASES, 'flags stand, and tables are cached again');
      await phase();
    }
  };

  await until(WANTED / 3);
  await engine.dropConnections();
  await until((2 * WANTED) / 3);
  const at = random.below(instances.length);
  await instances[at].close();
  instances[at] = await startInstance(t, shop, engine);
  await until(WANTED);

  // From here on, no flag stands, so a run can have only one of these.
  const newcomer = await startInstance(t, shop, engine, random.below(2) === 0);
  for (let count = 0; count < 30; count++) {
    await write(instances[0], 'users', 1);
    if (count < 10) continue;
    const dependsOn = { users: { id: 1 } };
    await check('users', 1, (text) =>
      newcomer.followed.getOrLoad('user', () => shop.sql(text), { dependsOn }),
    );
  }
}

describe('writes to tables that nobody reads', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    const undo = [setTrackerWait(), setWriteWait(), setStandingPause(1)];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  test('the model detects reads that ignore standing flags', async (t) => {
    t.onTestFinished(
      override(
        CachedQueries,
        'flagsOn',
        (original) => (result, flags) => original(result, flags).filter((flag) => !flag.isStanding),
      )(),
    );
    await assert.rejects(runModel(t, postgres, memoryEngine), /has returned \d+ instead of/);
  });

  const testOn = (name: string, start: () => Promise<ModelEngine>, skip: string | false = false): void =>
    test(`${name}: no read misses a write`, skipFor(skip), (t) => runModel(t, postgres, start));

  testOn('a node', nodeEngine);
  testOn('Redis', redisEngine, missingRedis());
  if (!isFullRun) return;
  testOn('memory', memoryEngine);
  testOn('a cluster of three shards', clusterEngine);
  testOn('a Redis Cluster', () => redisEngine({ isCluster: true }), missingRedis());
});
