/** Runs the protocol of the channel under each kind of fault, and checks that the simulation notices when a rule is missing. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { MUTANT_SEEDS, MUTANTS } from './mutants.js';
import { ALL_FAULTS, faultsOf, runChannel } from './run.js';

for (const fault of ALL_FAULTS)
  test(`the channel keeps its promises: ${fault}`, () => void runChannel(1, [fault]));

test('the same seed gives the same run', () => {
  assert.deepEqual(runChannel(2, faultsOf(2)), runChannel(2, faultsOf(2)));
});

for (const [rule, [faults, ...mutants]] of Object.entries(MUTANTS))
  test(`a promise is broken unless ${rule}`, () => {
    const restores = mutants.map((apply) => apply());
    try {
      assert.throws(
        () => {
          for (let seed = 1; seed <= MUTANT_SEEDS; seed++) runChannel(seed, faults);
        },
        { name: 'Violation' },
      );
    } finally {
      for (const restore of restores) restore();
    }
  });
