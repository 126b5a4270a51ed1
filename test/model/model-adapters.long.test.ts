/** The model test (model/model-test.ts) through Keyv, cache-manager and the cache manager of the NestJS module. */

import { missingFramework } from '../harness/framework-project.js';
import { missingRedis } from '../harness/servers.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { adapterCommands } from './adapter-commands.js';
import { clusterEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';
import { testModel } from './model-test.js';

const RUNS = sized({ usual: 6, full: 24 });
const sequences = { mixes: [adapterCommands], seedOffset: 0 };
const skip = missingFramework('cache-manager');

testModel('a node', nodeEngine, RUNS, skip, sequences);
testModel('Redis', redisEngine, RUNS, skip || missingRedis(), sequences);
if (isFullRun) {
  testModel('memory', memoryEngine, RUNS, skip, sequences);
  testModel('a cluster of three shards', clusterEngine, RUNS, skip, sequences);
  testModel(
    'a Redis Cluster',
    () => redisEngine({ isCluster: true }),
    RUNS,
    skip || missingRedis(),
    sequences,
  );
}
