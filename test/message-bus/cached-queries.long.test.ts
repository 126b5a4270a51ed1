/** Cached queries on a bus that moves, and on one that the server refuses. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { type CacheOptions, createCache } from '#layers/client';
import { AdapterApi } from '#src/client/adapter-api.js';
import { followPostgres } from '#src/postgres/index.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { Loops } from '../harness/loops.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from '../postgres/shop.js';
import { startChangingCluster } from './changing-cluster.js';
import { startWithUsers } from './scenarios.js';

const SCHEMA = `
  CREATE TABLE counters (id int PRIMARY KEY, count int);
  INSERT INTO counters VALUES (1, 0);
  CREATE PUBLICATION nuthatch FOR TABLE counters`;
const COUNT = 'SELECT count FROM counters WHERE id = $1';
const INCREMENT = 'UPDATE counters SET count = count + 1 WHERE id = $1';
/** A statement that misses too often is no longer cached. */
const READS_PER_WRITE = 20;
const POLL = { intervalMs: 10 };

describe('cached queries', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
  });
  afterAll(() => postgres.stop());

  test('come from memory and miss no visible write, through a resize and a failover', async (t) => {
    const cluster = await startChangingCluster(t);
    const shop = await Shop.create(t, postgres, SCHEMA);
    const busOf = vi.spyOn(AdapterApi.prototype, 'busOf');
    const start = () => startInstance(t, shop, { nodes: cluster.urls });
    const instances = [await start(), await start()];
    const channel = `{${busOf.mock.calls[0][0]}.0}`;
    const loops = new Loops();
    t.onTestFinished(() => loops.stop());
    const readAll = async (): Promise<void> => {
      const [{ count: visible }] = await shop.sql('SELECT count FROM counters');
      for (const count of await Promise.all(instances.map((instance) => instance.count())))
        assert.ok(count >= visible, `A query returned ${count}, although ${visible} was visible before.`);
    };
    loops.repeat('reading during a write', async (round) => {
      for (let reads = 0; reads < READS_PER_WRITE; reads++) await readAll();
      let isWriting = true;
      const readMeanwhile = async (): Promise<void> => {
        while (isWriting) await readAll();
      };
      const write = instances[round % 2].pool.query(INCREMENT, [1]).finally(() => (isWriting = false));
      await Promise.all([write, readMeanwhile()]);
    });
    const assertHitsInMemory = async (): Promise<void> => {
      const before = instances.map(({ stats }) => stats().servedFromMemory);
      const haveHits = async (): Promise<boolean> => {
        await loops.check();
        return instances.every(({ stats }, at) => stats().servedFromMemory > before[at]);
      };
      await eventually(haveHits, 'both instances have hits in memory');
    };

    await assertHitsInMemory();
    await cluster.removeShardOf(channel);
    await assertHitsInMemory();
    await cluster.killPrimaryOf(channel);
    await assertHitsInMemory();
  });

  test('warn once and still hit if the user may not subscribe', async (t) => {
    const { optionsOf } = await startWithUsers(t, 'nuthatch');
    const emitWarning = vi.spyOn(process, 'emitWarning');
    const warnings = () =>
      emitWarning.mock.calls.filter(([, more]) => Object(more).code === 'NUTHATCH_POSTGRES_NO_CHANNEL');
    const shop = await Shop.create(t, postgres, SCHEMA);
    const { pool, count, stats, followed } = await startInstance(t, shop, optionsOf('no-subscribe'));
    for (const expected of [0, 1, 2]) {
      const { served } = stats();
      const isHit = async (): Promise<boolean> => {
        assert.equal(await count(), expected);
        return stats().served > served && warnings().length > 0;
      };
      await eventually(isHit, 'a hit and a warning', POLL);
      await pool.query(INCREMENT, [1]);
      await followed.caughtUp();
    }
    assert.deepEqual([stats().channel, stats().servedFromMemory, warnings().length], ['absent', 0, 1]);
    assert.match(String(warnings()[0][0]), /NOPERM/);
  });
});

async function startInstance(t: TestContext, shop: Shop, options: CacheOptions) {
  const cache = createCache({ ...options, ttl: '1h' });
  cache.on('cacheError', () => {});
  const followed = followPostgres(cache, { url: shop.url(), maxLag: '1m' });
  const pool = new pg.Pool({ connectionString: shop.url('shop') }).on('error', () => {});
  followed.track(pool, { cache: true });
  t.onTestFinished(() => pool.end().then(() => cache.close()));
  await eventually(() => succeeds(followed.ready()), 'the instance is ready', POLL);
  return {
    followed,
    pool,
    count: async (): Promise<number> => (await pool.query(COUNT, [1])).rows[0].count,
    stats: () => followed.stats().cachedQueries ?? assert.fail('The pool has no cache.'),
  };
}
