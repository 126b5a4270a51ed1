import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freeMessage } from './free-message.js';

test('large messages lose their memory at once, also after the port has finished closing', async () => {
  for (let i = 0; i < 3; i++) {
    const [small, large] = [new Uint8Array(100), new Uint8Array(100_000)];
    freeMessage(small);
    freeMessage(large);
    assert.deepEqual([small.buffer.byteLength, large.buffer.byteLength], [100, 0]);
    await new Promise((resolve) => setImmediate(resolve));
  }
});
