/** The model test of servers that may be behind (model/behind-model.ts), for each way to get there, and against its mutants. */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { afterAll, beforeAll, beforeEach, describe, type TestContext, test, vi } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { Fallbacks } from '#src/client/load/fallbacks.js';
import { override } from '#src/client/mutant.testkit.js';
import { keepEverything } from '#src/client/near/working-set.testkit.js';
import { SentinelGroup } from '#src/engines/connection/sentinel-failover.js';
import { AddressSamples } from '#src/engines/routing/behind/address-samples.pure.js';
import { PartitionWatch } from '#src/engines/routing/behind/partition-watch.js';
import { ROLE_VALID_MS, RoleWatch } from '#src/engines/routing/behind/role-watch.js';
import {
  ioredisLibrary,
  MAIN_LIBRARIES,
  nodeRedisLibrary,
  otherLibraries,
} from '../conformance/existing-clients.js';
import { SentinelServers } from '../conformance/sentinel-world.js';
import { becomesTrue, eventually, succeeds } from '../harness/eventually.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { checkServerBehind, type Trouble } from './behind-model.js';
import { callAll, urlOf } from './engines.js';

const NEAR_CACHES = {
  'the default near cache': {},
  'a full near cache': { near: { maxBytes: '1mb' } },
} as const;

function open(t: TestContext, options: CacheOptions): Cache {
  const cache = createCache({ ttl: '1h', deadline: '10s', ...options });
  t.onTestFinished(() => cache.close());
  return cache;
}

/** Starts a load balancer that sends new connections to `ports` in turn. The list may change. */
async function balancer(t: TestContext, ports: readonly number[]): Promise<TcpProxy> {
  const proxy = await TcpProxy.start(ports[0]);
  Object.defineProperty(proxy, 'targetPort', { get: () => ports[(proxy.connections - 1) % ports.length] });
  t.onTestFinished(() => proxy.stop());
  return proxy;
}

const isBypassed = (cache: Cache) => async () => (await cache.get('a')) === undefined;

async function checkSplit(
  t: TestContext,
  own: TestServer,
  other: TestServer,
  options = {},
  timeoutMs = 30_000,
) {
  const ports = [own.port];
  const cache = open(t, { url: urlOf((await balancer(t, ports)).port), ...options });
  const begin = async (): Promise<void> => {
    ports.push(other.port);
    await becomesTrue(isBypassed(cache), { timeoutMs, intervalMs: 10 });
  };
  await checkServerBehind(cache, { begin });
}

describe('Redis', skipFor(missingRedis()), () => {
  let own: TestServer;
  let other: TestServer;
  /** A primary that sends its replicas nothing. */
  let silent: TcpProxy;
  beforeAll(async () => {
    [own, other] = (await Promise.all([startRedis(), startRedis()])) as TestServer[];
    silent = await TcpProxy.start(other.port);
    silent.hang();
  });
  afterAll(() => Promise.all([silent.stop(), own.stop(), other.stop()]));

  const demotion: Required<Trouble> = {
    async begin() {
      await callAll([own.port], 'REPLICAOF', '127.0.0.1', String(silent.port));
      const knownMs = performance.now() + ROLE_VALID_MS;
      await eventually(() => performance.now() > knownMs);
    },
    end: () => callAll([own.port], 'REPLICAOF', 'NO', 'ONE'),
  };
  beforeEach(demotion.end);

  test('a primary is demoted while its connection stays open', (t) =>
    checkServerBehind(open(t, { url: urlOf(own.port) }), demotion));

  test('a full near cache notices a demotion through its heartbeat', (t) => {
    const cache = open(t, { url: urlOf(own.port), near: { maxBytes: '1mb' } });
    const begin = () => demotion.begin().then(() => eventually(isBypassed(cache)));
    return checkServerBehind(cache, { ...demotion, begin });
  });

  test('a user who may call neither ROLE nor INFO notices a demotion', async (t) => {
    await callAll([own.port], 'ACL', 'SETUSER', 'app', 'on', '>pw', '~*', '&*', '+@all', '-@dangerous');
    await checkServerBehind(open(t, { url: urlOf(own.port).replace('//', '//app:pw@') }), demotion);
  });

  const libraries = { ioredis: ioredisLibrary(), 'node-redis': nodeRedisLibrary(), ...otherLibraries() };
  for (const [name, { one }] of Object.entries(libraries))
    test(`${name}: a demotion is noticed, also by the first read of a new cache`, async (t) => {
      const { client: redis, end } = await one(
        own.port,
        MAIN_LIBRARIES.includes(name) ? 'client:' : undefined,
      );
      t.onTestFinished(end);
      await checkServerBehind(open(t, { redis }), demotion);
      await demotion.begin();
      assert.equal(await open(t, { redis }).getOrLoad('a', () => 'new'), 'new');
      assert.equal(await open(t, { redis, reads: 'any' }).getOrLoad('a', () => 'new'), 'old');
    });

  test('a cache that has landed on a replica moves to the primary, unless `reads` allows replicas', async (t) => {
    await callAll([own.port], 'SET', 'a', 'old');
    await callAll([other.port], 'SET', 'a', 'new');
    await demotion.begin();
    const cache = open(t, { url: urlOf((await balancer(t, [own.port, other.port])).port) });
    await eventually(async () => (await cache.get('a')) !== undefined, 'a read hits');
    assert.equal(await cache.get('a'), 'new');
    const tolerant = open(t, { url: urlOf(own.port), reads: 'any' });
    await eventually(() => succeeds(tolerant.ready()));
    assert.equal(await tolerant.get('a'), 'old');
  });

  for (const [name, options] of Object.entries(NEAR_CACHES))
    test(`a load balancer gains a second primary, with ${name}`, (t) => checkSplit(t, own, other, options));

  test('a name resolves to two primaries, always in the same order', async (t) => {
    const first = await TcpProxy.start(own.port);
    const second = await TcpProxy.start(other.port, { host: '127.0.0.2', port: first.port });
    const { lookup } = dns;
    const addresses = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }));
    const resolve = (_host: string, _options: unknown, done: (error: null, all: unknown) => void) =>
      setImmediate(done, null, addresses);
    Object.assign(dns, { lookup: resolve });
    t.onTestFinished(async () => {
      Object.assign(dns, { lookup });
      await Promise.all([first.stop(), second.stop()]);
    });
    const cache = open(t, { url: `redis://cache.test:${first.port}` });
    const isRefused = () =>
      cache.peek('a').then(
        () => false,
        ({ message }) => /several unrelated/.test(message),
      );
    await eventually(isRefused, 'the second server is noticed');
  });

  const mutants = {
    trustsHandshake: override(RoleWatch, 'update', () => () => {}),
    offersNoFallback: override(Fallbacks, 'offer', () => () => {}),
  };
  for (const [name, apply] of Object.entries(mutants))
    test(`the model detects the mutant ${name}`, async (t) => {
      t.onTestFinished(apply());
      await assert.rejects(
        checkServerBehind(open(t, { url: urlOf(own.port) }), demotion),
        /wrong result|is down/,
      );
    });

  test('the model detects the mutant ignoresSamples', async (t) => {
    t.onTestFinished(override(AddressSamples, 'record', () => () => undefined)());
    await assert.rejects(checkSplit(t, own, other, {}, 1_500), /wrong result/);
  });
});

describe('Nuthatch', () => {
  let nodes: TestServer[];
  beforeAll(async () => {
    nodes = await Promise.all([startNuthatch(), startNuthatch()]);
  });
  afterAll(() => Promise.all(nodes.map((node) => node.stop())));

  for (const [name, options] of Object.entries(NEAR_CACHES))
    test(`a load balancer gains a second node, with ${name}`, (t) =>
      checkSplit(t, nodes[0], nodes[1], options));
});

describe('Sentinel', skipFor(missingRedis('6.2')), () => {
  let servers: SentinelServers;
  beforeEach(async () => {
    servers = await SentinelServers.start('redis-server', 1_000);
    return () => {
      for (const server of [servers.replica.server, ...servers.sentinels]) server.signal('SIGCONT');
      return servers.stop();
    };
  });

  /** For the primary and the client, frozen processes are the same as the other side of a partition. */
  function freeze(frozen: readonly TestServer[]): () => void {
    const thaw = (): void => {
      for (const server of frozen) server.signal('SIGCONT');
    };
    for (const server of frozen) server.signal('SIGSTOP');
    return thaw;
  }

  async function checkPartition(
    t: TestContext,
    reachedSentinels: number,
    isNoticed?: () => boolean,
  ): Promise<void> {
    t.onTestFinished(keepEverything());
    const cache = open(t, { url: servers.url, invalidationDeadline: '1m' });
    let thaw = (): void => {};
    let deleted: Promise<unknown> | undefined;
    const begin = async (): Promise<void> => {
      thaw = freeze([servers.replica.server, ...servers.sentinels.slice(reachedSentinels)]);
      await eventually(isNoticed ?? isBypassed(cache), 'the partition is noticed');
      deleted = cache.delete('other');
    };
    const end = async (): Promise<void> => {
      assert.equal(
        cache.stats().pendingInvalidations,
        1,
        'the acknowledgement of this primary does not count',
      );
      thaw();
      await deleted;
    };
    await checkServerBehind(cache, { begin, end });
  }

  test('a primary is cut off together with the client and one Sentinel', (t) => checkPartition(t, 1));
  test('a primary is cut off together with the client alone', (t) => checkPartition(t, 0));

  test('a primary that keeps its replica is used while the Sentinels have no quorum', async (t) => {
    const hasQuorum = vi.spyOn(SentinelGroup.prototype, 'hasQuorum', 'get');
    t.onTestFinished(() => hasQuorum.mockRestore());
    const cache = open(t, { url: servers.url, near: false });
    await cache.set('a', 'old');
    freeze(servers.sentinels.slice(1));
    await eventually(() => hasQuorum.mock.results.at(-1)?.value === false, 'the quorum is lost');
    await eventually(async () => (await cache.get('a')) === 'old', 'the cache gives hits');
    assert.equal(await cache.delete('a'), true);
  });

  test('the model detects a client that ignores the partition', async (t) => {
    let isNoticed = false;
    const ignoring = (isCutOff: () => boolean) =>
      function (this: PartitionWatch) {
        isNoticed ||= isCutOff.call(this);
        return false;
      };
    t.onTestFinished(override(PartitionWatch, 'isCutOff', ignoring)());
    await assert.rejects(
      checkPartition(t, 1, () => isNoticed),
      /a wrong result/,
    );
  });
});
