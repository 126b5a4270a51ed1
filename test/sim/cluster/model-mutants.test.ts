import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { LoadLeases } from '#layers/store';
import { KnownHotKeys } from '#src/client/routing/cluster/known-hot-keys.pure.js';
import { clusterMutants as mutantsOfClusterLayer } from '../mutants/mutants.js';
import { clusterMutants, UNNOTICED } from './model-mutants.js';
import { moveMutants } from './resize/move-mutants.js';

test('the list of mutants that no seed detects names only existing mutants', () => {
  for (const name of Object.keys(UNNOTICED)) assert.ok(Object.hasOwn(clusterMutants, name), name);
});

test('docs/internals/testing.md counts the mutants correctly, and names those of moves and those that are exempt', () => {
  // This test runs in dist/test/sim/cluster.
  const page = readFileSync(new URL('../../../../docs/internals/testing.md', import.meta.url), 'utf8');
  const productClasses: object[] = [LoadLeases.prototype, KnownHotKeys.prototype];
  const all = Object.entries(clusterMutants);
  const ofProduct = all.filter(
    ([name, { classes }]) =>
      Object.hasOwn(mutantsOfClusterLayer, name) ||
      classes.every(({ prototype }) => productClasses.includes(Object.getPrototypeOf(prototype))),
  );
  const exempt = Object.keys(UNNOTICED);
  const expected = [
    `has ${all.length} mutants`,
    `${ofProduct.length} mutants break the product`,
    `${Object.keys(mutantsOfClusterLayer).length} change \`src/cluster\``,
    `${all.length - ofProduct.length} mutants break only the model`,
    `detects ${all.length - exempt.length} of the mutants`,
    `${exempt.length} mutants are exempt`,
    ...[...exempt, ...Object.keys(moveMutants)].map((name) => `\`${name}\``),
  ];
  assert.deepEqual(
    expected.filter((words) => !page.includes(words)),
    [],
  );
});
