/** Processes of this version and of a release follow PostgreSQL through one cache. Either of them can be the reader. */
import assert from 'node:assert/strict';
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
import { buildRelease, missingRelease, RELEASES } from '../harness/releases.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import type { Worker } from '../harness/worker-host.js';
import { cachedNames } from './cached-names.js';
import { ReleaseHost } from './release-host.js';
import { Shop, startServer } from './shop.js';
import { TEAM_OF_USER, SCHEMA as TRACKED_SCHEMA } from './tracked-shop.js';

// The tests share one event loop and one server. If all started at once on a busy machine, their followers would fall behind.
vi.setConfig({ maxConcurrency: 6 });

const RELEASE = RELEASES[RELEASES.length - 1];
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

type Version = 'current' | 'released';
interface Library {
  readonly createCache: typeof createCache;
  readonly followPostgres: typeof followPostgres;
}

describe(`nuthatch/postgres beside ${RELEASE}`, {
  ...skipFor(missingPostgres || missingRelease(RELEASE)),
  concurrent: true,
}, () => {
  let postgres: TestPostgres;
  let server: TestServer;
  let libraries: Record<Version, Library>;
  beforeAll(async () => {
    const release = await buildRelease(RELEASE);
    libraries = {
      current: { createCache, followPostgres },
      released: { ...release, ...(await release.load<Library>('postgres/index.js')) },
    };
    [postgres, server] = await Promise.all([startServer(), startNuthatch()]);
    const old = await release.load<{ WriteWaits: typeof WriteWaits }>('postgres/queries/write-waits.js');
    // On a busy machine, a write of the release could otherwise resolve without its confirmation.
    const undo = [
      setTrackerWait(),
      setWriteWait(),
      override(old.WriteWaits, 'maxWaitMs', () => () => 60_000)(),
    ];
    return () => undo.map((one) => one());
  });
  afterAll(() => Promise.all([postgres.stop(), server.stop()]));

  async function follow(t: TestContext, shop: Shop, version: Version): Promise<FollowedCache> {
    const library = libraries[version];
    const url = `redis://127.0.0.1:${server.port}`;
    const cache = library.createCache({ url, prefix: `${shop.database}:`, ttl: '1h', deadline: '10s' });
    t.onTestFinished(() => cache.close());
    const followed = library.followPostgres(cache, { url: shop.url(), maxLag: '1m' });
    await followed.ready();
    return followed;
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
    const hitsOf = async (worker: Worker): Promise<number> =>
      (await processes.ask(worker)).stats.cachedQueries?.servedFromMemory ?? 0;
    const read = async (worker: Worker): Promise<void> => {
      const { rows } = await processes.ask(worker, { text: TEAM, values: [1] });
      const row = { name, id: 1, nothing: null, empty: '', list: [name, null], bytes: Buffer.from(name) };
      assert.deepEqual(rows, [row], `${worker.name} has read ${JSON.stringify(rows)} instead of ${name}.`);
    };
    const hit = async (worker: Worker): Promise<void> => {
      const before = await hitsOf(worker);
      const isHit = () => read(worker).then(async () => (await hitsOf(worker)) > before);
      await eventually(isHit, `${worker.name} answers from its memory`, POLL);
    };
    return {
      processes,
      /** Each process writes, while all have the result in their memory. They have the last one afterwards. */
      async takeTurns(...workers: Worker[]): Promise<void> {
        for (const writer of workers) {
          await Promise.all(workers.map(hit));
          name = `name ${writes++}`;
          await processes.ask(writer, { text: 'UPDATE teams SET name = $1 WHERE id = 1', values: [name] });
          await Promise.all(workers.map(read));
        }
        await Promise.all(workers.map(hit));
      },
    };
  }

  test('processes answer from memory, and see all writes, during an upgrade and its rollback', async (t) => {
    const { processes, takeTurns } = await openProcesses(t);
    const old = await processes.join(RELEASE, 'reader');
    const current = await processes.join(undefined, 'spare');
    const other = await processes.join();
    await takeTurns(old, current, other);
    await processes.end([old, other], 'SIGTERM');
    await processes.untilRole(current, 'reader');
    await takeTurns(current);
    const restored = await processes.join(RELEASE, 'spare');
    await takeTurns(restored, current);
    await processes.end([current]);
    await takeTurns(restored);
  });

  test('a released process that joins a reader with keyed tags sees all writes, and so do the others', async (t) => {
    const { processes, takeTurns } = await openProcesses(t);
    const current = [await processes.join(undefined, 'reader'), await processes.join(undefined, 'spare')];
    await takeTurns(...current);
    await takeTurns(await processes.join(RELEASE), ...current);
  });

  for (const [first, second] of [
    ['released', 'current'],
    ['current', 'released'],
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
      /** A value that spells the name in another case is invalidated too. */
      const assertInvalidatesAda = async (by: readonly Version[]): Promise<void> => {
        await shop.sql(`UPDATE users SET visits = visits + 1 WHERE name = 'Ada'`);
        await spare.caughtUp();
        assert.deepEqual(
          await read(by),
          by.flatMap((version) => ['Ada', 'ada'].map((name) => `${version} ${name}`)),
        );
      };
      const isCached = async (): Promise<boolean> => {
        await read([first, second]);
        await spare.caughtUp();
        return (await read([first, second])).length === 0;
      };

      await eventually(isCached, 'both versions cache their values', POLL);
      await assertInvalidatesAda([first, second]);
      await reader.close();
      await eventually(() => spare.stats().role === 'reader', 'the spare takes over', POLL);
      await assertInvalidatesAda([second]);
      // The values that the previous reader has stored are still cached, and are invalidated too.
      const kept = (name: string) =>
        spare.getOrLoad(`${first} ${name}`, () => 'loaded', { dependsOn: { users: { name } } });
      assert.equal(await kept('Ada'), 'loaded');
      assert.notEqual(await kept('Bob'), 'loaded');
    });
  }
});
