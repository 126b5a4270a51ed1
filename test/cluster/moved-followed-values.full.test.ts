/** Values that follow PostgreSQL while a shard is removed and added: none is loaded again, and no read is stale. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { test } from 'vitest';
import { followPostgres } from '#src/postgres/index.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { missingPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { startServer } from '../postgres/shop.js';
import { forIds, MovingCluster } from './moving-cluster.js';

const ROWS = 20_000;
/** The rows with lower ids keep changing. */
const CHANGING = 24;

test(
  'followed values survive their moves, also if a primary is killed',
  skipFor(missingPostgres),
  async (t) => {
    const postgres = await startServer();
    const pool = new pg.Pool({ connectionString: postgres.url, max: 2 }).on('error', () => {});
    t.onTestFinished(() => pool.end().then(() => postgres.stop()));
    await pool.query(`
    CREATE TABLE items (id int PRIMARY KEY, version int);
    INSERT INTO items SELECT generate_series(0, ${ROWS}), 0;
    CREATE PUBLICATION nuthatch FOR TABLE items;`);
    const cluster = await MovingCluster.start(t);
    const cache = await cluster.connect();
    const followed = followPostgres(cache, { url: postgres.url, maxLag: '2m' });
    await followed.ready();

    let needlessLoads = 0;
    const load = async (id: number): Promise<number> => {
      if (id < CHANGING)
        return (await pool.query('SELECT version FROM items WHERE id = $1', [id])).rows[0].version;
      needlessLoads++;
      return 0;
    };
    const read = (id: number) =>
      followed.getOrLoad(`item:${id}`, () => load(id), { dependsOn: { items: { id } } });
    const missesOf = async (count: number): Promise<number> => {
      needlessLoads = 0;
      await forIds(count, read);
      return needlessLoads;
    };
    for (const count of [CHANGING + 1, ROWS])
      await eventually(async () => (await missesOf(count)) === 0, 'the values are cached', {
        timeoutMs: 180_000,
      });
    cluster.loops.repeat('changes', async (round) => {
      await pool.query('UPDATE items SET version = $1 WHERE id < $2', [round, CHANGING]);
      await eventually(async () => cache.isClosed || succeeds(followed.caughtUp()));
      await forIds(CHANGING, async (id) => assert.equal(await read(id), round));
    });

    await cluster.shrink();
    await cluster.grow();
    assert.equal(await missesOf(ROWS), 0);
    await cluster.shrink(3);
    assert.equal(await missesOf(ROWS), 0);
  },
);
