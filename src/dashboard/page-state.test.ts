import assert from 'node:assert/strict';
import { test } from 'vitest';
import { HISTORY_MS, type Sample, withSamples } from './page-state.js';

const at = (...times: number[]) => times.map((atMs) => ({ atMs }) as Sample);

test('the charts keep 15 minutes of samples', () => {
  assert.deepEqual(withSamples(at(1, 2, 3), at(HISTORY_MS + 2)), at(2, 3, HISTORY_MS + 2));
});

test('samples stay in order when the clock is set back, or when a new connection repeats them', () => {
  assert.deepEqual(withSamples(at(10, 20, 30), at(15)), at(10, 15));
  assert.deepEqual(withSamples(at(10, 20), at(10, 20, 30)), at(10, 20, 30));
});
