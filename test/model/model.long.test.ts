/** The model test (model/model-test.ts) on all engines to which a cache connects by itself. */

import assert from 'node:assert/strict';
import { PushedValues } from '#src/client/load/pushed-values.js';
import { override } from '#src/client/mutant.testkit.js';
import { PlainLeases } from '#src/engines/drivers/redis/plain-leases.js';
import { installed, missingRedis } from '../harness/servers.js';
import { sized } from '../harness/test-size.js';
import { fillUnderVolatileLru, mixes } from './commands.js';
import { clusterEngine, type ModelEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';
import { testModel } from './model-test.js';

const RUNS = sized({ usual: 12, full: 60 });

testModel('memory', memoryEngine, RUNS);
testModel('a node', async () => withPushedValues(await nodeEngine()), RUNS);
testModel('two independent nodes', () => nodeEngine(2), RUNS / 2);
testModel('a cluster of three shards', async () => withPushedValues(await clusterEngine()), RUNS);
testModel('a node that refuses writes', nodeEngine, sized({ usual: 4, full: 12 }), false, {
  mixes,
  seedOffset: 1,
  frame: (commands) => commands.toSpliced(10, 0, fillUnderVolatileLru),
});
testModel('Redis', redisEngine, RUNS, missingRedis());
testModel('a Redis Cluster', () => redisEngine({ isCluster: true }), RUNS, missingRedis());
testModel(
  'Redis without TIME in scripts',
  () => redisEngine({ isServerless: true }),
  RUNS / 2,
  missingRedis(),
);
// Valkey is tested only where it is installed.
if (installed('valkey-server')) testModel('Valkey', valkeyEngine, RUNS / 2);

/** Checks that the sequences have covered pushed values. */
function withPushedValues(engine: ModelEngine): ModelEngine {
  let pushes = 0;
  const stopCounting = override(
    PushedValues,
    'onNext',
    (onNext) =>
      function (this: PushedValues, ...pushed) {
        pushes++;
        onNext.apply(this, pushed);
      },
  )();
  const stop = async (): Promise<void> => {
    stopCounting();
    await engine.stop();
    assert.ok(pushes > 0, 'some values were pushed');
  };
  return { ...engine, stop };
}

/** Redis 7.0 needs a script for every fill, so only this engine covers the fills with `SET IFEQ`. */
async function valkeyEngine(): Promise<ModelEngine> {
  const engine = await redisEngine({ program: 'valkey-server' });
  let fills = 0;
  const stopCounting = override(
    PlainLeases,
    'fillCommand',
    (original) =>
      function (this: PlainLeases, ...given) {
        const command = original.apply(this, given);
        if (command !== undefined) fills++;
        return command;
      },
  )();
  const stop = async (): Promise<void> => {
    stopCounting();
    await engine.stop();
    assert.ok(fills > 0, 'some loads were stored without a script');
  };
  return { ...engine, stop };
}
