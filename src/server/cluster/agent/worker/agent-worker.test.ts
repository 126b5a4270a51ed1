import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { test } from 'vitest';
import { hostOptions } from '../../clusters.testkit.js';
import { newSharedMemory } from '../shared-state.js';
import type { FromWorker, ToWorker, WorkerData } from '../thread-messages.js';

test('the worker ends without an error if its port has no close method, as in Deno', async (t) => {
  const workerData: WorkerData = { options: hostOptions(t), memory: newSharedMemory() };
  const entry = JSON.stringify(new URL('./agent-worker.js', import.meta.url).href);
  const program = `require('node:worker_threads').parentPort.close = undefined; import(${entry});`;
  const worker = new Worker(program, { eval: true, workerData, execArgv: [] });
  const close: ToWorker = { kind: 'close', number: 1, asked: { leaves: false } };
  worker.on('message', ({ kind }: FromWorker) => {
    if (kind === 'started') worker.postMessage(close);
  });
  assert.deepEqual(await once(worker, 'exit'), [0]);
});
