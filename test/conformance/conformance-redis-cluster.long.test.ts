/** The engine over real clusters of Redis and Valkey. */

import { installed, missingRedis } from '../harness/servers.js';
import { isFullRun } from '../harness/test-size.js';
import { testEngine } from './conformance.js';
import { startRedisClusterWorld } from './redis-cluster-world.js';

/** More programs can be given, such as NUTHATCH_REDIS_SERVERS=/opt/redis8/bin/redis-server. */
const given = process.env.NUTHATCH_REDIS_SERVERS?.split(',') ?? [];
const traits = { freesOnClose: false, readsPlainly: false, tracks: true, confirmsHits: true };

for (const program of ['redis-server', ...(isFullRun ? ['valkey-server'] : []), ...given]) {
  if (program === 'valkey-server' && !installed(program)) continue;
  const skip = program === 'redis-server' && missingRedis('6.2');
  testEngine(`a cluster of ${program}`, () => startRedisClusterWorld(program), traits, skip);
}
