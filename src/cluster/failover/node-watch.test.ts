import assert from 'node:assert/strict';
import { test } from 'vitest';
import { clusterOf } from '../topology.testkit.js';
import { NodeWatch } from './node-watch.js';

const topology = clusterOf(1, 1, 4);

/** Every 100 ms. */
function lookFrom(watch: NodeWatch, fromMs: number, toMs: number, gone: readonly string[]): void {
  for (let nowMs = fromMs; nowMs <= toMs; nowMs += 100)
    watch.update(topology, nowMs, (node) => gone.includes(node));
}

test('the time for which a node is missing is reset when the node returns', () => {
  const watch = new NodeWatch();
  lookFrom(watch, 0, 1000, []);
  lookFrom(watch, 1100, 5000, ['n02']);
  assert.equal(watch.goneForMs('n02', 5000), 3900);
  assert.equal(watch.goneForMs('n01', 5000), 0);
  lookFrom(watch, 5100, 5100, []);
  lookFrom(watch, 5200, 6000, ['n02']);
  assert.equal(watch.goneForMs('n02', 6000), 800);
});

test('the time under another leader does not count', () => {
  const watch = new NodeWatch();
  lookFrom(watch, 0, 1000, ['n02']);
  lookFrom(watch, 60_000, 61_000, ['n02']);
  assert.equal(watch.goneForMs('n02', 61_000), 1000);
  assert.equal(watch.votersForMs(61_000), 1000);
});

test('the age of the voters begins when their version changes', () => {
  const watch = new NodeWatch();
  lookFrom(watch, 0, 1000, []);
  assert.equal(watch.votersForMs(1000), 1000);
  watch.update({ ...topology, voterVersion: 2 }, 1100, () => false);
  assert.equal(watch.votersForMs(1200), 100);
});

test('the age of the topology begins when its version changes', () => {
  const watch = new NodeWatch();
  lookFrom(watch, 0, 1000, []);
  assert.equal(watch.unchangedForMs(1000), 1000);
  watch.update({ ...topology, version: 2 }, 1100, () => false);
  assert.equal(watch.unchangedForMs(1200), 100);
});
