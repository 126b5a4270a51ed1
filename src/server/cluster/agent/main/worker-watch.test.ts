import assert from 'node:assert/strict';
import { test } from 'vitest';
import { newSharedMemory, SharedState } from '../shared-state.js';
import { WORKER_HUNG_MS, WorkerWatch } from './worker-watch.js';

test('the worker hangs if it has not ticked for a long time, in which pauses of the process hardly count', () => {
  const shared = new SharedState(newSharedMemory());
  const watch = new WorkerWatch(shared);
  const hourMs = 3_600_000;
  assert.deepEqual([watch.isHung(0), watch.isHung(hourMs)], [false, false]);
  shared.countWorkerTick();
  for (let ms = 0; ms < WORKER_HUNG_MS; ms += 100) assert.equal(watch.isHung(hourMs + ms), false);
  assert.equal(watch.isHung(hourMs + WORKER_HUNG_MS), true);
});
