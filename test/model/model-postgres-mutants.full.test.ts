/** Checks that the model test notices a missing rule of cached queries. The other rules need a schema change, a slow cache or two databases with one secret. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import {
  channelMutants,
  disturbanceMutants,
  isolationMutants,
  queryMutants,
  setWriteWait,
  tenancyMutants,
} from '#src/postgres/queries/mutants.testkit.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { startServer } from '../postgres/shop.js';
import { memoryEngine } from './engines.js';
import { followedSequences } from './followed-commands.js';
import { runSequence } from './model-test.js';
import { setups } from './options.js';

/** The test ends with the first sequence that fails. */
const MAX_SEQUENCES = 30;
const mutants = {
  ...queryMutants,
  ...isolationMutants,
  ...disturbanceMutants,
  ...channelMutants,
  ...tenancyMutants,
};
const WRONG_ROWS = /^SELECT .* returned .* The versions/;

const SYMPTOMS: Partial<Record<keyof typeof mutants, RegExp>> = {
  // A read that overlaps a write can take over its wait, so the write resolves before followed values are invalidated.
  ignoresOrder: /^A read returned an outdated result|^SELECT .* returned/,
  cachesDoubts: /^SELECT coalesce\(latest_note/,
  cachesInTransactions: WRONG_ROWS,
  cachesInLoaders: /^Load \d+ had no reason|^A read returned an outdated result|^a loader has shared/,
  sharesAcrossSessions: WRONG_ROWS,
  trustsAnySession: WRONG_ROWS,
  keepsSession: /^SELECT .* returned .* The versions|^a loader has shared|returned the accounts of/,
  // Its flags stay up, so the hits may end before any result is outdated.
  skipsWaits: /^A read returned an outdated result|^SELECT .* returned|answers a query from its memory/,
  missesChainedCommits: /^A read returned an outdated result|^SELECT .* returned/,
  missesOwnWrites: WRONG_ROWS,
  storesPrivateResults: /hidden_id.* returned/,
  servesPrivateSessions: /hidden_id.* returned/,
  opensTransactions: /^current transaction is aborted|'25P02'|^The stall has changed the connection/,
  abandonsOwnQueries: /^Connection terminated|not queryable|^The stall has changed the connection/,
  spendsTimeLimit: /^A call has timed out/,
  raisesNoFlags: WRONG_ROWS,
  flagsOnlyCommits: WRONG_ROWS,
  ignoresFlags: WRONG_ROWS,
  recallsWithoutGrant: /^A result came from memory beside|^SELECT .* returned/,
  forgetsNothing: /^A cached query has outlasted a clear/,
  watchesNoClears: /^A cached query has outlasted a clear/,
  keepsTablesOfModel: /^SELECT .* FROM plans .* returned/,
  forgetsUnpublished: /^A read returned an outdated result: .*"key":"note:/,
};

describe('the model test of cached queries', skipFor(missingPostgres), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer({ max_connections: 200 });
    const undo = [setTrackerWait(), setWriteWait()];
    return () => undo.map((one) => one());
  });
  afterAll(() => postgres.stop());

  for (const [mutant, message] of Object.entries(SYMPTOMS))
    test(`fails with the mutant ${mutant}`, async (t) => {
      const engine = await memoryEngine();
      t.onTestFinished(() => engine.stop());
      t.onTestFinished(mutants[mutant as keyof typeof SYMPTOMS]());
      const { mixes, length, frame } = followedSequences(() => postgres, 0);
      const commands = fc.array(mixes[0], { minLength: length, maxLength: length });
      const drawn = fc.sample(fc.tuple(setups, commands), {
        seed: 1,
        numRuns: MAX_SEQUENCES,
        unbiased: true,
      });
      const runAll = async (): Promise<void> => {
        for (const [setup, sequence] of drawn)
          await runSequence(engine, '', { ...setup, hasRegion: false }, frame(sequence));
      };
      await assert.rejects(runAll, { message });
    });
});
