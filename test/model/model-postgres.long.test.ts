/** The model test (model/model-test.ts) through `nuthatch/postgres`, on each kind of cache server and a real PostgreSQL. */

import { afterAll, beforeAll, describe, vi } from 'vitest';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { ioredisLibrary, nodeRedisLibrary } from '../conformance/existing-clients.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { installed, missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { startServer } from '../postgres/shop.js';
import { clusterEngine, type ModelEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';
import { followedSequences } from './followed-commands.js';
import { testModel } from './model-test.js';

vi.setConfig({ maxConcurrency: 4 });

const RUNS = sized({ usual: 1, full: 2 });

// The sequences spend much of their time waiting for elections, so several engines run side by side.
describe('followed reads', { ...skipFor(missingPostgres), concurrent: true }, () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer({ max_connections: 200 });
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  let engines = 0;
  const testOn = (name: string, start: () => Promise<ModelEngine>, skip: string | false = false): void =>
    testModel(
      name,
      start,
      RUNS,
      skip,
      followedSequences(() => postgres, 1_000 * engines++),
    );
  const noRedis = missingRedis();

  testOn('a Redis Cluster', () => redisEngine({ isCluster: true }), noRedis);
  testOn('a cluster of three shards', clusterEngine);
  testOn('memory', memoryEngine);
  testOn('a node', nodeEngine);
  testOn('Redis', redisEngine, noRedis);
  if (!isFullRun) return;
  testOn('two independent nodes', () => nodeEngine(2));
  testOn('ioredis', () => redisEngine({ makeClient: ioredisLibrary().one, hasKeyPrefix: true }), noRedis);
  testOn('Redis without TIME in scripts', () => redisEngine({ isServerless: true }), noRedis);
  const { cluster } = nodeRedisLibrary();
  testOn('node-redis with a cluster', () => redisEngine({ isCluster: true, makeClient: cluster }), noRedis);
  if (installed('valkey-server')) testOn('Valkey', () => redisEngine({ program: 'valkey-server' }));
});
