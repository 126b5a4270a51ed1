import assert from 'node:assert/strict';
import { test } from 'vitest';
import { SharedMessages } from './shared-messages.js';

test('no message is overwritten until the other thread has released all of them', () => {
  const main = new SharedMessages(new SharedArrayBuffer(8 + 100));
  const worker = new SharedMessages(main.memory);
  const [first, second] = [1, 2].map((byte) => {
    const { byteOffset, length } = main.take(40)?.fill(byte) ?? assert.fail('there is room');
    return worker.at(byteOffset, length);
  });
  assert.equal(main.take(40), undefined);
  worker.release(first);
  worker.release(new Uint8Array(40));
  assert.equal(main.take(40), undefined, 'a message with a buffer of its own does not count');
  assert.deepEqual([...second], Array(40).fill(2));
  worker.release(second);
  assert.equal(main.take(100)?.length, 100);
});
