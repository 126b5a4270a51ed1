/** Processes of this version and of a release follow PostgreSQL through one cache. Either of them can be the reader. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { createCache } from '#layers/client';
import { override } from '#src/client/mutant.testkit.js';
import { type FollowedCache, followPostgres } from '#src/postgres/index.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import type { WriteWaits } from '#src/postgres/queries/write-waits.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { buildRelease, missingRelease } from '../harness/releases.js';
import { start, startNuthatch, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import type { Worker } from '../harness/worker-host.js';
import { cachedNames } from './cached-names.js';
import { ReleaseHost } from './release-host.js';
import { Shop, startServer } from './shop.js';
import { TEAM_OF_USER, SCHEMA as TRACKED_SCHEMA } from './tracked-shop.js';

// The tests share one event loop and one server. If all started at once on a busy machine, their followers would fall behind.
vi.setConfig({ maxConcurrency: 6 });

/** The first release with `nuthatch/postgres`. Its tags do not ignore case. */
const RELEASE = 'c5907260';
/** The first release with `track`. It has no cached queries. */
const TRACKING_RELEASE = 'cf564d47';
/** The first release with cached queries. Its tags contain the values of rows. */
const CACHING_RELEASE = '9f074c66';
const POLL = { intervalMs: 25 };

/** The fingerprint covers each kind of table and column, so the versions must describe all of these alike. */
const SCHEMA = `
  CREATE TABLE users (name text PRIMARY KEY, visits int NOT NULL, twice int GENERATED ALWAYS AS (2 * visits) STORED);
  INSERT INTO users VALUES ('Ada', 0), ('Bob', 0);
  CREATE TABLE events (id uuid PRIMARY KEY, note varchar) PARTITION BY HASH (id);
  CREATE TABLE events0 PARTITION OF events FOR VALUES WITH (MODULUS 1, REMAINDER 0);
  ALTER TABLE events0 REPLICA IDENTITY FULL;
  CREATE PUBLICATION nuthatch FOR TABLE users, events`;

/** A version that decoded the stored results of another one would get some of these columns wrong. */
const TEAM = `SELECT name, id, NULL AS nothing, '' AS empty, ARRAY[name, NULL] AS list, name::bytea AS bytes FROM teams WHERE id = $1`;
/** A new reader gives no grants at first, so a test must go on for longer than that to see whether it gives any. */
const PAST_TAKEOVER_MS = 2_000;

type Version = 'current' | 'released' | 'tracking' | 'caching';
interface Library {
  readonly createCache: typeof createCache;
  readonly followPostgres: typeof followPostgres;
}

describe(`nuthatch/postgres beside ${RELEASE}, ${TRACKING_RELEASE} and ${CACHING_RELEASE}`, {
  ...skipFor(
    missingPostgres ||
      [RELEASE, TRACKING_RELEASE, CACHING_RELEASE].map(missingRelease).find(Boolean) ||
      false,
  ),
  concurrent: true,
}, () => {
  let postgres: TestPostgres;
  let server: TestServer;
  let libraries: Record<Version, Library>;
  beforeAll(async () => {
    const load = async (commit: string, directory = 'adapters/postgres'): Promise<Library> => {
      const release = await buildRelease(commit);
      return { ...release, ...(await release.load<Library>(`${directory}/index.js`)) };
    };
    libraries = {
      current: { createCache, followPostgres },
      released: await load(RELEASE),
      tracking: await load(TRACKING_RELEASE),
      caching: await load(CACHING_RELEASE, 'postgres'),
    };
    [postgres, server] = await Promise.all([startServer(), startNuthatch()]);
    const caching = await buildRelease(CACHING_RELEASE);
    const old = await caching.load<{ WriteWaits: typeof WriteWaits }>('postgres/queries/write-waits.js');
    // On a busy machine, a write of the release could otherwise resolve without its confirmation.
    const undo = [
      setTrackerWait(),
      setWriteWait(),
      override(old.WriteWaits, 'maxWaitMs', () => () => 60_000)(),
    ];
    return () => undo.map((one) => one());
  });
  afterAll(() => Promise.all([postgres.stop(), server.stop()]));

  async function follow(
    t: TestContext,
    shop: Shop,
    version: Version,
    { port } = server,
  ): Promise<FollowedCache> {
    const library = libraries[version];
    const url = `redis://127.0.0.1:${port}`;
    const cache = library.createCache({ url, prefix: `${shop.database}:`, ttl: '1h', deadline: '10s' });
    t.onTestFinished(() => cache.close());
    const followed = library.followPostgres(cache, { url: shop.url(), maxLag: '1m' });
    await followed.ready();
    return followed;
  }

  /** Returns a function that reads a join and a view after some statements, and returns the values that it had to load. */
  function trackedReads(t: TestContext, shop: Shop, followed: FollowedCache) {
    const pool = followed.track(new pg.Pool({ connectionString: shop.url('shop') }));
    t.onTestFinished(() => pool.end());
    return async (statements = 'SELECT'): Promise<Record<string, string>> => {
      await shop.sql(statements);
      await followed.caughtUp();
      const loaded: Record<string, string> = {};
      for (const [key, text] of Object.entries({
        join: TEAM_OF_USER,
        view: 'SELECT name FROM names WHERE id = $1',
      }))
        await followed.getOrLoad(key, async () => (loaded[key] = (await pool.query(text, [1])).rows[0].name));
      return loaded;
    };
  }

  function cachingPool(t: TestContext, shop: Shop, followed: FollowedCache) {
    const pool = followed.track(new pg.Pool({ connectionString: shop.url('shop') }), { cache: true });
    t.onTestFinished(() => pool.end());
    return { pool, ...cachedNames(followed, pool) };
  }

  async function handOver(reader: FollowedCache, spare: FollowedCache): Promise<void> {
    await eventually(() => spare.stats().role === 'spare', 'the second process is the spare', POLL);
    await reader.close();
    await eventually(() => spare.stats().role === 'reader', 'the spare takes over', POLL);
  }

  /** Returns real processes, and checks of what they read. Every single read must return the latest write that has resolved. */
  async function openProcesses(t: TestContext) {
    const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
    const processes = new ReleaseHost(t, shop, server.port);
    let [name, writes] = ['red', 0];
    const count = async (worker: Worker, counter: 'served' | 'servedFromMemory'): Promise<number> =>
      (await processes.ask(worker)).stats.cachedQueries?.[counter] ?? 0;
    const read = async (worker: Worker): Promise<void> => {
      const { rows } = await processes.ask(worker, { text: TEAM, values: [1] });
      const row = { name, id: 1, nothing: null, empty: '', list: [name, null], bytes: Buffer.from(name) };
      assert.deepEqual(rows, [row], `${worker.name} has read ${JSON.stringify(rows)} instead of ${name}.`);
    };
    const hit = async (worker: Worker, counter: 'served' | 'servedFromMemory'): Promise<void> => {
      const before = await count(worker, counter);
      const isHit = () => read(worker).then(async () => (await count(worker, counter)) > before);
      await eventually(isHit, `${counter} rises in ${worker.name}`, POLL);
    };
    const write = async (worker: Worker): Promise<void> => {
      name = `name ${writes++}`;
      await processes.ask(worker, { text: 'UPDATE teams SET name = $1 WHERE id = 1', values: [name] });
    };
    const takeTurns = async (workers: readonly Worker[], counter: 'served' | 'servedFromMemory') => {
      for (const writer of workers) {
        await Promise.all(workers.map((worker) => hit(worker, counter)));
        await write(writer);
        await Promise.all(workers.map(read));
      }
      await Promise.all(workers.map((worker) => hit(worker, counter)));
    };
    return {
      processes,
      read,
      write,
      /** Each process writes, while all have the result in their memory. They have the last one afterwards. */
      assertUseMemory: (...workers: Worker[]) => takeTurns(workers, 'servedFromMemory'),
      /** Each process writes, while all have hits, none of which may come from memory. */
      async assertShareCache(workers: readonly Worker[], forMs = 0): Promise<void> {
        const fromMemory = () => Promise.all(workers.map((worker) => count(worker, 'servedFromMemory')));
        const [before, endMs] = [await fromMemory(), performance.now() + forMs];
        do await takeTurns(workers, 'served');
        while (performance.now() < endMs);
        assert.deepEqual(await fromMemory(), before);
      },
    };
  }

  test(`results in memory are not served once a process of ${CACHING_RELEASE} has joined, or has taken over`, async (t) => {
    const { processes, read, write, assertUseMemory, assertShareCache } = await openProcesses(t);
    const reader = await processes.join(undefined, 'reader');
    const spare = await processes.join(undefined, 'spare');
    const sleeper = await processes.join();
    await assertUseMemory(reader, spare, sleeper);
    // This process keeps its result until the release reads the log, and cannot become the spare meanwhile.
    let old!: Worker;
    await processes.whileFrozen([sleeper], async () => {
      old = await processes.join(CACHING_RELEASE);
      await assertShareCache([old, reader, spare]);
      await processes.end([spare], 'SIGTERM');
      await processes.untilRole(old, 'spare');
      await processes.end([reader]);
      await processes.untilRole(old, 'reader');
      await write(old);
    });
    await read(sleeper);
    await assertShareCache([old, sleeper]);
  });

  test(`a process that takes over from ${CACHING_RELEASE} serves nothing from memory while another old one runs`, async (t) => {
    const { processes, assertShareCache } = await openProcesses(t);
    const reader = await processes.join(CACHING_RELEASE, 'reader');
    const current = await processes.join(undefined, 'spare');
    const old = await processes.join(CACHING_RELEASE);
    await assertShareCache([reader, current, old]);
    await processes.end([reader]);
    await processes.untilRole(current, 'reader');
    await assertShareCache([old, current], PAST_TAKEOVER_MS);
  });

  test(`hits come from memory between an upgrade from ${CACHING_RELEASE} and its rollback`, async (t) => {
    const { processes, read, write, assertUseMemory, assertShareCache } = await openProcesses(t);
    const old = await processes.join(CACHING_RELEASE, 'reader');
    const current = await processes.join(undefined, 'spare');
    await assertShareCache([old, current]);
    await processes.end([old], 'SIGTERM');
    await assertUseMemory(current);
    const restored = await processes.join(CACHING_RELEASE, 'spare');
    await write(restored);
    await read(current);
    await assertShareCache([restored, current]);
  });

  test('tracked values are brief until the current version reads the log', async (t) => {
    const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
    const released = await follow(t, shop, 'released');
    const current = await follow(t, shop, 'current');
    const loadedAfter = trackedReads(t, shop, current);
    const both = { join: 'red', view: 'Ada' };
    assert.deepEqual([await loadedAfter(), await loadedAfter()], [both, both]);
    assert.match(current.stats().impreciseQueries[0].reason, /version of Nuthatch without track/);
    await handOver(released, current);
    assert.deepEqual([await loadedAfter(), await loadedAfter()], [both, {}]);
    assert.deepEqual(current.stats().impreciseQueries, []);
  });

  test('a released reader that takes over invalidates tracked rows, and the values of views are dropped', async (t) => {
    const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
    const reader = await follow(t, shop, 'current');
    const released = await follow(t, shop, 'released');
    await eventually(() => released.stats().role === 'spare', 'the released version is the spare', POLL);
    const loadedAfter = trackedReads(t, shop, await follow(t, shop, 'current'));
    await loadedAfter();
    assert.deepEqual(await loadedAfter(), {});
    assert.equal(await released.getOrLoad('join', () => 'loaded', { dependsOn: { teams: true } }), 'red');
    await handOver(reader, released);
    await shop.sql('CREATE OR REPLACE VIEW names AS SELECT id, name FROM other.users');
    await eventually(async () => (await loadedAfter())['view'] === 'Eve', 'the view is read again', POLL);
    assert.deepEqual(await loadedAfter(), { view: 'Eve' });
    assert.deepEqual(await loadedAfter(`UPDATE teams SET name = 'new'`), { join: 'new', view: 'Eve' });
  });

  for (const version of ['released', 'tracking'] as const)
    test(`a look-up is not stale after the ${version} version has taken over, and cannot delete its tags`, async (t) => {
      const shop = await Shop.create(t, postgres, `${TRACKED_SCHEMA}; CREATE INDEX ON users (team_id)`);
      const count = async (): Promise<string> =>
        (await shop.sql('SELECT count(*) FROM users WHERE team_id = 1'))[0].count;
      const read = (by: FollowedCache) =>
        by.getOrLoad('count', count, { dependsOn: { users: { team_id: 1 } } });
      const current = await follow(t, shop, 'current');
      assert.equal(await read(current), '1');
      await current.caughtUp();
      await shop.sql(`INSERT INTO users VALUES (4, 'Di', 2)`);
      await current.caughtUp();
      assert.equal(await current.getOrLoad('count', () => 'loaded', { dependsOn: { users: true } }), '1');
      const earlier = await follow(t, shop, version);
      await handOver(current, earlier);
      await shop.sql(`INSERT INTO users VALUES (5, 'Ed', 1)`);
      await earlier.caughtUp();
      assert.equal(await read(earlier), '2');
    });

  test('a value with many rows depends on their table while a released node stores it', async (t) => {
    const { program } = await buildRelease(TRACKING_RELEASE);
    const node = (await start('nuthatch', (port) => [
      process.execPath,
      program,
      'start',
      '--port',
      `${port}`,
    ])) as TestServer;
    t.onTestFinished(() => node.stop());
    const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
    const followed = await follow(t, shop, 'current', node);
    let loads = 0;
    const dependsOn = { users: { id: Array.from({ length: 100 }, (_, id) => id) }, teams: { id: 1 } };
    await eventually(
      async () => (await followed.getOrLoad('list', () => ++loads, { dependsOn })) === 2,
      'a second load',
    );
    assert.deepEqual((await followed.explain('list')).dependsOn, {
      'public.teams': [{ id: ['1'] }],
      'public.users': true,
    });
  });

  test(`queries go to the database while ${RELEASE} reads the log`, async (t) => {
    const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
    const released = await follow(t, shop, 'released');
    const current = await follow(t, shop, 'current');
    const { read, hit, hits } = cachingPool(t, shop, current);
    const reason = (): string => String(current.stats().cachedQueries?.statements[0].reason);
    const isJudged = async (): Promise<boolean> =>
      (await read(TEAM_OF_USER, 1)) === 'red' && !/not been analyzed/.test(reason());
    await eventually(isJudged, 'the statement is analyzed', POLL);
    assert.match(reason(), /upgrade Nuthatch in all processes/);
    assert.equal(hits(), 0);
    await handOver(released, current);
    assert.equal(await hit(TEAM_OF_USER, 1), 'red');
  });

  for (const [first, second] of [
    ['tracking', 'current'],
    ['current', 'tracking'],
  ] as const) {
    test(`all versions read the writes of a caching pool, before and after the ${second} one takes over from the ${first} one`, async (t) => {
      const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
      const peers = { [first]: await follow(t, shop, first), [second]: await follow(t, shop, second) };
      await eventually(() => peers[second].stats().role === 'spare', 'the second process is the spare', POLL);
      const { pool } = cachingPool(t, shop, await follow(t, shop, 'current'));
      const load = async (): Promise<string> =>
        (await shop.sql('SELECT name FROM teams WHERE id = 1'))[0].name;
      const readOld = () => peers['tracking'].getOrLoad('team', load, { dependsOn: { teams: { id: 1 } } });
      const view = 'SELECT name FROM names WHERE id = $1';
      const assertReadsWrites = async (name: string): Promise<void> => {
        const { read, hit } = cachingPool(t, shop, peers['current']);
        await Promise.all([hit(TEAM_OF_USER, 1), readOld()]);
        await pool.query('UPDATE teams SET name = $1', [name]);
        assert.deepEqual(await Promise.all([read(TEAM_OF_USER, 1), readOld()]), [name, name]);
        await hit(view, 1);
        await pool.query(`CREATE OR REPLACE VIEW names AS SELECT id, '${name}'::text AS name FROM users`);
        assert.deepEqual([await read(view, 1), await hit(view, 1)], [name, name]);
      };
      await assertReadsWrites('before');
      await handOver(peers[first], peers[second]);
      peers[first] = await follow(t, shop, first);
      await assertReadsWrites('after');
    });
  }

  for (const [first, second] of [
    ['caching', 'current'],
    ['current', 'caching'],
  ] as const)
    test(`cached queries and loaders of both versions stay fresh when the ${second} one joins the ${first} one, and takes over`, async (t) => {
      const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
      const load = async (): Promise<string> =>
        (await shop.sql('SELECT name FROM teams WHERE id = 1'))[0].name;
      const start = async (version: Version) => {
        const followed = await follow(t, shop, version);
        const loaded = () => followed.getOrLoad('team', load, { dependsOn: { teams: { id: 1 } } });
        return { followed, loaded, ...cachingPool(t, shop, followed) };
      };
      let writes = 0;
      const assertReadWrites = async (...peers: Awaited<ReturnType<typeof start>>[]): Promise<void> => {
        for (const writer of peers) {
          for (const { hit, loaded } of peers) await Promise.all([hit(TEAM_OF_USER, 1), loaded()]);
          const name = `name ${writes++}`;
          await writer.pool.query('UPDATE teams SET name = $1 WHERE id = 1', [name]);
          for (const { read, loaded } of peers)
            assert.deepEqual([await read(TEAM_OF_USER, 1), await loaded()], [name, name]);
        }
      };
      const leaving = await start(first);
      await assertReadWrites(leaving);
      const staying = await start(second);
      await assertReadWrites(staying, leaving);
      await handOver(leaving.followed, staying.followed);
      await assertReadWrites(staying);
      await assertReadWrites(await start(first), staying);
    });

  for (const [first, second] of [
    ['released', 'current'],
    ['current', 'released'],
  ] as const) {
    test(`the ${first} version reads the log, and the ${second} one takes over`, async (t) => {
      const shop = await Shop.create(t, postgres, SCHEMA);
      const reader = await follow(t, shop, first);
      const spare = await follow(t, shop, second);
      await eventually(() => spare.stats().role === 'spare', 'the second process is the spare', POLL);

      /** Reads each user by a key of each version, and returns the keys that were loaded. */
      const read = async (by: readonly Version[]): Promise<string[]> => {
        const loaded: string[] = [];
        for (const version of by)
          for (const name of ['Ada', 'ada', 'Bob']) {
            const key = `${version} ${name}`;
            const load = (): number => loaded.push(key);
            await (version === first ? reader : spare).getOrLoad(key, load, {
              dependsOn: { users: { name } },
            });
          }
        return loaded;
      };
      /** Only the current reader also invalidates a value that spells the name in another case. */
      const assertInvalidatesAda = async (logReader: Version, by: readonly Version[]): Promise<void> => {
        await shop.sql(`UPDATE users SET visits = visits + 1 WHERE name = 'Ada'`);
        await spare.caughtUp();
        const names = logReader === 'current' ? ['Ada', 'ada'] : ['Ada'];
        assert.deepEqual(
          await read(by),
          by.flatMap((version) => names.map((name) => `${version} ${name}`)),
        );
      };
      const isCached = async (): Promise<boolean> => {
        await read([first, second]);
        await spare.caughtUp();
        return (await read([first, second])).length === 0;
      };

      await eventually(isCached, 'both versions cache their values', POLL);
      await assertInvalidatesAda(first, [first, second]);
      await reader.close();
      await eventually(() => spare.stats().role === 'reader', 'the spare takes over', POLL);
      await assertInvalidatesAda(second, [second]);
      // The values that the previous reader has stored are still cached, and are invalidated too.
      const kept = (name: string) =>
        spare.getOrLoad(`${first} ${name}`, () => 'loaded', { dependsOn: { users: { name } } });
      assert.equal(await kept('Ada'), 'loaded');
      assert.notEqual(await kept('Bob'), 'loaded');
    });
  }

  // A membership belongs to the whole server, so it would invalidate the values of the other tests.
  for (const [first, second] of [
    ['caching', 'caching'],
    ['current', 'caching'],
    ['current', 'tracking'],
    ['current', 'released'],
  ] as const)
    test(`a result from under a ${first} reader ends with a membership that is lost under a ${second} one`, {
      concurrent: false,
    }, async (t) => {
      const shop = await Shop.create(t, postgres, TRACKED_SCHEMA);
      const [group, member] = [`${shop.database}_group`, `${shop.database}_member`];
      await shop.sql(
        `CREATE ROLE ${group}; CREATE ROLE ${member} LOGIN IN ROLE ${group}; GRANT SELECT ON teams TO ${group}`,
      );
      const reader = await follow(t, shop, first);
      const successor = first === second ? reader : await follow(t, shop, second);
      await eventually(() => /reader|spare/.test(successor.stats().role), 'the successor has a slot', POLL);
      const current = await follow(t, shop, 'current');
      const pool = current.track(new pg.Pool({ connectionString: shop.url(member) }), { cache: true });
      t.onTestFinished(() => pool.end());
      const { read, hit } = cachedNames(current, pool);
      const assertRefused = async (): Promise<void> => {
        await current.caughtUp();
        for (let round = 0; round < 20; round++, await sleep(10))
          await assert.rejects(read(TEAM, 1), { code: '42501' });
      };
      await hit(TEAM, 1);
      if (successor !== reader) await handOver(reader, successor);
      // This reads the announcement, which shows whether the successor watches the definitions.
      await current.ready();
      await shop.sql(`REVOKE ${group} FROM ${member}`);
      await assertRefused();
      await handOver(successor, current);
      await assertRefused();
    });
});
