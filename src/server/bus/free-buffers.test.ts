import assert from 'node:assert/strict';
import { test } from 'vitest';
import { freeBuffers } from './free-buffers.js';

test('only large arrays that fill their buffer lose it, also after the port has finished closing', async () => {
  for (let i = 0; i < 3; i++) {
    const arrays = [new Uint8Array(100), new Uint8Array(100_000), new Uint8Array(100_000).subarray(1)];
    freeBuffers(arrays);
    assert.deepEqual(
      arrays.map(({ buffer }) => buffer.byteLength),
      [100, 0, 100_000],
    );
    await new Promise((resolve) => setImmediate(resolve));
  }
});
