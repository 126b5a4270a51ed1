/** The model test of the Next.js handlers (model/next-model.ts) on each kind of server. */

import { ioredisLibrary } from '../conformance/existing-clients.js';
import { installed, missingRedis } from '../harness/servers.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { clusterEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';
import { testNextModel } from './next-model.js';

const RUNS = sized({ usual: 1, full: 3 });

testNextModel('memory', memoryEngine, RUNS + 1);
testNextModel('a node', nodeEngine, RUNS);
testNextModel('Redis', redisEngine, RUNS, missingRedis());
if (isFullRun) {
  testNextModel('a cluster of three shards', clusterEngine, RUNS);
  testNextModel('a Redis Cluster', () => redisEngine({ isCluster: true }), RUNS, missingRedis());
  testNextModel(
    'an existing client',
    () => redisEngine({ makeClient: ioredisLibrary().one }),
    RUNS,
    missingRedis(),
  );
  if (installed('valkey-server'))
    testNextModel('Valkey', () => redisEngine({ program: 'valkey-server' }), RUNS);
}
