/** Runs the conformance suite on a real cluster of Redis or Valkey servers. */
import { Random, textSlot } from '#layers/base';
import { ClusterRouter } from '#src/client/routing/cluster/cluster-router.js';
import { redisCluster } from '#src/client/routing/cluster/redis/redis-cluster.js';
import { hostTime } from '#src/client/time.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { DEADLINE_MS, type EngineWorld } from './world.js';

/** A real server's clock cannot be advanced, so `pass` really waits. */
export async function startRedisClusterWorld(program: string): Promise<EngineWorld> {
  const cluster = await RedisCluster.start(program);
  const seeds = cluster.ports.map((port) => ({ port, connectDeadlineMs: DEADLINE_MS, maxRetryMs: 50 }));
  let seed = 1;
  return {
    connect: (options, host) =>
      new ClusterRouter(
        {
          ...options,
          ...{ seeds, reads: 'primary', time: hostTime, random: new Random(seed++) },
          kind: redisCluster('redis', 'primary'),
        },
        host,
      ),
    pass: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
    async plain(...words) {
      const isForAll = words[0].startsWith('FLUSH');
      const nodes = isForAll ? [0, 1, 2] : [(await cluster.ownerOf(textSlot(words[1]))) ?? 0];
      const replies = await Promise.all(nodes.map((node) => cluster.call(node, ...words)));
      return replies[0];
    },
    stop: () => cluster.stop(),
  };
}
