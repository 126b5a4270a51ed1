/** `nuthatch invalidate` removes what a wrong declaration has left stale: in the cache, in the memory of processes, and in loads in flight. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { type CacheOptions, createCache } from '#layers/client';
import { startTestCluster } from '#layers/testing';
import { invalidate } from '#src/cli/invalidate/invalidate.js';
import { invalidateOptions } from '#src/cli/invalidate/invalidate-options.js';
import { followPostgres } from '#src/postgres/index.js';
import { eventually } from '../harness/eventually.js';
import { ask } from '../harness/node-info.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { buildRelease, missingRelease } from '../harness/releases.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { missing, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';
import { urlOf } from '../model/engines.js';
import { Shop, startServer } from './shop.js';

const RELEASE = 'e1778740';

/** The function hides its table, so the log invalidates nothing that calls it. It returns only once it has got a lock. */
const SCHEMA = `
  CREATE TABLE users (id int PRIMARY KEY);
  CREATE TABLE "Teams" (id int PRIMARY KEY);
  CREATE TABLE events (id int PRIMARY KEY) PARTITION BY HASH (id);
  CREATE TABLE events0 PARTITION OF events FOR VALUES WITH (MODULUS 1, REMAINDER 0);
  CREATE SCHEMA billing;
  CREATE TABLE billing.invoices (id int PRIMARY KEY);
  CREATE TABLE hidden (version int);
  INSERT INTO users VALUES (1), (2);
  INSERT INTO hidden VALUES (0);
  CREATE FUNCTION version_now() RETURNS int STABLE LANGUAGE plpgsql AS $$
    BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN (SELECT version FROM hidden); END $$;
  CREATE PUBLICATION nuthatch FOR TABLE users, "Teams", events, billing.invoices`;
const VERSION = 'SELECT version_now() AS version FROM users WHERE id = $1';
const ALL_RESULTS = /^Deleted the results of all cached queries/m;

type Flags = Parameters<typeof invalidateOptions>[0];
const current = { createCache, followPostgres };

describe('nuthatch invalidate beside PostgreSQL', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  let node: TestServer;
  beforeAll(async () => {
    [postgres, node] = await Promise.all([startServer(), startNuthatch()]);
  });
  afterAll(() => Promise.all([postgres.stop(), node.stop()]));

  async function openShop(t: TestContext, url: string, library = current, options: CacheOptions = {}) {
    const shop = await Shop.create(t, postgres, SCHEMA);
    const prefix = `${shop.database}:`;
    const cache = library.createCache({ url, prefix, deadline: '10s', ttl: '1h', lease: '1m', ...options });
    t.onTestFinished(() => cache.close());
    const followed = library.followPostgres(cache.part('eu-'), { url: shop.url(), maxLag: '1m' });
    const pool = new pg.Pool({ connectionString: shop.url('shop'), max: 2 });
    t.onTestFinished(() => pool.end());
    followed.track(pool, { cache: true, functions: { version_now: {} } });
    await followed.ready();
    const untilNamed = () => eventually(() => cache.has('eu-nuthatch:pg1-tables'), 'the names are stored');
    await untilNamed();

    const query = async (id = 1): Promise<number> => (await pool.query(VERSION, [id])).rows[0].version;
    const hits = (): number => followed.stats().cachedQueries?.servedFromMemory ?? 0;
    const change = async (): Promise<number> =>
      (await shop.sql('UPDATE hidden SET version = version + 1 RETURNING version'))[0].version;
    const isHit = async (): Promise<boolean> => {
      const before = hits();
      await query();
      return hits() > before;
    };
    return {
      shop,
      cache,
      followed,
      query,
      change,
      /** Resolves to the version that a query must return after an invalidation. */
      async makeStale(): Promise<number> {
        await untilNamed();
        let version = 0;
        await eventually(async () => {
          if (!(await isHit())) return false;
          version = await change();
          return (await isHit()) && (await query()) < version;
        }, 'a stale result is served');
        return version;
      },
      /** Runs the command in this process. The exit of another one would leave the application time to notice by itself. */
      async run(flags: Flags, code = 0): Promise<string> {
        const given = invalidateOptions({ url: [url], prefix, ...flags }, {});
        assert.ok(!('problems' in given));
        using output = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
        assert.equal(await invalidate(given), code);
        return output.mock.calls.map(([text]) => text).join('');
      },
      command: (...args: string[]) => nuthatch(['invalidate', '-u', url, '--prefix', prefix, ...args]),
    };
  }

  async function assertDropsTable(t: TestContext, url: string, library = current): Promise<void> {
    const { shop, cache, followed, query, change, makeStale, run } = await openShop(t, url, library);
    let loads = 0;
    const row = () => followed.getOrLoad('row', () => ++loads, { dependsOn: { users: { id: 1 } } });
    const readValues = async (): Promise<number[]> => [
      await row(),
      await followed.getOrLoad('table', () => ++loads, { dependsOn: { users: true } }),
      await followed.getOrLoad('aged', () => ++loads, { maxAge: '1h' }),
      await cache.getOrLoad('page', row),
      await followed.getOrLoad('other', () => ++loads, { dependsOn: { Teams: true } }),
    ];
    const version = await makeStale();
    const before = await readValues();
    // With these prefixes, the command finds the follower, but would delete tags that no value has.
    await eventually(() => cache.has('eu-nuthatch:pg1-processes'), 'the process is listed');
    for (const prefix of [false as const, `${cache.prefix}eu-`]) {
      using errors = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
      assert.equal(await run({ prefix, table: ['users'] }, 1), '');
      assert.ok(errors.mock.calls.some(([text]) => `${text}`.includes(`pass --prefix '${cache.prefix}'`)));
    }
    assert.deepEqual(await readValues(), before);
    const output = await run({ table: ['users'] });
    assert.match(output, ALL_RESULTS);
    assert.doesNotMatch(output, /check that --prefix is exactly/);
    assert.equal(await query(), version);
    const isKept = (await readValues()).map((value, at) => value === before[at]);
    assert.deepEqual(isKept, [false, false, false, false, true]);

    await makeStale();
    const unlock = await shop.begin('SELECT pg_advisory_xact_lock(1)');
    const slowQuery = query(2);
    const blocked = `SELECT FROM pg_stat_activity WHERE wait_event = 'advisory' AND datname = current_database()`;
    await eventually(async () => (await shop.sql(blocked)).length > 0, 'the query waits for the lock');
    const latest = await change();
    const slow = { dependsOn: { users: { id: 2 } } };
    await followed.getOrLoad('slow', () => run({ table: ['users'] }), slow);
    await unlock();
    assert.ok((await slowQuery) < latest);
    assert.equal(await query(2), latest);
    assert.equal(await followed.getOrLoad('slow', () => 'new', slow), 'new');
  }

  test('--table works in a Nuthatch cluster', async (t) => {
    const options = { shards: 2, replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS };
    await assertDropsTable(t, stoppedAfter(t, await startTestCluster(options)).urls[0]);
  });

  for (const program of sized({ usual: ['redis-server'], full: ['redis-server', 'valkey-server'] })) {
    test(`--table works on ${program}`, skipFor(missing(program)), async (t) => {
      await assertDropsTable(t, urlOf(stoppedAfter(t, (await startRedis([], program)) as TestServer).port));
    });

    if (isFullRun)
      test(`--table works in a cluster of ${program}`, skipFor(missing(program)), async (t) => {
        const options = { replicasPerPrimary: 0, nodeTimeoutMs: 60_000 };
        await assertDropsTable(t, stoppedAfter(t, await RedisCluster.start(program, options)).urls[0]);
      });
  }

  test(`--table works for a process of ${RELEASE}`, skipFor(missingRelease(RELEASE)), async (t) => {
    const release = await buildRelease(RELEASE);
    const library = { ...release, ...(await release.load<typeof current>('postgres/index.js')) };
    await assertDropsTable(t, urlOf(node.port), library);
  });

  test('--table takes names as people type them, and fails for a table that is not followed', async (t) => {
    const { cache, followed, command } = await openShop(t, urlOf(node.port));
    const { code, stdout } = await command('--table', 'USERS', 'public."Teams"', 'invoices', 'public.events');
    assert.equal(code, 0);
    assert.match(stdout, /on billing\.invoices, public\.Teams, public\.events and public\.users, and all/);

    const read = (value: string) => followed.getOrLoad('row', () => value, { dependsOn: { users: true } });
    await read('old');
    const refused = await command('--table', 'users', 'sers', 'hidden', 'events0', 'billing.users');
    assert.deepEqual([refused.code, refused.stdout, await read('new')], [1, '', 'old']);
    const unknown = refused.stderr.match(/(?<=follows no table )\S+(?=\. )/g);
    assert.deepEqual(unknown, ['sers', 'hidden', 'events0', 'billing.users']);

    // The reader of this second follower has not stored its names. Its prefix begins with the keyPrefix of a client.
    await cache.set('other:pg1-id', 'id');
    await cache.set('other:pg1-processes', { ids: ['p'] });
    await cache.set('other:pg1-summary:p', { id: 'p', prefix: cache.prefix.slice(2) });
    assert.match((await command('--table', 'users')).stdout, /^Deleted all values of 'other', because/m);
    const nameless = await command('--table', 'orders');
    assert.deepEqual(
      [nameless.code, /lacks the names of the tables of 'other'/.test(nameless.stderr)],
      [1, true],
    );
    const elsewhere = await nuthatch([
      'invalidate',
      '-p',
      `${node.port}`,
      '--prefix',
      'x:',
      '--table',
      'users',
    ]);
    assert.deepEqual([elsewhere.code, /never followed/.test(elsewhere.stderr)], [1, true]);
  });

  test('every other form that deletes a result also reaches it in memory, before the command ends', async (t) => {
    const { cache, query, makeStale, run } = await openShop(t, urlOf(node.port), current, { tags: ['app'] });
    const assertFresh = async (flags: Flags | (() => Promise<Flags>)): Promise<string> => {
      const version = await makeStale();
      const given = typeof flags === 'function' ? await flags() : flags;
      const output = await run(given);
      assert.equal(await query(), version, JSON.stringify(given));
      return output;
    };
    const keysOfResults = async (): Promise<Flags> => {
      const names = (await ask(node.port, 'KEYS', `${cache.prefix}*:sql3:*`)) as unknown[];
      const keys = names.map((name) => String(name).slice(cache.prefix.length));
      return { key: keys.filter((key) => !key.includes('witness')) };
    };
    assert.match(await assertFresh(keysOfResults), ALL_RESULTS);
    await assertFresh({ tag: ['app'] });
    await assertFresh({ tag: ['app'], expire: true });
    await assertFresh({ startingWith: ['eu-nuthatch:sql'] });
    assert.match(await run({ key: [VERSION] }), /cached queries, pass --table/);
    await assertFresh({ all: true });
  });
});

function stoppedAfter<T extends { stop(): Promise<void> }>(t: TestContext, started: T): T {
  t.onTestFinished(() => started.stop());
  return started;
}
