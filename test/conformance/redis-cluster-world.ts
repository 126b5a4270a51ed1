/** Runs the conformance suite on a real cluster of Redis or Valkey servers. */

import { Random, textSlot } from '#layers/base';
import { ClusterRouter } from '#src/engines/routing/cluster/cluster-router.js';
import { redisClusterKind } from '#src/engines/routing/cluster/redis/redis-cluster.js';
import { hostTime } from '#src/engines/time/time-source.js';
import { PATIENT } from '../harness/patient-connection.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import type { EngineWorld } from './world.js';

/** The clock of a real cluster cannot be advanced, so the tests wait. */
export async function startRedisClusterWorld(program: string): Promise<EngineWorld> {
  const cluster = await RedisCluster.start(program);
  const seeds = cluster.ports.map((port) => ({ port, ...PATIENT, maxRetryMs: 50 }));
  let seed = 1;
  return {
    connect(engineOptions, listener) {
      const options = {
        ...engineOptions,
        seeds,
        reads: 'primary' as const,
        time: hostTime,
        random: new Random(seed++),
      };
      return new ClusterRouter({ ...options, kind: redisClusterKind('redis', 'primary') }, listener);
    },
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
