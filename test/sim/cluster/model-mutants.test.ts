import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterMutants, UNNOTICED } from './model-mutants.js';

test('the list of mutants that no seed detects names only existing mutants', () => {
  for (const name of Object.keys(UNNOTICED)) assert.ok(Object.hasOwn(clusterMutants, name), name);
});
