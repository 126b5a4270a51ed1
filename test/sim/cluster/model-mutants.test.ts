import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { test } from 'vitest';
import { mutantsFoundBy, worldNamed } from '../command/experiments.js';
import { mutantSeeds } from '../command/known-seeds.js';
import { clusterMutants as mutantsOfClusterLayer } from '../mutants/mutants.js';
import { UNNOTICED } from './model-mutants.js';

const worlds = ['cluster', 'resize', 'leases'].map(worldNamed);

test('the lists of exempt mutants name only existing mutants', () => {
  for (const { mutants, unnoticed } of worlds)
    for (const name of Object.keys(unnoticed)) assert.ok(Object.hasOwn(mutants, name), name);
});

test('mutant-seeds.txt has a seed for exactly those mutants that are not exempt', () => {
  assert.deepEqual([...mutantSeeds().keys()].sort(), worlds.flatMap(mutantsFoundBy).sort());
});

test('a unit test or a scenario detects each exempt mutant of the world `cluster`', () => {
  // ../mutants/mutants.test.ts checks that each mutant of src/cluster has a unit test.
  const withoutUnitTest = Object.keys(UNNOTICED).filter(
    (name) => !Object.hasOwn(mutantsOfClusterLayer, name),
  );
  for (const name of withoutUnitTest) {
    // This test runs in dist/test/sim/cluster.
    const scenario = new URL(`../../../../test/sim/cluster/scenarios/${name}.txt`, import.meta.url);
    assert.ok(existsSync(scenario) && readFileSync(scenario, 'utf8').includes(`mutant ${name}`), name);
  }
});
