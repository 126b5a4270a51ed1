/**
 * Caches over servers that refuse some of what they would like to use: users with few rights, and managed services as
 * their documentation describes them. docs/integrations/redis.md has the table.
 */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { eventually } from '../harness/eventually.js';
import { createMemoryDirectory } from '../harness/memory-directory.js';
import { asOwnProcess } from '../harness/own-process.js';
import { freePort } from '../harness/ports.js';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const LEASE_MS = 60_000;

interface Restrictions {
  /** Rules of an access list. */
  readonly refused: string;
  /** Whether values can be kept near. */
  readonly isNear: boolean;
  /** One node with all slots. */
  readonly isCluster?: boolean;
}

const ofElastiCache =
  '-acl|setuser -acl|load -acl|save -acl|deluser -bgrewriteaof -bgsave -config -debug -migrate -psync -replicaof -save -slaveof -shutdown -sync';
const ofRedisSoftware =
  '-acl|setuser -acl|load -acl|save -acl|deluser -acl|log -acl|genpass -bgrewriteaof -bgsave -lastsave -save -client|getredir -client|no-evict -client|pause -client|unpause -cluster -config|resetstat -debug -failover -latency|doctor -latency|graph -latency|help -latency|history -latency|latest -latency|reset -migrate -move -psync -replconf -replicaof -reset -role -select -shutdown -slaveof -swapdb -sync';

const restricted: Readonly<Record<string, Restrictions>> = {
  'without CLIENT': { refused: '-client', isNear: false },
  'without CLIENT TRACKING': { refused: '-client|tracking', isNear: false },
  'without CLIENT CACHING': { refused: '-client|caching', isNear: true },
  'without LATENCY': { refused: '-latency', isNear: true },
  'without dangerous commands': { refused: '-@dangerous', isNear: true },
  'ElastiCache, node-based': { refused: ofElastiCache, isNear: true },
  'ElastiCache Serverless': {
    refused: `${ofElastiCache} -acl|log -client|caching -client|getredir -client|id -client|info -client|kill -client|list -client|no-evict -client|pause -client|tracking -client|trackinginfo -client|unblock -client|unpause -fcall -fcall_ro -function -keys -lastsave -latency -memory -monitor -move -object -psubscribe -pubsub|numpat -punsubscribe -script|kill -slowlog -swapdb -wait`,
    isNear: false,
    isCluster: true,
  },
  'Memorystore for Redis': {
    refused:
      '-acl -bgrewriteaof -bgsave -client|no-evict -client|pause -client|unblock -client|unpause -cluster -command -config -debug -lastsave -migrate -monitor -replicaof -save -shutdown',
    isNear: true,
  },
  'Redis Cloud and Azure Managed Redis': { refused: ofRedisSoftware, isNear: true },
  'Redis Cloud before Redis 7.4': {
    refused: `${ofRedisSoftware} -client|tracking -client|trackinginfo -client|caching`,
    isNear: false,
  },
  Upstash: {
    refused:
      '-client|caching -client|getredir -client|kill -client|no-evict -client|pause -client|reply -client|tracking -client|trackinginfo -client|unblock -cluster -debug -latency -memory -slowlog -swapdb -wait',
    isNear: false,
  },
};

for (const isCluster of [false, true]) {
  describe(`a ${isCluster ? 'cluster' : 'Redis'} that refuses commands`, skipFor(missingRedis()), () => {
    const folder = createMemoryDirectory('nuthatch-');
    let server: TestServer;
    let admin: Connection;

    beforeAll(async () => {
      const busPort = String(await freePort());
      server = (await startRedis(
        isCluster ? ['--cluster-enabled', 'yes', '--cluster-port', busPort, '--dir', folder] : [],
      )) as TestServer;
      admin = new Connection({ port: server.port, deadlineMs: 10_000 });
      await admin.ready();
      if (!isCluster) return;
      await admin.call(['CLUSTER', 'ADDSLOTSRANGE', 0, 16_383]);
      const state = () => admin.call(['CLUSTER', 'INFO'], { decode: utf8Text });
      while (!JSON.stringify(await state()).includes('cluster_state:ok'));
    });
    afterAll(async () => {
      admin?.close();
      await server?.stop();
      rmSync(folder, { recursive: true });
    });

    for (const [name, restrictions] of Object.entries(restricted)) {
      if ((restrictions.isCluster === true) !== isCluster) continue;

      /** Two caches of a user that has all other rights; of the first, the problems are noted. */
      const withCaches = async (
        options: Partial<CacheOptions>,
        body: (a: Cache, b: Cache, problems: string[]) => Promise<void>,
      ): Promise<void> => {
        const rules = ['reset', 'on', '>secret', '~*', '&*', '+@all', ...restrictions.refused.split(' ')];
        await admin.call(['ACL', 'SETUSER', 'app', ...rules]);
        const url = `redis://app:secret@127.0.0.1:${server.port}`;
        const [a, b] = [0, 1].map(() =>
          createCache({ url, prefix: `${name}:`, deadline: '10s', ...asOwnProcess(), ...options }),
        );
        const problems: string[] = [];
        a.on('cacheError', ({ operation, error }) => problems.push(`${operation}: ${error.message}`));
        try {
          await Promise.all([a.ready(), b.ready()]);
          await body(a, b, problems);
        } finally {
          await Promise.all([a.close(), b.close()]);
        }
      };

      test(`${name}: who waits has the value long before the lease ends`, () =>
        withCaches({ lease: LEASE_MS, waitTimeout: '1h' }, waitsShortly));

      test(`${name}: all methods work, and caches are counted`, () =>
        withCaches({ groups: { db: { cap: 60 } } }, worksWhole));

      const near = { maxBytes: '1mb', ttl: '1h' } as const;
      test(`${name}: a near cache ${restrictions.isNear ? 'works' : 'keeps nothing, and says so'}`, () =>
        withCaches({ near, ttl: '1h' }, restrictions.isNear ? keepsNear : keepsNothingNear));
    }
  });
}

async function waitsShortly(a: Cache, b: Cache): Promise<void> {
  let end = (_: string): void => {};
  const loading = new Promise<void>((begun) => {
    void a.getOrLoad('shared', () => {
      begun();
      return new Promise<string>((resolve) => {
        end = resolve;
      });
    });
  });
  await loading;
  const startMs = performance.now();
  const waiting = b.getOrLoad('shared', () => 'loaded twice');
  await eventually(() => b.stats().waits > 0, 'it waits');
  end('loaded once');
  assert.equal(await waiting, 'loaded once');
  assert.ok(performance.now() - startMs < LEASE_MS / 2);
  assert.equal(await b.delete('shared'), true);
  assert.equal(await a.getOrLoad('shared', () => 'new'), 'new');
}

async function worksWhole(a: Cache, b: Cache, problems: string[]): Promise<void> {
  await a.set('k', 1);
  assert.deepEqual(await b.getMany(['k', 'none']), [1, undefined]);
  assert.equal(await b.expire('k'), true);
  assert.equal(await a.getOrLoad('k', () => 2), 2);
  assert.equal(await a.writeThrough('k', () => 3), 3);
  assert.equal((await b.peek('k'))?.value, 3);
  assert.ok((await b.clear()) >= 1);
  assert.equal(await a.get('k'), undefined);
  await eventually(() => a.stats().groups.db.share === 30, 'the other cache was counted');
  assert.deepEqual(problems, []);
}

async function keepsNear(a: Cache, b: Cache, problems: string[]): Promise<void> {
  for (let round = 0; round < 3; round++) {
    assert.equal(await a.getOrLoad('near', () => round), round);
    await eventually(() => a.stats().near?.entries === 1, 'it is near');
    assert.equal(await a.getOrLoad('near', () => 'no'), round);
    assert.equal(a.stats().nearHits, round + 1);
    await b.delete('near');
    // What was told before this answer has come.
    await a.peek('near');
  }
  const heard: (string | undefined)[] = [];
  a.on('invalidate', ({ key }) => heard.push(key));
  await eventually(() => heard.length > 0, 'the feed is open');
  await b.set('heard', 1);
  await eventually(() => heard.includes('heard'), 'it was heard');
  assert.deepEqual(problems, []);
}

async function keepsNothingNear(a: Cache, b: Cache, problems: string[]): Promise<void> {
  for (let round = 0; round < 3; round++) {
    assert.equal(await a.getOrLoad('near', () => round), round);
    assert.equal(await a.getOrLoad('near', () => 'no'), round);
    await b.delete('near');
  }
  assert.deepEqual([a.stats().nearHits, a.stats().near?.entries], [0, 0]);
  a.on('invalidate', () => {});
  await eventually(() => problems.length === 2, 'it says what it does without');
  assert.match(problems[0], /^near: .* does not report changes by other clients: NOPERM.*CLIENT TRACKING/);
  assert.match(problems[1], /^feed: .* refused a setup command/);
}

test('a server that closes idle connections is connected to again', skipFor(missingRedis()), async () => {
  const server = (await startRedis(['--timeout', '1'])) as TestServer;
  const cache = createCache({ url: `redis://127.0.0.1:${server.port}`, deadline: '10s' });
  try {
    await cache.set('k', 1);
    const seen: boolean[] = [];
    cache.on('reachable', ({ problem }) => seen.push(problem === undefined));
    await eventually(() => seen.includes(false) && seen.at(-1) === true, 'it was closed and made again');
    assert.equal(await cache.get('k'), 1);
  } finally {
    await cache.close();
    await server.stop();
  }
});
