/** A short form of `npm run sim`: the long tests run many more seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runSeed } from '../run.js';
import { clusterExperiment } from './cluster-experiment.js';

const SEEDS = 3;

test(`no invariant is violated in ${SEEDS} simulated clusters with faults`, () => {
  for (let seed = 1; seed <= SEEDS; seed++)
    assert.equal(runSeed(clusterExperiment, { seed, lengthMs: 60_000 }).violation, undefined, `seed ${seed}`);
});
