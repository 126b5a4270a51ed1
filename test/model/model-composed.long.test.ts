/** The model test of nested reads (model/composed-model.ts) on all engines, and against its mutants. */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { mutants } from '#src/client/load/nested-mutants.testkit.js';
import { mutants as workingSetMutants } from '#src/client/near/working-set-mutants.testkit.js';
import { ioredisLibrary, nodeRedisLibrary } from '../conformance/existing-clients.js';
import { installed, missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { runComposedModel, testComposedModel } from './composed-model.js';
import { clusterEngine, memoryEngine, nodeEngine, redisEngine, redisRingEngine } from './engines.js';
import { resizingEngine } from './resizing-engine.js';

const RUNS = sized({ usual: 3, full: 20 });
const skip = missingRedis();

testComposedModel('a node', nodeEngine, RUNS);
testComposedModel('a cluster of three shards', clusterEngine, RUNS);
testComposedModel('a cluster whose slots move', () => resizingEngine(1), sized({ usual: 1, full: 6 }));
testComposedModel('Redis', redisEngine, RUNS, skip);
testComposedModel('a Redis Cluster', () => redisEngine({ isCluster: true }), RUNS, skip);
if (isFullRun) {
  testComposedModel('memory', memoryEngine, RUNS);
  testComposedModel('two independent nodes', () => nodeEngine(2), RUNS);
  testComposedModel('two independent Redis servers', redisRingEngine, RUNS, skip);
  testComposedModel('Redis without TIME in scripts', () => redisEngine({ isServerless: true }), RUNS, skip);
  testComposedModel(
    'ioredis',
    () => redisEngine({ makeClient: ioredisLibrary().one, hasKeyPrefix: true }),
    RUNS,
    skip,
  );
  testComposedModel(
    'node-redis with a cluster',
    () => redisEngine({ makeClient: nodeRedisLibrary().cluster, isCluster: true }),
    RUNS,
    skip,
  );
  // Valkey is tested only where it is installed.
  if (installed('valkey-server'))
    testComposedModel('Valkey', () => redisEngine({ program: 'valkey-server' }), RUNS);
}

for (const [name, kind] of [
  ['raisesNoBarrier', 'deleteByTag'],
  ['raisesNoBarrier', 'expireByTag'],
  ['ignoresBarriers', 'deleteByTag'],
  ['ignoresBarriers', 'clear'],
  ['marksNoKeys', 'delete'],
  ['ignoresMarks', 'expire'],
  ['ignoresMarks', 'set'],
  ['ignoresMarks', 'writeThrough'],
  ['prefixesSpareDependents', 'deleteByKeyPrefix'],
  ['inheritsNoTags', 'deleteByTag'],
  ['storesStaleParts', 'expireByTag'],
] as const) {
  if (isFullRun)
    test(`the model detects the mutant ${name} with ${kind}`, async (t) => {
      t.onTestFinished(mutants[name]());
      await assert.rejects(
        runComposedModel(() => nodeEngine(3), 500, [kind]),
        /were acknowledged|with stale parts was stored|strictly deep-equal/,
      );
    });
}

if (isFullRun)
  test('the model detects a working set that ignores tags', skipFor(skip), async (t) => {
    t.onTestFinished(workingSetMutants.forgetsTags());
    await assert.rejects(
      runComposedModel(redisEngine, 500, ['deleteByTag']),
      /were acknowledged.*outcome 'near'/,
    );
  });
