// @runs alone
/**
 * The model test (model/model-test.ts) through `nuthatch/postgres`, while slots move. Six nodes and three caches share this
 * thread. If it has to compete for the CPU, replication alone can take longer than one attempt to invalidate may.
 */
import { afterAll, beforeAll, describe } from 'vitest';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { startServer } from '../postgres/shop.js';
import { followedSequences } from './followed-commands.js';
import { testModel } from './model-test.js';
import { resizingEngine } from './resizing-engine.js';

describe('followed reads', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  const sequences = followedSequences(() => postgres, 7_000, true);
  testModel('while shards are added and removed', () => resizingEngine(1), 8, false, sequences);
});
