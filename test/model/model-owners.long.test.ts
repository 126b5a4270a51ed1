/** The model test of loads and their callers (model/owner-model.ts) on all kinds of engine, and against its mutants. */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { mutants } from '#src/client/load/owner-mutants.testkit.js';
import { ioredisLibrary } from '../conformance/existing-clients.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { sized } from '../harness/test-size.js';
import { clusterEngine, memoryEngine, nodeEngine, redisEngine } from './engines.js';
import { runOwnerModel } from './owner-model.js';

const ROUNDS = sized({ usual: 2, full: 6 });
const skip = missingRedis();

for (const [name, start, missing] of [
  ['memory', memoryEngine, false],
  ['a node', nodeEngine, false],
  ['a cluster of three shards', clusterEngine, false],
  ['Redis', redisEngine, skip],
  ['a Redis Cluster', () => redisEngine({ isCluster: true }), skip],
  ['ioredis', () => redisEngine({ makeClient: ioredisLibrary().one }), skip],
] as const)
  test(`${name}: every load belongs to its caller`, skipFor(missing), () => runOwnerModel(start, ROUNDS));

for (const [name, violation] of [
  ['encodesElsewhere', /toJSON ran in the wrong context/],
  ['startsLazyQueryElsewhere', /a lazy query ran in the wrong context/],
  ['startsAfterAbort', /a loader started after its call had settled/],
  ['refreshesInBackground', /a loader started after its call had settled/],
  ['storesAfterTimeout', /a request got the row of another tenant/],
] as const)
  test(`the model detects the mutant ${name}`, async (t) => {
    t.onTestFinished(mutants[name]());
    await assert.rejects(runOwnerModel(nodeEngine, 100), violation);
  });
