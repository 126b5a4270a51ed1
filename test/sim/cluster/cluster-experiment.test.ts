/** A short form of `npm run tool -- sim`: the long tests run many more seeds. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { runSeed } from '../run.js';
import { clusterExperiment } from './cluster-experiment.js';

test('no invariant is violated in a simulated cluster with faults', () => {
  assert.equal(runSeed(clusterExperiment, { seed: 1, lengthMs: 60_000 }).violation, undefined);
});
