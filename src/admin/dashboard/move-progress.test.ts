import assert from 'node:assert/strict';
import { test } from 'vitest';
import { MoveProgress } from './move-progress.js';

function resize(slotsLeft: number, progress: number) {
  return { slotsLeft, step: { source: 1, target: 5, slots: 1000, progress, copiedBytes: 0 } };
}

test('progress covers all steps of a resize, and starts again with the next resize', () => {
  const progress = new MoveProgress();
  const states = [undefined, resize(4000, 0), resize(4000, 0.5), resize(3000, 0), resize(1000, 0.5)];
  const shares = [...states, undefined, resize(2000, 0)].map((state) => progress.update(state, assert.fail));
  assert.deepEqual(shares, [1, 0, 0.125, 0.25, 0.875, 1, 0]);
});

test('a resize is not shown as complete while its last slots have only been copied', () => {
  assert.ok(new MoveProgress().update(resize(1000, 1), () => 3000) < 1);
});

test('a dashboard that starts during a resize includes the earlier steps', () => {
  assert.equal(
    new MoveProgress().update(resize(1000, 0), () => 3000),
    0.75,
  );
});
