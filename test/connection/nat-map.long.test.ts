/**
 * Real servers behind a simulated NAT. The address that a server announces belongs to a proxy. The proxy lets the other
 * servers through, but turns away clients, which it recognizes by their HELLO command.
 *
 *   other servers ──> announced address ──> server
 *   clients ─────────────── natMap ───────> server
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test, vi } from 'vitest';
import { textSlot } from '#layers/base';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { type RunningNode, startNode } from '#layers/server';
import { TestCluster, TestNode } from '#layers/testing';
import { initiatorOf } from '#layers/topology';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { createMemoryDirectory } from '../harness/memory-directory.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { missing, missingRedis, start, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy, type TcpProxyOptions } from '../harness/tcp-proxy.js';

vi.setConfig({ maxConcurrency: 3 });

const KEYS = Array.from({ length: 30 }, (_, i) => `key:${i}`);
const POLL = { intervalMs: 50 };
/** A Nuthatch node announces its real ports, so it has to announce another host. Only Linux has this address. */
const INNER_HOST = '127.0.0.2';

class Nat {
  readonly directory = createMemoryDirectory('nuthatch-nat-');
  /** The number of connections that clients have opened to an announced address. */
  turnedAway = 0;
  /** The announced addresses that a cache has passed to `map`. */
  readonly asked = new Set<string>();
  readonly #proxies = new Map<string, TcpProxy>();
  readonly #stops: (() => Promise<unknown>)[] = [];

  constructor(t: TestContext) {
    t.onTestFinished(async () => {
      for (const stop of this.#stops.reverse()) await stop();
      rmSync(this.directory, { recursive: true, force: true });
    });
  }

  /** A `natMap` function. It fails for any address that no server announces, such as that of a seed. */
  readonly map = (address: string): string => {
    this.asked.add(address);
    return `127.0.0.1:${this.#proxies.get(address)?.targetPort}`;
  };

  /** A `natMap` object, as it is written for ioredis. */
  get table(): Record<string, { host: string; port: number }> {
    return Object.fromEntries(
      [...this.#proxies].map(([address, { targetPort }]) => [
        address,
        { host: '127.0.0.1', port: targetPort },
      ]),
    );
  }

  /** Opens an address that a server can announce. The port of the server can be set later, on the proxy. */
  async announce(targetPort = 0, where: TcpProxyOptions = {}): Promise<TcpProxy> {
    const proxy = await TcpProxy.start(targetPort, {
      ...where,
      relay: (client, server) => ({
        onClientData: (chunk) => {
          if (!/^\*\d+\r\n\$5\r\nHELLO\r\n/.test(chunk.toString('latin1', 0, 20)))
            return void server.write(chunk);
          this.turnedAway++;
          client.destroy();
        },
      }),
    });
    this.#proxies.set(`${where.host ?? '127.0.0.1'}:${proxy.port}`, proxy);
    return this.own(proxy);
  }

  own<T extends { stop(): Promise<void> }>(server: T): T {
    this.#stops.push(() => server.stop());
    return server;
  }

  cache(options: CacheOptions): Cache {
    const cache = createCache({ deadline: '5s', invalidationDeadline: '30s', ttl: '1h', ...options });
    this.#stops.push(() => cache.close());
    return cache;
  }
}

/** Lets a TestCluster operate a node that announces INNER_HOST. */
class InnerNode extends TestNode {
  readonly #node: RunningNode;
  #isRunning = true;

  constructor(node: RunningNode) {
    super({}, '', false, []);
    this.#node = node;
  }

  override get isRunning(): boolean {
    return this.#isRunning;
  }

  override get address(): string {
    return `${INNER_HOST}:${this.#node.port}`;
  }

  override get control(): TestNode['control'] {
    return this.#node.cluster as TestNode['control'];
  }

  override async kill(): Promise<void> {
    if (!this.#isRunning) return;
    this.#isRunning = false;
    await this.#node.stop();
  }
}

/** Starts one shard with a replica, and two spares. */
async function startNuthatchCluster(nat: Nat): Promise<TestCluster> {
  const nodes: InnerNode[] = [];
  for (let i = 0; i < 4; i++) {
    const peers = nodes.map(({ control }) => `${INNER_HOST}:${control.busPort}`);
    const cluster = {
      busPort: 0,
      dataFolder: join(nat.directory, `${i}`),
      announceHost: INNER_HOST,
      join: peers,
    };
    const node = await startNode({ host: '127.0.0.1', port: 0, maxMemoryBytes: 2 ** 25, cluster });
    nodes.push(new InnerNode(node));
    for (const port of [node.port, nodes[i].control.busPort])
      await nat.announce(port, { host: INNER_HOST, port });
  }
  const cluster = nat.own(new TestCluster(nat.directory, nodes));
  const statuses = await Promise.all(nodes.map(({ control }) => control.status()));
  const id = initiatorOf(statuses.map((status) => ({ ...status, host: '', port: 0, busPort: 0 })));
  const { control } = nodes[statuses.findIndex(({ node }) => node === id)];
  const addresses = nodes.map(({ address }) => address);
  assert.equal(await control.begin({ shards: 1, replicas: 1, addresses }), undefined);
  await cluster.ready();
  return cluster;
}

/** Checks every kind of connection: for calls, for the `invalidate` event, to count processes, and to a region. */
async function useEverything(nat: Nat, url: string): Promise<Cache> {
  const connection = { natMap: nat.map };
  const cache = nat.cache({ url, connection, groups: { default: { cap: 10 } } });
  const other = nat.cache({
    url,
    connection: { natMap: nat.table, clientName: 'other' },
    groups: { default: { cap: 10 } },
  });
  const changed = new Set<string | undefined>();
  cache.on('invalidate', ({ key }) => changed.add(key));
  await Promise.all([cache.ready(), other.ready()]);
  await Promise.all([cache, other].map((each) => each.getOrLoad('loaded', () => 1)));
  await eventually(() => cache.stats().groups.default.share === 5, 'two processes are counted', POLL);
  const isEveryChangeSeen = async (): Promise<boolean> => {
    await Promise.all(KEYS.map((key) => other.set(key, 1)));
    return KEYS.every((key) => changed.has(key));
  };
  await eventually(isEveryChangeSeen, 'the changes of all shards arrive', POLL);

  const alsoInvalidate = [{ url, databaseLag: 0 }];
  const elsewhere = nat.cache({ memory: { maxBytes: '1mb' }, connection, alsoInvalidate });
  await elsewhere.deleteMany(KEYS);
  await elsewhere.settled();
  assert.deepEqual(new Set(await cache.getMany(KEYS)), new Set([undefined]));
  return cache;
}

async function storesAllKeys(cache: Cache, value: string): Promise<void> {
  // During a failover, `set` may fail, or only delete the key.
  const areStored = async (): Promise<boolean> => {
    await Promise.allSettled(KEYS.map((key) => cache.set(key, value)));
    return (await cache.getMany(KEYS)).every((stored) => stored === value);
  };
  await eventually(areStored, `'${value}' is stored`, POLL);
}

async function readsFromAllCopies(nat: Nat, url: string, copies: number): Promise<void> {
  nat.asked.clear();
  const reader = nat.cache({ url, connection: { natMap: nat.map }, reads: 'any', near: false });
  await reader.ready();
  for (const key of KEYS) await reader.get(key);
  assert.deepEqual([nat.asked.size, reader.stats().unreachable], [copies, []]);
  await reader.close();
}

async function startRedisCluster(
  nat: Nat,
  program: string,
  replicasPerPrimary: number,
): Promise<RedisCluster> {
  const proxies = await Promise.all(
    Array.from({ length: 3 * (1 + replicasPerPrimary) }, () => nat.announce()),
  );
  const cluster = await RedisCluster.start(program, {
    replicasPerPrimary,
    argsOf: (node) => ['--cluster-announce-port', String(proxies[node].port)],
    // The replicas connect through the proxies while the cluster is still being formed.
    spawn: (command, args, options) => {
      const numberAfter = (flag: string): number => Number(args[args.indexOf(flag) + 1]);
      for (const proxy of proxies)
        if (proxy.port === numberAfter('--cluster-announce-port')) proxy.targetPort = numberAfter('--port');
      return spawn(command, args, options);
    },
  });
  return nat.own(cluster);
}

async function ask({ port }: TestServer, ...words: string[]): Promise<string> {
  const connection = await RawConnection.open(port);
  return JSON.stringify(await connection.call(...words).finally(() => connection.close()));
}

// These tests mostly wait for the servers to agree on something.
describe('behind NAT', { concurrent: true }, () => {
  test(
    'a Nuthatch cluster works through the map, also after a resize and a failover',
    skipFor(process.platform !== 'linux' && 'needs the loopback addresses of Linux'),
    async (t) => {
      const nat = new Nat(t);
      const cluster = await startNuthatchCluster(nat);
      const url = nat.map(cluster.nodes[0].address);
      const cache = await useEverything(nat, url);
      await readsFromAllCopies(nat, url, 2);
      await cluster.addShard();
      await Promise.all(KEYS.map((key) => cache.set(key, 'resized')));
      assert.deepEqual(new Set(await cache.getMany(KEYS)), new Set(['resized']));
      assert.equal(cache.stats().cluster?.shards, 2);

      const unreachable: (string | undefined)[] = [];
      cache.on('reachable', ({ node, problem }) => problem && unreachable.push(node));
      const primary = cluster.primaryOf(KEYS[0]);
      await primary.kill();
      await storesAllKeys(cache, 'failed over');
      assert.deepEqual(unreachable, [primary.address], 'events show the announced address');
      assert.deepEqual(
        cache.stats().cluster?.nodes.toSorted(),
        cluster.nodes.map(({ address }) => address).sort(),
      );
      assert.equal(nat.turnedAway, 0);
    },
  );

  for (const [program, skip] of [
    ['redis-server', missingRedis()],
    ['valkey-server', missing('valkey-server')],
  ] as const) {
    test(
      `a cluster of ${program} works through the map, also with ASK, MOVED and a failover`,
      skipFor(skip),
      async (t) => {
        const nat = new Nat(t);
        const cluster = await startRedisCluster(nat, program, 1);
        const [url] = cluster.urls;
        const cache = await useEverything(nat, url);
        await readsFromAllCopies(nat, url, 6);

        const slot = textSlot('b');
        assert.ok(slot < 5_000, 'the first node owns the slot');
        await cache.set('b', 'moving');
        await cluster.beginMove(slot, 0, 1);
        await cluster.migrate(0, 1, ['b']);
        assert.equal(await cache.get('b'), 'moving');
        assert.ok(Number(cache.stats().cluster?.redirections) > 0);
        await cluster.moveRest(slot, 0, 1);
        assert.equal(await cache.get('b'), 'moving');

        await cluster.kill(2);
        await storesAllKeys(cache, 'failed over');
        assert.equal(nat.turnedAway, 0);
      },
    );
  }

  test(
    'the error for a cluster whose announced addresses do not work points to natMap',
    skipFor(missingRedis()),
    async (t) => {
      const nat = new Nat(t);
      const cluster = await startRedisCluster(nat, 'redis-server', 0);
      const [url] = cluster.urls;
      const warned = once(process, 'warning');
      await assert.rejects(nat.cache({ url, connection: { connectDeadlineMs: 500 } }).ready(), {
        code: 'CONNECT_FAILED',
        message: /none of the addresses that it announces can be reached\. .* set connection\.natMap/,
      });
      assert.match((await warned)[0].message, /^The cache cannot be reached.* set connection\.natMap/);
      assert.ok(nat.turnedAway > 0);

      let isMapped = false;
      const cache = nat.cache({
        url,
        connection: { natMap: (address) => (isMapped ? nat.map(address) : null) },
      });
      const problems: (Error | undefined)[] = [];
      cache.on('reachable', ({ node, problem }) => node === undefined && problems.push(problem));
      await eventually(() => problems.length === 1);
      assert.match(String(problems[0]), /Check that connection\.natMap maps each of them/);
      isMapped = true;
      await storesAllKeys(cache, 'mapped');
      await Promise.all([0, 1, 2].map((node) => cluster.kill(node)));
      await eventually(() => cache.stats().unreachable.length === 3);
      assert.deepEqual(problems.slice(1), [undefined], 'a later outage is not blamed on NAT');
    },
  );

  test(
    'the primary and the other Sentinels are found through the map',
    skipFor(missingRedis()),
    async (t) => {
      const nat = new Nat(t);
      const args = ['--dir', nat.directory, '--repl-diskless-sync-delay', '0'];
      const primary = nat.own((await startRedis(args)) as TestServer);
      const { port } = await nat.announce(primary.port);
      const replica = nat.own((await startRedis(args)) as TestServer);
      await ask(
        replica,
        'CONFIG',
        'SET',
        'replica-announce-port',
        `${(await nat.announce(replica.port)).port}`,
      );
      await ask(replica, 'REPLICAOF', '127.0.0.1', `${port}`);
      await eventually(
        async () => (await ask(replica, 'ROLE')).includes('"connected"'),
        'the replica is in sync',
        POLL,
      );
      const sentinels: TestServer[] = [];
      for (const name of ['first', 'second']) {
        const proxy = await nat.announce();
        const file = join(nat.directory, `${name}.conf`);
        writeFileSync(
          file,
          `sentinel monitor group 127.0.0.1 ${port} 2\nsentinel announce-port ${proxy.port}\n`,
        );
        const sentinel = await start(name, (own) => ['redis-server', file, '--sentinel', '--port', `${own}`]);
        proxy.targetPort = sentinel.port;
        sentinels.push(nat.own(sentinel));
      }
      const [first, second] = sentinels;
      const knowsAll = async () => (await ask(first, 'INFO', 'sentinel')).includes('slaves=1,sentinels=2');
      await eventually(knowsAll, 'the first Sentinel knows all servers', POLL);

      const cache = await useEverything(nat, `redis+sentinel://127.0.0.1:${first.port}/group`);
      await first.stop();
      await eventually(
        async () => (await ask(second, 'SENTINEL', 'FAILOVER', 'group')) === '"OK"',
        'it begins',
        POLL,
      );
      // When a Sentinel promotes a replica, it closes all client connections there, which may include this one.
      await eventually(
        async () => (await ask(replica, 'ROLE').catch(() => '')).includes('master'),
        'the replica is promoted',
        POLL,
      );
      await primary.stop();
      await storesAllKeys(cache, 'failed over');
      assert.equal(nat.turnedAway, 0);
    },
  );
});
