import assert from 'node:assert/strict';
import { test } from 'vitest';
import { MAX_EVENT_MS } from '../../../dispatch/time-limit.js';
import { newSharedMemory, SharedState } from '../shared-state.js';
import { HangDetector } from './hang-detector.js';

test('the main thread hangs after a second of silence, but much later while it handles an event', () => {
  const memory = newSharedMemory();
  const main = new SharedState(memory);
  const detector = new HangDetector(new SharedState(memory));
  const hungAt = (...timesMs: number[]): boolean[] => timesMs.map((nowMs) => detector.isHung(nowMs));
  assert.deepEqual(hungAt(0, 999, 1000), [false, false, true]);
  main.setInEvent(true);
  assert.deepEqual(hungAt(2000, 1999 + MAX_EVENT_MS, 2000 + MAX_EVENT_MS), [false, false, true]);
  // The next event may begin before any timer has sent a heartbeat.
  main.setInEvent(false);
  main.setInEvent(true);
  assert.deepEqual(hungAt(50_000, 55_000), [false, false]);
  main.setInEvent(false);
  assert.deepEqual(hungAt(56_000, 57_000), [false, true]);
  main.heartbeat();
  assert.deepEqual(hungAt(58_000), [false]);
});

test('the allowed silence follows the write lease, but is at least half a second', () => {
  for (const [leaseMs, allowedMs] of [
    [500, 500],
    [3000, 2000],
  ] as const) {
    const detector = new HangDetector(new SharedState(newSharedMemory()));
    const hung = [0, allowedMs - 1, allowedMs].map((nowMs) => detector.isHung(nowMs, leaseMs));
    assert.deepEqual(hung, [false, false, true]);
  }
});
