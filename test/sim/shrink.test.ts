import assert from 'node:assert/strict';
import { test } from 'vitest';
import { runSeed } from './run.js';
import { shrink } from './shrink.js';
import { leaseToy } from './toy/lease-toy.js';

const MUTANTS = new Set(['worker-on-monotonic']);

test('a failing seed is reduced to fewer faults, with the same failure', () => {
  let seed = 1;
  const options = { lengthMs: 60_000, mutants: MUTANTS };
  while (runSeed(leaseToy, { ...options, seed }).violation === undefined) seed++;
  const whole = runSeed(leaseToy, { ...options, seed });
  const { options: small, outcome, runs } = shrink(leaseToy, { ...options, seed });
  assert.equal(outcome.violation?.checker, 'one-worker');
  assert.ok(outcome.faults.length < whole.faults.length / 2);
  // A worker that uses the monotonic clock fails only after a suspension.
  assert.ok(outcome.faults.some(({ kind }) => kind === 'suspend'));
  assert.ok(runs <= 400);
  const again = runSeed(leaseToy, small);
  assert.equal(again.fingerprint, outcome.fingerprint);
  assert.deepEqual(again.violation, outcome.violation);
  // Without any one of the remaining faults, the run does not fail.
  for (const { id } of outcome.faults) {
    const chosen = new Set([...(small.chosen ?? [])].filter((one) => one !== id));
    assert.notEqual(runSeed(leaseToy, { ...small, chosen }).violation?.checker, 'one-worker');
  }
});

test('a seed without a failure is not reduced', () => {
  assert.throws(() => shrink(leaseToy, { seed: 1, lengthMs: 20_000 }), /seed 1 does not fail/);
});
