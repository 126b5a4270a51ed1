import assert from 'node:assert/strict';
import { test } from 'vitest';
import { coarseNow } from './coarse-now.js';

test('the shared clock follows real time even in a loop that blocks the event loop', () => {
  const first = coarseNow();
  const start = performance.now();
  while (performance.now() < start + 20) coarseNow();
  // At most 64 reads are outdated, even if the process was stopped meanwhile.
  for (let reads = 0; reads < 64; reads++) coarseNow();
  const passed = coarseNow() - first;
  assert.ok(passed >= 20, `the clock advanced by ${passed} of 20 ms`);
});
