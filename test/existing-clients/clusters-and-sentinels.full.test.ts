/**
 * Clients of all libraries that a cache accepts, with real clusters and Sentinels: the suite of engines, and the loss of
 * a primary.
 */

import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import { textSlot } from '#layers/base';
import { type Cache, type CacheOptions, createCache, type ExistingClient } from '#layers/client';
import { testEngine } from '../conformance/conformance.js';
import {
  ioredisLibrary,
  type MakeClient,
  nodeRedisLibrary,
  otherLibraries,
} from '../conformance/existing-clients.js';
import { existingClients, startProxiedClusterWorld, startRedisWorld } from '../conformance/redis-world.js';
import { SentinelServers } from '../conformance/sentinel-world.js';
import { eventually } from '../harness/eventually.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const PROGRAM = 'redis-server';
const traits = { freesOnClose: false, readsPlainly: false, tracks: false };
const others = otherLibraries();
const skip =
  missingRedis() || (others === undefined && 'other libraries are missing: npm run tool -- install');
const libraries = { ioredis: ioredisLibrary(), 'node-redis': nodeRedisLibrary(), ...others };

for (const [name, { cluster }] of Object.entries(libraries))
  testEngine(
    `a cluster, ${name}`,
    () => startProxiedClusterWorld(PROGRAM, existingClients(cluster)),
    traits,
    skip,
  );
// The other libraries are used as those that conformance-existing-clients.long.test.ts tests.
for (const name of ['node-redis 4', 'valkey-glide'] as const) {
  const start = () => startRedisWorld(PROGRAM, existingClients(others?.[name].one ?? libraries.ioredis.one));
  testEngine(`one server, ${name}`, start, traits, skip);
}

/** Long enough for servers that are well on a busy machine. */
const DEADLINE = '2s';
const DOWN_AFTER_MS = 1_000;
const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`);

/** Reads all keys. Returns those that had to be loaded. */
async function readAll(cache: Cache): Promise<Set<string>> {
  const loaded = new Set<string>();
  const read = async (key: string): Promise<void> => {
    const value = await cache.getOrLoad(key, () => {
      loaded.add(key);
      return key;
    });
    assert.equal(value, key);
  };
  await Promise.all(KEYS.map(read));
  // Without a connection, nothing before this waits for the network.
  await new Promise(setImmediate);
  return loaded;
}

async function withCache(
  make: MakeClient,
  port: number,
  body: (cache: Cache, client: ExistingClient) => Promise<void>,
  options: CacheOptions = {},
): Promise<void> {
  const { client, end } = await make(port);
  const cache = createCache({
    redis: client,
    prefix: 'shop:',
    ttl: '1h',
    earlyRefresh: false,
    deadline: DEADLINE,
    ...options,
  });
  // Without listeners there would be warnings.
  cache.on('cacheError', () => {});
  try {
    await cache.ready();
    await readAll(cache);
    await body(cache, client);
  } finally {
    await cache.close();
    end();
  }
}

/** Servers go on with their keys while others are away. */
const startCluster = (): Promise<RedisCluster> =>
  RedisCluster.start(PROGRAM, { args: ['--cluster-require-full-coverage', 'no'] });

describe('clients that send reads to replicas', skipFor(skip), () => {
  test('the cache reads no values and no tags from replicas', async () => {
    const cluster = await startCluster();
    /** How often replicas were read, also by scripts. */
    const reads = async (): Promise<number> => {
      const stats = await Promise.all([3, 4, 5].map((node) => cluster.call(node, 'INFO', 'commandstats')));
      const counts = stats.join('\n').matchAll(/^cmdstat_(?:get|getrange):calls=(\d+)/gm);
      return [...counts].reduce((sum, [, calls]) => sum + Number(calls), 0);
    };
    try {
      for (const [name, { replicas: make }] of Object.entries(libraries)) {
        const before = await reads();
        const body = async (cache: Cache, client: ExistingClient): Promise<void> => {
          for (const key of KEYS) await cache.set(key, key, { tags: [`of ${key}`] });
          for (const key of KEYS) assert.equal(await cache.get(key), key);
          await cache.deleteByTag('of k0');
          assert.equal(await cache.get('k0'), undefined);
          assert.equal(await reads(), before, name);
          // By itself the client does read there, though not every time.
          const own = client as unknown as { get(key: string): Promise<unknown> };
          await eventually(async () => {
            await own.get('k');
            return (await reads()) > before;
          }, `${name} reads at a replica`);
        };
        await withCache(make, cluster.ports[1], body);
      }
    } finally {
      await cluster.stop();
    }
  });
});

describe('when a primary of a cluster is killed', skipFor(skip), () => {
  for (const [name, { cluster: make }] of Object.entries(libraries)) {
    test(`the keys of the dead primary are cached again after the failover, and all others all the time: ${name}`, async () => {
      const cluster = await startCluster();
      const slots = await cluster.slotsOf(0);
      const lost = new Set(KEYS.filter((key) => slots.has(textSlot(`shop:${key}`))));
      assert.ok(lost.size > 0 && lost.size < KEYS.length);
      try {
        await withCache(make, cluster.ports[1], async (cache) => {
          await cluster.kill(0);
          await eventually(async () => {
            const loaded = await readAll(cache);
            // GLIDE holds up all commands for a moment while it looks for the new primary.
            if (name !== 'valkey-glide')
              for (const key of loaded) assert.ok(lost.has(key), `${key} is of another server`);
            return loaded.size === 0;
          }, 'all keys are cached again');
          assert.equal(await cache.delete('k0'), true);
          assert.equal(await cache.clear(), KEYS.length - 1);
        });
      } finally {
        await cluster.stop();
      }
    });
  }

  test('without a replica, clear fails and says so', async () => {
    const cluster = await startCluster();
    // `clear` begins with the key that equals the prefix.
    const victim = (await cluster.slotsOf(0)).has(textSlot('shop:')) ? 1 : 0;
    const replica = victim + 3;
    // ioredis sends CLUSTER SLOTS to a random primary, and tries another one 100 ms after it has picked the dead one.
    const options = { invalidationDeadline: '3s' } as const;
    try {
      const body = async (cache: Cache): Promise<void> => {
        await cluster.kill(replica);
        await cluster.kill(victim);
        const error = { retryable: true, message: /primary 127.0.0.1:\d+ cannot be read/ };
        await assert.rejects(cache.clear(), error);
      };
      await withCache(libraries.ioredis.cluster, cluster.ports[2], body, options);
    } finally {
      await cluster.stop();
    }
  });
});

describe('while a slot migrates', skipFor(skip), () => {
  const EMPTY = 2;

  /** Starts three primaries, and gives the slots of the last one to the first, as if the last one had just been added. */
  async function startWithEmptyPrimary(): Promise<RedisCluster> {
    const cluster = await RedisCluster.start(PROGRAM, { replicasPerPrimary: 0, nodeTimeoutMs: 5_000 });
    const slots = [...(await cluster.slotsOf(EMPTY))].map(String);
    await cluster.call(EMPTY, 'CLUSTER', 'FLUSHSLOTS');
    await eventually(async () => {
      await cluster.call(0, 'CLUSTER', 'DELSLOTS', ...slots);
      return (await cluster.call(0, 'CLUSTER', 'ADDSLOTS', ...slots)) === 'OK';
    }, 'the first primary has taken the slots');
    await cluster.call(0, 'CLUSTER', 'BUMPEPOCH');
    await cluster.ready();
    return cluster;
  }

  test('clear deletes the keys on both nodes, even if the importing one owns no slot yet', async (t) => {
    const cluster = await startWithEmptyPrimary();
    t.onTestFinished(() => cluster.stop());
    const situations = [
      { prefix: 'shop:', key: 'shop:moved', isToEmpty: true },
      // The scan first tries to reach a primary through this key.
      { prefix: 'shop:', key: 'shop:0', isToEmpty: false },
      { prefix: '{shop}:', key: '{shop}:moved', isToEmpty: false },
      { prefix: '{shop}:', key: '{shop}:moved', isToEmpty: true },
    ];
    for (const [name, { cluster: make }] of Object.entries(libraries)) {
      for (const { prefix, key, isToEmpty } of situations) {
        // node-redis cannot follow a redirection to a node without slots, so `clear` rejects.
        if (isToEmpty && name.startsWith('node-redis')) continue;
        const body = async (cache: Cache): Promise<void> => {
          const slot = textSlot(key);
          const from = Number(await cluster.ownerOf(slot));
          const to = isToEmpty ? EMPTY : 1 - from;
          await cluster.call(from, 'SET', key, '"stale"');
          await cluster.beginMove(slot, from, to);
          await cluster.migrate(from, to, [key]);
          await cache.clear();
          const sizes = await Promise.all(cluster.ports.map((_, node) => cluster.call(node, 'DBSIZE')));
          assert.deepEqual(sizes.map(Number), [0, 0, 0], `${name}: ${key} to node ${to}`);
          for (const node of [from, to])
            await cluster.call(node, 'CLUSTER', 'SETSLOT', String(slot), 'STABLE');
        };
        await withCache(make, cluster.ports[0], body, { prefix });
      }
    }
  });

  test('a call that two nodes keep redirecting to each other is retryable', async (t) => {
    const cluster = await RedisCluster.start(PROGRAM, { replicasPerPrimary: 0, nodeTimeoutMs: 5_000 });
    t.onTestFinished(() => cluster.stop());
    const slot = textSlot('shop:visits');
    const owner = Number(await cluster.ownerOf(slot));
    const target = String(await cluster.call((owner + 1) % 3, 'CLUSTER', 'MYID'));
    // The target is not importing the slot, so it answers each ASK with a MOVED.
    await cluster.call(owner, 'CLUSTER', 'SETSLOT', String(slot), 'MIGRATING', target);
    for (const [name, { cluster: make }] of Object.entries(libraries))
      await withCache(make, cluster.ports[0], (cache) =>
        assert.rejects(cache.increment('visits'), { retryable: true }, name),
      );
  });
});

describe('when Sentinels replace the primary', skipFor(skip), () => {
  for (const [name, { sentinel: make }] of Object.entries(libraries)) {
    if (make === undefined) continue;
    test(`the cache continues with the new primary: ${name}`, async () => {
      const servers = await SentinelServers.start(PROGRAM, DOWN_AFTER_MS);
      const { primary, replica } = servers;
      try {
        await withCache(make, servers.sentinels[0].port, async (cache) => {
          primary.server.signal('SIGKILL');
          await primary.server.stop();
          await eventually(async () => (await readAll(cache)).size === 0, 'all keys are cached again');
          assert.equal(await cache.delete('k0'), true);
          // The Sentinels have closed its connections.
          await replica.admin.ready();
          assert.equal(await replica.admin.call(['EXISTS', 'shop:k0']), 0);
          assert.equal(await replica.admin.call(['EXISTS', 'shop:k1']), 1);
        });
      } finally {
        await servers.stop();
      }
    });
  }
});
