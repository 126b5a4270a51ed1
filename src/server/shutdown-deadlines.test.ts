import assert from 'node:assert/strict';
import { test } from 'vitest';
import { StopTime } from './shutdown-deadlines.js';

test('each phase of a shutdown leaves time for the next ones', () => {
  let nowMs = 500;
  const clock = { wallMs: () => 0, monotonicMs: () => nowMs };
  const time = new StopTime(clock, 9_000);
  assert.deepEqual([time.handOverMs, time.drainMs], [6_100, 8_100]);
  nowMs += 6_100;
  assert.deepEqual([time.handOverMs, time.drainMs], [0, 2_000]);
  nowMs += 60_000;
  assert.deepEqual([time.handOverMs, time.drainMs], [0, 0]);
});

test('the hand-over gets most of the time', () => {
  const clock = { wallMs: () => 0, monotonicMs: () => 0 };
  assert.equal(new StopTime(clock, 60_000).handOverMs, 57_000);
  assert.equal(new StopTime(clock, 1_000).handOverMs, 650);
});
