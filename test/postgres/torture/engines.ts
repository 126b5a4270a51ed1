/** The cache servers of the torture test, and the faults that each kind survives without a documented exception. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { textSlot } from '#layers/base';
import type { NodeAddress } from '../../chaos/links.js';
import { loopback } from '../../chaos/loopback.js';
import type { ChaosNode } from '../../chaos/nodes.js';
import { ask, newestTopology, nuthatch } from '../../chaos/products.js';
import { RealCluster } from '../../chaos/real-cluster.js';
import { eventually } from '../../harness/eventually.js';
import { REDIS_DEFAULT_NODE_TIMEOUT_MS, RedisCluster } from '../../harness/redis-cluster.js';
import type { Seeded } from '../../harness/seeded.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../../harness/servers.js';

export interface Engine {
  readonly urls: readonly string[];
  /** Freezes the server, or one primary of a cluster. Unless it is replaced by itself, it also stays frozen until `work` has ended. */
  pause(ms: number, work?: Promise<void>): Promise<void>;
  /** Empties the server, or one shard of a cluster. */
  flush(): Promise<void>;
  /** Kills a primary, and restarts it after another node has taken over. */
  failOver?(): Promise<void>;
  /** Moves slots between shards. */
  resize?(): Promise<void>;
  stop(): Promise<void>;
}

export interface ClusterEngine extends Required<Engine> {
  readonly cluster: RealCluster;
  readonly password: string;
}

export const engines = {
  nuthatch: async () => oneServer(await startNuthatch()),
  cluster: nuthatchCluster,
  redis: async () => oneServer((await startRedis()) ?? assert.fail(String(missingRedis()))),
  'redis-cluster': redisCluster,
} satisfies Record<string, (random: Seeded) => Promise<Engine>>;

export type EngineName = keyof typeof engines;

const HOST = '127.0.0.1';
const SLOTS = 16_384;
const SHARDS = 2;
const REDIS_PRIMARIES = 3;
const MOVED_REDIS_SLOTS = 100;
const POLL = { intervalMs: 250 };

function oneServer(server: TestServer): Engine {
  return {
    urls: [`redis://${HOST}:${server.port}`],
    pause: (ms, work) => freeze(server.pid, ms, work),
    flush: () => send({ host: HOST, port: server.port }, '', 'FLUSHALL'),
    stop: () => server.stop(),
  };
}

/** Starts two shards with one replica each. `flags` are further options of `nuthatch start`. */
export async function nuthatchCluster(random: Seeded, flags: readonly string[] = []): Promise<ClusterEngine> {
  const network = await loopback(Array.from({ length: 2 * SHARDS }, (_, at) => `n${at + 1}`));
  // With a higher value, a node that has lost its lease may answer reads while deletes go to its successor.
  const product = nuthatch('primary', true, ['--max-stale', '500ms', ...flags]);
  const cluster = new RealCluster({
    product,
    network,
    nodes: 2 * SHARDS,
    shards: SHARDS,
    hasSmallDisks: false,
  });
  const { all } = cluster.nodes;
  const destroy = (): void => cluster.destroy(false);
  const untilHealthy = async (): Promise<void> => assert.equal(await cluster.problem(() => false), undefined);
  const primaryOf = async (slot: number): Promise<ChaosNode> =>
    (await cluster.primaryOf(slot)) ?? assert.fail(`The slot ${slot} has no primary.`);
  const shardIds = async (): Promise<number[]> =>
    (await newestTopology(all, product.password))?.shards.map(({ id }) => id) ?? [];
  const resizeTo = async (shards: number, ...command: string[]): Promise<void> => {
    await send(all[0], product.password, 'CLUSTER', ...command);
    await eventually(async () => (await shardIds()).length === shards, `there are ${shards} shards`, POLL);
    await untilHealthy();
  };

  process.once('exit', destroy);
  await cluster.form();
  await untilHealthy();
  return {
    cluster,
    password: product.password,
    urls: all.map(({ host, port }) => `redis://:${product.password}@${host}:${port}`),
    async pause(ms) {
      await cluster.stop(await primaryOf(random.below(SLOTS)), ms);
      await untilHealthy();
    },
    flush: async () => send(await primaryOf(random.below(SLOTS)), product.password, 'FLUSHALL'),
    async failOver() {
      const slot = random.below(SLOTS);
      const primary = await primaryOf(slot);
      const isReplaced = async (): Promise<boolean> =>
        ((await cluster.primaryOf(slot, primary)) ?? primary) !== primary;
      await cluster.kill(primary, () => eventually(isReplaced, 'another node takes over', POLL));
      await untilHealthy();
    },
    async resize() {
      await resizeTo(SHARDS - 1, 'REMOVESHARDS', String(random.pick(await shardIds())));
      await resizeTo(SHARDS, 'ADDSHARDS', '1');
    },
    async stop() {
      process.off('exit', destroy);
      destroy();
    },
  };
}

/** It has no replicas, because a failover of Redis can undo an invalidation. */
async function redisCluster(random: Seeded): Promise<Engine> {
  const cluster = await RedisCluster.start('redis-server', {
    primaries: REDIS_PRIMARIES,
    replicasPerPrimary: 0,
    nodeTimeoutMs: REDIS_DEFAULT_NODE_TIMEOUT_MS,
  });
  return {
    urls: cluster.urls,
    pause: (ms, work) => freeze(random.pick(cluster.pids), ms, work),
    flush: () => send({ host: HOST, port: random.pick(cluster.ports) }, '', 'FLUSHALL'),
    async resize() {
      for (let moves = 0; moves < MOVED_REDIS_SLOTS; moves++) {
        const from = random.below(REDIS_PRIMARIES);
        const key = await cluster.call(from, 'RANDOMKEY');
        await cluster.moveSlot(textSlot(String(key)), (from + 1) % REDIS_PRIMARIES);
      }
    },
    stop: () => cluster.stop(),
  };
}

async function send(node: NodeAddress, password: string, ...command: string[]): Promise<void> {
  // On a busy machine, the reply may come too late.
  assert.equal((await ask(node, password, command)) ?? 'OK', 'OK');
}

async function freeze(pid: number, ms: number, work: Promise<void> | undefined): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  await Promise.all([sleep(ms), work]).finally(() => process.kill(pid, 'SIGCONT'));
}
