/** What `nuthatch invalidate`, `nuthatch explain` and the statistics of a node do with followed values, and a move to another server. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { startNode } from '#layers/server';
import { startTestCluster } from '#layers/testing';
import { AdapterApi } from '#src/client/adapter-api.js';
import { UNFOLLOWED } from '#src/postgres/catalog/tags.pure.js';
import { SharedKeys } from '#src/postgres/coordination/shared-keys.js';
import { type FollowedCache, followPostgres } from '#src/postgres/index.js';
import { eventually } from '../harness/eventually.js';
import { ask, infoField } from '../harness/node-info.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { isFullRun } from '../harness/test-size.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';
import { urlOf } from '../model/engines.js';
import { Shop, startServer } from './shop.js';

const SCHEMA = `
  CREATE TABLE users (id int PRIMARY KEY);
  CREATE TABLE "Teams" (id int PRIMARY KEY);
  CREATE TABLE orders (id int PRIMARY KEY, user_id int REFERENCES users);
  CREATE PUBLICATION nuthatch FOR TABLE users, "Teams", orders;
  CREATE PUBLICATION billing FOR TABLE users;`;
const TRUSTED = { dependsOn: { users: { id: 1 } }, tags: ['team'] };
const AGED = { maxAge: '1h', tags: ['team'] } as const;

type Followers = [Cache, usual: FollowedCache, named: FollowedCache, databaseUrl: string];

describe('the tools', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
  });
  afterAll(() => postgres.stop());

  /** Follows a new database twice: with the default name, and with another name in a part of the cache. */
  async function follow(t: TestContext, url: string): Promise<Followers> {
    const shop = await Shop.create(t, postgres, SCHEMA);
    const cache = createCache({ url, prefix: 'shop:', near: false, deadline: '10s', ttl: '1h', lease: '1m' });
    t.onTestFinished(() => cache.close());
    const options = { url: shop.url(), maxLag: '1m' } as const;
    const usual = followPostgres(cache, options);
    const named = followPostgres(cache.part('eu-'), { ...options, name: 'billing' });
    await Promise.all([usual.ready(), named.ready()]);
    return [cache, usual, named, options.url];
  }

  async function assertTools(t: TestContext, url: string): Promise<void> {
    const followers = await follow(t, url);
    await assertInvalidates(url, followers);
    await assertExplains(url, followers);
  }

  /** The cache has been cleared before, so the reader has had to store the names of the tables again. */
  async function assertExplains(url: string, [cache, usual, , databaseUrl]: Followers): Promise<void> {
    const run = async (key: string, reader = databaseUrl): Promise<string> =>
      (
        await nuthatch(['explain', '-u', url, '--prefix', 'shop:', key], {
          variables: { NUTHATCH_POSTGRES_URL: reader },
        })
      ).stdout;
    const dependsOn = { users: { id: [10, 9] }, Teams: true, orders: { user_id: 9 } } as const;
    const read = () => usual.getOrLoad('page', () => 1, { dependsOn, tags: ['team'] });
    await eventually(async () => {
      await read();
      return (
        typeof (await usual.explain('page')).dependsOn === 'object' &&
        (await cache.has('nuthatch:pg1-tables'))
      );
    });
    await usual.getOrLoad('page', () => 1, AGED);
    await cache.getOrLoad('outer', read);
    const dependencies = `Tags        'team'
Depends on  public.Teams: every change
            public.orders: every update and delete
            public.orders: rows with user_id = 9
            public.users: rows with id in (9, 10)
`;
    const text = await run('page');
    assert.match(
      text,
      /^Key +shop:nuthatch:pg1:page\nFollower +nuthatch\n.*\nState +fresh .*\nAge +at most /,
    );
    assert.match(
      text,
      /pg1-aged:3600000:page\n.*Tags +'team'\nDepends on +no rows, because .* maxAge of 60 min\n/s,
    );
    for (const shown of [text, await run('outer')]) assert.ok(shown.includes(dependencies), shown);
    for (const reader of ['', 'no URL', `${databaseUrl}_missing`])
      assert.match(
        await run('page', reader),
        /rows with user_id = '#.{8}'\n.*If NUTHATCH_POSTGRES_URL is set/s,
      );
    assert.match(await run('missing'), /no followed value either/);
    await usual.close();
    await cache.delete('nuthatch:pg1-tables');
    assert.match(await run('page'), /table \d+: rows with id in \(.*SELECT \d+::regclass/s);
  }

  async function assertInvalidates(url: string, [cache, usual, named]: Followers): Promise<void> {
    const run = async (...what: string[]): Promise<string> => {
      const { code, stdout, stderr } = await nuthatch([
        'invalidate',
        '-u',
        url,
        '--prefix',
        'shop:',
        ...what,
      ]);
      assert.deepEqual([code, stderr], [0, '']);
      return stdout;
    };
    let version = 0;
    /** Returns which values are loaded again. */
    const reload = async (): Promise<string> => {
      const load = (): number => version;
      version++;
      const values = {
        usual: await usual.part('user:').getOrLoad(7, load, TRUSTED),
        aged: await usual.getOrLoad('user:7', load, AGED),
        named: await named.getOrLoad('user:7', load, TRUSTED),
        namedAged: await named.getOrLoad('user:7', load, AGED),
        other: await usual.getOrLoad('order:7', load, { dependsOn: TRUSTED.dependsOn }),
      };
      return Object.entries(values)
        .flatMap(([name, value]) => (value === version ? name : []))
        .join(' ');
    };
    await reload();
    await run('--key', 'user:7', '--no-followed');
    assert.equal(await reload(), '');
    assert.equal(
      await run('--key', 'user:7'),
      "Deleted 1 key (0 found in the cache).\nDeleted 4 followed values of 'eu-billing', 'nuthatch', and all values with maxAge.\n",
    );
    assert.equal(await reload(), 'usual aged named namedAged');
    for (const what of [
      ['--expire', '--key', 'user:7'],
      ['--starting-with', 'user:'],
      ['--tag', 'team'],
    ]) {
      await run(...what);
      assert.equal(await reload(), 'usual aged named namedAged', what.join(' '));
    }
    const explained = await nuthatch(['explain', '-u', url, '--prefix', 'shop:', 'eu-user:7']);
    assert.match(
      explained.stdout,
      /Follower +eu-billing\n.*Tags +'team'\nDepends on +public.users: rows with id = '#.{8}'\n/s,
    );
    await run('--key', 'eu-user:7');
    assert.equal(await reload(), 'aged named namedAged');

    // These loads are the first in their sets of keys, so a scan of a Nuthatch node does not see them.
    const during = async (): Promise<string> => (await run('--key', 'slow')) && 'old';
    await named.getOrLoad('slow', during, { maxAge: '2h' });
    assert.equal(await named.getOrLoad('slow', () => 'new', { maxAge: '2h' }), 'new');

    // A brief value would expire before the command has started, so a plain value with its tag stands in for it.
    await named.close();
    const { tagOf } = new SharedKeys(new AdapterApi(cache.part('eu-')), 'billing');
    await cache.set('stand-in', 1, { tags: [tagOf(UNFOLLOWED)] });
    await run('--key', 'user:8');
    assert.equal(await cache.get('stand-in'), undefined);

    await run('--all');
    assert.equal(await usual.getOrLoad('order:7', () => 'new', TRUSTED), 'new');
  }

  test('the commands remove and explain followed values in a Nuthatch cluster', async (t) => {
    const options = { shards: 2, replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS };
    await assertTools(t, stoppedAfter(t, await startTestCluster(options)).urls[0]);
  });

  test('the commands remove and explain followed values on Redis', skipFor(missingRedis()), async (t) => {
    await assertTools(t, urlOf(stoppedAfter(t, (await startRedis()) as TestServer).port));
  });

  if (isFullRun)
    test(
      'the commands remove and explain followed values in a Redis Cluster',
      skipFor(missingRedis()),
      async (t) => {
        const options = { replicasPerPrimary: 0, nodeTimeoutMs: 60_000 };
        await assertTools(t, stoppedAfter(t, await RedisCluster.start('redis-server', options)).urls[0]);
      },
    );

  test(
    'nuthatch invalidate says if its user may not look for followed values',
    skipFor(missingRedis()),
    async (t) => {
      const redis = stoppedAfter(t, (await startRedis()) as TestServer);
      await ask(redis.port, 'ACL', 'SETUSER', 'default', '-scan');
      const directory = mkdtempSync(join(tmpdir(), 'nuthatch-acl-'));
      t.onTestFinished(() => rmSync(directory, { recursive: true }));
      const aclFile = join(directory, 'users.acl');
      writeFileSync(aclFile, 'user default on nopass ~shop:user:* &* +@all\n');
      const node = stoppedAfter(t, await startNode({ port: 0, aclFile }));
      for (const { port } of [redis, node]) {
        const command = ['invalidate', '-u', urlOf(port), '--prefix', 'shop:', '--key', 'user:7'];
        const { code, stderr } = await nuthatch(command);
        assert.equal(code, 0, 'the command of earlier releases succeeds for this user');
        assert.match(stderr, /may still be stale.*--no-followed.*NOPERM/s);
        assert.equal((await nuthatch([...command, '--no-followed'])).stderr, '');
      }
    },
  );

  test('during a move, a write is certain to be read on the other server only once that cache has caught up too', async (t) => {
    const shop = await Shop.create(t, postgres, SCHEMA);
    const proxy = stoppedAfter(t, await TcpProxy.start(postgres.server.port));
    const follow = async (url: string): Promise<FollowedCache> => {
      const { port } = stoppedAfter(t, await startNuthatch());
      const cache = createCache({ url: urlOf(port), prefix: 'shop:', deadline: '10s', ttl: '1h' });
      t.onTestFinished(() => cache.close());
      const followed = followPostgres(cache, { url, maxLag: '1m' });
      await followed.ready();
      return followed;
    };
    const [own, other] = await Promise.all([follow(shop.url()), follow(shop.url('cache', proxy.port))]);
    const count = async (): Promise<number> => (await shop.sql('SELECT FROM users')).length;
    const read = () =>
      Promise.all([own, other].map((one) => one.getOrLoad('count', count, { dependsOn: { users: true } })));
    await read();
    proxy.hang();
    await shop.sql('INSERT INTO users VALUES (1)');
    await own.caughtUp();
    assert.deepEqual(await read(), [1, 0]);
    proxy.resume();
    await other.caughtUp();
    assert.deepEqual(await read(), [1, 1]);
  });

  test('a node and the cache count followed reads, and none of the records', async (t) => {
    const { port } = stoppedAfter(t, await startNuthatch());
    const [cache, usual] = await follow(t, urlOf(port));
    for (const options of [TRUSTED, AGED])
      for (const id of [1, 2, 3, 1]) await usual.getOrLoad(id, () => id, options);
    await usual.explain(1);
    await usual.caughtUp();
    const { hits, misses } = cache.stats();
    const ofNode = [await infoField(port, 'keyspace_hits'), await infoField(port, 'keyspace_misses')];
    assert.deepEqual([hits, misses, ...ofNode], [2, 6, 2, 6]);
  });
});

function stoppedAfter<T extends { stop(): Promise<void> }>(t: TestContext, started: T): T {
  t.onTestFinished(() => started.stop());
  return started;
}
