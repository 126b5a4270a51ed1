/** A tracked pool gives the application the same results, errors and warnings as a plain one. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { createCache } from '#layers/client';
import { type FollowedCache, followPostgres } from '#src/postgres/index.js';
import { Analyses } from '#src/postgres/pools/analyses.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { isFullRun } from '../harness/test-size.js';
import { type Form, forms, outcomeOf } from './calling-forms.js';
import { startServer } from './shop.js';
import { openTrackedShop, SCHEMA, TEAM_OF_USER } from './tracked-shop.js';

const NOISY = `CREATE FUNCTION noisy() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'one'; RAISE WARNING 'two'; END $$`;
const QUEUE_WARNING = 'a warning of queued queries';
const POOL_OPTIONS = isFullRun ? [{}, { pipeline: true }, { query_timeout: 600_000 }] : [{}];

describe('a tracked pool', { ...skipFor(missingPostgres), timeout: 120_000 }, () => {
  const cache = createCache({ memory: { maxBytes: '4mb' } });
  let postgres: TestPostgres;
  let proxy: TcpProxy;
  let followed: FollowedCache;
  beforeAll(async () => {
    // With this setting, a query that has timed out ends together with its connection.
    postgres = await startServer({ client_connection_check_interval: 50 });
    await postgres.sql(`${SCHEMA}; ${NOISY}`);
    proxy = await TcpProxy.start(postgres.server.port);
    followed = followPostgres(cache, { url: postgres.url, maxLag: '1m' });
    await followed.ready();
    return setTrackerWait();
  });
  afterAll(async () => {
    await cache.close();
    await Promise.all([proxy.stop(), postgres.stop()]);
  });

  let keys = 0;
  /** Uses a form four times on a new pool, so that it is the first query of a connection, follows an analysis, and can be a hit. */
  async function observe(
    form: Form,
    options: object,
    place: 'plain' | 'outside' | 'inside' | 'cached',
  ): Promise<unknown[]> {
    const seen: unknown[] = [];
    /** `pg` warns of queued queries only once in a process, so this class records each time that it would. */
    class Client extends pg.Client {
      override query(...given: unknown[]): never {
        if (Object(this)._queryQueue.length > 0) seen.push(QUEUE_WARNING);
        return Reflect.apply(super.query, this, given) as never;
      }
    }
    const connectionString = `postgres://shop@127.0.0.1:${proxy.port}/postgres`;
    const pool = new pg.Pool({ connectionString, max: 1, Client, ...options })
      .on('error', () => {})
      .on('connect', (client) =>
        client.on('error', () => {}).on('notice', ({ message }) => seen.push(message)),
      );
    if (place !== 'plain') followed.track(pool, { cache: place === 'cached' });
    const use = async (): Promise<number> =>
      seen.push(await outcomeOf(() => form({ pool, proxy, Query: pg.Query })));
    for (let round = 0; round < 4; round++)
      await (place === 'inside' ? followed.getOrLoad(keys++, use) : use());
    await pool.end();
    return seen;
  }

  for (const options of POOL_OPTIONS)
    for (const [name, form] of Object.entries(forms))
      test(`with the options ${JSON.stringify(options)} does not change ${name}`, async (t) => {
        t.onTestFinished(() => proxy.resume());
        const expected = await observe(form, options, 'plain');
        for (const place of ['outside', 'inside'] as const)
          assert.deepEqual({ [place]: await observe(form, options, place) }, { [place]: expected });
        // A plain pool reads its arguments only once it has a connection, which a hit in memory never takes.
        if (name === 'pool.query with a config that is reused') return;
        // A caching pool keeps the waiting queries itself, so pg has no reason to warn.
        const withoutWarnings = expected.filter((seen) => seen !== QUEUE_WARNING);
        assert.deepEqual(await observe(form, options, 'cached'), withoutWarnings);
      });

  test('has served some of those forms from the cache', () => {
    assert.ok(Number(followed.stats().cachedQueries?.served) > Object.keys(forms).length);
  });

  /** Runs an action once, while the tracker has borrowed a connection. */
  function duringAnalysis(t: TestContext, action: () => unknown): void {
    const { treeOf } = Analyses.prototype;
    const spy = vi.spyOn(Analyses.prototype, 'treeOf').mockImplementationOnce(async function (
      this: Analyses,
      ...given
    ) {
      await action();
      return treeOf.apply(this, given);
    });
    t.onTestFinished(() => spy.mockRestore());
  }

  test('serves the load and a waiting caller if the connection of an analysis is killed', async (t) => {
    const { pool, read, name, change, followed } = await openTrackedShop(t, postgres);
    const errors: Error[] = [];
    pool.on('error', (error) => errors.push(error));
    const [{ pid }] = (await pool.query('SELECT pg_backend_pid() AS pid')).rows;
    let waiting: Promise<unknown> | undefined;
    duringAnalysis(t, () => {
      waiting = name(TEAM_OF_USER, 2);
      return postgres.sql(`SELECT pg_terminate_backend(${pid}, 60000)`);
    });
    const readTeam = () => read('u1', () => name(TEAM_OF_USER, 1));
    assert.deepEqual([await readTeam(), await waiting, errors], ['red', 'blue', []]);
    const isFollowed = async (): Promise<boolean> => {
      await followed.caughtUp();
      await readTeam();
      return typeof (await followed.explain('u1')).dependsOn === 'object';
    };
    await eventually(isFollowed, 'the analysis is retried', { intervalMs: 100 });
    await change(`UPDATE teams SET name = 'new'`, { u1: 'new' });
  });

  test('can be ended during an analysis', async (t) => {
    const { shop, read, name, followed } = await openTrackedShop(t, postgres);
    const pool = followed.track(new pg.Pool({ connectionString: shop.url('shop') }));
    let ended: Promise<void> | undefined;
    duringAnalysis(t, () => {
      ended = pool.end();
    });
    assert.equal(await read('u1', () => name(TEAM_OF_USER, 1, pool)), 'red');
    await ended;
    assert.equal(pool.totalCount, 0);
    // The value is not followed, so the next mark deletes it. That may be a heartbeat, which can come at any moment.
    await followed.caughtUp();
    assert.equal(await read('u1', () => 'loaded again'), 'loaded again');
    await assert.rejects(
      read('u2', () => pool.connect()),
      /after calling end/,
    );
  });
});
