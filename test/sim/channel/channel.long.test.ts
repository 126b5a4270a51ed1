// @runs in the background
/** Runs the protocol of the channel with many seeds. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { sized } from '../../harness/test-size.js';
import { MUTANT_SEEDS } from './mutants.js';
import { ALL_FAULTS, faultsOf, runChannel } from './run.js';

const SEEDS = sized({ usual: 150, full: 2_000 });

for (const fault of ALL_FAULTS)
  test(`the channel keeps its promises: ${fault}`, () => {
    for (let seed = 1; seed <= MUTANT_SEEDS; seed++) runChannel(seed, [fault]);
  });

test('the channel keeps its promises under mixed faults', () => {
  const total = { reads: 0, hits: 0, commits: 0, covered: 0, unmarked: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const counts = runChannel(seed, faultsOf(seed));
    for (const name of ['reads', 'hits', 'commits', 'covered', 'unmarked'] as const)
      total[name] += counts[name];
  }
  console.log(`${SEEDS} seeds: ${JSON.stringify(total)}`);
  // Without hits and covered commits, the checkers would have nothing to find.
  assert.ok(total.hits > 0.25 * total.reads && total.covered > 0.8 * total.commits && total.unmarked > 0);
});
