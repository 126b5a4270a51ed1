/** What `caughtUp()`, `ready()` and `explain()` do on a real PostgreSQL, and what a process leaves open there. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { createCache } from '#layers/client';
import { type DependsOn, type FollowedCache, followPostgres } from '#src/postgres/index.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { Shop, startServer } from './shop.js';

const require = createRequire(import.meta.url);
const commonJs: { createCache: typeof createCache; followPostgres: typeof followPostgres } = {
  ...require('nuthatch'),
  ...require('nuthatch/postgres'),
};

const USERS = `
  CREATE TABLE users (id int PRIMARY KEY, name text);
  INSERT INTO users VALUES (1, 'Ada'), (2, 'Bob');
  CREATE PUBLICATION nuthatch FOR TABLE users WITH (publish_via_partition_root = true);`;

describe('a follower of PostgreSQL', { ...skipFor(missingPostgres), concurrent: true }, () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
  });
  afterAll(() => postgres.stop());

  test('caughtUp covers the changes that leave no trace in the log', async (t) => {
    const shop = await Shop.create(
      t,
      postgres,
      `${USERS}
      CREATE SCHEMA shop;
      CREATE TABLE shop.events (id int PRIMARY KEY) PARTITION BY RANGE (id);
      CREATE TABLE low PARTITION OF shop.events FOR VALUES FROM (0) TO (10);
      CREATE TABLE high (LIKE shop.events INCLUDING ALL);
      INSERT INTO low VALUES (1);
      INSERT INTO high VALUES (11);
      ALTER PUBLICATION nuthatch ADD TABLE shop.events`,
    );
    const [users, events] = [shop.watch('users', { id: 1 }), shop.watch('shop.events')];
    await shop.start();
    for (const [text, invalidated] of [
      ['TRUNCATE low', events],
      ['ALTER TABLE shop.events ATTACH PARTITION high FOR VALUES FROM (10) TO (20)', events],
      ['ALTER TABLE shop.events DETACH PARTITION high', events],
      ['INSERT INTO low VALUES (2)', events],
      ['DROP TABLE low', events],
      ['ALTER TABLE users ADD age int DEFAULT 30', users],
      ['ALTER TABLE users RENAME age TO years', users],
      ['ALTER TABLE users ALTER name TYPE text USING upper(name)', users],
      ['ALTER TABLE users DROP years', users],
      [`ALTER PUBLICATION nuthatch DROP TABLE users; UPDATE users SET name = 'Eve'`, users],
    ] as const) {
      await shop.untilCached();
      await shop.change(text, [invalidated]);
    }
  });

  for (const [engine, start] of Object.entries({ Nuthatch: startNuthatch, Redis: startRedis }))
    test(
      `explain reads the dependencies back from ${engine}`,
      skipFor(engine === 'Redis' && missingRedis()),
      async (t) => {
        const shop = await Shop.create(t, postgres, USERS);
        const server = (await start()) as TestServer;
        const cache = createCache({
          url: `redis://127.0.0.1:${server.port}`,
          prefix: 'shop:',
          deadline: '10s',
        });
        t.onTestFinished(() => cache.close().then(() => server.stop()));
        const followed = followPostgres(cache, { url: shop.url(), maxLag: '1m' });
        await followed.ready();
        const isFollowed = async (key: string, dependsOn: DependsOn): Promise<boolean> => {
          await followed.getOrLoad(key, () => 1, { dependsOn });
          return typeof (await followed.explain(key)).dependsOn === 'object';
        };
        await eventually(() => isFollowed('id', { users: { id: 7 } }), 'the first value is stored');
        await eventually(() => isFollowed('name', { users: { name: 'Ada' } }), 'the second value is stored');
        assert.deepEqual((await followed.explain('id')).dependsOn, { 'public.users': [{ id: ['7'] }] });
        const { dependsOn, reasons } = await followed.explain('name');
        assert.deepEqual(dependsOn, { 'public.users': true });
        assert.match(reasons.join(), /column name, because that column has no index/);
      },
    );

  test('hot reloads do not use up the connections and the slots', async (t) => {
    const shop = await Shop.create(t, postgres, USERS);
    const read = (followed: FollowedCache) =>
      followed.getOrLoad(
        'name',
        async () => (await shop.sql('SELECT name FROM users WHERE id = 1'))[0]['name'],
        {
          dependsOn: { users: { id: 1 } },
        },
      );
    const versions: FollowedCache[] = [];
    while (versions.length < 6) {
      // The CommonJS build is a second copy of all modules, like the one that a hot reload evaluates.
      const copy = versions.length % 2 === 0 ? { createCache, followPostgres } : commonJs;
      const cache = copy.createCache({ memory: { maxBytes: '1mb' } });
      t.onTestFinished(() => cache.close());
      const followed = copy.followPostgres(cache, { url: shop.url(), maxLag: '1m' });
      versions.push(followed);
      await followed.ready();
      await read(followed);
    }
    // Each version has its own cache, so it is a reader with up to three connections.
    const hasThreeReaders = async (): Promise<boolean> => {
      const sessions = await shop.sql(
        `SELECT backend_type FROM pg_stat_activity WHERE usename = 'cache' AND datname = current_database()`,
      );
      return (
        sessions.length <= 9 && sessions.filter((row) => row['backend_type'] === 'walsender').length === 3
      );
    };
    await eventually(hasThreeReaders, 'only the three newest versions are connected', { intervalMs: 100 });
    await shop.sql(`UPDATE users SET name = 'Eve'`);
    assert.equal(await read(versions[0]), 'Eve');
    await versions[0].caughtUp();
  });
});

test('ready does not fail during a long migration', skipFor(missingPostgres), async (t) => {
  // A new slot waits for the transactions of all databases, so this test needs its own server.
  const postgres = await startServer();
  const shop = await Shop.create(t, postgres, USERS);
  shop.watch('users', { id: 1 });
  const commit = await shop.begin('ALTER TABLE users ADD age int DEFAULT 30');
  const followed = shop.follow();
  t.onTestFinished(() => postgres.stop());
  await followed.ready();
  assert.match(followed.stats().problem ?? '', /transactions that were already running/);
  await commit();
  await followed.ready();
  await shop.untilCached();
});
