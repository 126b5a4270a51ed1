/** The model test of loaders on real connections (model/connection-model.ts) on all kinds of engine, and against its mutant. */

import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { mutants } from '#src/client/load/owner-mutants.testkit.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { startServer } from '../postgres/shop.js';
import { runConnectionModel } from './connection-model.js';
import { clusterEngine, type ModelEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';

const ROUNDS = sized({ usual: 1, full: 5 });

describe('connections that are passed on', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
  });
  afterAll(() => postgres.stop());

  const testOn = (name: string, start: () => Promise<ModelEngine>, skip: string | false = false): void =>
    test(`${name}: no tenant gets the row of another`, skipFor(skip), (t) =>
      runConnectionModel(t, postgres, start, ROUNDS),
    );

  test('the model detects the mutant ignoresAborts', async (t) => {
    t.onTestFinished(mutants.ignoresAborts());
    await assert.rejects(runConnectionModel(t, postgres, memoryEngine, 100), /the row of another tenant/);
  });

  testOn('a node', nodeEngine);
  testOn('Redis', redisEngine, missingRedis());
  if (!isFullRun) return;
  testOn('memory', memoryEngine);
  testOn('a cluster of three shards', clusterEngine);
  testOn('a Redis Cluster', () => redisEngine({ isCluster: true }), missingRedis());
});
