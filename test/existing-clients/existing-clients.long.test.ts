/** Caches over a client that the application has already. clusters-and-sentinels.full.test.ts has further kinds. */

import assert from 'node:assert/strict';
import { Cluster, Redis } from 'ioredis';
import { createClient, createClientPool, createCluster, createSentinel } from 'redis';
import { afterAll, beforeAll, describe, test } from 'vitest';
import {
  type Cache,
  ClientOptionsError,
  createCache,
  type ExistingClient,
  jsonSerializer,
  type NodeRedisClient,
} from '#layers/client';
import { ALL_VALUES } from '#src/engines/changes/interest.testkit.js';
import { type Engine, returnAnswer, silentListener } from '#src/engines/drivers/engine.js';
import { createExistingClientEngine } from '#src/engines/routing/existing-clients/create-engine.js';
import { ioredisLibrary, nodeRedisLibrary } from '../conformance/existing-clients.js';
import { existingClients, startRedisWorld } from '../conformance/redis-world.js';
import { DEADLINE_MS, EngineClient, failsWith, Stage } from '../conformance/world.js';
import { freePort } from '../harness/ports.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const skip = missingRedis();
const options = { serializer: jsonSerializer, leaseMs: 5_000 };
const host = {
  ...silentListener,
  stamp: () => 0,
};
const DEADLINE = '10s';

interface PrefixedClient {
  readonly client: ExistingClient;
  end(): void;
}

describe('caches over a client that is there already', skipFor(skip), () => {
  let server: TestServer;
  let plain: Redis;
  beforeAll(async () => {
    server = (await startRedis()) as TestServer;
    plain = new Redis({ port: server.port });
  });
  afterAll(async () => {
    plain?.disconnect();
    await server?.stop();
  });

  function over(client: ExistingClient, prefix = ''): Cache {
    return createCache({
      redis: client,
      prefix,
      deadline: DEADLINE,
      invalidationDeadline: DEADLINE,
      staleWhileRevalidate: '1h',
    });
  }

  async function nodeRedis(keyPrefix?: string | Buffer): Promise<ReturnType<typeof createClient>> {
    const client = createClient({
      socket: { port: server.port },
      ...(keyPrefix !== undefined && { keyPrefix }),
    });
    client.on('error', () => {});
    await client.connect();
    return client as ReturnType<typeof createClient>;
  }

  const prefix = 'app[1]*:';
  const prefixed: Record<string, () => Promise<PrefixedClient>> = {
    ioredis: async () => {
      const client = new Redis({ port: server.port, keyPrefix: prefix });
      return { client, end: () => client.disconnect() };
    },
    'node-redis': async () => {
      const client = await nodeRedis(prefix);
      return { client, end: () => client.destroy() };
    },
    'node-redis, the prefix as bytes': async () => {
      const client = await nodeRedis(Buffer.from(prefix));
      return { client, end: () => client.destroy() };
    },
  };
  for (const [name, connect] of Object.entries(prefixed)) {
    test(`the prefix of a client is before all keys, and nothing else is cleared: ${name}`, async () => {
      const { client, end } = await connect();
      const caches = [over(client), over(client, 'part:')];
      const [cache, part] = caches;
      try {
        await plain.flushall();
        await plain.mset('of another', '1', 'part:x', '2', 'app1:x', '3');
        await cache.ready();
        assert.equal(await cache.getOrLoad('a', () => 'loaded'), 'loaded');
        await cache.set('grüße', 1);
        await part.set('b', 2);
        // A delete by prefix leaves the key of this tag behind for a minute.
        const anyKey = '\0tag:nuthatch-keys';
        const keys = async (): Promise<string[]> =>
          (await plain.keys('*')).filter((key) => !key.endsWith(anyKey)).sort();
        const others = ['app1:x', 'of another', 'part:x'];
        assert.deepEqual(await keys(), [...others, `${prefix}a`, `${prefix}grüße`, `${prefix}part:b`].sort());
        assert.equal(await cache.get('a'), 'loaded');
        await cache.delete('a');
        assert.equal(await cache.get('a'), undefined);
        assert.equal(await part.clear(), 1);
        assert.deepEqual(await keys(), [...others, `${prefix}grüße`].sort());
        // The application's other keys have the prefix of its client too.
        await assert.rejects(cache.clear(), { code: 'ARGUMENT' });
        assert.equal(await cache.deleteByPrefix('gr'), 1);
        assert.deepEqual(await keys(), others);
      } finally {
        for (const each of caches) each.close();
        end();
      }
    });
  }

  test('a client of node-redis 4 in its legacy mode is used by its functions that return promises', async () => {
    const client = await nodeRedis();
    // As that version has it: `sendCommand` takes a callback and returns nothing.
    const legacy = {
      isReady: true,
      options: { legacyMode: true },
      v4: { sendCommand: client.sendCommand.bind(client) },
      sendCommand: () => undefined,
      select: () => undefined,
      on: client.on.bind(client),
      off: client.off.bind(client),
    };
    const cache = over(legacy as unknown as NodeRedisClient);
    try {
      await cache.ready();
      await cache.set('legacy', 1);
      assert.equal(await cache.get('legacy'), 1);
    } finally {
      cache.close();
      client.destroy();
    }
    assert.throws(() => over(client.legacy() as unknown as NodeRedisClient), {
      message: /client comes from legacy\(\) of node-redis.*Pass the original client/,
    });
  });

  test('a client has one listener for each event, whatever the number of caches, and none when all are closed', async () => {
    const ioredis = new Redis({ port: server.port });
    const client = await nodeRedis();
    // It listens itself until it is connected.
    await ioredis.ping();
    try {
      for (const emitter of [ioredis, client]) {
        const listeners = (): number[] =>
          ['ready', 'close', 'end', 'reconnecting', 'error'].map((event) => emitter.listenerCount(event));
        const unused = listeners();
        const caches = Array.from({ length: 12 }, (_, i) => over(emitter, `${i}:`));
        await Promise.all(caches.map((cache) => cache.ready()));
        assert.deepEqual(
          listeners().map((count, i) => count - unused[i]),
          [1, 1, 1, 1, 0],
        );
        await Promise.all(caches.slice(1).map((cache) => cache.close()));
        assert.equal(await caches[0].getOrLoad('k', () => 1), 1, 'the last one goes on');
        await caches[0].close();
        assert.deepEqual(listeners(), unused);
      }
    } finally {
      ioredis.disconnect();
      client.destroy();
    }
  });

  test('each cache is told when the connection is lost and when it is back', async () => {
    const client = new Redis({ port: server.port, retryStrategy: () => 1 });
    client.on('error', () => {});
    const caches = [over(client, '1:'), over(client, '2:')];
    try {
      await Promise.all(caches.map((cache) => cache.ready()));
      const told = caches.map((cache) => {
        const problems: boolean[] = [];
        return new Promise<boolean[]>((resolve) => {
          cache.on('reachable', ({ problem }) => {
            problems.push(problem !== undefined);
            if (problems.length === 2) resolve(problems);
          });
        });
      });
      await plain.client('KILL', 'ID', await client.client('ID'));
      assert.deepEqual(await Promise.all(told), [
        [true, false],
        [true, false],
      ]);
    } finally {
      for (const cache of caches) cache.close();
      client.disconnect();
    }
  });
});

test('a client object that is connected to a Nuthatch node is refused, with the advice to pass the URL', async () => {
  const server = await startNuthatch();
  const ioredis = new Redis({ port: server.port });
  const nodeRedis = createClient({ socket: { port: server.port } });
  await nodeRedis.connect();
  try {
    for (const client of [ioredis, nodeRedis]) {
      const engine = createExistingClientEngine(client, options, host);
      const error = { code: 'UNSUPPORTED_SERVER', message: /pass its URL to createCache/ };
      await assert.rejects(engine.ready(), error);
      await assert.rejects(engine.read('k', 'lease', DEADLINE_MS, returnAnswer), error);
      engine.close();
    }
  } finally {
    ioredis.disconnect();
    nodeRedis.destroy();
    await server.stop();
  }
});

for (const [name, { one }] of Object.entries({
  ioredis: ioredisLibrary(),
  'node-redis': nodeRedisLibrary(),
})) {
  test(`a write that was given up is not sent over the next connection: ${name}`, skipFor(skip), async () => {
    const world = await startRedisWorld('redis-server', existingClients(one));
    const stage = new Stage(world, { freesOnClose: false, readsPlainly: false, tracks: false });
    try {
      const writer = await stage.client();
      const key = stage.key();
      world.network?.hang();
      const late = { data: '"late"', ttlMs: 60_000, freshMs: 60_000, loadMs: 0, isAbsent: false };
      await assert.rejects(writer.engine.put(key, late, 50), failsWith(['DEADLINE'], true));
      world.network?.cut();
      await writer.hears('unreachable');
      world.network?.resume();
      await writer.hears('reachable', undefined, 2);
      // This comes after whatever the client sends again.
      assert.equal((await writer.read(key, 'look')).status, 'miss');
    } finally {
      stage.end();
      await world.stop();
    }
  });
}

describe('client objects that the application passes', skipFor(skip), () => {
  test('a client that is not connected fails at once, and is never closed', async () => {
    const port = await freePort();
    const absent = new Redis({ port, retryStrategy: () => 10_000, lazyConnect: false });
    absent.on('error', () => {});
    const notYet = createClient({ socket: { port } });
    for (const client of [absent, notYet]) {
      const engine = createExistingClientEngine(client, options, host);
      await assert.rejects(
        engine.read('k', 'lease', DEADLINE_MS, returnAnswer),
        failsWith(['NOT_CONNECTED'], true),
      );
      const ready = engine.ready();
      engine.close();
      await assert.rejects(ready, failsWith(['CLOSED'], false));
    }
    absent.disconnect();
  });

  test('a closed engine leaves no listeners on the client that it used', async () => {
    const server = await startRedis();
    const port = server?.port ?? 0;
    const ioredis = new Redis({ port });
    const nodeRedis = createClient({ socket: { port } });
    await Promise.all([ioredis.ping(), nodeRedis.connect()]);
    for (const client of [ioredis, nodeRedis] as (ExistingClient & { eventNames(): unknown[] })[]) {
      const before = client.eventNames().length;
      const used = new EngineClient((all, its) => createExistingClientEngine(client, all, its), {});
      await used.engine.ready();
      await used.hears('reachable');
      const under = assert.rejects(used.read('k'), failsWith(['CLOSED'], false));
      used.engine.close();
      await under;
      await assert.rejects(used.read('k'), failsWith(['CLOSED'], false));
      assert.equal(client.eventNames().length, before);
    }
    assert.equal(await ioredis.set('mine', '1'), 'OK', 'the client is still connected');
    assert.equal(await nodeRedis.get('mine'), '1');
    ioredis.disconnect();
    nodeRedis.destroy();
    await server?.stop();
  });

  test('with auto-pipelining, the client sends our commands as all others', async () => {
    const server = await startRedis();
    const client = new Redis({ port: server?.port ?? 0, enableAutoPipelining: true });
    const used = new EngineClient((all, its) => createExistingClientEngine(client, all, its), {});
    try {
      await used.engine.ready();
      await used.put('k', 1);
      assert.deepEqual(await Promise.all([used.hit('k'), client.exists('k')]), [1, 1]);
    } finally {
      used.engine.close();
      client.disconnect();
      await server?.stop();
    }
  });

  test('clients of clusters and Sentinels are accepted', () => {
    const lazy = { lazyConnect: true };
    const clients: ExistingClient[] = [
      new Redis({ ...lazy, sentinels: [{ port: 1 }], name: 'main' }),
      new Cluster([], lazy),
      createCluster({ rootNodes: [] }),
      createSentinel({ name: 'main', sentinelRootNodes: [] }),
    ];
    for (const client of clients) createExistingClientEngine(client, options, host).close();
  });

  test('unsupported clients and options are refused, with an alternative', () => {
    const lazy = { lazyConnect: true };
    const refused: [client: unknown, tracks: boolean, problem: RegExp][] = [
      [new Redis(lazy), true, /A near cache needs its own connection.*Pass a URL/],
      [new Redis({ ...lazy, stringNumbers: true }), false, /option stringNumbers.*Create the client without/],
      [
        new Redis({ ...lazy, role: 'slave' }),
        false,
        /replicas do not accept writes\. Create the client without/,
      ],
      [createClientPool(), false, /a node-redis pool.*Pass a client from createClient/],
      [{}, false, /not recognized\. Pass a client from ioredis, iovalkey, node-redis or @valkey/],
      [null, false, /client must come from .*, but is null\./],
      [undefined, false, /client must come from .*, but is undefined\./],
      [
        'redis://:secret@localhost',
        false,
        /^The Redis client must .*, but is a string\. To connect to a URL, use the url option\.$/,
      ],
    ];
    for (const [client, tracks, problem] of refused) {
      const make = (): Engine =>
        createExistingClientEngine(
          client as ExistingClient,
          { ...options, near: tracks ? ALL_VALUES : undefined },
          host,
        );
      assert.throws(make, (error: unknown) => {
        assert.ok(error instanceof ClientOptionsError);
        assert.match(error.problems.join(' '), problem);
        return true;
      });
    }
  });
});
