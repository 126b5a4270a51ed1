/** Checks that the library's own statements follow their benefit, and that leaving them out makes no result stale. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { Channel } from '#src/postgres/channel/channel.js';
import type { FollowedCache } from '#src/postgres/index.js';
import { PgConnection } from '#src/postgres/pg/pg-connection.js';
import { PgDatabase } from '#src/postgres/pg/pg-database.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { SessionQuery } from '#src/postgres/pools/session-facts.js';
import { setWriteWait, standingMutants } from '#src/postgres/queries/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { type CachingShop, openCachingShop, scenariosFor } from './caching-shop.js';
import { startServer } from './shop.js';
import { USER } from './tracked-shop.js';

const RENAME = 'UPDATE users SET name = $1 WHERE id = $2';
/** A flag can stand after 20 writes, unless a busy machine has let the grant lapse. */
const MAX_WRITES = 200;

const freeWritesOf = (followed: FollowedCache): number =>
  followed.stats().cachedQueries?.writesWithoutWait ?? 0;

/** Returns true if a write has done without its wait. */
async function isFree({ pool, followed }: CachingShop, text: string, ...values: unknown[]): Promise<boolean> {
  const before = freeWritesOf(followed);
  await pool.query(text, values);
  return freeWritesOf(followed) > before;
}

/** Keeps writing the second user until that needs no mark. */
async function untilStanding(s: CachingShop): Promise<void> {
  await s.shop.sql('CREATE TABLE IF NOT EXISTS unpublished (id int)');
  await eventually(() => isFree(s, 'DELETE FROM unpublished'), 'the instance has a grant');
  for (let count = 0; count < MAX_WRITES; count++) if (await isFree(s, RENAME, `${count}`, 2)) return;
  assert.fail('Every write has waited.');
}

describe('the cost of cached queries', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  const scenario = scenariosFor(standingMutants, () => postgres);

  scenario(
    'sends hardly any statements or messages for the writes to a table that nobody reads',
    ['marksEveryWrite'],
    async (s) => {
      const peerPool = await s.startPeer();
      await s.warm(peerPool, 'SELECT name FROM teams WHERE id = $1', 1);
      await untilStanding(s);
      const spies = (['emitMessage', 'snapshot'] as const).map((name) =>
        vi.spyOn(PgDatabase.prototype, name),
      );
      using messages = vi.spyOn(Channel.prototype, 'invalidate');
      for (let count = 0; count < 300; count++) await s.pool.query(RENAME, [`${count}`, 1 + (count % 3)]);
      const counts = [...spies, messages].map(({ mock }) => mock.calls.length);
      for (const spy of spies) spy.mockRestore();
      assert.ok(Math.max(...counts) < 100, `${counts}`);
      assert.equal((await s.run(peerPool, 'SELECT name FROM teams WHERE id = $1', [1])).isHit, true);
    },
  );

  scenario('does not ask for the session again after a call of random', [], async (s) => {
    const shuffled = 'SELECT id FROM users ORDER BY random()';
    await s.warm(s.pool, USER, 1);
    await s.assertPasses(shuffled, /random/);
    using questions = vi.spyOn(SessionQuery.prototype, 'factsIn');
    for (let count = 0; count < 50; count++) {
      await s.pool.query(shuffled);
      await s.pool.query(USER, [1]);
    }
    assert.ok(questions.mock.calls.length < 10, `${questions.mock.calls.length}`);
  });

  scenario(
    'shows a write without a mark to every instance, and caches its table again once that is read',
    ['neverAsks'],
    async (s) => {
      const peerPool = await s.startPeer();
      for (const pool of [s.pool, peerPool]) await s.warm(pool, USER, 1);
      await untilStanding(s);
      const releaseReader = s.holdReader();
      await s.pool.query(RENAME, ['new', 1]);
      assert.deepEqual([await s.name(peerPool, USER, 1), await s.name(s.pool, USER, 1)], ['new', 'new']);
      releaseReader();
      let hits = 0;
      for (let count = 0; count < 30; count++) {
        await s.pool.query(RENAME, [`${count}`, 2]);
        if ((await s.run(peerPool, USER, [1])).isHit) hits++;
      }
      assert.ok(hits >= 20, `${hits}`);
    },
  );

  scenario('waits again as soon as an instance runs followed loaders', ['standsBesideLoaders'], async (s) => {
    await s.startPeer();
    await untilStanding(s);
    const load = async () => (await s.shop.sql('SELECT name FROM users WHERE id = 1'))[0].name;
    const read = () => s.shop.followed.getOrLoad('user', load, { dependsOn: { users: { id: 1 } } });
    await read();
    await s.shop.followed.caughtUp();
    for (let count = 0; count < 10; count++) {
      assert.equal(await isFree(s, RENAME, `${count}`, 1), false);
      assert.equal(await read(), `${count}`);
    }
  });

  scenario(
    'catches up with other writers after a lock on a table that nobody reads',
    ['takesLocksForRows'],
    async (s) => {
      await untilStanding(s);
      const claim = `UPDATE users SET name = 'taken' WHERE id = (SELECT id FROM users LIMIT 1 FOR UPDATE SKIP LOCKED)`;
      assert.equal(await isFree(s, claim), false);
    },
  );

  test('waits for every write to a published table if there are replicas', async (t) => {
    const s = await openCachingShop(t, postgres);
    await s.shop.stop();
    // The primary passes for a replica that has been promoted.
    const followed = s.shop.follow({ replicas: [s.shop.url()] });
    await followed.ready();
    await assert.rejects(
      untilStanding({ ...s, followed, pool: s.poolOf(followed) }),
      /Every write has waited/,
    );
  });

  test('an idle spare moves its slot as the log grows', async (t) => {
    const s = await openCachingShop(t, postgres);
    await s.startPeer();
    await eventually(() => s.shop.followed.stats().role === 'spare', 'there is a spare');
    await s.shop.sql(`CREATE TABLE bulk AS SELECT generate_series(1, 100000)`);
    const [{ lsn }] = await s.shop.sql('SELECT pg_current_wal_lsn() - 2000000 AS lsn');
    const behind = `SELECT FROM pg_replication_slots WHERE database = current_database() AND confirmed_flush_lsn < '${lsn}'`;
    await eventually(async () => (await s.shop.sql(behind)).length === 0, 'both slots have advanced');
  });

  test('a follower that rests before its first analysis starts again for a query', async (t) => {
    const { shop, pool, warm } = await openCachingShop(t, postgres);
    const { cache } = shop;
    await pool.query(USER, [1]);
    for (let twins = 0; twins < 3; twins++) shop.follow();
    await eventually(() => cache.stats().postgres === undefined, 'the first follower rests');
    await warm(pool, USER, 1);
  });

  test('checks are prepared once, and go on unprepared if a pooler loses their statements', async (t) => {
    const { shop, followed, pool, warm, name } = await openCachingShop(t, postgres);
    const { queryCostly } = PgConnection.prototype;
    const listed = `SELECT max(generic_plans) FROM pg_prepared_statements WHERE statement LIKE '%pg_policy%'`;
    let runs = 0;
    using spy = vi.spyOn(PgConnection.prototype, 'queryCostly');
    spy.mockImplementation(async function (this: PgConnection, query) {
      if (!query.isRepeated) return queryCostly.call(this, query);
      runs = Math.max(runs, Number(await this.query(listed)) || 0);
      if (runs >= 3) await this.query('DEALLOCATE ALL');
      return queryCostly.call(this, query);
    });
    for (let count = 0; count < 10; count++) {
      await warm(pool, 'SELECT name FROM names WHERE id = $1', 1);
      await shop.sql(`CREATE OR REPLACE VIEW names AS SELECT id, '${count}' || name AS name FROM users`);
      await followed.caughtUp();
      assert.equal(await name(pool, 'SELECT name FROM names WHERE id = $1', 1), `${count}Ada`);
    }
    assert.deepEqual([runs, followed.stats().problems], [3, []]);
  });
});
