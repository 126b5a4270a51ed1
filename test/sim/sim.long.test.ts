// @runs in the background
/**
 * Runs each world of the simulator with many seeds, and checks that the same seed gives the same trace. The full run also
 * checks that the seeds reach every mark, and that they detect every mutant.
 */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { isFullRun, sized } from '../harness/test-size.js';
import { mutantsFoundBy, worldNamed, worldNames } from './command/experiments.js';
import { regressionSeedsOf } from './command/known-seeds.js';
import { runMutants, runSeeds, type SeedsOptions } from './command/seeds.js';
import { describeTally } from './command/tally.js';

const SEEDS = { from: 1, to: sized({ usual: 7, full: 126 }) };
const TWICE = { from: 1, to: sized({ usual: 2, full: 21 }) };
/** A run of this world takes several times as long. `npm run tool -- sim --moves 10000` runs many more seeds. */
const RESIZE = {
  seeds: { from: 7, to: sized({ usual: 9, full: 15 }) },
  twice: { from: 7, to: sized({ usual: 8, full: 9 }) },
};
/** A run of this world is short, but takes about as long as one of `cluster`, because its clients read all the time. */
const LEASES = {
  seeds: { from: 1, to: sized({ usual: 3, full: 21 }) },
  twice: { from: 1, to: sized({ usual: 2, full: 3 }) },
};
const RANGES: Readonly<Record<string, typeof RESIZE>> = { resize: RESIZE, leases: LEASES };
/** Traces cost more time than the runs. */
const TWICE_MS = 30_000;
const MUTANT_SEEDS = { from: 1, to: 2001 };
const PROCESSES = sized({ usual: 1, full: 2 });

const print = (line: string): void => {
  console.log(line);
};

for (const world of worldNames) {
  const { marks, lengthMs } = worldNamed(world);
  const ranges = RANGES[world] ?? { seeds: SEEDS, twice: TWICE };
  const options: SeedsOptions = {
    ...{ world, lengthMs, mutants: [], without: [], nodes: undefined },
    ...{ isTwice: false, endsWithViolation: false },
  };

  test(`${world}: no violation${isFullRun ? ', and every mark is reached' : ''}`, async () => {
    const tally = await runSeeds(ranges.seeds, options, PROCESSES, print);
    for (const line of describeTally(tally, marks)) print(line);
    assert.deepEqual(tally.violations, []);
    assert.equal(tally.seeds, ranges.seeds.to - ranges.seeds.from);
    if (!isFullRun) return;
    assert.deepEqual(
      marks.filter((name) => tally.marks[name] === undefined),
      [],
    );
  });

  test(`${world}: seeds that once found a violation`, async () => {
    for (const seed of regressionSeedsOf(world)) {
      const tally = await runSeeds({ from: seed, to: seed + 1 }, options, 1, print);
      assert.deepEqual(tally.violations, []);
    }
  });

  test(`${world}: the same seed gives the same trace`, async () => {
    const twice = { ...options, isTwice: true, lengthMs: Math.min(TWICE_MS, lengthMs / 2) };
    const tally = await runSeeds(ranges.twice, twice, PROCESSES, print);
    assert.deepEqual(tally.violations, []);
  });

  if (!isFullRun) continue;
  test(`${world}: each mutant is detected`, async () => {
    const missed: string[] = [];
    const mutants = mutantsFoundBy(worldNamed(world));
    await runMutants(mutants, MUTANT_SEEDS, options, PROCESSES, (mutant, first) => {
      if (first === undefined) missed.push(mutant);
      else print(`  ${mutant}: seed ${first.seed}: ${first.words}`);
    });
    assert.deepEqual(missed, []);
  });
}
