/** A `natMap` that leads to another server than the one that the cluster announces, as a stale DNS answer can too. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { startTestCluster } from '#layers/testing';
import { withAclFile } from '#src/server/acl/acl.testkit.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { asOwnProcess } from '../harness/own-process.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { buildRelease, missingRelease, RELEASES } from '../harness/releases.js';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';

const KEYS = Array.from({ length: 30 }, (_, i) => `key:${i}`);
const POLL = { timeoutMs: 60_000, intervalMs: 50 };
/** These rules do not mention the command with which a node identifies itself. */
const USER = 'user app on >pw ~shop:* &* +@read +@write +@connection +@pubsub +cluster|topology';

test('a Nuthatch cluster', async (t) => {
  const cluster = await withAclFile(USER, (aclFile) =>
    startTestCluster({ shards: 3, replicas: 0, node: { aclFile }, writeLeaseMs: LONG_WRITE_LEASE_MS }),
  );
  t.onTestFinished(() => cluster.stop());
  await assertWrongNodeIsRefused(t, cluster.urls[0].replace('//', '//app:pw@'), { hasTagsOnEachShard: true });
});

const LATEST = RELEASES[RELEASES.length - 1];

test('a cluster of released nodes', skipFor(missingRelease(LATEST)), async (t) => {
  const cluster = new ProcessCluster();
  t.onTestFinished(() => cluster.stop());
  await cluster.create(2, await buildRelease(LATEST));
  await assertWrongNodeIsRefused(t, cluster.urls[0], { hasTagsOnEachShard: true });
});

describe('a Redis Cluster', skipFor(missingRedis()), () => {
  let cluster: RedisCluster;
  beforeAll(async () => {
    cluster = await RedisCluster.start('redis-server', { replicasPerPrimary: 0, nodeTimeoutMs: 15_000 });
  });
  afterAll(() => cluster.stop());
  const setUser = (name: string, ...rules: string[]): Promise<unknown> =>
    Promise.all(
      cluster.ports.map((_, node) =>
        cluster.call(node, 'ACL', 'SETUSER', name, 'on', '>pw', '~*', '&*', '+@all', ...rules),
      ),
    );
  const urlOf = (user: string): string => cluster.urls[0].replace('//', `//${user}:pw@`);

  test('another node is refused', async (t) => {
    await setUser('app', '-cluster|myid');
    await assertWrongNodeIsRefused(t, urlOf('app'), { hasTagsOnEachShard: false });
  });

  test('a standalone server is refused, with a warning if nobody listens', async (t) => {
    const server = (await startRedis()) as TestServer;
    t.onTestFinished(() => server.stop());
    const natMap = { [`127.0.0.1:${cluster.ports[1]}`]: `127.0.0.1:${server.port}` };
    const warned = once(process, 'warning');
    const cache = await open(t, { url: cluster.urls[0], connection: { natMap } });
    await assert.rejects(cache.clear());
    assert.match((await warned)[0].message, /is not a node of a cluster, but the cluster lists the node/);
  });

  test('a node that may not identify itself is used, with a warning', async (t) => {
    await setUser('limited', '-cluster|nodes');
    const warned = once(process, 'warning');
    const cache = await open(t, { url: urlOf('limited') });
    await cache.set('k', 1);
    assert.equal(await cache.get('k'), 1);
    assert.match((await warned)[0].message, /denies CLUSTER NODES.* Add \+cluster\|nodes /);
  });
});

test('a Redis primary that returns as an empty node is accepted', skipFor(missingRedis()), async (t) => {
  const cluster = await RedisCluster.start('redis-server', { replicasPerPrimary: 0, nodeTimeoutMs: 15_000 });
  t.onTestFinished(() => cluster.stop());
  const cache = await open(t, { url: cluster.urls[0] });
  await eventually(() => succeeds(cache.clear()), 'every primary is connected', POLL);
  const id = String(await cluster.call(1, 'CLUSTER', 'MYID'));
  const slots = [...(await cluster.slotsOf(1))].map(String);

  await cluster.call(1, 'CLUSTER', 'RESET', 'HARD');
  await cluster.kill(1);
  await cluster.restart(1);
  for (const node of [0, 2]) await cluster.call(node, 'CLUSTER', 'FORGET', id);
  await cluster.call(1, 'CLUSTER', 'ADDSLOTS', ...slots);
  await cluster.call(1, 'CLUSTER', 'MEET', '127.0.0.1', String(cluster.ports[0]));
  await cluster.ready();

  await eventually(() => succeeds(cache.clear()), 'the new node is accepted', POLL);
  await cache.setMany(new Map(KEYS.map((key) => [key, 1])));
  assert.equal((await cache.getMany(KEYS)).filter(Boolean).length, KEYS.length);
});

/** Leads the address of one primary to another primary, and later corrects it. */
async function assertWrongNodeIsRefused(
  t: TestContext,
  url: string,
  { hasTagsOnEachShard }: { hasTagsOnEachShard: boolean },
): Promise<void> {
  const direct = await open(t, { url });
  const fill = (cache: Cache): Promise<void> =>
    cache.setMany(new Map(KEYS.map((key) => [key, 1])), { tags: ['red'] });
  const count = async (): Promise<number> => (await direct.getMany(KEYS)).filter(Boolean).length;
  await fill(direct);
  const primaries = await Promise.all(KEYS.map(async (key) => (await direct.explain(key)).place?.primary));
  const [right, wrong] = new Set(primaries);

  let isStale = true;
  const natMap = (address: string): string | undefined => (isStale && address === right ? wrong : undefined);
  const cache = create(t, { url, invalidationDeadline: '1s', connection: { natMap } });
  const problems: string[] = [];
  const changed = new Set<string | undefined>();
  // Without a listener from the start, this cache would use up the warning, which a process emits only once.
  cache.on('cacheError', ({ error }) => problems.push(error.message));
  cache.on('invalidate', ({ key }) => changed.add(key));
  await cache.ready();
  if (hasTagsOnEachShard) await assert.rejects(cache.deleteByTag('red'), { code: 'INVALIDATION_PENDING' });
  await assert.rejects(cache.clear());
  const refusal = /is the node \w{40}, but the cluster lists the node \w{40} there.* connection\.natMap/;
  await eventually(() => refusal.test(problems.join()), 'the wrong node is reported', POLL);

  isStale = false;
  await eventually(() => cache.stats().pendingInvalidations === 0, 'the tag reaches every shard', POLL);
  if (hasTagsOnEachShard) assert.equal(await count(), 0);
  await eventually(
    async () => {
      await fill(direct);
      return KEYS.every((key) => changed.has(key));
    },
    'the changes of every shard are reported',
    POLL,
  );
  await eventually(() => succeeds(cache.clear()), 'the connection finds the right node', POLL);
  assert.equal(await count(), 0);
}

async function open(t: TestContext, options: CacheOptions): Promise<Cache> {
  const cache = create(t, options);
  await cache.ready();
  return cache;
}

function create(t: TestContext, options: CacheOptions): Cache {
  const own = asOwnProcess();
  const cache = createCache({
    prefix: 'shop:',
    deadline: '10s',
    ...options,
    connection: { ...own.connection, ...options.connection },
  });
  t.onTestFinished(() => cache.close());
  return cache;
}
