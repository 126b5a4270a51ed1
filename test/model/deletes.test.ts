/** The models of transactions, guarded writes and `close` in memory, and against their mutants. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { mutants as guardMutants } from '#src/adapters/fills/guard-mutants.testkit.js';
import { CacheWorld } from '#src/client/cache-world.testkit.js';
import { mutants as closeMutants } from '#src/client/invalidate/close-mutants.testkit.js';
import { mutants as transactionMutants } from '#src/client/transactions/transaction-mutants.testkit.js';
import { checkClosing } from './closing-model.js';
import { checkGuardedWrites } from './guarded-writes-model.js';
import { checkTransactions } from './transaction-model.js';

function twoCaches() {
  const world = new CacheWorld();
  return [world.cache({ near: { maxBytes: '1mb' } }), world.cache()];
}

for (const [name, check, mutants] of [
  ['transactions', () => checkTransactions(twoCaches(), 60), transactionMutants],
  ['guarded writes', () => checkGuardedWrites(twoCaches(), 200), guardMutants],
  ['close', checkClosing, closeMutants],
] as const) {
  test(`the model of ${name} passes`, () => check());
  for (const [mutantName, mutant] of Object.entries(mutants))
    test(`the model of ${name} detects the mutant ${mutantName}`, async (t) => {
      t.onTestFinished(mutant());
      await assert.rejects(check(), assert.AssertionError);
    });
}
