/** The model test of keys that are expired during their loads (model/expired-model.ts) on all engines, and against its mutants. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { LoadLeases } from '#layers/store';
import { override } from '#src/client/mutant.testkit.js';
import { OutdatedLoads } from '#src/engines/drivers/redis/outdated-loads.js';
import { LeaseTable } from '#src/store/lease-table.js';
import { ioredisLibrary } from '../conformance/existing-clients.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { sized } from '../harness/test-size.js';
import { clusterEngine, type ModelEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';
import { checkExpiredLoads } from './expired-model.js';

const RUNS = sized({ usual: 30, full: 150 });

function testOn(name: string, start: () => Promise<ModelEngine>, skip: string | false = false): void {
  test(`${name}: a value that is expired all the time advances`, skipFor(skip), async (t) => {
    const engine = await start();
    t.onTestFinished(() => engine.stop());
    await checkExpiredLoads(engine, RUNS);
  });
}

testOn('memory', memoryEngine);
testOn('a node', nodeEngine);
testOn('a cluster of three shards', clusterEngine);
testOn('Redis', redisEngine, missingRedis());
testOn('a Redis Cluster', () => redisEngine({ isCluster: true }), missingRedis());
testOn('ioredis', () => redisEngine({ makeClient: ioredisLibrary().one }), missingRedis());

test('the model detects the mutants of Redis', skipFor(missingRedis()), async (t) => {
  const engine = await redisEngine();
  t.onTestFinished(() => engine.stop());
  for (const [apply, symptom] of [
    [override(OutdatedLoads, 'take', () => () => undefined), /does not advance/],
    [override(OutdatedLoads, 'unprovenTags', () => () => []), /after a delete/],
  ] as const) {
    const undo = apply();
    await assert.rejects(checkExpiredLoads(engine, 500).finally(undo), symptom);
  }
});

const mutants = {
  forgetsOutdatedLoads: {
    apply: override(LeaseTable, 'findOutdated', () => () => undefined),
    symptom: /does not advance/,
  },
  takesExpiredTagForDeleted: {
    apply: override(
      LeaseTable,
      'tagChanged',
      (original) =>
        function (this: LeaseTable, hash) {
          original.call(this, hash);
        },
    ),
    symptom: /does not advance/,
  },
  takesDeletedTagForExpired: {
    apply: override(
      LeaseTable,
      'tagChanged',
      (original) =>
        function (this: LeaseTable, hash) {
          original.call(this, hash, true);
        },
    ),
    symptom: /after a delete/,
  },
  takesWriteForExpiry: {
    apply: override(
      LoadLeases,
      'changed',
      () =>
        function (this: LoadLeases, ...key) {
          this.expired(...key, 0);
        },
    ),
    symptom: /after a delete/,
  },
  keepsEarlierLoads: {
    apply: override(
      LeaseTable,
      'keepOutdated',
      (original) =>
        function (this: LeaseTable, record, grants) {
          const earlier = record.state?.kind === 'outdated' ? record.state.grants : [];
          original.call(this, record, [...new Set([...earlier, ...grants])]);
        },
    ),
    symptom: /back in time/,
  },
};

for (const [name, { apply, symptom }] of Object.entries(mutants))
  test(`the model detects the mutant ${name}`, async (t) => {
    t.onTestFinished(apply());
    await assert.rejects(checkExpiredLoads(await memoryEngine(), 500), symptom);
  });
