/** The model test (model/model-test.ts) on all engines to which a cache connects by itself. */

import { installed, missingRedis } from '../harness/servers.js';
import { sized } from '../harness/test-size.js';
import { clusterEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';
import { testModel } from './model-test.js';

const RUNS = sized({ usual: 12, full: 300 });

testModel('memory', memoryEngine, RUNS);
testModel('a node', nodeEngine, RUNS);
testModel('two independent nodes', () => nodeEngine(2), RUNS / 2);
testModel('a cluster of three shards', clusterEngine, RUNS);
testModel('Redis', redisEngine, RUNS, missingRedis());
testModel('a Redis Cluster', () => redisEngine({ isCluster: true }), RUNS, missingRedis());
testModel(
  'Redis without TIME in scripts',
  () => redisEngine({ isServerless: true }),
  RUNS / 2,
  missingRedis(),
);
// Valkey is tested only where it is installed.
if (installed('valkey-server'))
  testModel('Valkey', () => redisEngine({ program: 'valkey-server' }), RUNS / 2);
