import assert from 'node:assert/strict';
import { Writable } from 'node:stream';
import { test } from 'vitest';
import { SpareBuffer } from './spare-buffer.js';

test('the buffer is reused once a stream has written it, and never while a stream needs it', async () => {
  const spare = new SpareBuffer(1);
  const pending: (() => void)[] = [];
  const quick = new Writable({ write: (_chunk, _encoding, done) => done() });
  const slow = new Writable({ write: (_chunk, _encoding, done) => void pending.push(done) });
  const buffers: Buffer[] = [];
  const write = (stream: Writable): number => {
    let number = -1;
    spare.write(stream, (buffer) => {
      number = buffers.includes(buffer) ? buffers.indexOf(buffer) : buffers.push(buffer) - 1;
      return buffer;
    });
    return number;
  };
  assert.deepEqual([write(quick), write(slow)], [0, 0]);
  // The late callback of the first write must not release the buffer, which the slow stream has by now.
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(write(quick), 1);
  pending[0]();
  assert.equal(write(quick), 0);
});
