/** Runs the conformance suite on a real cluster of Redis or Valkey servers. */

import { Random, textSlot } from '#layers/base';
import { ClusterEngine, redisCluster } from '#layers/client';
import { toExportedOptions, toHost, toInternalEngine } from '#src/client/deprecated/engine-adapters.js';
import { ClusterRouter } from '#src/engines/routing/cluster/cluster-router.js';
import { redisClusterKind } from '#src/engines/routing/cluster/redis/redis-cluster.js';
import { hostTime } from '#src/engines/time/time-source.js';
import { PATIENT } from '../harness/patient-connection.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import type { EngineWorld } from './world.js';

/**
 * The clock of a real cluster cannot be advanced, so the tests wait. With `api` set to 'deprecated', the engine is built
 * from the deprecated exports.
 */
export async function startRedisClusterWorld(
  program: string,
  api: 'internal' | 'deprecated' = 'internal',
): Promise<EngineWorld> {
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
      if (api === 'internal')
        return new ClusterRouter({ ...options, kind: redisClusterKind('redis', 'primary') }, listener);
      const kind = redisCluster('redis', 'primary');
      return toInternalEngine(
        new ClusterEngine({ ...options, ...toExportedOptions(options), kind }, toHost(listener)),
      );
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
