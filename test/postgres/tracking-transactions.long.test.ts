/** Reads inside transactions neither hang an application, nor wait for each other, and an application keeps its own errors. */
import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import { once } from 'node:events';
import type pg from 'pg';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { startServer } from './shop.js';
import { openTrackedShop, type TrackedShop, USER } from './tracked-shop.js';

/** With these limits, only the report of a stall can end a deadlock before the test times out. */
const PATIENT = { waitTimeout: '1h', hardTimeout: '1h' } as const;

async function begin(pool: pg.Pool): Promise<pg.PoolClient> {
  const client = await pool.connect();
  await client.query('BEGIN');
  return client;
}

async function commitAfter<T>(client: pg.PoolClient, read: Promise<T>): Promise<T> {
  try {
    return await read;
  } finally {
    await client.query('COMMIT');
    client.release();
  }
}

/** Like the pools of Knex and Sequelize, this one is not tracked itself, but each of its clients is. */
function poolOfTrackedClients({ plainPool, followed }: TrackedShop, max: number, options = {}): pg.Pool {
  return plainPool({ max }).on('connect', (client) => followed.track(client, options));
}

const POOLS = Object.entries({
  'a tracked pool': ({ trackedPool }: TrackedShop, max: number, options = {}) =>
    trackedPool({ max }, options),
  'tracked clients': poolOfTrackedClients,
});

describe('with a tracked pool', { ...skipFor(missingPostgres), timeout: 60_000 }, () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    return setTrackerWait();
  });
  afterAll(() => postgres.stop());

  for (const [kind, poolOf] of POOLS) {
    test(`transactions that hold all connections do not wait for a load that needs one (${kind})`, async (t) => {
      const shop = await openTrackedShop(t, postgres);
      const { followed, name } = shop;
      const pool = poolOf(shop, 3);
      const read = (through: pg.Pool | pg.PoolClient) =>
        followed.getOrLoad('user', () => name(USER, 1, through), PATIENT);
      const held = await Promise.all([begin(pool), begin(pool), begin(pool)]);
      // Further transactions are ahead of the loader in the queue of the pool, and then join its load too.
      const queued = Array.from({ length: 20 }, () =>
        begin(pool).then((client) => commitAfter(client, read(client))),
      );
      const reads = [read(pool), read(pool), ...held.map((client) => commitAfter(client, read(client)))];
      assert.deepEqual(await Promise.all([...reads, ...queued]), Array(25).fill('Ada'));
    });

    test(`neither does one whose locks block the queries of all others (${kind})`, async (t) => {
      const shop = await openTrackedShop(t, postgres);
      const { followed, name } = shop;
      const pool = poolOf(shop, 2);
      const read = (through: pg.Pool | pg.PoolClient) =>
        followed.getOrLoad('user', () => name(USER, 1, through), PATIENT);
      const client = await begin(pool);
      await client.query(`UPDATE users SET name = 'Grace' WHERE id = 1`);
      const blocked = pool.query('UPDATE users SET team_id = 2 WHERE id = 1');
      const reads = [read(pool), commitAfter(client, read(client))];
      assert.deepEqual(await Promise.all(reads), ['Grace', 'Grace']);
      await blocked;
    });

    test(`callers share one load if it has a connection, while a transaction holds the other one (${kind})`, async (t) => {
      const shop = await openTrackedShop(t, postgres);
      const pool = poolOf(shop, 2);
      const idle = await begin(pool);
      let loads = 0;
      const load = async () => {
        loads++;
        const client = await begin(pool);
        await commitAfter(client, client.query('SELECT count(*) FROM generate_series(1, 5000000)'));
        return 'counted';
      };
      const reads = Array.from({ length: 10 }, () => shop.followed.getOrLoad('count', load, PATIENT));
      await commitAfter(idle, Promise.all(reads));
      assert.equal(loads, 1);
    });

    test.for(['followed', 'plain'])(
      `after an abort, a %s load is stored unless its connection may have served others (${kind})`,
      async (reads, t) => {
        const shop = await openTrackedShop(t, postgres);
        const { name } = shop;
        const read = (key: string, load: () => unknown, options = {}) =>
          reads === 'plain'
            ? shop.shop.cache.getOrLoad(key, load, options)
            : shop.followed.getOrLoad(key, load, { ...options, maxAge: '1h' });
        const pool = poolOf(shop, 2);
        const callers = await pool.connect();
        const serveOtherTenant = AsyncResource.bind(() => callers.query('SET search_path TO other'));
        const loaders = {
          'own transaction': async (abort: () => void) => {
            const client = await begin(pool);
            abort();
            return commitAfter(client, name(USER, 1, client));
          },
          'first use': (abort: () => void) => {
            abort();
            return name(USER, 1, callers);
          },
          'passed on': async (abort: () => void) => {
            await Promise.all([name(USER, 2, pool), name(USER, 2, callers)]);
            abort();
            await serveOtherTenant();
            return name(USER, 1, callers);
          },
          'in a callback': (abort: () => void) =>
            new Promise((resolve) =>
              callers.query(USER, [1], () => {
                abort();
                resolve(serveOtherTenant().then(() => name(USER, 1, callers)));
              }),
            ),
          'borrowed from the pool in between': async (abort: () => void) => {
            abort();
            callers.release();
            await name(USER, 2, pool);
            return name(USER, 1, callers);
          },
        };
        const loaded = [];
        for (const [key, loader] of Object.entries(loaders)) {
          const aborter = new AbortController();
          const load = () => loader(() => aborter.abort());
          await assert.rejects(read(key, load, { signal: aborter.signal }));
          loaded.push(await read(key, () => 'loaded again'));
        }
        assert.deepEqual(loaded, ['Ada', ...Array(4).fill('loaded again')]);
      },
    );

    test.for([false, true])(
      `after an abort, pool.query does not hide the use of a connection that was passed on (${kind}, cache: %s)`,
      async (cache, t) => {
        const shop = await openTrackedShop(t, postgres);
        const { followed, name } = shop;
        const pool = poolOf(shop, 1, { cache });
        const queueOtherRequest = AsyncResource.bind(() => void pool.query('SELECT 1'));
        const loaders = {
          'after it': (callers: pg.PoolClient) => name(USER, 2, pool).then(() => name(USER, 1, callers)),
          'beside it': async (callers: pg.PoolClient) => {
            const beside = once(pool, 'acquire').then(() => name(USER, 1, callers));
            return Promise.all([name(USER, 2, pool), beside]);
          },
          'while the connection is kept for the tracker': async (callers: pg.PoolClient) => {
            const own = name(USER, 2, pool);
            queueOtherRequest();
            await own;
            return name(USER, 1, callers);
          },
        };
        const stored = [];
        for (const [key, loader] of Object.entries(loaders)) {
          const callers = await pool.connect();
          const aborter = new AbortController();
          const load = () => {
            aborter.abort();
            callers.release();
            return loader(callers);
          };
          await assert.rejects(followed.getOrLoad(key, load, { signal: aborter.signal, maxAge: '1h' }));
          if ((await followed.getOrLoad(key, () => 'new', { maxAge: '1h' })) !== 'new') stored.push(key);
          await shop.shop.cache.settled();
        }
        assert.deepEqual(stored, []);
      },
    );
  }

  test('callers still share one query if the pool is only busy', async (t) => {
    const { pool, read, name } = await openTrackedShop(t, postgres);
    let loads = 0;
    const busy = pool.query('SELECT pg_sleep(1)');
    const load = () => {
      loads++;
      return name(USER, 1);
    };
    await Promise.all([busy, ...Array.from({ length: 10 }, () => read('user', load, PATIENT))]);
    assert.equal(loads, 1);
  });

  test("the error of a query is cached, but the application's own error after a query is not", async (t) => {
    const { followed, name } = await openTrackedShop(t, postgres);
    const own = new Error('This user has no name.');
    const orThrow = (value: unknown) => value ?? Promise.reject(own);
    const loaders = {
      own: () => name(USER, 9).then(orThrow),
      early: () => orThrow(null),
      nested: () => followed.getOrLoad('user', () => name(USER, 9)).then(orThrow),
      failing: () => name('SELECT 1 / $1::int', 0),
    };
    const errors = [];
    for (const [key, load] of Object.entries(loaders)) {
      const read = () =>
        followed.getOrLoad(key, load, { errorTtl: '1m', maxAge: '1h' }).catch((error) => error);
      await read();
      errors.push(await read());
    }
    assert.deepEqual(
      errors.map((error) => error.code ?? error),
      [own, own, own, 'LOAD_FAILED'],
    );
  });

  test.for([false, true])('after an abort, a loader can still use the pool (cache: %s)', async (cache, t) => {
    const { followed, trackedPool, name } = await openTrackedShop(t, postgres);
    const pool = trackedPool({}, { cache });
    const loaders = {
      query: () => name(USER, 2, pool).then(() => name(USER, 1, pool)),
      connect: () => begin(pool).then((client) => commitAfter(client, name(USER, 1, client))),
    };
    for (const [key, loader] of Object.entries(loaders)) {
      const aborter = new AbortController();
      const load = () => {
        aborter.abort();
        return loader();
      };
      await assert.rejects(followed.getOrLoad(key, load, { signal: aborter.signal, maxAge: '1h' }));
      assert.equal(await followed.getOrLoad(key, () => 'loaded again', { maxAge: '1h' }), 'Ada');
    }
  });

  test('while half of the connections are held but idle, loaders go first', async (t) => {
    const { followed, trackedPool, name } = await openTrackedShop(t, postgres);
    const pool = trackedPool({ max: 2 });
    const [idle, busy] = [await begin(pool), await begin(pool)];
    const order: string[] = [];
    const transaction = begin(pool).then((client) =>
      commitAfter(client, Promise.resolve(order.push('transaction'))),
    );
    const read = followed.getOrLoad('user', () => name(USER, 1, pool).then(() => order.push('loader')));
    await eventually(() => pool.waitingCount === 2, 'both are waiting');
    await commitAfter(busy, busy.query('SELECT pg_sleep(0.02)'));
    await commitAfter(idle, Promise.all([transaction, read]));
    assert.deepEqual(order, ['loader', 'transaction']);
  });

  test('transactions that miss one key run their queries at the same time, and each gets its own row', async (t) => {
    const { followed, trackedPool, name } = await openTrackedShop(t, postgres);
    const pool = trackedPool({ max: 5 });
    const clients = await Promise.all(Array.from({ length: 4 }, () => begin(pool)));
    let running = 0;
    const reads = clients.map((client, at) => {
      const load = async () => {
        await name(USER, 1, client);
        running++;
        await eventually(() => running === clients.length, 'all loaders are running');
        return at;
      };
      const readPage = () => followed.getOrLoad('user', load, PATIENT);
      return commitAfter(client, followed.getOrLoad('page', readPage, PATIENT));
    });
    assert.deepEqual(await Promise.all(reads), [0, 1, 2, 3]);
  });
});
